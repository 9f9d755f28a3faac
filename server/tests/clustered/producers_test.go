package clustered

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/memnet"
	"github.com/disqo/disqo/server/tests/servertest"
)

// If a client disconnects while its ADDJOB waits, the job is deleted on all nodes, because the client does not know
// that it was added.
func TestProducerThatIsGone(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*servertest.Client){
		"reset": func(c *servertest.Client) {
			c.Conn.(*memnet.Conn).Reset()
		},
		"killed": nil,
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3)
			s.isolate(2)
			c := s.nodes[0].Dial(t)
			c.Send(servertest.AddJobs(5, "q", "REPLICATE", "3"))
			s.eventually("the other node has copies", func() bool { return s.c[1].InfoNumber("registered_jobs") == 5 })
			if leave != nil {
				leave(c)
			} else {
				require.Equal(t, "+OK\r\n", s.c[0].Do("CLIENT", "KILL", c.Conn.LocalAddr().String()))
			}
			s.c[0].GetNone("q")
			s.eventually("the copies are deleted", func() bool {
				return len(servertest.DecodeJobs(t, s.c[0].Do("GETJOB", "NOHANG", "FROM", "q"))) == 0 && onlyAcks(t, s, 1)
			})
			s.reconnect(2)
			servertest.Whole(t, s.c...)
			s.waitEmpty()
			for i := range s.c {
				s.c[i].GetNone("q")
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
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--shutdown-timeout", "1")
		s.isolate(2)
		c := s.nodes[0].Dial(t)
		c.Send(servertest.AddJobs(5, "q", "REPLICATE", "3"))
		s.eventually("the other node has copies", func() bool { return s.c[1].InfoNumber("registered_jobs") == 5 })
		start := time.Now()
		s.nodes[0].Stop(t)
		require.Less(t, time.Since(start), 4*time.Second, "a second each for the lead, the clients and the handover")
		c.Closed()
		s.reconnect(2)
		s.leader(1, 2)
		for _, other := range s.c[1:] {
			other.GetNone("q")
		}
		s.eventually("the other node deletes its copies", func() bool { return onlyAcks(t, s, 1) })
	})
}

// A server that stops still replies to ADDJOBs that get their copies in time.
func TestShutdownAnswersAdds(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		s.isolate(1)
		c := s.nodes[0].Dial(t)
		c.Send(servertest.AddJobs(5, "q", "REPLICATE", "2"))
		s.eventually("the ADDJOBs wait", func() bool { return s.c[0].InfoNumber("registered_jobs") == 5 })
		s.nodes[0].Broker.Shutdown()
		c.Silent(100 * time.Millisecond)
		s.reconnect(1)
		var jobs []string
		for range 5 {
			jobs = append(jobs, servertest.JobID(t, c.Raw()))
			require.NotEmpty(t, s.state(1, jobs[len(jobs)-1]), "the job has its copy")
		}
		c.Closed()
		for _, job := range jobs {
			s.eventually("the job is handed over", func() bool { return s.state(1, job) == "queued" })
		}
	})
}

// If a client closes its connection while its ADDJOBs wait, they end, and the copies of their jobs are deleted.
func TestClosedProducer(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.isolate(2)
		before := s.c[0].InfoNumber("connected_clients")
		c := s.nodes[0].Dial(t)
		c.Send(servertest.AddJobs(5, "q", "REPLICATE", "3"))
		s.eventually("the other node has copies", func() bool { return s.c[1].InfoNumber("registered_jobs") == 5 })
		require.NoError(t, c.Conn.Close())
		s.eventually("the connection ends", func() bool { return strconv.Itoa(before) == s.c[0].Info("clients", "connected_clients") })
		s.eventually("the copies are deleted", func() bool { return onlyAcks(t, s, 1) })
	})
}
