//go:build integration

package clustered

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// If a client disconnects while its ADDJOB waits, the job is deleted on all nodes, because the client does not know
// that it was added.
func TestProducerThatIsGone(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*testing.T, *servertest.Client){
		"reset": func(t *testing.T, c *servertest.Client) {
			require.NoError(t, c.Conn.(*net.TCPConn).SetLinger(0))
			require.NoError(t, c.Conn.Close())
		},
		"killed": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, proxies := proxiedCluster(t, 3)
			isolate(proxies, 2, true)
			c := s.nodes[0].Dial(t)
			c.Send(addjobs(5, "q", "REPLICATE", "3"))
			s.eventually("the other node has copies", func() bool { return infoNumber(t, s.c[1], "registered_jobs") == 5 })
			if leave != nil {
				leave(t, c)
			} else {
				require.Equal(t, "+OK\r\n", s.c[0].Do("CLIENT", "KILL", c.Conn.LocalAddr().String()))
			}
			getNone(t, s.c[0], "q")
			s.eventually("the copies are deleted", func() bool {
				return len(decodeJobs(t, s.c[0].Do("GETJOB", "NOHANG", "FROM", "q"))) == 0 && onlyAcks(t, s, 1)
			})
			isolate(proxies, 2, false)
			servertest.Whole(t, s.c...)
			s.waitEmpty()
			for i := range s.c {
				getNone(t, s.c[i], "q")
			}
		})
	}
}

// onlyAcks reports whether a node has acknowledgements only, and no jobs.
func onlyAcks(t *testing.T, s *testCluster, node int) bool {
	list := servertest.Decode(t, s.c[node].Do("JSCAN", "0", "COUNT", "1000", "STATE", "active", "STATE", "queued", "STATE", "wait-repl")).([]any)
	return len(list[1].([]any)) == 0
}

// If a server stops while ADDJOBs wait, it gives them shutdown-timeout. Then it deletes the copies of their jobs.
func TestShutdownWhileAddsWait(t *testing.T) {
	t.Parallel()
	s, proxies := proxiedCluster(t, 3, "--shutdown-timeout", "1")
	isolate(proxies, 2, true)
	c := s.nodes[0].Dial(t)
	c.Send(addjobs(5, "q", "REPLICATE", "3"))
	s.eventually("the other node has copies", func() bool { return infoNumber(t, s.c[1], "registered_jobs") == 5 })
	start := time.Now()
	s.nodes[0].Stop(t)
	require.Less(t, time.Since(start), promptly)
	c.Closed()
	isolate(proxies, 2, false)
	for _, other := range s.c[1:] {
		getNone(t, other, "q")
	}
	s.eventually("the other node deletes its copies", func() bool { return onlyAcks(t, s, 1) })
}

// A server that stops still replies to ADDJOBs that get their copies in time.
func TestShutdownAnswersAdds(t *testing.T) {
	t.Parallel()
	s, proxies := proxiedCluster(t, 2)
	isolate(proxies, 1, true)
	c := s.nodes[0].Dial(t)
	c.Send(addjobs(5, "q", "REPLICATE", "2"))
	s.eventually("the ADDJOBs wait", func() bool { return infoNumber(t, s.c[0], "registered_jobs") == 5 })
	s.nodes[0].Broker.Shutdown()
	c.Silent(100 * time.Millisecond)
	isolate(proxies, 1, false)
	var jobs []string
	for range 5 {
		jobs = append(jobs, jobID(t, c.Raw()))
		require.NotEmpty(t, s.state(1, jobs[len(jobs)-1]), "the job has its copy")
	}
	c.Closed()
	for _, job := range jobs {
		s.eventually("the job is handed over", func() bool { return s.state(1, job) == "queued" })
	}
}
