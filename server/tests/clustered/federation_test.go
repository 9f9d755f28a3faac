package clustered

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A consumer that waits at one node gets the jobs that are added at another, at once.
func TestConsumerWaitsElsewhere(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		time.Sleep(settleTime) // the cluster has just formed
		const get = "GETJOB"
		consumer := s.nodes[1].Dial(t)
		consumer.Send(string(servertest.Command(get, "FROM", "q")))
		s.eventually("the consumer waits", func() bool { return s.c[1].InfoNumber("blocked_clients") == 1 })
		start := time.Now()
		first := s.c[0].Job("q", "0", "REPLICATE", "1")
		got := servertest.DecodeJobs(t, consumer.Raw())
		took := time.Since(start)
		require.Equal(t, []servertest.Job{{Queue: "q", ID: first, Body: "0"}}, got)
		require.Less(t, took, atOnce)
		consumer.Do("ACKJOB", first)
		var slowest time.Duration
		for i := range 10 {
			consumer.Send(string(servertest.Command(get, "FROM", "q")))
			s.eventually("the consumer waits", func() bool { return s.c[1].InfoNumber("blocked_clients") == 1 })
			start = time.Now()
			id := s.c[0].Job("q", strconv.Itoa(i), "REPLICATE", "1")
			require.Equal(t, id, servertest.DecodeJobs(t, consumer.Raw())[0].ID)
			slowest = max(slowest, time.Since(start))
			consumer.Do("ACKJOB", id)
		}
		require.Less(t, slowest, atOnce)

		stat := s.c[1].Fields("QSTAT", "q", "LOCAL")
		require.Equal(t, []any{s.ids[0]}, stat["import-from"])
		require.Positive(t, stat["import-rate"])
		require.EqualValues(t, 0, stat["len"])
		scan := servertest.Decode(t, s.c[1].Do("QSCAN", "0", "BUSYLOOP", "IMPORTRATE", "1", "LOCAL")).([]any)
		require.Equal(t, []any{"q"}, scan[1])
		scan = servertest.Decode(t, s.c[0].Do("QSCAN", "0", "BUSYLOOP", "IMPORTRATE", "1", "LOCAL")).([]any)
		require.Empty(t, scan[1], "the other node imports nothing")
		require.Empty(t, s.c[0].Fields("QSTAT", "q", "LOCAL")["import-from"])
		s.waitEmpty()
	})
}

// If jobs have consumers only at other nodes, each job is delivered once and nothing remains.
func TestFederationDeliversOnce(t *testing.T) {
	t.Parallel()
	const n = 200
	for name, options := range map[string][]string{
		"one copy":     {"REPLICATE", "1"},
		"three copies": {"REPLICATE", "3"},
		"at most once": {"REPLICATE", "1", "RETRY", "0"},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3)
			s.c[0].Send(servertest.AddJobs(n, "q", options...))
			for range n {
				servertest.JobID(t, s.c[0].Raw())
			}
			seen := map[string]int{}
			s.eventually("all are delivered", func() bool {
				for _, c := range s.c[1:] {
					for _, j := range servertest.DecodeJobs(t, c.Do("GETJOB", "NOHANG", "COUNT", "7", "FROM", "q")) {
						seen[j.Body]++
						require.Equal(t, ":1\r\n", c.Do("ACKJOB", j.ID))
					}
				}
				return len(seen) == n
			})
			for body, times := range seen {
				require.Equal(t, 1, times, body)
			}
			s.waitEmpty()
		})
	}
}

// If a job has moved to another node and is acknowledged there, it does not come back at its first node. This is also
// true if the first node hears of the acknowledgement late.
func TestImportedAckReachesTheGiver(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		add := func() string {
			id := s.c[0].Job("q", "b", "REPLICATE", "1", "RETRY", "1")
			s.eventually("the job moves to node 1", func() bool {
				s.c[1].Do("GETJOB", "NOHANG", "FROM", "q")
				return s.state(1, id) == "active"
			})
			return id
		}
		id := add()
		require.Equal(t, ":1\r\n", s.c[1].Do("ACKJOB", id))
		s.waitGone(id)

		id = add()
		s.isolate(0)
		require.Equal(t, ":1\r\n", s.c[1].Do("ACKJOB", id))
		require.Equal(t, "acked", s.state(1, id), "node 1 knows that node 0 has a copy")
		s.eventually("node 0 queues the job, because it does not know the acknowledgement", func() bool { return s.state(0, id) == "queued" })
		s.reconnect(0)
		s.waitGone(id)
		s.c[0].GetNone("q")
	})
}

// If a queue is paused, its jobs do not move to other nodes, or from them.
func TestPausedQueueStays(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		ids := map[string]bool{}
		for range 4 {
			ids[s.c[0].Job("q", "b", "REPLICATE", "1")] = true
		}
		require.Equal(t, "+out\r\n", s.c[1].Do("PAUSE", "q", "out"))
		for range 20 {
			s.c[1].GetNone("q")
		}
		require.Equal(t, "+none\r\n", s.c[1].Do("PAUSE", "q", "none"))
		require.Equal(t, "+out\r\n", s.c[0].Do("PAUSE", "q", "out"))
		for range 20 {
			s.c[1].GetNone("q")
		}
		require.Equal(t, ":4\r\n", s.c[0].Do("QLEN", "q"))
		require.Equal(t, "+none\r\n", s.c[0].Do("PAUSE", "q", "none"))
		for len(ids) > 0 {
			j := s.c[1].GetOne("q")
			require.True(t, ids[j.ID])
			delete(ids, j.ID)
		}
	})
}
