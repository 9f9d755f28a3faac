package clustered

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A pipeline of ADDJOBs needs one round trip between the nodes, not one for each job.
func TestPipelineIsOneRoundTrip(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		const n, oneWay = 1000, 10 * time.Millisecond
		s := cluster(t, 2)
		bus := s.bus(1)
		servertest.Network(t).SetDelay(oneWay)
		const roundTrips = 2 * 2 * oneWay // one is that of the client
		start := time.Now()
		s.c[0].Job("q", "warm", "REPLICATE", "2")
		require.GreaterOrEqual(t, time.Since(start), roundTrips)

		traffic := record(t)
		start = time.Now()
		s.c[0].Send(servertest.AddJobs(n, "q", "REPLICATE", "2"))
		for range n {
			servertest.JobID(t, s.c[0].Raw())
		}
		require.GreaterOrEqual(t, time.Since(start), roundTrips)
		require.Less(t, time.Since(start), roundTrips+2*oneWay)
		require.Less(t, len(traffic.to(bus)), n/2, "several messages are sent together")
	})
}

// The jobs of a pipeline get their replies in order.
func TestPipelineKeepsItsOrder(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		const n = 500
		s := cluster(t, 3)
		s.c[0].Send(servertest.AddJobs(n, "q", "REPLICATE", "3"))
		var ids []string
		for range n {
			ids = append(ids, servertest.JobID(t, s.c[0].Raw()))
		}
		for i := range n {
			m := s.c[i%3].Fields("SHOW", ids[i], "LOCAL")
			require.Equal(t, strconv.Itoa(i), m["body"], "the reply belongs to this job")
		}
		require.Len(t, servertest.DecodeJobs(t, s.c[0].Do("GETJOB", "COUNT", "1000", "FROM", "q")), n)
	})
}

// A pipeline mixes ADDJOBs that wait with other commands. The replies keep their order. GETJOB and other commands that
// need the jobs wait for them, but ACKJOB runs at once. If one ADDJOB times out, the others are not affected.
func TestMixedPipeline(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		c := s.c[0]
		known := c.Job("known", "k", "REPLICATE", "1")
		other := s.nodes[0].Dial(t)
		s.isolate(1)
		c.Send(string(servertest.Command("ADDJOB", "q", "first", "0", "REPLICATE", "2")) +
			string(servertest.Command("ADDJOB", "q", "late", "200", "REPLICATE", "2")) +
			string(servertest.Command("ADDJOB", "q", "alone", "0", "REPLICATE", "1")) +
			string(servertest.Command("ADDJOB", "q", "wrong", "x")) +
			string(servertest.Command("ACKJOB", known)) +
			string(servertest.Command("PING")) +
			string(servertest.Command("GETJOB", "NOHANG", "COUNT", "9", "FROM", "q")) +
			string(servertest.Command("MULTI")) +
			string(servertest.Command("ADDJOB", "m", "in multi", "0", "REPLICATE", "2")) +
			string(servertest.Command("QLEN", "m")) +
			string(servertest.Command("EXEC")) +
			string(servertest.Command("SHOW", known, "LOCAL")) +
			string(servertest.Command("GETJOB", "TIMEOUT", "20000", "FROM", "m")))
		s.eventually("ACKJOB does not wait for the ADDJOBs", func() bool { return other.Do("SHOW", known, "LOCAL") == "$-1\r\n" })
		s.eventually("one of the three jobs is queued", func() bool { return other.Do("QLEN", "q", "LOCAL") == ":1\r\n" })
		s.eventually("one ADDJOB has timed out", func() bool { return strings.Contains(other.Do("JSCAN", "BUSYLOOP", "STATE", "acked", "LOCAL"), "D-") })
		c.Silent(300 * time.Millisecond)
		require.Equal(t, ":1\r\n", other.Do("QLEN", "q", "LOCAL"), "GETJOB waits for the ADDJOBs")
		s.reconnect(1)
		first := servertest.JobID(t, c.Raw())
		require.Regexp(t, "^-NOREPL Timeout reached .*copies on 1, no answer from "+s.ids[1]+"\r\n$", c.Raw())
		alone := servertest.JobID(t, c.Raw())
		require.Regexp(t, "^-ERR timeout is not an integer", c.Raw())
		require.Equal(t, ":1\r\n", c.Raw())
		require.Equal(t, "+PONG\r\n", c.Raw())
		got := servertest.DecodeJobs(t, c.Raw())
		require.ElementsMatch(t, []servertest.Job{{Queue: "q", ID: first, Body: "first"}, {Queue: "q", ID: alone, Body: "alone"}}, got)
		require.Equal(t, "+OK\r\n+QUEUED\r\n+QUEUED\r\n", c.Raw()+c.Raw()+c.Raw())
		exec := c.Raw()
		require.Regexp(t, `^\*2\r\n\+D-\S+\r\n:[01]\r\n$`, exec)
		c.Raw() // SHOW of a job that is gone
		require.Equal(t, "in multi", servertest.DecodeJobs(t, c.Raw())[0].Body)
		require.Equal(t, "+PONG\r\n", c.Do("PING"))
	})
}

// With CLIENT REPLY OFF or SKIP an ADDJOB gets no reply, but the job gets its copies.
func TestUnansweredAdds(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.isolate(1)
		c := s.c[0]
		c.Send(string(servertest.Command("CLIENT", "REPLY", "SKIP")) +
			string(servertest.Command("ADDJOB", "q", "skipped", "0", "REPLICATE", "3")) +
			string(servertest.Command("ADDJOB", "q", "told", "0", "REPLICATE", "3")) +
			string(servertest.Command("CLIENT", "REPLY", "OFF")) +
			string(servertest.Command("ADDJOB", "q", "off", "0", "REPLICATE", "3")) +
			string(servertest.Command("CLIENT", "REPLY", "ON")) +
			string(servertest.Command("PING")))
		c.Silent(100 * time.Millisecond)
		s.reconnect(1)
		servertest.JobID(t, c.Raw())
		require.Equal(t, "+OK\r\n+PONG\r\n", c.Raw()+c.Raw())
		got := map[string]bool{}
		for len(got) < 3 {
			j := c.GetOne("q")
			got[j.Body] = true
			s.eventually("three copies", func() bool { return s.copies(j.ID) == 3 })
			require.Equal(t, ":1\r\n", c.Do("ACKJOB", j.ID))
		}
		s.waitEmpty()
	})
}

// If the input ends, or QUIT or garbage follows, the ADDJOBs before it still get their replies.
func TestEndBehindAdds(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		adds := servertest.AddJobs(3, "q", "REPLICATE", "2")
		for name, end := range map[string]struct{ send, reply string }{
			"end of file": {"", ""},
			"quit":        {"QUIT\r\n", "^\\+OK\r\n$"},
			"garbage":     {"*1\r\n$x\r\n", "^-ERR Protocol error"},
		} {
			s.isolate(1)
			c := s.nodes[0].Dial(t)
			c.Send(adds + end.send)
			if end.send == "" {
				require.NoError(t, c.Conn.(interface{ CloseWrite() error }).CloseWrite())
			}
			c.Silent(100 * time.Millisecond)
			s.reconnect(1)
			for range 3 {
				servertest.JobID(t, c.Raw())
			}
			if end.reply != "" {
				require.Regexp(t, end.reply, c.Raw(), name)
			}
			c.Closed()
		}
	})
}

// At most 1,024 ADDJOBs of a connection wait at a time. The next ones run when earlier ones have their replies.
func TestMoreAddsThanMayWait(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		const n, most = 3000, 1024
		s := cluster(t, 2)
		s.isolate(1)
		s.c[0].Send(servertest.AddJobs(n, "q", "REPLICATE", "2"))
		other := s.nodes[0].Dial(t)
		s.eventually("1,024 ADDJOBs wait", func() bool { return other.InfoNumber("registered_jobs") == most })
		s.c[0].Silent(100 * time.Millisecond)
		require.Equal(t, most, other.InfoNumber("registered_jobs"))
		s.reconnect(1)
		for range n {
			servertest.JobID(t, s.c[0].Raw())
		}
		require.Equal(t, fmt.Sprintf(":%d\r\n", n), other.Do("QLEN", "q", "LOCAL"))
		require.Equal(t, n, s.c[1].InfoNumber("registered_jobs"))
	})
}
