//go:build integration

package clustered

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// qstat returns the reply to QSTAT.
func qstat(t *testing.T, c *servertest.Client, queue string) map[string]any {
	t.Helper()
	list, _ := servertest.Decode(t, c.Do("QSTAT", queue)).([]any)
	m := map[string]any{}
	for i := 0; i < len(list); i += 2 {
		m[list[i].(string)] = list[i+1]
	}
	return m
}

// A consumer that waits at one node gets the jobs that are added at another, at once.
func TestConsumerWaitsElsewhere(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	const get = "GETJOB"
	consumer := s.nodes[1].Dial(t)
	consumer.Send(string(servertest.Command(get, "FROM", "q")))
	s.eventually("the consumer waits", func() bool { return infoNumber(t, s.c[1], "blocked_clients") == 1 })
	start := time.Now()
	first := s.c[0].Job("q", "0", "REPLICATE", "1")
	got := decodeJobs(t, consumer.Raw())
	took := time.Since(start)
	require.Equal(t, []job{{"q", first, "0"}}, got)
	require.Less(t, took, promptly)
	consumer.Do("ACKJOB", first)
	var slowest time.Duration
	for i := range 10 {
		consumer.Send(string(servertest.Command(get, "FROM", "q")))
		s.eventually("the consumer waits", func() bool { return infoNumber(t, s.c[1], "blocked_clients") == 1 })
		start = time.Now()
		id := s.c[0].Job("q", strconv.Itoa(i), "REPLICATE", "1")
		require.Equal(t, id, decodeJobs(t, consumer.Raw())[0].id)
		slowest = max(slowest, time.Since(start))
		consumer.Do("ACKJOB", id)
	}
	t.Logf("the first job took %s, the slowest of the next 10 took %s", took, slowest)
	require.Less(t, slowest, promptly)

	stat := qstat(t, s.c[1], "q")
	require.Equal(t, []any{s.ids[0]}, stat["import-from"])
	require.Positive(t, stat["import-rate"])
	require.EqualValues(t, 0, stat["len"])
	scan := servertest.Decode(t, s.c[1].Do("QSCAN", "0", "BUSYLOOP", "IMPORTRATE", "1")).([]any)
	require.Equal(t, []any{"q"}, scan[1])
	scan = servertest.Decode(t, s.c[0].Do("QSCAN", "0", "BUSYLOOP", "IMPORTRATE", "1")).([]any)
	require.Empty(t, scan[1], "the other node imports nothing")
	require.Empty(t, qstat(t, s.c[0], "q")["import-from"])
	s.waitEmpty()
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
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := cluster(t, 3)
			s.c[0].Send(addjobs(n, "q", options...))
			for range n {
				jobID(t, s.c[0].Raw())
			}
			seen := map[string]int{}
			s.eventually("all are delivered", func() bool {
				for _, c := range s.c[1:] {
					for _, j := range decodeJobs(t, c.Do("GETJOB", "NOHANG", "COUNT", "7", "FROM", "q")) {
						seen[j.body]++
						require.Equal(t, ":1\r\n", c.Do("ACKJOB", j.id))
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
	t.Parallel()
	s, proxies := proxiedCluster(t, 2)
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
	isolate(proxies, 0, true)
	require.Equal(t, ":1\r\n", s.c[1].Do("ACKJOB", id))
	require.Equal(t, "acked", s.state(1, id), "node 1 knows that node 0 has a copy")
	s.eventually("node 0 queues the job, because it does not know the acknowledgement", func() bool { return s.state(0, id) == "queued" })
	isolate(proxies, 0, false)
	s.waitGone(id)
	getNone(t, s.c[0], "q")
}

// If a queue is paused, its jobs do not move to other nodes, or from them.
func TestPausedQueueStays(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	ids := map[string]bool{}
	for range 4 {
		ids[s.c[0].Job("q", "b", "REPLICATE", "1")] = true
	}
	require.Equal(t, "+out\r\n", s.c[1].Do("PAUSE", "q", "out"))
	for range 20 {
		getNone(t, s.c[1], "q")
	}
	require.Equal(t, "+none\r\n", s.c[1].Do("PAUSE", "q", "none"))
	require.Equal(t, "+out\r\n", s.c[0].Do("PAUSE", "q", "out"))
	for range 20 {
		getNone(t, s.c[1], "q")
	}
	require.Equal(t, ":4\r\n", s.c[0].Do("QLEN", "q"))
	require.Equal(t, "+none\r\n", s.c[0].Do("PAUSE", "q", "none"))
	for len(ids) > 0 {
		j := getOne(t, s.c[1], "q")
		require.True(t, ids[j.id])
		delete(ids, j.id)
	}
}
