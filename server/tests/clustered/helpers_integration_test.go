//go:build integration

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

// copies returns how many nodes have a copy of a job that is not acknowledged.
func (s *testCluster) copies(id string) int {
	s.t.Helper()
	return s.countStates(id, "wait-repl", "active", "queued")
}

// slowReplica is how long a node waits for the confirmation of a copy. Then it asks again, and asks another node too.
const slowReplica = 50 * time.Millisecond

// waitCopies waits until this many nodes have a copy of a job, and returns how many have. There may be more copies only
// if a node took longer than slowReplica.
func (s *testCluster) waitCopies(id string, want int, since time.Time) (have int) {
	s.t.Helper()
	s.eventually(fmt.Sprintf("%d copies of %s", want, id), func() bool {
		have = s.copies(id)
		return have >= want
	})
	if time.Since(since) < slowReplica {
		require.Equal(s.t, want, have, "copies, and nobody was slow")
	}
	return have
}

// getNone checks that a queue has no job now.
func getNone(t testing.TB, c *servertest.Client, queue string) {
	t.Helper()
	require.Equal(t, "*-1\r\n", c.Do("GETJOB", "NOHANG", "FROM", queue))
}

// configSet runs CONFIG SET.
func configSet(t testing.TB, c *servertest.Client, name, value string) {
	t.Helper()
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", name, value))
}

// noSpace matches the reply to ADDJOB if other nodes refuse a copy: before and after they have said that their memory
// is used up.
const noSpace = `^-NOREPL (no other node can hold a copy now: they have no memory or disk space left, or have paused the queue|` +
	`Not enough reachable nodes for the requested replication level \(.*, other nodes out of memory \d\))\r\n$`

// jobID returns the ID from the reply to ADDJOB.
func jobID(t testing.TB, reply string) string {
	t.Helper()
	require.Regexp(t, servertest.IDReply, reply)
	return reply[1 : len(reply)-2]
}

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
		servertest.Until(s.t, "node "+strconv.Itoa(i)+" holds nothing", emptyTimeout, func() bool { return infoNumber(s.t, c, "registered_jobs") == 0 })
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
