package server_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// These tests guard against known bugs of Disque. Each comment says what Disqo guarantees, and what Disque does
// instead.

// If memory is short, one command evicts as many jobs as needed. Disque evicts only one job per command while its
// latency monitor is off.
func TestOneCommandEvictsEnoughJobs(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	body := strings.Repeat("x", 300)
	for range 1000 {
		c.Job("q", body, "RETRY", "0")
	}
	require.Len(t, fetchIDs(t, c, "q", 1000), 1000)
	used, err := strconv.Atoi(c.Info("memory", "used_memory"))
	require.NoError(t, err)
	require.Equal(t, ok, c.Do("CONFIG", "SET", "maxmemory", strconv.Itoa(used/4)))
	require.Equal(t, pong, c.Do("PING"))
	left, err := strconv.Atoi(c.Info("jobs", "registered_jobs"))
	require.NoError(t, err)
	require.Less(t, left, 250, "a quarter of the memory holds a quarter of the jobs")
	require.Greater(t, left, 150, "much more was evicted than needed")
	require.Equal(t, ok, c.Do("CONFIG", "SET", "maxmemory", strconv.Itoa(used)))
	c.Job("q", body)
}

// Eviction never removes a job that can still be delivered. It removes only acknowledged jobs, and at-most-once jobs
// that were delivered.
func TestEvictionKeepsDeliverableJobs(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	waiting := c.Job("once", "x", "RETRY", "0")
	leased := c.Job("q", "x")
	require.Len(t, fetchIDs(t, c, "q", 1), 1)
	require.Equal(t, ok, c.Do("CONFIG", "SET", "maxmemory", "1"))
	require.Regexp(t, "^-OOM ", c.Do("ADDJOB", "q", "x", "0"))
	require.Equal(t, "queued", showFields(t, c, waiting)["state"])
	require.Equal(t, "active", showFields(t, c, leased)["state"])
	require.Equal(t, []string{waiting}, fetchIDs(t, c, "once", 1), "consumers still get jobs when memory is full")
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", leased))
}

// The random part of a job ID has no pattern. In Disque, the fourth character of each group of four follows from the
// next two characters.
func TestJobIDsAreFullyRandom(t *testing.T) {
	t.Parallel()
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
	c := servertest.Start(t).Dial(t)
	predictable := 0
	for range 50 {
		random := c.Job("q", "x")[11:35]
		next := func(i int) int { return strings.IndexByte(alphabet, random[i]) }
		if next(11) == (next(12)&15)<<2|next(13)>>4 {
			predictable++
		}
	}
	require.Less(t, predictable, 25)
}

// Times that need more than 32 bits are refused. Disque cuts them: RETRY 4294967296 becomes 0, and a job with TTL
// 4294967296 expires at once.
func TestTooLargeTimesAreRefused(t *testing.T) {
	t.Parallel()
	c := servertest.StartManual(t).Dial(t)
	for _, option := range []string{"RETRY", "DELAY", "TTL"} {
		for _, value := range []string{"4294967296", "4294967297", "9223372036854775807"} {
			require.Equal(t, "-ERR "+option+" must be at most 4294967295 seconds\r\n", c.Do("ADDJOB", "q", "x", "0", option, value))
		}
	}
	for option, values := range map[string][]string{
		"REPLICATE": {"65536", "4294967297"}, "MAXLEN": {"9223372036854775808"}, "TTL": {"9223372036854775808"},
	} {
		for _, value := range values {
			require.Regexp(t, "^-ERR "+option+" must be ", c.Do("ADDJOB", "q", "x", "0", option, value))
		}
	}
	show := showFields(t, c, c.Job("q", "x", "TTL", "4294967295", "RETRY", "4294967295", "DELAY", "4294967294"))
	require.InDelta(t, 4294967295, show["ttl"], 1)
	require.Equal(t, int64(4294967295), show["retry"])
	require.Equal(t, int64(4294967294), show["delay"])
	require.InDelta(t, 4294967294000, show["next-requeue-within"], 1000)
	show = showFields(t, c, c.Job("q", "x", "TTL", "4294967295"))
	require.Equal(t, "queued", show["state"])
}

// WORKING and DEQUEUE do not lose a queued job with RETRY 0. In Disque they do.
func TestWorkingAndDequeueKeepAtMostOnceJobs(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	id := c.Job("q", "x", "RETRY", "0")
	require.Equal(t, ":0\r\n", c.Do("WORKING", id))
	require.Equal(t, ":1\r\n", c.Do("QLEN", "q"), "WORKING leaves the job in its queue")
	require.Equal(t, ":1\r\n", c.Do("DEQUEUE", id))
	require.Equal(t, ":0\r\n", c.Do("QLEN", "q"))
	require.Equal(t, ":1\r\n", c.Do("ENQUEUE", id), "a dequeued job can be queued again")
	require.Equal(t, []string{id}, fetchIDs(t, c, "q", 1))
	require.Equal(t, ":0\r\n", c.Do("ENQUEUE", id), "a delivered at-most-once job cannot be queued again")
	require.Equal(t, ":0\r\n", c.Do("NACK", id))
}

// WORKING refuses an acknowledged job. Disque postpones it instead.
func TestWorkingRefusesAcknowledgedJob(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	id := c.Job("q", "x")
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	require.Regexp(t, `^-(NOJOB|ACKED) `, c.Do("WORKING", id))
}

// The RETRY time starts when a consumer gets the job. In Disque it starts when the job is queued, so a consumer may
// have almost no time left.
func TestRetryTimeStartsAtDelivery(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t, "--profile", "disque")
	c := srv.Dial(t)
	id := c.Job("q", "x", "RETRY", "2")
	within := func() int64 { return showFields(t, c, id)["next-requeue-within"].(int64) }
	srv.Advance(1800 * time.Millisecond)
	require.Equal(t, []string{id}, fetchIDs(t, c, "q", 1))
	require.Greater(t, within(), int64(1000))
	srv.Advance(1999 * time.Millisecond)
	require.Empty(t, fetchIDs(t, c, "q", 1))
	srv.Advance(time.Second)
	require.Equal(t, []string{id}, fetchIDs(t, c, "q", 1))
}

// Clients may disconnect just when CLIENT PAUSE ends. This can crash Disque.
func TestDisconnectWhenClientPauseEnds(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	idle := []*servertest.Client{}
	for range 60 {
		idle = append(idle, srv.Dial(t))
	}
	require.Equal(t, ok, c.Do("CLIENT", "PAUSE", "150"))
	end := time.Now().Add(150 * time.Millisecond)
	for i, o := range idle {
		o.Send(bulks("PING") + bulks("GETJOB", "FROM", "q") + bulks("PING"))
		at := end.Add(time.Duration(i-30) * time.Millisecond)
		eventually(t, "it is time to disconnect", func() bool { return !time.Now().Before(at) })
		require.NoError(t, o.Conn.Close())
	}
	require.Equal(t, pong, c.Do("PING"))
	eventually(t, "all other clients are gone", func() bool { return c.Info("clients", "connected_clients") == "1" })
	require.Equal(t, "0", c.Info("clients", "blocked_clients"))
	id := c.Job("q", "x")
	require.Equal(t, []string{id}, fetchIDs(t, c, "q", 1))
}

// A NUL byte does not end an argument. Disque ignores what follows a NUL byte in options and integers.
func TestNULByteDoesNotEndArgument(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	for _, row := range []struct {
		words []string
		want  string
	}{
		{[]string{"ADDJOB", "q", "x", "10\x00abc"}, "-ERR timeout is not an integer or out of range\r\n"},
		{[]string{"ADDJOB", "q", "x", "0", "ASYNC\x00zz"}, "-ERR syntax error..."},
		{[]string{"ADDJOB", "q", "x", "0", "TTL\x00", "1"}, "-ERR syntax error..."},
		{[]string{"ADDJOB", "q", "x", "0", "TTL", "1\x00"}, "-ERR TTL must be a number > 0\r\n"},
		{[]string{"QPEEK", "q", "1\x00"}, "-ERR value is not an integer or out of range\r\n"},
		{[]string{"GETJOB", "COUNT", "1\x00", "FROM", "q"}, "-ERR COUNT must be a number greater than zero\r\n"},
		{[]string{"GETJOB", "FROM\x00", "q"}, "-ERR syntax error..."},
		{[]string{"PING\x00"}, "-ERR unknown command 'PING\x00', did you mean 'PING'?\r\n"},
		{[]string{"CONFIG", "SET", "maxclients", "5\x00"}, "-ERR Invalid argument '5\x00' for CONFIG SET 'maxclients'..."},
	} {
		servertest.Replied(t, row.want, c.Do(row.words...), "%q", row.words)
	}
	c.Job("q\x00a", "1")
	c.Job("q\x00b", "2")
	require.Equal(t, ":1\r\n", c.Do("QLEN", "q\x00a"), "the NUL byte and what follows it belong to the name")
	require.Equal(t, ":0\r\n", c.Do("QLEN", "q"))
}

// The counter jobs-out counts every job that leaves the queue. Disque does not count DEQUEUE and WORKING.
func TestJobsOutCountsAllCommands(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	out := func() any { return statFields(t, c, "q")["jobs-out"] }
	id := c.Job("q", "x")
	require.Equal(t, ":300\r\n", c.Do("WORKING", id))
	require.Equal(t, int64(1), out())
	require.Equal(t, ":1\r\n", c.Do("ENQUEUE", id))
	require.Equal(t, ":1\r\n", c.Do("DEQUEUE", id))
	require.Equal(t, int64(2), out())
	require.Equal(t, ":1\r\n", c.Do("ENQUEUE", id))
	require.Len(t, fetchIDs(t, c, "q", 1), 1)
	require.Equal(t, int64(3), out())
	require.Equal(t, int64(3), statFields(t, c, "q")["jobs-in"])
}

// The options of PAUSE replace the current state of the queue; they are not added to it. Disque does the same, and
// clients rely on it.
func TestPauseReplacesQueueState(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	for _, row := range [][2]string{
		{"in", "in"}, {"out", "out"}, {"in out", "all"}, {"state", "all"}, {"in", "in"}, {"bcast", "in"},
		{"all none", "none"}, {"none OUT", "out"}, {"out state", "out"}, {"NONE", "none"},
	} {
		require.Equal(t, "+"+row[1]+"\r\n", c.Do(append([]string{"PAUSE", "q"}, strings.Fields(row[0])...)...), row[0])
	}
	require.Equal(t, "+none\r\n", c.Do("PAUSE", "other", "none"))
	require.Nil(t, decode(t, c.Do("QSTAT", "other")), "PAUSE none does not create a queue")
}

// A client that changes the password with CONFIG SET requirepass stays logged in. Disque locks it out.
func TestClientThatSetsPasswordStaysLoggedIn(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	other := srv.Dial(t)
	require.Equal(t, pong, other.Do("PING"))
	require.Equal(t, ok, c.Do("CONFIG", "SET", "requirepass", "one"))
	require.Equal(t, pong, c.Do("PING"))
	require.Equal(t, noAuth, other.Do("PING"), "other clients must log in at once")
	require.Equal(t, ok, other.Do("AUTH", "one"))
	require.Equal(t, ok, other.Do("CONFIG", "SET", "requirepass", "two"))
	require.Equal(t, pong, other.Do("PING"))
	require.Equal(t, noAuth, c.Do("PING"), "the login of c used the old password")
	require.Equal(t, ok, other.Do("CONFIG", "SET", "requirepass", ""))
	require.Equal(t, pong, c.Do("PING"))
}

// A client may log in with the old password while the password is being changed. It must log in again with the new one.
func TestLoginDuringPasswordChangeIsNotKept(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--requirepass", "old")
	c := srv.Dial(t)
	other := srv.Dial(t)
	require.Equal(t, ok, c.Do("AUTH", "old"))
	var during string
	srv.Config.OnChange(func(_ string, _, _ *configSnapshot) error {
		during = other.Do("AUTH", "old")
		return nil
	})
	require.Equal(t, ok, c.Do("CONFIG", "SET", "requirepass", "new"))
	require.NotEmpty(t, during)
	require.Equal(t, noAuth, other.Do("PING"))
}

// An inline command may end in a line feed without a carriage return. Disque then loses the next byte.
func TestInlineCommandMayEndInLineFeed(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	c.Send("PING\nPING a\n\n\r\n\nPING\r\n" + bulks("ECHO", "b") + "PING\n")
	for _, want := range []string{pong, bulk("a"), pong, bulk("b"), pong} {
		require.Equal(t, want, c.Raw())
	}
}
