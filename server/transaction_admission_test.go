package server_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// doLines runs commands that are separated by semicolons, and returns the last reply.
func doLines(c *servertest.Client, lines string) (reply string) {
	for line := range strings.SplitSeq(lines, ";") {
		reply = c.Do(strings.Fields(line)...)
	}
	return reply
}

func TestRefusedAdditionRemovesNothing(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	doLines(c, "PAUSE paused in; QSET two MAXJOBS 2; RPUSH two x; QSET bytes MAXBYTES 1; QSET groups GROUPMAXJOBS 1")
	doLines(c, "QSET ordered ORDERED; QSET empty ORDERED; RPUSH ordered x; ZADD set 1 x; RPUSH list x; RPUSH source x; ZADD other 1 x")
	id := c.Job("jobs", "x")
	before := c.Info("jobs", "registered_jobs")
	for add, want := range map[string]string{
		"LPUSH paused x":                                       "-PAUSED",
		"ADDJOB paused x 0":                                    "-PAUSED",
		"ADDJOB open x 0; ZADD paused 1 x":                     "-PAUSED",
		"LPUSH two x; ADDJOB two x 0":                          "MAXJOBS",
		"ADDJOB bytes xx 0":                                    "MAXBYTES",
		"ADDJOB two x 0 MAXLEN 1":                              "-MAXLEN",
		"ADDJOB groups x 0 GROUP a; ADDJOB groups x 0 GROUP a": "GROUPMAXJOBS",
		"LPUSH ordered x":                                      "ORDERED",
		"RPUSH empty x; LPUSH empty x":                         "ORDERED",
		"LINSERT ordered AFTER x y":                            "ORDERED",
		"RPUSH empty x; LINSERT empty AFTER x y":               "ORDERED",
		"RPOPLPUSH source ordered":                             "ORDERED",
		"ADDJOB ordered x 0 DELAY 5":                           "ORDERED",
		"ADDJOB open x 0 REPLICATE 2":                          "-NOREPL",
		"ADDJOB open x 0 TTL never":                            "TTL",
		"ADDJOB other x 0":                                     "-WRONGTYPE",
	} {
		for _, remove := range []string{"ZREM set x", "LPOP list", "DEL list", "ACKJOB " + id, "DELJOB " + id, "QPURGE jobs"} {
			for _, lines := range []string{remove + ";" + add, add + ";" + remove, "PING;" + remove + ";PING;" + add} {
				reply := doLines(c, "MULTI;"+lines+";EXEC")
				require.Contains(t, reply, want, lines)
				require.NotRegexp(t, `\n[:$]`, reply, lines)
				require.Equal(t, before, c.Info("jobs", "registered_jobs"), lines)
			}
		}
	}
}

func TestExecInsertsIntoAListThatItCreates(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	require.Equal(t, "*3\r\n:1\r\n:2\r\n$1\r\ny\r\n", doLines(c, "MULTI; RPUSH new x; LINSERT new BEFORE x y; LPOP new; EXEC"))
}

// The dry run of a transaction sees a list where the store still has the sorted set.
func TestExecSearchesAListThatReplacesASortedSet(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	c.Expect("OK", "QSET key MAXJOBS 100") // without a limit, there is no dry run
	for _, empty := range []string{"ZPOPMAX key 5", "ZREM key x", "DEL key"} {
		doLines(c, "DEL other; ZADD key 1 x; RPUSH source x")
		reply := doLines(c, "MULTI;"+empty+"; RPOPLPUSH source key; LREM key 1 x; ZADD other 1 y; EXEC")
		require.True(t, strings.HasSuffix(reply, "$1\r\nx\r\n:1\r\n:1\r\n"), "%s: %q", empty, reply)
	}
}

func TestEarlierCommandsOfExecMakeRoom(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	doLines(c, "QSET q MAXJOBS 1")
	for _, lines := range []string{
		"ACKJOB " + c.Job("q", "x") + "; ADDJOB q x 0 MAXLEN 1",
		"LREM q 1 x; RPUSH q x",
		"QPURGE q; ADDJOB q x 0 UNIQUE key",
		"DEL none; ADDJOB q x 0 UNIQUE key",
		"QSET q MAXJOBS 2; DEL none; ADDJOB q x 0",
	} {
		require.NotContains(t, doLines(c, "MULTI;"+lines+";EXEC"), "\n-", lines)
	}
	require.Equal(t, ":2\r\n", c.Do("QLEN", "q"))
}

func TestPushInMultiAboveMaxMemory(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	doLines(c, "ZADD set 1 a; CONFIG SET maxmemory 1")
	servertest.Replied(t, "-OOM ...", doLines(c, "MULTI; DEL to; LPUSH to a"))
	servertest.Replied(t, "-EXECABORT...", doLines(c, "ZREM set a; EXEC"))
	require.Equal(t, "*2\r\n:1\r\n:1\r\n", doLines(c, "MULTI; ZREM set a; LPUSH to a; EXEC"))
}

func TestExecCountsByItsNetGrowth(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	operator := srv.Dial(t)
	onFullNode := func(lines string) string {
		doLines(c, "CONFIG SET maxmemory 1gb; FLUSHALL; ZADD set 1 a 2 b; RPUSH list a b; RPUSH held a; PAUSE held out")
		lines = strings.ReplaceAll(lines, "#", c.Job("jobs", "a"))
		doLines(c, "MULTI;"+lines)
		doLines(operator, "CONFIG SET maxmemory 1")
		return c.Do("EXEC")
	}
	for _, add := range []string{"LPUSH to a", "ZADD later 1 a", "ADDJOB to a 0"} {
		for _, remove := range []string{
			"ZREM set a", "ZREM set a a; ZREMRANGEBYSCORE set 1 1", "ZPOPMAX set", "ZREMRANGEBYSCORE set 0 1", "ZREMRANGEBYRANK set 0 0",
			"LREM list 0 b", "RPOP list; LREM list -1 b", "BLPOP none list 0", "LMPOP 1 list LEFT", "LTRIM list 1 -1",
			"ACKJOB #", "FASTACK #; DELJOB #", "DELJOB #",
		} {
			require.NotRegexp(t, `(?m)^-`, onFullNode(remove+";"+add), "%s; %s", remove, add)
			require.NotRegexp(t, `(?m)^-`, onFullNode(add+";"+remove), "%s; %s", add, remove)
			require.Contains(t, onFullNode(remove+";"+add+";RPUSH more a"), "OOM", "%s; %s", remove, add)
		}
		for _, remove := range []string{"ZREM set c", "LPOP none", "LPOP held", "LPOP set", "LREM list 0 c", "LTRIM list 0 -1", "RPOPLPUSH list moved"} {
			require.Contains(t, onFullNode(remove+";"+add), "OOM", "%s; %s", remove, add)
		}
	}
	require.NotRegexp(t, `(?m)^-`, onFullNode("DEL held; ADDJOB to a 0"))
	require.Contains(t, onFullNode("DEL held; LPUSH held a"), "OOM", "as in Redis")
	require.Equal(t, "*2\r\n:3\r\n+OK\r\n", onFullNode("LPUSH list c; LTRIM list 0 1"))
	require.Equal(t, "*2\r\n:1\r\n:1\r\n", onFullNode("ZADD set 3 c; ZREMRANGEBYRANK set 0 -3"))
	require.Contains(t, onFullNode("ZREM set a; ADDJOB to "+strings.Repeat("x", 1000)+" 0"), "OOM")
	require.Equal(t, ":2\r\n", c.Do("ZCARD", "set"))
}

func TestCompetingExecsKeepQuotaAndTasks(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	doLines(c, "QSET q MAXJOBS 50")
	var pollers sync.WaitGroup
	for p := range 4 {
		poller := srv.Dial(t)
		pollers.Go(func() {
			for i := range 25 {
				doLines(poller, fmt.Sprintf("ZADD set 1 %d; MULTI; ZREM set %[1]d; ADDJOB q %[1]d 0; EXEC", 25*p+i))
			}
		})
	}
	pollers.Wait()
	require.Equal(t, ":50\r\n:50\r\n", c.Do("QLEN", "q")+c.Do("ZCARD", "set"))
}

func TestExecMovesATaskOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := memfs.New()
	body := strings.Repeat("x", 2000)
	disk.SetCapacity(4 << 20)
	c := servertest.StartWith(t, func(o *server.Options) { o.LogFS = disk }, "--appendonly", "yes", "--aof-segment-size", "1mb").Dial(t)
	eventually(t, "the AOF is loaded", func() bool { return c.Do("ZADD", "set", "1", "a"+body, "1", "b"+body) == ":2\r\n" })
	reply := ":"
	for reply[0] == ':' {
		reply = c.Do("RPUSH", "backlog", body)
	}
	servertest.Replied(t, "-MISCONF ...", reply)
	tooLarge := strings.Repeat(body, 1500) // the AOF may yet turn the rest of the disk into a smaller segment
	require.Contains(t, doLines(c, "MULTI; ZREM set a"+body+"; ADDJOB due "+tooLarge+" 0; EXEC"), "-MISCONF")
	require.Equal(t, "*2\r\n:1\r\n:1\r\n", doLines(c, "MULTI; ZREM set a"+body+"; LPUSH due a"+body+"; EXEC"))
	servertest.Replied(t, "*2\r\n:1\r\n+D-...", doLines(c, "MULTI; ZREM set b"+body+"; ADDJOB due b"+body+" 0; EXEC"))
}
