package clustered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// stopAndRestart restarts a node in good order, and waits for its links.
func (s *testCluster) stopAndRestart(node int) {
	s.t.Helper()
	s.nodes[node].Stop(s.t)
	s.restart(node)
	servertest.Whole(s.t, s.c...)
}

// A consumer waits at a node while another one restarts. It gets the first job of that node at once.
func TestConsumerWaitsWhileANodeRestarts(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		consumer := s.nodes[1].Dial(t)
		consumer.Send(string(servertest.Command("GETJOB", "FROM", "q")))
		s.eventually("the consumer waits", func() bool { return s.c[1].InfoNumber("blocked_clients") == 1 })
		s.stopAndRestart(2)
		start := time.Now()
		id := s.c[2].Job("q", "b", "REPLICATE", "1")
		require.Equal(t, id, servertest.DecodeJobs(t, consumer.Raw())[0].ID)
		require.Less(t, time.Since(start), time.Second, "its node asks for jobs again when the link is back")
	})
}

// PAUSE and QPURGE with bcast are valid for nodes that join or return later. Jobs that were added after the purge stay.
func TestLaterNodesLearnPauseAndPurge(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		dir := t.TempDir()
		away := []string{"--dir", dir, "--appendonly", "yes", "--shutdown-timeout", "0"} // it does not hand over its jobs
		nodes := []*servertest.Server{servertest.Start(t), servertest.Start(t), servertest.Start(t, away...)}
		servertest.Join(t, nodes...)
		s := connect(t, nodes)
		require.Equal(t, "+OK\r\n", s.c[2].Do("CLUSTER", "SAVECONFIG"))
		old := s.c[2].Job("purged", "old", "REPLICATE", "1")
		nodes[2].Stop(t)
		require.Equal(t, "+out\r\n", s.c[0].Do("PAUSE", "paused", "out", "bcast"))
		require.Equal(t, ":0\r\n", s.c[0].Do("QPURGE", "purged", "BCAST"))
		s.eventually("node 1 knows it", func() bool { return s.c[1].Do("PAUSE", "paused", "state", "LOCAL") == "+out\r\n" })
		nodes[0].Stop(t) // it cannot repeat the commands

		nodes = []*servertest.Server{nodes[1], servertest.Start(t, away...), servertest.Start(t)}
		s = connect(t, nodes)
		s.c[0].Meet(s.c[2])
		for _, c := range s.c[1:] {
			s.eventually("the queue is paused", func() bool { return c.Do("PAUSE", "paused", "state", "LOCAL") == "+out\r\n" })
		}
		s.eventually("the job is deleted", func() bool { return s.state(1, old) == "" })
		id := s.c[1].Job("purged", "new", "REPLICATE", "1")
		require.Equal(t, id, s.c[1].GetOne("purged").ID)
	})
}

// A full cluster refuses jobs at once, and says why.
func TestFullClusterRefuses(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--maxmemory", "1mb", "--shutdown-timeout", "0")
		body := strings.Repeat("x", 50_000)
		for _, c := range s.c {
			s.eventually("the node is full", func() bool { return c.Do("ADDJOB", "full", body, "300", "REPLICATE", "1")[0] == '-' })
		}
		for _, c := range s.c {
			fillTo(c, 80)
		}
		time.Sleep(settleTime)
		for _, c := range s.c {
			for _, options := range [][]string{nil, {"REPLICATE", "1"}, {"REPLICATE", "3"}, {"RETRY", "0", "REPLICATE", "1"}} {
				start := time.Now()
				reply := c.Do(append([]string{"ADDJOB", "q", "b", "0"}, options...)...)
				require.Regexp(t, "^-(NOREPL|OOM) .*memory", reply)
				require.Less(t, time.Since(start), atOnce)
			}
		}
	})
}

// Waiting workers do not get the jobs whose TTL has ended while all nodes were down.
func TestJobsThatExpiredDuringAnOutageAreDead(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		servertest.RunVirtual(t, fmt.Sprint(size, " nodes"), func(t *testing.T) {
			s := cluster(t, size)
			s.c[0].Do("QSET", "limited", "ACTIVE", "100")
			var expiring []string
			for _, c := range s.c {
				expiring = append(expiring, c.Job("plain", "late", "TTL", "30", "RETRY", "5"), c.Job("limited", "late", "TTL", "30", "RETRY", "5"))
			}
			lasting := s.c[0].Job("plain", "in time")
			for _, p := range s.nodes {
				p.Kill(t)
			}
			time.Sleep(time.Minute)
			for i := range s.nodes {
				s.restart(i)
			}

			require.Equal(t, lasting, s.c[0].GetOne("plain").ID)
			workers := make([]*servertest.Client, size)
			for i, p := range s.nodes {
				workers[i] = p.Dial(t)
				workers[i].Send(string(servertest.Command("GETJOB", "TIMEOUT", "5000", "FROM", "plain", "limited")))
			}
			for _, w := range workers {
				require.Equal(t, "*-1\r\n", w.Raw())
			}
			for _, id := range expiring {
				require.Equal(t, size, s.countStates(id, "dead"))
			}
		})
	}
}
