package servertest

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// IDReply matches the reply to ADDJOB.
var IDReply = regexp.MustCompile(`^\+D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}\r\n$`)

// JobID returns the ID in a reply to ADDJOB.
func JobID(t testing.TB, reply string) string {
	t.Helper()
	require.Regexp(t, IDReply, reply)
	return reply[1 : len(reply)-2]
}

// Job adds a job and returns its id.
func (c *Client) Job(queue, body string, options ...string) string {
	c.t.Helper()
	return JobID(c.t, c.Do(append([]string{"ADDJOB", queue, body, "0"}, options...)...))
}

// AddJobs returns a pipeline of n ADDJOBs, whose bodies count from 0.
func AddJobs(n int, queue string, options ...string) string {
	var b strings.Builder
	for i := range n {
		b.Write(Command(append([]string{"ADDJOB", queue, strconv.Itoa(i), "0"}, options...)...))
	}
	return b.String()
}

// Job is a job that GETJOB has returned.
type Job struct{ Queue, ID, Body string }

// DecodeJobs decodes a reply to GETJOB.
func DecodeJobs(t testing.TB, raw string) (jobs []Job) {
	t.Helper()
	list, ok := Decode(t, raw).([]any)
	if !ok {
		require.Equal(t, "*-1\r\n", raw)
	}
	for _, j := range list {
		f := j.([]any)
		jobs = append(jobs, Job{f[0].(string), f[1].(string), f[2].(string)})
	}
	return jobs
}

// GetOne fetches one job, which must come within a little less than Timeout.
func (c *Client) GetOne(queue string) Job {
	c.t.Helper()
	got := DecodeJobs(c.t, c.Do("GETJOB", "TIMEOUT", "25000", "FROM", queue))
	require.Len(c.t, got, 1)
	return got[0]
}

// GetNone checks that a queue has no job now.
func (c *Client) GetNone(queue string) {
	c.t.Helper()
	require.Equal(c.t, "*-1\r\n", c.Do("GETJOB", "NOHANG", "FROM", queue))
}

// Fields sends a command such as SHOW or QSTAT, and returns the fields of its reply. The result is nil if the reply is no array.
func (c *Client) Fields(args ...string) map[string]any {
	c.t.Helper()
	list, ok := Decode(c.t, c.Do(args...)).([]any)
	if !ok {
		return nil
	}
	fields := map[string]any{}
	for i := 0; i < len(list); i += 2 {
		fields[list[i].(string)] = list[i+1]
	}
	return fields
}

// Info returns a field of INFO. It fails the test if the field is missing.
func (c *Client) Info(section, key string) string {
	c.t.Helper()
	text := c.Do("INFO", section)
	for line := range strings.SplitSeq(text, "\r\n") {
		if value, ok := strings.CutPrefix(line, key+":"); ok {
			return value
		}
	}
	require.Fail(c.t, "INFO "+section+" has no "+key, text)
	return ""
}

// InfoNumber returns a number from the default sections of INFO.
func (c *Client) InfoNumber(key string) int {
	c.t.Helper()
	n, err := strconv.Atoi(c.Info("default", key))
	require.NoError(c.t, err, key)
	return n
}

// ConfigSet runs CONFIG SET.
func (c *Client) ConfigSet(name, value string) {
	c.t.Helper()
	require.Equal(c.t, "+OK\r\n", c.Do("CONFIG", "SET", name, value))
}

// Pipeline sends commands whose words are separated by spaces, and returns the decoded replies.
func (c *Client) Pipeline(commands ...string) (replies []any) {
	c.t.Helper()
	for _, raw := range Each(c, commands, strings.Fields) {
		replies = append(replies, Decode(c.t, raw))
	}
	return replies
}

// Expect runs a Pipeline, and compares the replies as fmt prints them.
func (c *Client) Expect(want string, commands ...string) {
	c.t.Helper()
	require.Equal(c.t, "["+want+"]", fmt.Sprint(c.Pipeline(commands...)))
}

// Await repeats a command until its reply is as fmt prints it.
func (c *Client) Await(want, command string) {
	c.t.Helper()
	var got string
	Within(Timeout, func() bool {
		got = fmt.Sprint(c.Pipeline(command)[0])
		return got == want
	})
	require.Equal(c.t, want, got, "%s, after %s", command, Timeout)
}
