//go:build integration

package processes

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Clients get only the memory that jobs leave. That is enough to read the whole backlog.
func TestClientsOfASmallMachine(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "128MiB")
	s := cluster(t, 1, "--appendonly", "no")
	c := s.c[0]
	body := strings.Repeat("x", 100_000)
	largestMulti := func() (bytes int) {
		c.Do("MULTI")
		for strings.HasPrefix(c.Do("RPUSH", "list", body), "+QUEUED") {
			bytes += len(body)
		}
		require.Regexp(t, "^-EXECABORT", c.Do("EXEC"))
		return bytes
	}
	require.InDelta(t, 50<<20, largestMulti(), 1<<20)

	backlog := 0
	for strings.HasPrefix(c.Do("RPUSH", "list", body), ":") {
		backlog += len(body)
	}
	s.eventually("the limit shrinks", func() bool { return c.InfoNumber("maxmemory_clients") < 64<<20 })
	require.InDelta(t, 28<<20, largestMulti(), 2<<20)
	replyBytes := len(c.Do("LRANGE", "list", "0", "-1"))
	require.Greater(t, replyBytes, backlog)

	c.ConfigSet("maxmemory-clients", "64mb")
	require.InDelta(t, 48<<20, largestMulti(), 2<<20, "the operator decides")
}

// A transaction counts with what it really needs, together with those of other clients.
func TestLargeTransactions(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "256MiB")
	body := strings.Repeat("x", 100_000)
	queue := func(c *servertest.Client, commands int) (replies string) {
		c.Do("MULTI")
		return strings.Join(servertest.Each(c, make([]int, commands), func(int) []string { return []string{"RPUSH", "list", body} }), "")
	}
	t.Run("one node", func(t *testing.T) {
		s := cluster(t, 1, "--appendonly", "yes")
		require.NotContains(t, queue(s.c[0], 400), "-")
		other := s.nodes[0].Dial(t)
		require.Contains(t, queue(other, 400), "-OOM")
		require.Regexp(t, "^-EXECABORT", other.Do("EXEC"))
		require.NotContains(t, s.c[0].Do("EXEC"), "-")
		s.c[0].Expect("400", "LLEN list")
	})
	t.Run("a follower holds the commands once", func(t *testing.T) {
		s := cluster(t, 2, "--appendonly", "no", "--cluster-node-timeout", "30000")
		c := s.c[1-s.leader()]
		require.NotContains(t, queue(c, 600), "-")
		require.NotContains(t, c.Do("EXEC"), "-")
		c.Expect("600", "LLEN list")
	})
}

// The nodes have 128 MiB, so ordinary replies end at 2 MiB, and the free memory holds two copies of the backlog.
func TestLargeRanges(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "128MiB")
	s := cluster(t, 2, "--appendonly", "no", "--cluster-node-timeout", "30000")
	at := s.leader()
	leader := s.nodes[at]
	follower := s.nodes[1-at]
	members := make([]string, 250)
	for i := range members {
		members[i] = fmt.Sprintf("%0100000d", i)
	}
	whole := string(servertest.Command(members...))
	poll := "ZRANGEBYSCORE later 0 +inf\r\n"
	fill := func(t *testing.T) {
		c := leader.Dial(t)
		for i, member := range members {
			require.Regexp(t, "^:", c.Do("ZADD", "later", strconv.Itoa(i), member))
		}
	}
	expect := func(t *testing.T, c *servertest.Client, replies ...string) {
		t.Helper()
		for _, want := range replies {
			if got := c.Raw(); got != want {
				t.Fatalf("got %d bytes instead of %d: %.200q", len(got), len(want), got)
			}
		}
	}
	repaid := func() {
		s.eventually("the loans end", func() bool { return s.c[at].InfoNumber("mem_clients_output") == 0 })
	}
	const ok, queued = "+OK\r\n", "+QUEUED\r\n"

	for name, node := range map[string]*servertest.Process{"leader": leader, "follower": follower} {
		t.Run(name, func(t *testing.T) {
			fill(t)
			c := node.Dial(t)
			c.Send("ZCARD later\r\n" + poll + "PING\r\nZCARD later\r\n")
			expect(t, c, ":250\r\n", whole, "+PONG\r\n", ":250\r\n")

			for range 2 {
				stall(t, node, poll)
			}
			c.Send("MULTI\r\n" + poll + "EXEC\r\n") // it waits until a stalled reader is closed
			expect(t, c, ok, queued, "*1\r\n"+whole)

			s.eventually("its loan ends", func() bool { return s.c[at].InfoNumber("mem_clients_output") < 2*len(whole) })
			c.Send("WATCH later\r\nMULTI\r\n" + poll + "ZREMRANGEBYRANK later 0 49\r\nEXEC\r\n")
			expect(t, c, ok, ok, queued, queued, "*2\r\n"+whole+":50\r\n")

			for _, member := range members[:50] {
				c.Do("RPUSH", "list", member)
			}
			c.Send("MULTI\r\nLRANGE list 0 -1\r\nLRANGE list 0 -1\r\nDEL list\r\nEXEC\r\n")
			list := string(servertest.Command(members[:50]...))
			expect(t, c, ok, queued, queued, queued, "*3\r\n"+list+list+":1\r\n")
		})
		repaid()
	}

	fill(t)
	t.Run("a refusal removes nothing", func(t *testing.T) {
		c := follower.Dial(t)
		replies := c.Pipeline(slices.Concat([]string{"MULTI"}, slices.Repeat([]string{"ZRANGE later 0 -1"}, 4), []string{"DEL later"})...)
		require.Len(t, replies, 6)
		reply := c.Do("EXEC")
		require.Contains(t, reply[max(0, len(reply)-1000):], "with LIMIT")
		c.Expect("250", "ZCARD later")
	})
	t.Run("explicit limits", func(t *testing.T) {
		c := leader.Dial(t)
		c.ConfigSet("maxmemory-clients", "16mb")
		require.Regexp(t, "^-OOM .*maxmemory-clients.*LIMIT", c.Do(strings.Fields(poll)...))
		c.ConfigSet("maxmemory-clients", "auto")
		c.ConfigSet("client-output-buffer-limit", "normal 8mb 0 0")
		require.Regexp(t, "^-ERR the reply would exceed 8388608 bytes", c.Do(strings.Fields(poll)...))
		c.ConfigSet("client-output-buffer-limit", "normal 2mb 0 0")
	})
	t.Run("the leader fails during a reply", func(t *testing.T) {
		c := stall(t, follower, poll)
		leader.Kill(t)
		require.NoError(t, c.SetDeadline(time.Now().Add(2*time.Minute)))
		rest, err := io.ReadAll(c)
		require.NoError(t, err)
		require.True(t, strings.HasPrefix(whole[1:], string(rest)), "nothing else follows a part of a reply")
	})
}

// stall sends a command, and reads only the first byte of its reply.
func stall(t *testing.T, node *servertest.Process, command string) net.Conn {
	c := node.Dial(t)
	require.NoError(t, c.Conn.(*net.TCPConn).SetReadBuffer(256<<10))
	c.Send(command)
	require.NoError(t, c.Conn.SetDeadline(time.Now().Add(time.Minute)))
	first := make([]byte, 1)
	_, err := c.Conn.Read(first)
	require.NoError(t, err)
	require.Equal(t, "*", string(first))
	return c.Conn
}
