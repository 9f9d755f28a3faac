package clustered

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A program for lists works on a cluster: each push has its copies when it is answered, and consumers get elements of
// all nodes.
func TestListsInACluster(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	require.Equal(t, ":3\r\n", s.c[0].Do("LPUSH", "q", "a", "b", "c"))
	require.Equal(t, ":4\r\n", s.c[0].Do("RPUSH", "q", "urgent"))
	require.Equal(t, "*4\r\n$1\r\nc\r\n$1\r\nb\r\n$1\r\na\r\n$6\r\nurgent\r\n", s.c[0].Do("LRANGE", "q", "0", "-1"))
	s.eventually("all nodes have copies", func() bool {
		return infoNumber(t, s.c[1], "registered_jobs") == 4 && infoNumber(t, s.c[2], "registered_jobs") == 4
	})
	require.Equal(t, "*2\r\n$1\r\nq\r\n$6\r\nurgent\r\n", s.c[1].Do("BRPOP", "q", "10"))
	left := map[string]bool{}
	for range 3 {
		left[s.c[0].Do("BRPOP", "q", "10")] = true
	}
	require.Len(t, left, 3)
	s.waitEmpty()

	const n = 100
	for i := range n {
		s.c[i%3].Do("LPUSH", "many", fmt.Sprint(i))
	}
	s.eventually("the nodes know each other's statistics", func() bool { return s.c[2].Do("QLEN", "many", "CLUSTER") == ":100\r\n" })
	got := 0
	for misses := 0; got < n; {
		began := time.Now()
		if s.c[2].Do("RPOP", "many") != "$-1\r\n" {
			got++
			continue
		}
		misses++
		require.Less(t, misses, 10, "RPOP finds what other nodes have")
		require.Greater(t, time.Since(began), 190*time.Millisecond, "it finds nothing only if they are slow")
	}
	s.waitEmpty()
}

// A worker moves an element to a list of its own, and the node is killed. The others have the element in one of the
// lists.
func TestMoveIsAtomicInACluster(t *testing.T) {
	t.Parallel()
	list := startProcesses(t, 3)
	s := dialAll(t, list)
	const n = 50
	for i := range n {
		s.c[0].Do("LPUSH", "q", fmt.Sprint("element ", i))
	}
	s.eventually("all nodes have copies", func() bool {
		return infoNumber(t, s.c[1], "registered_jobs") == n && infoNumber(t, s.c[2], "registered_jobs") == n
	})
	var moves strings.Builder
	for range n {
		moves.WriteString("RPOPLPUSH q working\r\n")
	}
	s.c[0].Send(moves.String())
	require.Equal(t, "$9\r\nelement 0\r\n", s.c[0].Raw())
	list[0].Kill(t)
	for _, c := range s.c[1:] {
		s.eventually("each element is in one list", func() bool {
			found := map[string]int{}
			for _, line := range strings.Split(c.Do("JSCAN", "BUSYLOOP", "STATE", "active", "STATE", "queued", "REPLY", "ALL"), "\r\n") {
				if strings.HasPrefix(line, "element ") {
					found[line]++
				}
			}
			twice := 0
			for _, k := range found {
				if k > 1 {
					twice++
				}
			}
			return len(found) == n && twice == 0
		})
	}
}

// A push is in its list at once, and its reply waits for a copy. Other clients do not wait meanwhile.
func TestPushWaitsWithoutALock(t *testing.T) {
	t.Parallel()
	list := startProcesses(t, 2)
	c, other := list[0].Dial(t), list[0].Dial(t)
	require.NoError(t, list[1].Cmd.Process.Signal(syscall.SIGSTOP))
	c.Send("MULTI\r\nRPUSH q a b c\r\nPING\r\nLTRIM q 1 -1\r\nLMOVE q r LEFT LEFT\r\nEXEC\r\n")
	servertest.Until(t, "the EXEC has run", time.Minute, func() bool { return other.Do("LLEN", "r") == ":1\r\n" })
	require.Equal(t, "$1\r\nc\r\n", other.Do("LINDEX", "q", "0"))
	require.NoError(t, list[1].Cmd.Process.Signal(syscall.SIGCONT))
	for range 5 {
		c.Raw()
	}
	require.Equal(t, []any{int64(3), "PONG", "OK", "b"}, servertest.Decode(t, c.Raw()))
}

// A full node does not scatter a push over the others.
func TestPushToAFullNode(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	s.c[0].Do("RPUSH", "q", strings.Repeat("x", 900_000))
	configSet(t, s.c[0], "maxmemory", "1mb")
	require.Contains(t, s.c[0].Do("RPUSH", "q", "a", "b"), "-OOM")
	require.Equal(t, ":1\r\n", s.c[0].Do("LLEN", "q"))
}

// A limited user acknowledges a job between two list commands, at a node that must ask the others for its queue.
func TestLookupBetweenListCommands(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	own, foreign := s.c[0].Job("mail", "x", "REPLICATE", "1"), s.c[0].Job("billing", "x", "REPLICATE", "1")
	c := s.c[1]
	c.Do("ACL", "SETUSER", "mailer", "on", "nopass", "~mail*", "+@all")
	c.Do("AUTH", "mailer", "")
	replies := servertest.Each(c, []string{"MULTI", "RPUSH mail:log a", "ACKJOB " + foreign, "ACKJOB " + own, "LLEN mail:log", "EXEC"}, strings.Fields)
	require.Equal(t, []any{int64(1), int64(0), int64(0), int64(1)}, servertest.Decode(t, replies[5]))
	s.eventually("the own job is done", func() bool { return showJob(t, s.c[0], own) == nil })
	require.NotNil(t, showJob(t, s.c[0], foreign))
}
