//go:build integration

package clustered

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A rolling update that goes by /readyz alone finds each node with all links and all copies.
func TestReadyMeansCaughtUp(t *testing.T) {
	t.Parallel()
	for _, appendOnly := range []string{"yes", "no"} {
		servertest.RunVirtual(t, "appendonly "+appendOnly, func(t *testing.T) {
			const jobs = 2000
			nodes := servertest.Cluster(t, 3, "--http-port", "any", "--appendonly", appendOnly)
			for i, old := range nodes {
				old.Stop(t)
				servertest.Each(nodes[(i+1)%3].Dial(t), make([]int, jobs), func(int) []string { return []string{"ADDJOB", "q", "b", "0"} })
				nodes[i] = old.Restart(t)
				c := nodes[i].Dial(t)
				servertest.Until(t, "the node is ready", servertest.Timeout, func() bool { return strings.HasPrefix(c.Web("GET", "/readyz"), "200") })
				require.Equal(t, strconv.Itoa((i+1)*jobs), c.Info("jobs", "registered_jobs"))
				require.True(t, c.Linked(2))
				require.NotContains(t, nodes[i].Log.String(), "not all nodes have confirmed")
			}
			nodes[0].Kill(t)
			nodes[1].Kill(t)
			c := nodes[2].Dial(t)
			servertest.Until(t, "the links are down", servertest.Timeout, func() bool { return c.Info("cluster", "cluster_linked_nodes") == "0" })
			require.Regexp(t, "^200", c.Web("GET", "/readyz"), "the last survivor")
		})
	}
}
