package processes

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Brokers have four threads on every machine, unless a test asks for another number.
func TestBrokersHaveFourThreads(t *testing.T) {
	t.Parallel()
	require.Equal(t, 4, runtime.GOMAXPROCS(0), "in this process")
	require.Equal(t, "4", servertest.Exec(t).Dial(t).Info("memory", "go_maxprocs"), "in its own process")
	require.Equal(t, "1", servertest.Exec(t, "--procs", "1").Dial(t).Info("memory", "go_maxprocs"))
}
