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
		t.Run("appendonly "+appendOnly, func(t *testing.T) {
			t.Parallel()
			const jobs = 2000
			nodes := make([]*servertest.Process, 3)
			options := []string{"--http-port", "0", "--appendonly", appendOnly}
			for i := range nodes {
				nodes[i] = servertest.Exec(t, options...)
			}
			servertest.JoinAt(t, nodes[0].Addr, nodes[1].Addr, nodes[2].Addr)
			for i, old := range nodes {
				require.Zero(t, old.Terminate(t))
				servertest.Each(nodes[(i+1)%3].Dial(t), make([]int, jobs), func(int) []string { return []string{"ADDJOB", "q", "b", "0"} })
				nodes[i] = servertest.ExecIn(t, old.Dir, options...)
				c := nodes[i].Dial(t)
				servertest.Until(t, "the node is ready", waitTimeout, func() bool { return strings.HasPrefix(web(t, c, "GET", "/readyz"), "200") })
				require.Equal(t, strconv.Itoa((i+1)*jobs), c.Info("jobs", "registered_jobs"))
				require.True(t, c.Linked(2))
				require.NotContains(t, nodes[i].Log(), "not all nodes have confirmed")
			}
			nodes[0].Kill(t)
			nodes[1].Kill(t)
			c := nodes[2].Dial(t)
			servertest.Until(t, "the links are down", waitTimeout, func() bool { return c.Info("cluster", "cluster_linked_nodes") == "0" })
			require.Regexp(t, "^200", web(t, c, "GET", "/readyz"), "the last survivor")
		})
	}
}
