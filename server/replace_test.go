package server_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func replace(c *servertest.Client, body string, options ...string) (id string) {
	return c.Job("q", body, append([]string{"UNIQUE", "key", "REPLACE"}, options...)...)
}

// withID returns the words of a command, with an ID in place of %.
func withID(command, id string) []string { return strings.Fields(strings.ReplaceAll(command, "%", id)) }

func TestReplaceDeletesAJobThatNoWorkerHas(t *testing.T) {
	t.Parallel()
	for state, test := range map[string]struct {
		options  string
		commands []string
		inherits bool
	}{
		"queued":    {inherits: true},
		"delayed":   {options: "DELAY 50 FOR 500", inherits: true},
		"retrying":  {commands: []string{"GETJOB FROM q", "NACK % DELAY 50"}},
		"set aside": {commands: []string{"DEQUEUE %"}},
		"dead":      {commands: []string{"BURY %"}},
	} {
		srv := servertest.StartManual(t)
		c := srv.Dial(t)
		old := c.Job("q", "old", strings.Fields("UNIQUE key KEEP 600 "+test.options)...)
		for _, command := range test.commands {
			require.NotRegexp(t, "^-", c.Do(withID(command, old)...))
		}
		srv.Advance(time.Second)
		other := c.Job("q", "other")
		fresh := replace(c, "new")
		require.Equal(t, "$-1\r\n", c.Do("SHOW", old), state)
		require.Contains(t, c.Do("WAITJOB", old, "0"), "gone", state)
		require.Equal(t, fresh, c.Job("q", "ignored", "UNIQUE", "key"), state)
		want := []string{other, fresh}
		if test.inherits {
			want = []string{fresh, other}
		}
		require.Equal(t, want, fetchIDs(t, c, "q", 10), state)
	}
}

// A running job may finish, but never comes again. That also holds after a restart.
func TestReplacedJobRunsOn(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"ACKJOB % RESULT r", "NACK %", "NACK % FREE DELAY 5 BODY other", "BURY %", "ENQUEUE %", ""} {
		srv := servertest.StartManual(t, "--appendonly", "yes")
		c := srv.Dial(t)
		old := c.Job("q", "old", "UNIQUE", "key", "FOR", "500", "RETRY", "10", "KEEP", "600")
		fetchIDs(t, c, "q", 1)
		fresh := replace(c, "new")
		srv.StopAndStart(t)
		c = srv.Dial(t)
		srv.Advance(2 * time.Second)
		require.Equal(t, ":10\r\n", c.Do("WORKING", old))
		require.Nil(t, fields(t, c.Do("SHOW", old, "FULL"))["unique"])
		require.NotContains(t, c.Do("JSCAN", "BUSYLOOP", "QUEUE", "q", "UNIQUE", "key"), old)
		if end != "" {
			require.Equal(t, ":1\r\n", c.Do(withID(end, old)...), end)
		}
		srv.Advance(20 * time.Second)
		want := outcome("gone", noResult)
		if strings.HasPrefix(end, "ACKJOB") {
			want = outcome("done", bulk("r"))
		}
		require.Equal(t, want, c.Do("WAITJOB", old, "0", "WITHRESULT"), end)
		require.Equal(t, fresh, c.Job("q", "ignored", "UNIQUE", "key"), "the end of the old job has freed the key")
		require.Equal(t, []string{fresh}, fetchIDs(t, c, "q", 10), end)
	}
}

func TestMaxDelayBoundsThePostponing(t *testing.T) {
	t.Parallel()
	for maxDelay, dueAfter := range map[string]int{"": 22, "MAXDELAY 13": 13, "MAXDELAY 2": 2, "MAXDELAY 0": 0} {
		srv := servertest.StartManual(t)
		c := srv.Dial(t)
		for elapsed := 0; elapsed <= 2*dueAfter; elapsed++ {
			if elapsed%3 == 0 && elapsed <= 2*18 {
				replace(c, "body", strings.Fields("DELAY 4 "+maxDelay)...)
			}
			srv.Advance(0)
			require.Equal(t, elapsed >= 2*dueAfter, c.Do("QLEN", "q") == ":1\r\n", "%s, after %d half seconds", maxDelay, elapsed)
			srv.Advance(time.Second / 2)
		}
	}
}

// A series of replacements outlasts the TTL of each. A restart and an export keep its key and due time, and the export has no predecessor.
func TestReplacementIsKept(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t, "--appendonly", "yes")
	c := srv.Dial(t)
	for range 5 {
		replace(c, "body", "DELAY", "50", "TTL", "60")
		srv.Advance(40 * time.Second)
	}
	running := c.Job("r", "running", "UNIQUE", "key")
	fetchIDs(t, c, "r", 1)
	next := c.Job("r", "next", "UNIQUE", "key", "REPLACE")
	lines := sectionLines(t, c, "JOBS")
	require.NotContains(t, strings.Join(lines, ""), running)

	imported := servertest.StartManual(t)
	imported.Advance(time.Duration(srv.Broker.Node.Clock.Now()-imported.Broker.Node.Clock.Now()) * time.Millisecond)
	require.Equal(t, "aa", outcomeLetters(t, imported.Dial(t), lines), lines)
	srv.StopAndStart(t)
	for _, node := range []*servertest.Manual{srv, imported} {
		c = node.Dial(t)
		require.Equal(t, next, c.Job("r", "ignored", "UNIQUE", "key"))
		node.Advance(9 * time.Second)
		require.Equal(t, ":0\r\n", c.Do("QLEN", "q"))
		node.Advance(2 * time.Second)
		require.Equal(t, ":1\r\n", c.Do("QLEN", "q"))
	}
}

// requireAge checks for how many seconds a job of q has been due, as a worker works that out, and the age that its queue reports.
func requireAge(t *testing.T, c *servertest.Client, id string, seconds int) {
	t.Helper()
	job := c.Fields("SHOW", id)
	due := time.Unix(job["delay"].(int64), job["ctime"].(int64))
	require.InDelta(t, seconds, time.Since(due).Seconds(), 2)
	require.InDelta(t, seconds, c.Fields("QSTAT", "q", "FULL")["oldest-age"], 2)
}

func TestReplacementHasItsOwnAge(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]struct{ old, fresh string }{
		"delayed":  {"DELAY 5000", ""},
		"queued":   {"", "PRIORITY 1"},
		"soon":     {"DELAY 5000", "DELAY 1"},
		"MAXDELAY": {"DELAY 5000", "DELAY 100 MAXDELAY 5"},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			nodes := servertest.Cluster(t, 2)
			c := nodes[0].Dial(t)
			replace(c, "old", strings.Fields(options.old)...)
			time.Sleep(30 * time.Second)
			id := replace(nodes[1].Dial(t), "new", strings.Fields(options.fresh)...)
			time.Sleep(5 * time.Second)
			requireAge(t, c, id, 5)

			imported := servertest.Start(t)
			require.Equal(t, "a", outcomeLetters(t, imported.Dial(t), sectionLines(t, c, "JOBS")))
			requireAge(t, imported.Dial(t), id, 5)
			imported.Kill(t)
			requireAge(t, imported.Restart(t).Dial(t), id, 5)

			nodes[1].Kill(t)
			time.Sleep(5 * time.Second)
			requireAge(t, c, id, 10)
		})
	}
}

func TestReplacementHidesNoOlderJob(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		c := servertest.Start(t).Dial(t)
		replace(c, "old")
		time.Sleep(10 * time.Second)
		c.Job("q", "other")
		time.Sleep(20 * time.Second)
		replace(c, "new")
		require.InDelta(t, 20, c.Fields("QSTAT", "q", "FULL")["oldest-age"], 1)
	})
}

func TestReplaceIsRefused(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	old := c.Job("q", "old", "UNIQUE", "key")
	runEach(t, c, "QSET ordered ORDERED", "RPUSH list a", "ACL SETUSER app on nopass ~* +addjob")
	for command, text := range map[string]string{
		"ADDJOB q b 0 REPLACE":                       "add UNIQUE key",
		"ADDJOB q b 0 UNIQUE key MAXDELAY 5":         "add UNIQUE key REPLACE",
		"ADDJOB q b 0 UNIQUE key REPLACE FOR 5":      "FOR",
		"ADDJOB q b 0 UNIQUE key REPLACE ASYNC":      "ASYNC",
		"ADDJOB q b 0 UNIQUE key REPLACE RETRY 0":    "RETRY 0",
		"ADDJOB q b 0 UNIQUE key REPLACE MAXLEN 1":   "MAXLEN",
		"ADDJOB q b 0 UNIQUE key REPLACE SYNC 2":     "SYNC",
		"ADDJOB ordered b 0 UNIQUE key REPLACE":      "ORDERED",
		"ADDJOB list b 0 UNIQUE key REPLACE":         "list",
		"SCHEDULE s @daily q b 0 UNIQUE key REPLACE": "schedule",
	} {
		require.Regexp(t, "^-.*"+text, c.Do(strings.Fields(command)...), command)
	}
	runEach(t, c, "MULTI", "ADDJOB q b 0 UNIQUE key REPLACE", "ACKJOB "+old)
	require.Contains(t, c.Do("EXEC"), "REPLACE is not allowed in MULTI")

	app := srv.Dial(t)
	runEach(t, app, "AUTH app any", "ADDJOB other b 0 UNIQUE replace GROUP replace")
	require.Regexp(t, "^-NOPERM.*'deljob'.*REPLACE", app.Do("ADDJOB", "q", "b", "0", "UNIQUE", "key", "REPLACE"))
	require.Equal(t, []string{old}, fetchIDs(t, c, "q", 10))
}

// Pipelines at all nodes replace the same keys. One job is left for each, and nothing else.
func TestReplacementsLeaveNoMemoryBehind(t *testing.T) {
	t.Parallel()
	const keys, rounds = 20, 10
	nodes := servertest.Cluster(t, 3)
	var clients []*servertest.Client
	for _, node := range nodes {
		clients = append(clients, node.Dial(t))
	}
	for _, c := range clients {
		for i := range keys * rounds {
			c.Send(fmt.Sprintf("ADDJOB q %d 0 UNIQUE key%d REPLACE DELAY 600 KEEP 600\r\n", i, i%keys))
		}
	}
	for _, c := range clients {
		for range keys * rounds {
			require.Regexp(t, `^\+D-`, c.Raw())
		}
	}
	for _, c := range clients {
		eventually(t, "one job is left for each key", func() bool { return c.Info("jobs", "registered_jobs") == strconv.Itoa(keys) })
		require.Equal(t, "0", c.Info("memory", "used_memory_finished"))
	}
}

// Each call of a burst gets an ID of its own, whether or not its job was stored. The last body of the pipeline wins.
func TestBurstOfReplacements(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		const calls = 300
		options := []string{"", "SYNC 1", "REPLICATE 3", "PRIORITY 1 MAXLEN 5", "DELAY 9 MAXDELAY 0"}
		c := servertest.Cluster(t, 3)[0].Dial(t)
		var pipeline strings.Builder
		for i := range calls {
			fmt.Fprintf(&pipeline, "ADDJOB q %d 0 UNIQUE key REPLACE %s\r\n", i, options[i%len(options)])
		}
		c.Send(pipeline.String())
		var ids []string
		for range calls {
			id := strings.Trim(c.Raw(), "+\r\n")
			require.Regexp(t, "^D-", id)
			require.NotContains(t, ids, id)
			ids = append(ids, id)
		}
		for _, id := range ids[:calls-1] {
			require.Contains(t, c.Do("WAITJOB", id, "0"), "gone")
		}
		require.Equal(t, strconv.Itoa(calls-1), c.Fields("SHOW", ids[calls-1])["body"])
		require.Equal(t, ids[calls-1:], fetchIDs(t, c, "q", 10))
	})
}
