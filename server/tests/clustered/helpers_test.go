package clustered

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// atOnce is enough for a few round trips, but not for a timer.
const atOnce = 20 * servertest.Delay

// testCluster is a cluster in virtual time, with a connection to each node.
type testCluster struct {
	t     *testing.T
	nodes []*servertest.Server
	c     []*servertest.Client
	ids   []string
}

// cluster starts a cluster of n nodes.
func cluster(t *testing.T, n int, directives ...string) *testCluster {
	t.Helper()
	return connect(t, servertest.Cluster(t, n, directives...))
}

// clusterWithoutRule is cluster for tests in which a node must work without a majority.
func clusterWithoutRule(t *testing.T, n int, directives ...string) *testCluster {
	t.Helper()
	return cluster(t, n, append(directives, "--cluster-require-majority", "no")...)
}

// connect connects to the nodes of a cluster.
func connect(t *testing.T, nodes []*servertest.Server) *testCluster {
	t.Helper()
	s := &testCluster{t: t, nodes: nodes}
	for _, n := range nodes {
		c := n.Dial(t)
		s.c = append(s.c, c)
		s.ids = append(s.ids, c.Self().ID)
	}
	return s
}

// eventually waits until a condition is true.
func (s *testCluster) eventually(what string, holds func() bool) {
	s.t.Helper()
	servertest.Until(s.t, what, servertest.Timeout, holds)
}

// state returns the state of a job at a node, or "" if the node does not know it.
func (s *testCluster) state(node int, id string) string {
	s.t.Helper()
	m := s.c[node].Fields("SHOW", id, "LOCAL")
	if m == nil {
		return ""
	}
	return m["state"].(string)
}

// copies returns how many nodes have a copy of a job that is not acknowledged.
func (s *testCluster) copies(id string) int {
	s.t.Helper()
	return s.countStates(id, "wait-repl", "active", "queued")
}

// waitCopies waits until a job has this many copies, and checks that it has no more.
func (s *testCluster) waitCopies(id string, want int) {
	s.t.Helper()
	s.eventually(fmt.Sprintf("%d copies of %s", want, id), func() bool { return s.copies(id) >= want })
	require.Equal(s.t, want, s.copies(id))
}

// noSpace matches the reply to ADDJOB if other nodes refuse a copy: before and after they have said that their memory
// is used up.
const noSpace = `^-NOREPL (no other node can hold a copy now: they have no memory or disk space left, or have paused the queue|` +
	`Not enough reachable nodes for the requested replication level \(.*, other nodes out of memory \d\))\r\n$`

// countStates returns on how many nodes a job is in one of these states.
func (s *testCluster) countStates(id string, states ...string) (n int) {
	s.t.Helper()
	for i := range s.c {
		if slices.Contains(states, s.state(i, id)) {
			n++
		}
	}
	return n
}

// waitGone waits until no node knows a job.
func (s *testCluster) waitGone(id string) {
	s.t.Helper()
	s.eventually("nobody knows "+id, func() bool { return s.countStates(id, "wait-repl", "active", "queued", "dead", "acked") == 0 })
}

// emptyTimeout is how long a node may keep an acknowledgement without a fault. A node gives up a holder that is no
// longer in the cluster after half a minute, because gossip may still bring it back. After that, another node that has
// not given up yet can send the acknowledgement again.
const emptyTimeout = time.Minute

// waitEmpty waits until no node has a job or an acknowledgement.
func (s *testCluster) waitEmpty() {
	s.t.Helper()
	for i, c := range s.c {
		servertest.Until(s.t, "node "+strconv.Itoa(i)+" holds nothing", emptyTimeout, func() bool { return c.InfoNumber("registered_jobs") == 0 })
	}
}

// leader waits until some nodes agree on one of them as the leader, and returns its number. Without numbers, these are all.
func (s *testCluster) leader(nodes ...int) (leader int) {
	s.t.Helper()
	if nodes == nil {
		for i := range s.nodes {
			nodes = append(nodes, i)
		}
	}
	s.eventually("the nodes agree on a leader", func() bool {
		id, _ := s.nodes[nodes[0]].Broker.Node.Leader.ID()
		leader = slices.Index(s.ids, id)
		return slices.Contains(nodes, leader) && !slices.ContainsFunc(nodes, func(i int) bool {
			other, _ := s.nodes[i].Broker.Node.Leader.ID()
			return other != id || s.nodes[i].Broker.Node.Leader.VacantSince() != 0
		})
	})
	return leader
}
