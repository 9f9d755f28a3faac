package server_test

import (
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// phpredis throws no exception for ERR, so a write that Redis would have done must get another code. Clients that probe
// for a command still find "unknown command".
func TestMissingWritesOfRedisAreNoticed(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	for _, name := range []string{"EVAL", "evalsha", "SCRIPT", "FCALL", "Set", "ZUNIONSTORE", "XADD", "HEXPIRE", "JSON.SET", "SPUBLISH"} {
		want := "-FAILED unknown command '" + name + "': ..."
		servertest.Replied(t, want, c.Do(name, "k", "v"))
		require.Equal(t, ok+queued, c.Do("MULTI")+c.Do("RPUSH", "q", "x"))
		servertest.Replied(t, want, c.Do(name, "k", "v"))
		servertest.Replied(t, "-EXECABORT...", c.Do("EXEC"))
	}
	for _, name := range []string{"GET", "ZRANGEBYLEX", "WAIT", "SAVE", "MODULE", "NOSUCH"} {
		servertest.Replied(t, "-ERR unknown command...", c.Do(name, "k"))
	}
}

func TestWritesBeyondALimitAreNoticed(t *testing.T) {
	t.Parallel()
	limits := strings.Fields("--max-job-size 1kb --max-queue-name 10 --max-queues 2 --multi-max-commands 2 --max-arguments 16")
	nodes := servertest.Cluster(t, 2, limits...)
	large := strings.Repeat("x", 2000)
	long := strings.Repeat("n", 11)
	for _, node := range nodes {
		c := node.Dial(t)
		servertest.Replied(t, ":...", c.Do("RPUSH", "a", "x"))
		servertest.Replied(t, ":...", c.Do("RPUSH", "b", "x"))
		for _, words := range [][]string{
			{"RPUSH", "a", large}, {"LSET", "a", "0", large}, {"LPUSH", long, "x"}, {"LMOVE", "a", long, "LEFT", "LEFT"}, {"RENAME", "a", long},
			{"RPUSH", "third", "x"},
		} {
			servertest.Replied(t, "-FAILED ...", c.Do(words...), words[0])
		}
		c.Send("RPUSH a " + large + "\r\n")
		servertest.Replied(t, "-FAILED job of...", c.Raw())

		require.Equal(t, ok+queued+queued, c.Do("MULTI")+c.Do("RPUSH", "a", "x")+c.Do("RPUSH", long, "x"))
		require.Regexp(t, `^\*2\r\n(-FAILED .*\r\n){2}$`, c.Do("EXEC"))
		require.Equal(t, ok+queued+queued, c.Do("MULTI")+c.Do("RPUSH", "a", "x")+c.Do("RPUSH", "a", "x"))
		servertest.Replied(t, "-FAILED MULTI takes...", c.Do("RPUSH", "a", "x"))
		require.Equal(t, ok, c.Do("DISCARD"))

		// Redis has these errors too, or not the command.
		for _, words := range [][]string{{"LSET", "a", "99", "x"}, {"RPUSH", "a"}, {"ADDJOB", "a", large, "0"}, {"ADDJOB", long, "x", "0"}, {"LPOS", "a", large}} {
			servertest.Replied(t, "-ERR ...", c.Do(words...), words[0])
		}
		servertest.Replied(t, "-FAILED Protocol error...", c.Do(append([]string{"RPUSH"}, slices.Repeat([]string{"a"}, 20)...)...))
	}
}

// A client does not know that a load balancer has sent a header before its commands. None of them may run.
func TestProxyHeaderClosesTheConnection(t *testing.T) {
	t.Parallel()
	cert, key := servertest.NewAuthority(t).Issue("broker")
	for version, header := range map[string]string{
		"1":          "PROXY TCP4 127.0.0.1 127.0.0.1 40000 7711\r\n",
		"1, IPv6":    "PROXY TCP6 ::1 ::1 40000 7711\r\n",
		"1, unknown": "PROXY UNKNOWN\r\n",
		"2":          "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\x7f\x00\x00\x01\x7f\x00\x00\x01\x9c\x40\x1e\x1f",
	} {
		srv := servertest.Start(t, "--http-port", "any", "--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key)
		send := func(port int, request string) string {
			c := servertest.Dial(t, net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
			c.Send(header + request)
			reply, _ := io.ReadAll(c.Conn) // it may end with a reset
			return string(reply)
		}
		for range 3 {
			require.Regexp(t, `^-DENIED [^\n]*PROXY[^\n]*\n$`, send(srv.Broker.Port, "ADDJOB q x 0\r\n"), version)
			require.NotContains(t, send(srv.Broker.HTTPPort, "POST /v1/queues/q/jobs HTTP/1.1\r\nHost: localhost\r\n\r\n"), "201", version)
			require.Empty(t, send(srv.Broker.TLSPort, ""), version)
		}
		require.Equal(t, ":0\r\n", srv.Dial(t).Do("QLEN", "q"))
		for _, protocol := range []string{"RESP", "HTTP", "TLS"} {
			require.Equal(t, 1, strings.Count(srv.Log.String(), "protocol="+protocol), "version %s before %s", version, protocol)
		}
	}
}
