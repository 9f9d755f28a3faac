package server_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Invalid options are refused with an error that gives the reason. The command then changes nothing.
func TestInvalidJobOptions(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	id := strings.TrimSpace(c.Do("ADDJOB", "q", "b", "0"))[1:]
	const (
		syntax   = "-ERR syntax error..."
		priority = "-ERR PRIORITY must be between 0 and 4294967295; 0 is the most urgent\r\n"
		tries    = "-ERR MAXTRIES must be between 0 and 65535; 0 is no limit\r\n"
		backOff  = "-ERR BACKOFF takes two times in seconds, the first and the longest, from 1 to 4294967295\r\n"
	)
	for words, want := range map[string]string{
		"ADDJOB q b 0 PRIORITY -1":         priority,
		"ADDJOB q b 0 PRIORITY 4294967296": priority,
		"ADDJOB q b 0 PRIORITY x":          priority,
		"ADDJOB q b 0 PRIORITY":            syntax,
		"ADDJOB q b 0 MAXTRIES -1":         tries,
		"ADDJOB q b 0 MAXTRIES 65536":      tries,
		"ADDJOB q b 0 BACKOFF 1":           syntax,
		"ADDJOB q b 0 BACKOFF 0 1":         backOff,
		"ADDJOB q b 0 BACKOFF 1 x":         backOff,
		"ADDJOB q b 0 BACKOFF 5 4":         "-ERR BACKOFF 5 4: the longest time is shorter than the first\r\n",
		"ADDJOB q b 0 RETRY 0 MAXTRIES 1":  "-ERR MAXTRIES needs RETRY above 0: a job with RETRY 0 is delivered once at most\r\n",
		"ADDJOB q b 0 RETRY 0 BACKOFF 1 2": "-ERR BACKOFF needs RETRY above 0: a job with RETRY 0 is delivered once at most\r\n",
		"NACK " + id + " DELAY":            syntax,
		"NACK " + id + " DELAY -1":         "-ERR DELAY time must be a non negative number\r\n",
		"NACK " + id + " DELAY 4294967296": "-ERR DELAY must be at most 4294967295 seconds\r\n",
		"NACK " + id + " FREE 5":           syntax,
		"BURY " + id + " FREE":             "-BADID Invalid Job ID format. 'FREE', try BURY id [id ...] [REASON text] [CLUSTER]\r\n",
		"NACK " + id + " REASON":           syntax,
		"NACK " + id + " REASON a b":       syntax,
		"NACK nonsense":                    "-BADID Invalid Job ID format.\r\n",
		"BURY " + id + " DELAY 1":          "-BADID Invalid Job ID format. 'DELAY', try BURY id [id ...] [REASON text] [CLUSTER]\r\n",
		"BURY":                             "-ERR wrong number of arguments for 'bury' command\r\n",
		"KICK q COUNT 0":                   "-ERR COUNT must be a number greater than zero\r\n",
		"KICK q 5":                         syntax,
		"PROMOTE " + id + " 5":             syntax,
		"PROMOTE " + id + " PRIORITY -5":   priority,
		"QPURGE q STATE acked":             "-ERR STATE must be queued, active, delayed, wait-repl or dead\r\n",
		"QPURGE q now":                     syntax,
		"SHOW " + id + " WHOLE":            "-ERR wrong number of arguments for 'show' command: 'WHOLE', try SHOW id [FULL] [CLUSTER]\r\n",
		"QSTAT q FULL FULL":                "-ERR wrong number of arguments for 'qstat' command\r\n",
		"JSCAN STATE dying":                "-ERR Invalid job state name...",
	} {
		servertest.Replied(t, want, c.Do(strings.Fields(words)...), words)
	}
	require.Equal(t, ":1\r\n", c.Do("QLEN", "q"))
	require.Equal(t, ":0\r\n", c.Do("KICKJOB", id))
	require.Equal(t, ":0\r\n", c.Do("NACK", id))
	require.Equal(t, ":1\r\n", c.Do("PROMOTE", id))
	require.Equal(t, ":0\r\n", c.Do("QPURGE", "none"))
}

// Options may have any case and order. They need no additional memory, because each job has paid for them.
func TestJobOptionsAndMemory(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	require.Regexp(t, `^\+D-`, c.Do("ADDJOB", "q", "b", "0", "priority", "1024", "maxtries", "0"))
	plain := usedMemory(c)
	require.Regexp(t, `^\+D-`, c.Do("ADDJOB", "q", "b", "0"))
	job := usedMemory(c) - plain
	require.Regexp(t, `^\+D-`, c.Do("ADDJOB", "q", "b", "0", "backoff", "1", "1", "ASYNC", "PRIORITY", "4294967295", "MAXTRIES", "65535"))
	require.Equal(t, job, usedMemory(c)-plain-job)
}

func usedMemory(c *servertest.Client) (n int) {
	for line := range strings.Lines(c.Do("INFO", "memory")) {
		if rest, ok := strings.CutPrefix(line, "used_memory:"); ok {
			for _, d := range strings.TrimSpace(rest) {
				n = n*10 + int(d-'0')
			}
		}
	}
	return n
}

// A consumer with a token cannot change a job that another one has got since, whatever connection it uses.
func TestTokens(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t)
	c := srv.Dial(t)
	other := srv.Dial(t)
	id := c.Job("q", "b", "RETRY", "1")
	take := func(words ...string) string {
		job := decode(t, c.Do(append(words, "FROM", "q")...)).([]any)[0].([]any)
		require.Equal(t, "token", job[len(job)-2])
		return id + ":" + strconv.FormatInt(job[len(job)-1].(int64), 10)
	}
	first := take("GETJOB", "WITHTOKEN")
	require.Equal(t, ":1\r\n", other.Do("WORKING", first))
	srv.Advance(3 * time.Second) // the lease and the back-off
	second := take("GETJOB", "WITHCOUNTERS", "WITHTOKEN")
	require.NotEqual(t, first, second)
	for _, words := range [][]string{{"WORKING", first}, {"NACK", first}, {"BURY", first}, {"ACKJOB", first}} {
		require.Equal(t, ":0\r\n", c.Do(words...), words)
	}
	for _, wrong := range []string{id + ":", id + ":x", id + ":0", id + ":-1", id + " 5"} {
		require.Contains(t, c.Do("ACKJOB", wrong), "-BADID", wrong)
	}
	require.Contains(t, c.Do("ENQUEUE", second), "-BADID")
	require.Equal(t, ":1\r\n", other.Do("WORKING", second))
	require.Equal(t, ":1\r\n", other.Do("ACKJOB", second))
}

// WITHTRIES counts failures of any job, also for a consumer that waits.
func TestWithTries(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := srv.Dial(t)
	w := srv.Dial(t)
	id := c.Job("q", "x")
	c.Do("GETJOB", "FROM", "q")
	c.Do("NACK", id)
	require.Equal(t, []any{[]any{"q", id, "x", "tries", int64(1)}}, servertest.Decode(t, c.Do("GETJOB", "WITHTRIES", "FROM", "q")))
	w.Send("GETJOB WITHTRIES WITHCOUNTERS FROM q\r\n")
	eventually(t, "it waits", func() bool { return c.Info("clients", "blocked_clients") == "1" })
	c.Do("NACK", id, "FREE")
	require.Equal(t, []any{[]any{"q", id, "x", "nacks", int64(1), "additional-deliveries", int64(0), "tries", int64(1)}}, servertest.Decode(t, w.Raw()))
}
