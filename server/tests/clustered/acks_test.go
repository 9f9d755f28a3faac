package clustered

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// addOnTwo adds a job at node 0 with one more copy. It returns the other node with a copy, and a node without one.
func (s *testCluster) addOnTwo() (id string, holder, other int) {
	s.t.Helper()
	id = s.c[0].Job("q", "b", "REPLICATE", "2")
	require.Equal(s.t, 2, s.copies(id))
	for i := 1; i < len(s.c); i++ {
		if s.state(i, id) != "" {
			holder = i
		} else {
			other = i
		}
	}
	return id, holder, other
}

// After an acknowledgement at any node, with any command that acknowledges, no node knows the job.
func TestAcknowledgedAnywhere(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 4)
		for _, command := range []string{"ACKJOB", "FASTACK"} {
			for _, where := range []string{"origin", "holder", "other"} {
				for _, taken := range []bool{false, true} {
					id, holder, other := s.addOnTwo()
					if taken {
						require.Equal(t, id, s.c[0].GetOne("q").ID)
					}
					at := map[string]int{"origin": 0, "holder": holder, "other": other}[where]
					require.Equal(t, ":1\r\n", s.c[at].Do(command, id), "%s at %s", command, where)
					s.waitGone(id)
					require.Equal(t, ":0\r\n", s.c[0].Do(command, id))
				}
			}
		}
		s.waitEmpty()
		for i := range s.c {
			s.c[i].GetNone("q")
		}
	})
}

// With the meanings of Disque, DELJOB deletes only the copy of one node.
func TestDelJobIsLocal(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--profile", "disque")
		id := s.c[0].Job("q", "b", "REPLICATE", "3")
		require.Equal(t, ":1\r\n", s.c[1].Do("DELJOB", id))
		require.Equal(t, ":0\r\n", s.c[1].Do("DELJOB", id))
		require.Equal(t, 2, s.copies(id))
		require.Equal(t, id, s.c[0].GetOne("q").ID)
		require.Equal(t, ":1\r\n", s.c[0].Do("ACKJOB", id))
		s.waitEmpty()
	})
}

// If a node without a copy gets an ACKJOB, and cannot reach the holders, it keeps the acknowledgement. SHOW shows it.
// The node forgets it when the holders know it.
func TestOrphanAck(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 4)
		id, _, other := s.addOnTwo()
		s.isolate(other)
		require.Equal(t, ":0\r\n", s.c[other].Do("ACKJOB", id))
		m := s.c[other].Fields("SHOW", id, "LOCAL")
		require.Equal(t, "acked", m["state"])
		require.Equal(t, id, m["id"])
		require.Nil(t, m["queue"])
		require.Nil(t, m["body"])
		require.Empty(t, m["nodes-delivered"])
		for _, name := range []string{"repl", "ctime", "delay", "retry", "nacks", "additional-deliveries"} {
			require.Zero(t, m[name], name)
		}
		require.Positive(t, m["ttl"])
		require.Positive(t, m["next-awake-within"])
		require.Equal(t, "-NOJOB", s.c[other].Do("WORKING", id)[:6])
		require.Equal(t, 2, s.copies(id), "the holders do not know it yet")
		s.reconnect(other)
		s.waitGone(id)
		s.awaitCanStop()
		s.c[0].GetNone("q")
		require.Equal(t, ":0\r\n", s.c[other].Do("ACKJOB", "D-01234567-aaaaaaaaaaaaaaaaaaaaaaaa-05a1"), "a job that no node knows")
		s.waitEmpty()
	})
}

// A node keeps an acknowledgement until all holders know it. A holder that was disconnected hears of it later.
func TestAckOutlivesACut(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := clusterWithoutRule(t, 3)
		id := s.c[0].Job("q", "b", "REPLICATE", "3", "RETRY", "1")
		require.Equal(t, id, s.c[0].GetOne("q").ID)
		s.isolate(2)
		require.Equal(t, ":1\r\n", s.c[0].Do("ACKJOB", id))
		s.eventually("the other nodes know it", func() bool { return s.countStates(id, "acked") == 2 })
		s.eventually("the disconnected node queues it again", func() bool { return s.state(2, id) == "queued" })
		s.reconnect(2)
		s.waitGone(id)
		s.waitEmpty()
		for i := range s.c {
			s.c[i].GetNone("q")
		}
	})
}

// WORKING at any holder keeps a job out of all queues. NACK at any holder queues the job there.
func TestWorkingAndNackElsewhere(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		id := s.c[0].Job("q", "b", "REPLICATE", "3", "RETRY", "3")
		require.Equal(t, id, s.c[0].GetOne("q").ID)
		for i := range 5 {
			require.Equal(t, ":3\r\n", s.c[1+i%2].Do("WORKING", id))
			time.Sleep(time.Second)
			require.Equal(t, 3, s.countStates(id, "active"), "after %d", i)
		}
		require.Equal(t, ":1\r\n", s.c[1].Do("NACK", id, "DELAY", "0"))
		require.Equal(t, "queued", s.state(0, id))
		s.eventually("all nodes know the NACK", func() bool {
			return !slices.ContainsFunc([]int{0, 1, 2}, func(i int) bool { return s.c[i].Fields("SHOW", id, "LOCAL")["nacks"] != int64(1) })
		})
		require.Equal(t, 1, s.countStates(id, "queued"))
		require.Regexp(t, "nacks\r\n:1\r\n", s.c[1].Do("GETJOB", "WITHCOUNTERS", "FROM", "q"))
		require.Equal(t, ":1\r\n", s.c[2].Do("ACKJOB", id))
		s.waitEmpty()
	})
}

// When all jobs are acknowledged, at any nodes, no node holds anything.
func TestNothingRemains(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		const n = 300
		s := cluster(t, 3)
		for i, c := range s.c {
			c.Send(servertest.AddJobs(n, "q", "REPLICATE", []string{"1", "2", "3"}[i]))
			for range n {
				servertest.JobID(t, c.Raw())
			}
		}
		seen := map[string]bool{}
		for i := 0; len(seen) < 3*n; i = (i + 1) % 3 {
			for _, j := range servertest.DecodeJobs(t, s.c[i].Do("GETJOB", "NOHANG", "COUNT", "50", "FROM", "q")) {
				require.False(t, seen[j.ID], "twice")
				seen[j.ID] = true
				s.c[(i+len(seen))%3].Do("ACKJOB", j.ID)
			}
		}
		s.waitEmpty()
	})
}
