package servertest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMain(m *testing.M) { Main(m) }

// Brokers have four threads on every machine, unless a test asks for another number.
func TestBrokersHaveFourThreads(t *testing.T) {
	threads := func(c *Client) string { return c.Info("memory", "go_maxprocs") }
	require.Equal(t, "4", threads(Start(t).Dial(t)), "in this process")
	require.Equal(t, "4", threads(Exec(t).Dial(t)), "in its own process")
	require.Equal(t, "1", threads(Exec(t, "--procs", "1").Dial(t)))
}
