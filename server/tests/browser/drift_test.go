//go:build integration

package browser

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The overview names a directive that differs, and the other node, until both are equal.
func TestConfigDiffers(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	other := nodes[1].Dial(t)
	require.Equal(t, "+OK\r\n", other.Do("CONFIG", "SET", "max-job-size", "1mb"))
	servertest.Until(t, "the difference lasts", time.Minute, func() bool { return c.Info("cluster", "cluster_config_differs") != "" })
	b := open(t, c, "", false)
	b.seeIn("#drift", "max-job-size: this node differs from "+other.Self().ID[:8])
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "max-job-size", "1mb"))
	b.shows("#drift", 0)
}
