package server_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const noResult = "$-1\r\n"

// outcome encodes a reply of WAITJOB WITHRESULT.
func outcome(word, result string) string { return "*2\r\n" + bulk(word) + result }

func TestKeptJobSaysHowItEnded(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	for name, test := range map[string]struct {
		end           func(id string) []string
		outcome, wait string
		result        any
	}{
		"result":       {func(id string) []string { return []string{"ACKJOB", id, "result", "a\r\n\x00 b"} }, "done", outcome("done", bulk("a\r\n\x00 b")), "a\r\n\x00 b"},
		"empty result": {func(id string) []string { return []string{"ACKJOB", id, "RESULT", ""} }, "done", outcome("done", bulk("")), ""},
		"no result":    {func(id string) []string { return []string{"ACKJOB", id} }, "done", outcome("done", noResult), nil},
		"fastack":      {func(id string) []string { return []string{"FASTACK", id} }, "done", outcome("done", noResult), nil},
		"deleted":      {func(id string) []string { return []string{"DELJOB", id} }, "deleted", outcome("gone", noResult), nil},
	} {
		id := c.Job(name, "body", "KEEP", "600", "UNIQUE", "key")
		require.Contains(t, c.Do("GETJOB", "FROM", name), id)
		require.Equal(t, ":1\r\n", c.Do("NACK", id, "REASON", "busy"))
		before := time.Now().UnixMilli()
		require.Equal(t, ":1\r\n", c.Do(test.end(id)...), name)

		got := fields(t, c.Do("SHOW", id, "FULL"))
		for field, want := range map[string]any{
			"state": "finished", "queue": name, "body": "body", "outcome": test.outcome, "result": test.result, "reason": "busy", "unique": "key",
		} {
			require.Equal(t, want, got[field], "%s: %s", name, field)
		}
		require.EqualValues(t, 600, got["keep"])
		require.InDelta(t, before, got["ended-at"], 60_000)
		require.Equal(t, test.wait, c.Do("WAITJOB", id, "0", "WITHRESULT"), name)
		require.Contains(t, c.Do("JSCAN", "BUSYLOOP", "QUEUE", name, "STATE", "finished"), id)
		require.Equal(t, ":0\r\n", c.Do("ACKJOB", id, "RESULT", "late"))
		require.Equal(t, ":0\r\n", c.Do("ENQUEUE", id))
		require.Equal(t, test.wait, c.Do("WAITJOB", id, "0", "WITHRESULT"), name)
		require.NotEqual(t, id, c.Job(name, "body", "UNIQUE", "key"), "the key is free")

		require.Equal(t, ":1\r\n", c.Do("DELJOB", id))
		require.Equal(t, "$-1\r\n", c.Do("SHOW", id))
	}
	require.Equal(t, "0", c.Info("memory", "used_memory_finished"))
}

func TestExpiredJobIsKeptForItsTime(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t, "--default-onexpire", "drop")
	c := srv.Dial(t)
	brief := c.Job("q", "b", "KEEP", "1")
	dead := c.Job("q", "b", "TTL", "2", "KEEP", "600")
	c.Do("ACKJOB", brief)
	c.Do("BURY", dead, "REASON", "no such user")
	srv.Advance(5 * time.Second)
	require.Equal(t, "finished", showFields(t, c, dead)["state"], "the TTL has ended")
	got := fields(t, c.Do("SHOW", dead, "FULL"))
	require.Equal(t, "expired", got["outcome"])
	require.Equal(t, "$4\r\ngone\r\n", c.Do("WAITJOB", dead, "0"))
	require.Equal(t, nullBulk, c.Do("SHOW", brief), "KEEP has ended")
	c.Do("QPURGE", "q")
	require.Equal(t, "$-1\r\n", c.Do("SHOW", dead))
}

func TestDeadJobSaysWhenItDied(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	id := c.Job("q", "b")
	c.Do("BURY", id, "REASON", "no such user")
	require.InDelta(t, time.Now().UnixMilli(), fields(t, c.Do("SHOW", id, "FULL"))["died-at"], 60_000)
	require.Equal(t, outcome("dead", bulk("no such user")), c.Do("WAITJOB", id, "0", "WITHRESULT"))
	c.Do("KICKJOB", id)
	require.NotContains(t, fields(t, c.Do("SHOW", id, "FULL")), "died-at")
}

// Without KEEP, a result goes to the clients that wait, and is not stored. The job's channel never has it.
func TestResultWithoutKeep(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	c := s.Dial(t)
	waiting := s.Dial(t)
	subscriber := s.Dial(t)
	id := c.Job("q", "b")
	require.Equal(t, "*-1\r\n", c.Do("WAITJOB", id, "1", "WITHRESULT"))
	subscriber.Do("SUBSCRIBE", "disqo:job:"+id)
	waiting.Send("WAITJOB " + id + " 0 WITHRESULT\r\n")
	eventually(t, "both wait", func() bool { return strings.HasSuffix(c.Do("PUBSUB", "NUMSUB", "disqo:job:"+id), ":2\r\n") })
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id, "RESULT", "42"))
	require.Equal(t, outcome("done", bulk("42")), waiting.Raw())
	require.Equal(t, bulks("message", "disqo:job:"+id, "done"), subscriber.Raw())
	require.Equal(t, outcome("gone", noResult), c.Do("WAITJOB", id, "0", "WITHRESULT"))
	require.Equal(t, "0", c.Info("memory", "used_memory_finished"))
}

func TestWrongResultsAcknowledgeNothing(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	id := c.Job("q", "b", "KEEP", "60")
	for _, args := range [][]string{{id, "RESULT"}, {id, id, "RESULT", "x"}, {"RESULT", "x"}, {id, "RESULT", "x", "y"}} {
		require.Contains(t, c.Do(append([]string{"ACKJOB"}, args...)...), "-ERR RESULT belongs to one job")
	}
	require.Contains(t, c.Do("ACKJOB", id, "RESULT", strings.Repeat("x", 1<<20+1)), "the job was not acknowledged")
	require.Contains(t, c.Do("WAITJOB", id, "0", "WITHRESULTS"), "-ERR wrong number of arguments")
	require.Contains(t, c.Do("ADDJOB", "q", "b", "0", "KEEP", "-1"), "-ERR KEEP must be")
	require.Equal(t, "queued", showFields(t, c, id)["state"])
}

// Finished jobs make room for new ones, the oldest first, in whichever shard they are.
func TestFinishedJobsAreDroppedFirst(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--maxmemory", "4mb").Dial(t)
	body := strings.Repeat("x", 20_000)
	var ids []string
	var ends []int64
	for i := range 400 {
		id := c.Job("q"+strconv.Itoa(i%20), body, "KEEP", "600")
		require.Equal(t, ":1\r\n", c.Do("ACKJOB", id, "RESULT", "r"))
		ids = append(ids, id)
		ends = append(ends, fields(t, c.Do("SHOW", id, "FULL"))["ended-at"].(int64))
	}
	kept := 0
	oldestKept := int64(0)
	for i, id := range ids {
		if c.Do("WAITJOB", id, "0") == bulk("done") {
			kept++
			if kept == 1 {
				oldestKept = ends[i]
			}
		} else if kept > 0 {
			require.Equal(t, oldestKept, ends[i], "only a job that ended in the same millisecond may go first")
		}
	}
	require.InDelta(t, 135, kept, 25)
	require.Equal(t, strconv.Itoa(kept), c.Info("memory", "finished_jobs"))
	require.Equal(t, strconv.Itoa(len(ids)-kept), c.Info("memory", "evicted_finished_jobs"))
	for i := 0; strings.HasPrefix(c.Do("ADDJOB", "live"+strconv.Itoa(i), body[:2000], "0"), "+"); i++ { // no queue exceeds its share
	}
	require.Equal(t, "0", c.Info("memory", "used_memory_finished"), "no job is refused while finished ones are kept")
}

func TestLimitedUserSeesOnlyOwnResults(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	c := s.Dial(t)
	limited := s.Dial(t)
	require.Equal(t, "+OK\r\n", c.Do("ACL", "SETUSER", "ann", "on", ">secret", "~mail", "+@all"))
	require.Equal(t, "+OK\r\n", limited.Do("AUTH", "ann", "secret"))
	own := c.Job("mail", "b", "KEEP", "60")
	other := c.Job("pay", "b", "KEEP", "60")
	require.Equal(t, ":1\r\n", limited.Do("ACKJOB", own, "RESULT", "sent"))
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", other, "RESULT", "paid"))
	require.Equal(t, outcome("done", bulk("sent")), limited.Do("WAITJOB", own, "0", "WITHRESULT"))
	for _, command := range [][]string{{"WAITJOB", other, "0", "WITHRESULT"}, {"SHOW", other, "FULL"}, {"DELJOB", other}} {
		require.Contains(t, limited.Do(command...), "-NOPERM")
	}
	require.NotContains(t, limited.Do("JSCAN", "BUSYLOOP"), other)
}
