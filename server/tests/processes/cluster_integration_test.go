//go:build integration

package processes

import (
	"net/netip"
	"slices"

	"github.com/disqo/disqo/server/tests/servertest"
)

// restart starts a node whose process has ended again, with the same directory and ports.
func (s *testCluster) restart(node int) {
	s.t.Helper()
	s.nodes[node] = s.start(s.nodes[node].Dir, int(netip.MustParseAddrPort(s.nodes[node].Addr).Port()))
	s.c[node] = s.nodes[node].Dial(s.t)
}

// ids returns the IDs of the nodes.
func (s *testCluster) ids() (ids []string) {
	for _, c := range s.c {
		ids = append(ids, c.Self().ID)
	}
	return ids
}

// leader waits until the nodes agree on a leader, and returns its number.
func (s *testCluster) leader() (leader int) {
	s.t.Helper()
	s.eventually("the nodes agree on a leader", func() bool {
		id := s.c[0].ClusterInfo("cluster_leader")
		leader = slices.Index(s.ids(), id)
		return leader >= 0 && !slices.ContainsFunc(s.c, func(c *servertest.Client) bool { return c.ClusterInfo("cluster_leader") != id })
	})
	return leader
}
