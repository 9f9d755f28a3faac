package clustered

import (
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// stopNode stops a node in good order. Clients of other nodes stay connected.
func (s *testCluster) stopNode(node int) {
	s.t.Helper()
	s.nodes[node].Stop(s.t)
	s.nodes = append(s.nodes[:node:node], s.nodes[node+1:]...)
	s.c = append(s.c[:node:node], s.c[node+1:]...)
}

// If a node stops, other nodes deliver its queued jobs at once, before their RETRY. Jobs that a consumer has come back
// when their lease ends. Each job is delivered once. If the node has no log, there are as many copies as before.
func TestStopHandsOver(t *testing.T) {
	t.Parallel()
	for _, keeps := range []string{"no", "yes"} {
		servertest.RunVirtual(t, "appendonly "+keeps, func(t *testing.T) {
			const n = 200
			s := cluster(t, 4, "--appendonly", keeps)
			var ids []string
			for _, options := range [][]string{{"REPLICATE", "3", "RETRY", "300"}, {"REPLICATE", "1", "RETRY", "300"}, {"REPLICATE", "1", "RETRY", "0"}} {
				s.c[0].Send(servertest.AddJobs(n, "q", options...))
				for range n {
					ids = append(ids, servertest.JobID(t, s.c[0].Raw()))
				}
			}
			lone := s.c[0].Job("leased", "a", "REPLICATE", "1", "RETRY", "300")
			held := s.c[0].Job("leased", "b", "REPLICATE", "3", "RETRY", "4")
			s.eventually("all copies exist", func() bool { return s.copies(held) >= 3 && s.copies(ids[0]) >= 3 && s.copies(ids[n-1]) >= 3 })
			leased := time.Now()
			require.Len(t, servertest.DecodeJobs(t, s.c[0].Do("GETJOB", "COUNT", "10", "FROM", "leased")), 2)
			s.stopNode(0)
			require.Less(t, time.Since(leased), 3*time.Second, "the node must not wait for the end of a lease")
			seen := map[string]bool{}
			s.eventually("consumers at other nodes get all of them", func() bool {
				for _, c := range s.c {
					for _, j := range servertest.DecodeJobs(t, c.Do("GETJOB", "NOHANG", "COUNT", "1000", "FROM", "q")) {
						require.False(t, seen[j.ID], "twice: %s", j.ID)
						seen[j.ID] = true
					}
				}
				return len(seen) == len(ids)
			})
			require.Less(t, time.Since(leased), 4*time.Second, "the jobs come long before their RETRY")
			if keeps == "no" {
				require.GreaterOrEqual(t, s.copies(ids[0]), 3)
				require.Equal(t, 1, s.copies(lone))
			}
			s.eventually("the job is queued after its lease", func() bool { return s.countStates(held, "queued") > 0 })
			require.GreaterOrEqual(t, time.Since(leased), 3999*time.Millisecond, "the lease lasts four seconds")
		})
	}
}

// While a server stops, /readyz says so, and jobs can no longer be fetched or added by HTTP.
func TestStopIsSeenByProbes(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2, "--http-port", "any")
		s.isolate(1)
		c := s.nodes[0].Dial(t)
		web := "http://" + net.JoinHostPort(s.nodes[0].IP().String(), c.Info("server", "http_port"))
		status := func(method, path string) int {
			req, err := http.NewRequest(method, web+path, nil)
			require.NoError(t, err)
			res, err := servertest.HTTPClient(t).Do(req)
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			return res.StatusCode
		}
		require.Equal(t, http.StatusOK, status("GET", "/readyz"))
		c.Send(string(servertest.Command("ADDJOB", "q", "b", "0", "REPLICATE", "2")))
		s.waitingJob(0)
		s.nodes[0].Broker.Shutdown()
		s.eventually("the server is not ready", func() bool { return status("GET", "/readyz") == http.StatusServiceUnavailable })
		require.Equal(t, http.StatusOK, status("GET", "/healthz"))
		require.Equal(t, http.StatusServiceUnavailable, status("POST", "/v1/queues/q/jobs:get?wait=1s"))
		s.reconnect(1)
		servertest.JobID(t, c.Raw())
		c.Closed()
	})
}
