package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// These tests have what programs for version 0.2 do.

// dialWithRules makes a user, and logs in as that.
func dialWithRules(t *testing.T, srv *servertest.Server, name, rules string) *servertest.Client {
	t.Helper()
	c := srv.Dial(t)
	require.Equal(t, ok+ok, c.Do(strings.Fields("ACL SETUSER "+name+" on >pw "+rules)...)+c.Do("AUTH", name, "pw"))
	return c
}

func TestOperatorsNeedNoQueues(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--appendonly", "yes", "--aof-segment-size", "1mb")
	root := srv.Dial(t)
	root.Job("billing", "x")
	require.Contains(t, dialWithRules(t, srv, "nightly", "+backup").Do("BACKUP", "monday"), "segments")
	require.Contains(t, dialWithRules(t, srv, "app", "~mail +backup").Do("BACKUP", "tuesday"), "segments")

	c := dialWithRules(t, srv, "operator", "+@admin")
	worker := dialWithRules(t, srv, "worker", "~billing +@consume")
	require.Contains(t, c.Do("CLIENT", "LIST"), "user=worker")
	require.Equal(t, ":1\r\n", c.Do("CLIENT", "KILL", "ID", strings.Trim(worker.Do("CLIENT", "ID"), ":\r\n")))
	for _, line := range []string{"CONFIG SET maxmemory 1gb", "CLIENT PAUSE 0", "CLUSTER LEAVING no", "SLOWLOG RESET", "DEBUG FLUSHALL"} {
		require.Equal(t, ok, c.Do(strings.Fields(line)...), line)
	}
	require.Equal(t, ":0\r\n", root.Do("QLEN", "billing"))
	c.Send("SHUTDOWN\r\n")
	c.Closed()
}

// None of them gets to the jobs of others by a detour.
func TestOperatorsCannotReachJobs(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := dialWithRules(t, srv, "operator", "+@all &*")
	require.Equal(t, ok, srv.Dial(t).Do("CONFIG", "SET", "requirepass", "the-password"))
	for _, line := range []string{"MONITOR", "SLOWLOG GET", "ACL LOG", "ACL SETUSER operator ~*", "CONFIG GET requirepass", "CONFIG SET requirepass x",
		"FLUSHALL", "SUBSCRIBE disqo:dead:billing", "PSUBSCRIBE disqo:dead:*", "PSUBSCRIBE news disqo:*"} {
		servertest.Replied(t, "-NOPERM...", c.Do(strings.Fields(line)...), line)
	}
	all := c.Do("CONFIG", "GET", "*")
	require.Contains(t, all, "maxmemory")
	require.NotContains(t, all, "the-password")
	require.Contains(t, c.Do("PSUBSCRIBE", "disqo:celery*"), "psubscribe", "that is no channel of the broker")
}

func TestMonitorWithoutQueuesGetsTotals(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	root := srv.Dial(t)
	c := dialWithRules(t, srv, "monitor", "+@inspect")
	require.Equal(t, ":2\r\n", root.Do("RPUSH", "billing", "a", "b"))
	srv.Dial(t).Do("SUBSCRIBE", "disqo:dead:billing")
	for _, f := range [][3]string{
		{"jobs", "registered_jobs", "2"}, {"queues", "registered_queues", "1"}, {"stats", "jobs_queued", "2"}, {"keyspace", "db0", "keys=1,expires=0,avg_ttl=0"},
	} {
		require.Equal(t, f[2], c.Info(f[0], f[1]), f[1])
	}
	require.Equal(t, ":1\r\n", c.Do("DBSIZE"))
	require.Equal(t, []any{"disqo:dead:billing", int64(1)}, decode(t, c.Do("PUBSUB", "NUMSUB", "disqo:dead:billing")))
	require.NotContains(t, c.Do("INFO", "everything")+c.Do("PUBSUB", "CHANNELS"), "billing")
}

func TestNoEvictOfAWorkerIsAnsweredAndLogged(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := dialWithRules(t, srv, "worker", "~* +@consume")
	require.Equal(t, ok+ok, c.Do("CLIENT", "NO-EVICT", "ON")+c.Do("CLIENT", "NO-EVICT", "ON"))
	require.NotContains(t, c.Do("CLIENT", "INFO"), " flags=e ")
	require.Equal(t, 1, strings.Count(srv.Log.String(), "NO-EVICT"))
}

func TestPopsTakeLongNames(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	long := strings.Repeat("n", 100)
	require.Equal(t, ":2\r\n"+ok, c.Do("RPUSH", long, "a", "b")+c.Do("CONFIG", "SET", "max-queue-name", "10"))
	require.Equal(t, bulk("a")+bulk("b")+nullBulk, c.Do("LPOP", long)+c.Do("RPOPLPUSH", long, "q")+c.Do("LPOP", long))
	require.Equal(t, bulks("q", "b")+nullArray, c.Do("BLPOP", long, "q", "0")+c.Do("BLPOP", long, "0.001"))
	servertest.Replied(t, "-FAILED queue name...", c.Do("BLPOP", strings.Repeat("n", 1<<16), "0"))
}
