//go:build integration

package docs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The alert follows CONFIG SET and ACL SETUSER, and leaves time for a rolling restart.
func TestConfigAlert(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	a := nodes[0].Dial(t)
	b := nodes[1].Dial(t)
	p := watch(t, a, b)
	change := func(c *servertest.Client, differing string) {
		require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "max-job-size", "1mb"))
		require.Equal(t, "+OK\r\n", c.Do("ACL", "SETUSER", "shop", "on", ">secret"))
		servertest.Until(t, "both nodes have compared", testTimeout, func() bool {
			return a.Info("cluster", "cluster_config_differs") == differing && b.Info("cluster", "cluster_config_differs") == differing
		})
	}
	change(a, "max-job-size,user")
	p.pass(14 * time.Minute)
	p.fires()
	p.pass(2 * time.Minute)
	p.value(`count by (directive) (ALERTS{alertname="DisqoConfigDiffers",alertstate="firing"})`,
		object{"labels": `{directive="max-job-size"}`, "value": 1}, object{"labels": `{directive="user"}`, "value": 1})
	change(b, "")
	p.pass(time.Minute)
	p.fires()
	p.check()
}
