package clustered

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// waitDead waits until a job is dead on n nodes.
func (s *testCluster) waitDead(id string, n int) {
	s.t.Helper()
	s.eventually(id+" is dead", func() bool { return s.countStates(id, "dead") == n })
}

// If consumers on different nodes fail to do a job, it is dead on all holders when its tries are used. KICK on any node
// queues it again once.
func TestDeadEverywhere(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		id := s.c[0].Job("q", "b", "REPLICATE", "3", "SYNC", "3", "MAXTRIES", "3", "PRIORITY", "7", "RETRY", "60")
		for at := range s.c {
			giver := 0
			s.eventually("the job is queued, and both its node and the next node know the failures so far", func() bool {
				if s.c[at].Fields("SHOW", id, "FULL", "LOCAL")["nacks"] != int64(at) {
					return false
				}
				for i, c := range s.c {
					if m := c.Fields("SHOW", id, "FULL", "LOCAL"); m["state"] == "queued" && m["tries"] == int64(at) {
						giver = i
						return true
					}
				}
				return false
			})
			require.Equal(t, id, s.c[giver].GetOne("q").ID)
			require.Equal(t, ":1\r\n", s.c[at].Do("NACK", id, "REASON", "no"))
		}
		s.waitDead(id, 3)
		for _, c := range s.c {
			m := c.Fields("SHOW", id, "FULL", "LOCAL")
			require.Equal(t, []any{int64(3), int64(1), int64(7), "no"}, []any{m["tries"], m["generation"], m["priority"], m["reason"]})
			require.Equal(t, int64(1), c.Fields("QSTAT", "q", "FULL")["dead"])
		}
		require.Equal(t, ":1\r\n", s.c[2].Do("KICK", "q"))
		s.eventually("no node has it as a dead job", func() bool { return s.countStates(id, "dead") == 0 })
		require.Equal(t, 1, s.countStates(id, "queued"))
		require.Equal(t, ":0\r\n", s.c[0].Do("KICK", "q"))
		require.Equal(t, id, s.c[2].GetOne("q").ID)
		require.Equal(t, ":1\r\n", s.c[1].Do("ACKJOB", id))
		s.waitEmpty()
	})
}

// A node that was disconnected learns that a job is dead when it is back.
func TestDeathOutlivesACut(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := clusterWithoutRule(t, 3)
		id := s.c[0].Job("q", "b", "REPLICATE", "3", "SYNC", "3", "RETRY", "1")
		require.Equal(t, id, s.c[0].GetOne("q").ID)
		s.isolate(2)
		require.Equal(t, ":1\r\n", s.c[1].Do("BURY", id, "REASON", "enough"))
		s.waitDead(id, 2)
		s.eventually("the disconnected node queues it", func() bool { return s.state(2, id) == "queued" })
		s.reconnect(2)
		s.waitDead(id, 3)
		s.c[2].GetNone("q")
		require.Equal(t, ":1\r\n", s.c[2].Do("KICKJOB", id))
		require.Equal(t, id, s.c[2].GetOne("q").ID)
		require.Equal(t, ":1\r\n", s.c[2].Do("ACKJOB", id))
		s.waitEmpty()
	})
}

// QPURGE deletes the jobs that a node knows. With bcast it deletes the jobs of all nodes.
func TestPurgeEverywhere(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--profile", "disque")
		for _, bcast := range []bool{false, true} {
			for range 20 {
				s.c[0].Job("q", "b", "REPLICATE", "3", "SYNC", "3")
				s.c[1].Job("q", "b", "REPLICATE", "1", "DELAY", "500")
			}
			if !bcast {
				require.Equal(t, ":20\r\n", s.c[0].Do("QPURGE", "q"))
				s.eventually("only jobs that node 0 did not know remain", func() bool {
					return s.c[0].InfoNumber("registered_jobs") == 0 && s.c[2].InfoNumber("registered_jobs") == 0 &&
						s.c[1].InfoNumber("registered_jobs") == 20
				})
				continue
			}
			require.Equal(t, ":20\r\n", s.c[2].Do("QPURGE", "q", "bcast"))
			s.eventually("no node has a job", func() bool { // a job may be newer than the purge by the clock of another node
				left := 0
				for _, c := range s.c {
					left += c.InfoNumber("registered_jobs")
				}
				return left == 0 || s.c[2].Do("QPURGE", "q", "bcast") == ""
			})
		}
	})
}
