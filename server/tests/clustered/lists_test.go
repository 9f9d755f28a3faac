package clustered

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A push is in its list at once, and its reply waits for a copy. Other clients do not wait meanwhile.
func TestPushWaitsWithoutALock(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		c := s.nodes[0].Dial(t)
		other := s.nodes[0].Dial(t)
		c.Expect("1 x 1 x", "RPUSH q x", "LPOP q", "RPUSH r x", "LPOP r") // now the leader need not ask for these lists
		require.Zero(t, s.leader())
		s.isolate(1)
		c.Send("MULTI\r\nRPUSH q a b c\r\nPING\r\nLTRIM q 1 -1\r\nLMOVE q r LEFT LEFT\r\nEXEC\r\n")
		servertest.Until(t, "the EXEC has run", atOnce, func() bool { return other.Do("LLEN", "r") == ":1\r\n" })
		require.Equal(t, "$1\r\nc\r\n", other.Do("LINDEX", "q", "0"))
		s.reconnect(1)
		for range 5 {
			c.Raw()
		}
		require.Equal(t, []any{int64(3), "PONG", "OK", "b"}, servertest.Decode(t, c.Raw()))
	})
}

// A full leader does not scatter a push over the others.
func TestPushToAFullNode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		leader, followers := s.roles()
		leader.Do("RPUSH", "q", strings.Repeat("x", 900_000))
		followers[0].ConfigSet("maxmemory", "1mb")
		require.Equal(t, ":2\r\n", followers[0].Do("RPUSH", "q", "a"), "the memory of the leader counts")
		leader.ConfigSet("maxmemory", "1mb")
		for _, c := range s.c {
			require.Contains(t, c.Do("RPUSH", "q", "a", "b"), "-OOM")
			require.Contains(t, c.Do("LINSERT", "q", "AFTER", "a", "b"), "-OOM")
			require.Equal(t, ":2\r\n", c.Do("LLEN", "q"))
		}
		s.eventually("a follower counts the refusals of the leader", func() bool {
			return strings.HasPrefix(followers[1].Do("RPUSH", "q", "a"), "-OOM") && followers[1].InfoNumber("refusals_leader") > 0
		})
		require.Equal(t, "$1\r\na\r\n", followers[0].Do("RPOPLPUSH", "q", "working"))
	})
}

// A limited user acknowledges a job between two list commands, at a node that must ask the others for its queue.
func TestLookupBetweenListCommands(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		c, others := s.roles()
		holder := others[0]
		own := holder.Job("mail", "x", "REPLICATE", "1")
		foreign := holder.Job("billing", "x", "REPLICATE", "1")
		c.Do("ACL", "SETUSER", "mailer", "on", "nopass", "~mail*", "+@all")
		c.Do("AUTH", "mailer", "")
		exec := func(id string) string {
			return servertest.Each(c, []string{"MULTI", "RPUSH mail:log a", "ACKJOB " + id, "LLEN mail:log", "EXEC"}, strings.Fields)[4]
		}
		require.Contains(t, exec(foreign), "-EXECABORT ", "as at a single node")
		require.Equal(t, []any{int64(1), int64(1), int64(1)}, servertest.Decode(t, exec(own)))
		s.eventually("the own job is done", func() bool { return holder.Fields("SHOW", own, "LOCAL") == nil })
		require.NotNil(t, holder.Fields("SHOW", foreign, "LOCAL"))
	})
}
