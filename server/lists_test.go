package server_test

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// server/tests/redis compares the replies of the commands for lists with those of Redis. The tests here are about what
// a list has in common with a queue.

// Lists and queues are the same, and all waiting consumers get their turn.
func TestListsAreQueues(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	require.Equal(t, ":2\r\n", c.Do("LPUSH", "q", "a", "b"))
	require.Contains(t, c.Do("GETJOB", "FROM", "q"), "$1\r\na\r\n")
	id := c.Job("q", "c")
	require.Equal(t, "*2\r\n$1\r\nc\r\n$1\r\nb\r\n", c.Do("LRANGE", "q", "0", "-1"))
	require.Equal(t, "$1\r\nb\r\n", c.Do("RPOP", "q"))
	require.Equal(t, "$1\r\nc\r\n", c.Do("RPOP", "q"))
	eventually(t, "the popped job is acknowledged", func() bool { return c.Do("SHOW", id) == "$-1\r\n" })

	var waiting []*servertest.Client
	for i, command := range []string{"BRPOP q 0", "GETJOB FROM q", "BLMPOP 0 1 q LEFT", "BLMOVE q other LEFT LEFT 0", "BRPOPLPUSH q other 0"} {
		w := srv.Dial(t)
		w.Send(command + "\r\n")
		waiting = append(waiting, w)
		eventually(t, "it waits", func() bool { return c.Info("clients", "blocked_clients") == fmt.Sprint(i+1) })
	}
	c.Do("RPUSH", "q", "0")
	c.Job("q", "1")
	for _, element := range []string{"2", "3", "4"} {
		c.Do("LPUSH", "q", element)
	}
	for i, w := range waiting {
		require.Contains(t, w.Raw(), fmt.Sprintf("$1\r\n%d\r\n", i))
	}
	require.Equal(t, "*2\r\n$1\r\n4\r\n$1\r\n3\r\n", c.Do("LRANGE", "other", "0", "-1"))
}

// GETJOB takes from the end of a list from which its consumers take.
func TestGetJobFollowsTheList(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	c.Do("RPUSH", "urgent", "first")
	c.Do("LPUSH", "urgent", "later", "last")
	require.Equal(t, "$5\r\nfirst\r\n", c.Do("RPOP", "urgent"))
	require.Contains(t, c.Do("GETJOB", "FROM", "urgent"), "later")
	c.Do("LPUSH", "stack", "1", "2", "3")
	require.Equal(t, "$1\r\n3\r\n", c.Do("LPOP", "stack"))
	require.Contains(t, c.Do("GETJOB", "FROM", "stack"), "$1\r\n2\r\n")
}

// An element whose reply does not arrive goes back to its place in the list. One that arrived does not come back.
func TestPopThatDoesNotArrive(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	large := strings.Repeat("x", 4<<20) // more than the buffers of the sockets
	c.Do("RPUSH", "q", "a", large, "b")
	w := srv.Dial(t)
	w.Send("LPOP q 3\r\n")
	eventually(t, "the elements are taken", func() bool { return c.Do("LLEN", "q") == ":0\r\n" })
	require.NoError(t, w.Conn.(*net.TCPConn).SetLinger(0))
	require.NoError(t, w.Conn.Close())
	eventually(t, "the elements are back", func() bool { return c.Do("LLEN", "q") != ":0\r\n" && c.Do("LINDEX", "q", "-1") == "$1\r\nb\r\n" })
	for range 20 {
		w := srv.Dial(t)
		w.Do("LPUSH", "small", "x")
		require.Equal(t, "$1\r\nx\r\n", w.Do("RPOP", "small"))
		require.NoError(t, w.Conn.Close())
	}
	eventually(t, "no popped element is kept", func() bool { return c.Info("stats", "jobs_active") == "0" })
	require.Equal(t, ":0\r\n", c.Do("LLEN", "small"))
}

// Each database has lists of its own. Database 0 reaches all of them by their full names.
func TestDatabases(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--databases", "4")
	c := srv.Dial(t)
	d := srv.Dial(t)
	require.Equal(t, "-ERR DB index is out of range\r\n", d.Do("SELECT", "4"))
	require.Equal(t, "+OK\r\n", d.Do("SELECT", "3"))
	c.Do("LPUSH", "q", "zero")
	d.Do("LPUSH", "q", "three")
	id := d.Job("jobs", "x")
	require.Equal(t, "*1\r\n$1\r\nq\r\n", c.Do("KEYS", "*"))
	require.Equal(t, ":2\r\n", d.Do("DBSIZE"))
	require.Contains(t, c.Do("QSCAN", "BUSYLOOP"), "$8\r\ndb3:jobs\r\n")
	require.Contains(t, d.Do("SHOW", id), "$4\r\njobs\r\n")
	require.Contains(t, c.Do("SHOW", id), "$8\r\ndb3:jobs\r\n")
	require.Equal(t, "$5\r\nthree\r\n", c.Do("LINDEX", "db3:q", "0"))
	require.Contains(t, d.Do("GETJOB", "FROM", "jobs"), "*3\r\n$4\r\njobs\r\n")
	require.Equal(t, "*2\r\n$1\r\nq\r\n$5\r\nthree\r\n", d.Do("BLPOP", "none", "q", "1"))
	require.Equal(t, "db0:keys=1,expires=0,avg_ttl=0", "db0:"+c.Info("keyspace", "db0"))
	require.Equal(t, "+RESET\r\n", d.Do("RESET"))
	require.Equal(t, "$4\r\nzero\r\n", d.Do("RPOP", "q"))
}

// The rights of a user apply to lists, too, by their full names.
func TestRightsForLists(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	root := srv.Dial(t)
	c := srv.Dial(t)
	require.Equal(t, "+OK\r\n", root.Do("ACL", "SETUSER", "web", "on", "nopass", "~mail*", "+@produce"))
	require.Equal(t, "+OK\r\n", c.Do("AUTH", "web", ""))
	require.Equal(t, ":1\r\n", c.Do("LPUSH", "mail", "x"))
	require.Contains(t, c.Do("RPUSH", "other", "x"), "-NOPERM")
	require.Contains(t, c.Do("LPOP", "mail"), "-NOPERM")
	require.Equal(t, "+OK\r\n", c.Do("SELECT", "1"))
	require.Contains(t, c.Do("LPUSH", "mail", "x"), "-NOPERM")
}

// transact runs commands in a transaction, and returns the reply to EXEC.
func transact(t *testing.T, c *servertest.Client, commands ...string) any {
	t.Helper()
	c.Do("MULTI")
	for _, command := range commands {
		require.Equal(t, "+QUEUED\r\n", c.Do(strings.Fields(command)...))
	}
	return servertest.Decode(t, c.Do("EXEC"))
}

// Other commands between two list commands have their replies in their places, and those about jobs keep their order.
func TestOtherCommandsBetweenListCommands(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	replies := transact(t, c, "ECHO first", "RPUSH q a b", "ECHO second", "ADDJOB q c 0", "CONFIG SET appendonly yes", "QLEN q", "LPOP q",
		"SELECT 1", "CLIENT INFO", "LLEN q", "SELECT 0", "PING", "LRANGE q 0 -1", "ECHO last").([]any)
	require.Contains(t, replies[3], "D-")
	require.Contains(t, replies[8], " db=1")
	replies[3] = "id"
	replies[8] = "info"
	require.Equal(t, []any{"first", int64(2), "second", "id", "OK", int64(3), "a", "OK", "info", int64(0), "OK", "PONG", []any{"b", "c"}, "last"}, replies)
	eventually(t, "the popped element is acknowledged", func() bool { return c.Info("jobs", "registered_jobs") == "2" })
}

// Redis would have answered the refused command, so the program's next one would delete what it has not got.
func TestListCommandsAfterARefusal(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--client-output-buffer-limit", "normal 64kb 0 0").Dial(t)
	c.Do("RPUSH", "q", strings.Repeat("x", 40_000), strings.Repeat("y", 40_000))
	c.Do("PAUSE", "paused", "in")
	for first, refusal := range map[string]string{"LRANGE q 0 -1": "client-output-buffer-limit", "ADDJOB paused x 0": "PAUSED"} {
		replies := transact(t, c, first, "DEL q", "PING").([]any)
		require.Contains(t, replies[0], refusal)
		require.Contains(t, replies[1], "not executed")
		require.Equal(t, "PONG", replies[2])
	}
	require.Equal(t, int64(2), transact(t, c, "LPOP q 1 2", "LLEN q").([]any)[1], "after an error of Redis, EXEC goes on")
}

// A program moves an element by hand. If the other list cannot take it, it stays where it is.
func TestExecWhosePushWouldBeRefused(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--max-queues", "2", "--max-queue-name", "16").Dial(t)
	c.Do("RPUSH", "working", "x")
	c.Do("PAUSE", "db1:paused", "in")
	for target, refusal := range map[string]string{"paused": "PAUSED", "third": "max-queues", strings.Repeat("n", 16): "max-queue-name"} {
		replies := transact(t, c, "LREM working 1 x", "SELECT 1", "LPUSH "+target+" x", "SELECT 0").([]any)
		require.Contains(t, replies[0], refusal)
		require.Contains(t, replies[2], refusal)
		require.Equal(t, ":1\r\n", c.Do("LLEN", "working"))
	}
}

// An EXEC whose replies outgrow maxmemory-clients stops before it removes what its client will not get.
func TestExecWithLargeReplies(t *testing.T) {
	t.Parallel()
	const elements = 40
	c := servertest.Start(t, "--maxmemory-clients", "16mb").Dial(t)
	var commands []string
	for range elements {
		c.Do("RPUSH", "q", strings.Repeat("x", 1<<20))
		commands = append(commands, "LINDEX q 0", "LTRIM q 1 -1")
	}
	got := 0
	for _, reply := range transact(t, c, commands...).([]any) {
		if element, _ := reply.(string); len(element) == 1<<20 {
			got++
		}
	}
	require.Less(t, got, elements)
	require.Equal(t, fmt.Sprintf(":%d\r\n", elements-got), c.Do("LLEN", "q"))
}

// A push that memory has no room for adds nothing, and neither does the EXEC that has it.
func TestPushToAFullNode(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--maxmemory", "1mb")
	c := srv.Dial(t)
	open := srv.Dial(t)
	const oom = "OOM no room in the queue "
	tooMany := append([]string{"RPUSH", "q"}, slices.Repeat([]string{"x"}, 20_000)...)
	require.Contains(t, c.Do(tooMany...), "-"+oom)
	require.Equal(t, ":0\r\n", c.Do("LLEN", "q"))

	open.Do("MULTI")
	open.Do("DEL", "none")
	open.Do("RPUSH", "other", "x")
	require.Equal(t, ":1\r\n", c.Do("RPUSH", "q", strings.Repeat("x", 400_000)))
	c.ConfigSet("maxmemory", "512kb")
	require.Contains(t, c.Do("RPUSH", "q", "x"), "-"+oom)
	require.Contains(t, open.Do("EXEC"), "-EXECABORT Transaction discarded because of: "+oom)
	open.Do("MULTI")
	require.Equal(t, queued, open.Do("RPUSH", "other", "x"), "a removal may follow")
	require.Contains(t, open.Do("EXEC"), "-EXECABORT")
	require.Equal(t, []any{int64(1), int64(1)}, transact(t, c, "DEL q", "RPUSH q x"), "the net growth counts")
	require.Equal(t, []any{int64(1), int64(1)}, transact(t, c, "LLEN q", "DEL q"), "consumers can make room")
}

// Workers that move each element to a list of their own can empty a node whose memory is full.
func TestMoveAtAFullNode(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	c.Do("RPUSH", "q", "a", "b", "c", strings.Repeat("x", 2<<20))
	c.Do("CONFIG", "SET", "maxmemory", "1mb")
	require.Contains(t, c.Do("RPUSH", "q", "x"), "-OOM")
	require.Equal(t, "$1\r\na\r\n", c.Do("LMOVE", "q", "mine", "LEFT", "LEFT"))
	require.Equal(t, "$1\r\nb\r\n", c.Do("BLMOVE", "q", "mine", "LEFT", "LEFT", "0"))
	require.Equal(t, []any{"c"}, transact(t, c, "LMOVE q mine LEFT LEFT"))
}

// A worker that waits for an element of a list that cannot take it gets the error, and the next worker gets the element.
func TestBlockedMoveIsRefused(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	mover := srv.Dial(t)
	popper := srv.Dial(t)
	for i, w := range []*servertest.Client{mover, popper} {
		w.Send([]string{"BLMOVE q paused LEFT LEFT 0\r\n", "BLPOP q 0\r\n"}[i])
		eventually(t, "it waits", func() bool { return c.Info("clients", "blocked_clients") == fmt.Sprint(i+1) })
	}
	c.Do("PAUSE", "paused", "in")
	c.Do("RPUSH", "q", "x")
	require.Contains(t, mover.Raw(), "-PAUSED")
	require.Equal(t, []any{"q", "x"}, servertest.Decode(t, popper.Raw()))
}

// Some programs hide the error, so the log has it, once.
func TestUnsupportedCommandIsLogged(t *testing.T) {
	t.Parallel()
	var log servertest.Log
	c := servertest.StartWith(t, func(o *server.Options) { o.Log = slog.New(slog.NewTextHandler(&log, nil)) }).Dial(t)
	for _, name := range []string{"HEXISTS", "hexists", "NOSUCH"} {
		require.Contains(t, c.Do(name, "tasks", "id"), "-ERR unknown command")
	}
	require.Equal(t, 1, strings.Count(log.String(), "a command of Redis that Disqo does not have"))
	require.Contains(t, log.String(), `command=HEXISTS instead="Disqo has lists, sorted sets and jobs only`)
}
