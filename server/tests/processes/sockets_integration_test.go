//go:build integration

package processes

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/netnstest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// An element is done when the client has it, not when its node has. Meanwhile other clients of that node go on.
func TestClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	f := 1 - s.leader()
	leader := s.c[1-f]
	const elements = 40
	for i := range elements {
		leader.Do("RPUSH", "q", fmt.Sprint(i%10, strings.Repeat("x", 500_000)))
	}
	slow := s.nodes[f].Dial(t)
	require.NoError(t, slow.Conn.(*net.TCPConn).SetReadBuffer(4096))
	slow.Send(strings.Repeat("LPOP q\r\n", elements))
	s.eventually("it has popped some", func() bool { return s.c[f].Pipeline("LLEN q")[0].(int64) < elements-2 })
	s.c[f].Expect("1 a", "RPUSH other a", "LPOP other")
	require.NoError(t, slow.Conn.Close())
	s.eventually("all are back", func() bool { return leader.Do("LLEN", "q") == fmt.Sprintf(":%d\r\n", elements) })
	for i := range elements {
		require.Equal(t, fmt.Sprint(i%10), s.c[f].Pipeline(fmt.Sprint("LINDEX q ", i))[0].(string)[:1])
	}
}

// A client can send 500,000 ADDJOBs before it reads a reply.
func TestHalfAMillionAdds(t *testing.T) {
	t.Parallel()
	const n = 500_000
	s := cluster(t, 2)
	c := s.nodes[0].Dial(t)
	pipeline := servertest.AddJobs(n, "q", "REPLICATE", "2")
	start := time.Now()
	require.NoError(t, c.Conn.SetDeadline(start.Add(5*time.Minute)))
	_, err := io.WriteString(c.Conn, pipeline)
	require.NoError(t, err)
	sent := time.Since(start)
	r := bufio.NewReaderSize(c.Conn, 1<<20)
	for i := range n {
		line, err := r.ReadString('\n')
		require.NoError(t, err)
		if line[0] != '+' || len(line) != 43 {
			require.Fail(t, "not an id", "%d: %q", i, line)
		}
	}
	t.Logf("sent in %s, all replies after %s: %.0f per second", sent, time.Since(start), n/time.Since(start).Seconds())
	require.Equal(t, n, s.c[0].InfoNumber("registered_jobs"))
	require.Equal(t, n, s.c[1].InfoNumber("registered_jobs"))
}

// Without cluster-secret, a node listens for other nodes on loopback only, and logs that.
func TestNoSecretNoStrangers(t *testing.T) {
	t.Parallel()
	if netnstest.Delegate(t) {
		return
	}
	p := servertest.Exec(t, "--bind", "0.0.0.0")
	c := servertest.Dial(t, net.JoinHostPort("127.0.0.1", p.Addr[strings.LastIndexByte(p.Addr, ':')+1:]))
	require.Contains(t, p.Log(), "cluster-secret", "the log has the reason")
	nc, err := net.DialTimeout("tcp", net.JoinHostPort("127.0.0.2", c.Self().Bus), time.Second)
	if err == nil {
		_ = nc.Close()
	}
	require.Error(t, err, "the bus listens on all addresses")
}
