package server_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A job with a new body keeps its ID, place and key, and its quota follows the size.
func TestNackBody(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	require.Equal(t, "+OK\r\n", c.Do("QSET", "q", "MAXBYTES", "100"))
	id := c.Job("q", "first", "UNIQUE", "k", "TTL", "600")
	c.Job("q", "behind")
	require.Equal(t, ":0\r\n", c.Do("NACK", id, "BODY", "it is queued"))
	require.Contains(t, c.Do("GETJOB", "WITHTOKEN", "FROM", "q"), "first")
	for want, words := range map[string][]string{
		"^:0":                     {id + ":1", "BODY", "stale"},
		"BODY belongs to one job": {id, id, "BODY", "x"},
		"syntax error":            {id, "BODY"},
		"TTL must be a number":    {id, "BODY", "x", "TTL", "0"},
	} {
		require.Regexp(t, want, c.Do(append([]string{"NACK"}, words...)...))
		require.Contains(t, c.Do("SHOW", id), "first")
	}
	for _, body := range []string{"", "FREE", id, strings.Repeat("x", 1<<20)} {
		require.Equal(t, ":1\r\n", c.Do("NACK", id, "BODY", body, "TTL", "95000", "DELAY", "0"))
		require.Equal(t, []any{[]any{"q", id, body}}, servertest.Decode(t, c.Do("GETJOB", "FROM", "q")))
	}
	require.Regexp(t, "^-MAXLEN", c.Do("ADDJOB", "q", "x", "0"))
	require.Equal(t, ":1\r\n", c.Do("NACK", id, "BODY", "short", "TTL", "1"))
	c.Job("q", "x")
	require.Regexp(t, `ttl\r\n:9\d{4}\r\n`, c.Do("SHOW", id), "a TTL only grows")
	require.Equal(t, id, c.Job("q", "again", "UNIQUE", "k"))
}

func TestNackBodyOverHTTP(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	base := "http://127.0.0.1:" + c.Info("server", "http_port") + "/v1/jobs"
	id := c.Job("q", "first", "TTL", "600")
	nack := func(fields string) string { return `{"nack":[{"id":"` + id + `",` + fields + `}]}` }
	for _, test := range []struct {
		path, content string
		status        int
		shown         string
	}{
		{":ack", nack(`"body":"as jobs:get has sent it"`), http.StatusOK, "first"},
		{"/" + id + ":nack", "ignored", http.StatusOK, "first"},
		{":ack", nack(`"newBody":"c2Vjb25k","newBodyEncoding":"base64","ttl":9500`), http.StatusOK, `(?s)ttl\r\n:9\d{3}\r\n.*second`},
		{"/" + id + ":nack?newbody=true&ttl=95000", "third", http.StatusOK, `(?s)ttl\r\n:9\d{4}\r\n.*third`},
		{":ack", nack(`"newBody":"?","newBodyEncoding":"base64"`), http.StatusBadRequest, "third"},
	} {
		require.Contains(t, c.Do("GETJOB", "FROM", "q"), id)
		res, err := http.Post(base+test.path, "application/json", strings.NewReader(test.content))
		require.NoError(t, err)
		answer, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		require.Equal(t, test.status, res.StatusCode, "%s", answer)
		require.Regexp(t, test.shown, c.Do("SHOW", id))
	}
}

// max-job-size limits a new body, but no reason.
func TestReasonIsNoJob(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--max-job-size", "1kb").Dial(t)
	id := c.Job("q", "first", "KEEP", "60")
	long := strings.Repeat("x", 100<<10)
	require.Contains(t, c.Do("GETJOB", "FROM", "q"), id)
	require.Contains(t, c.Do("NACK", id, "BODY", long), "exceeds max-job-size")
	for _, command := range [][]string{{"nack", id, "REASON"}, {"BURY", id, "REASON"}, {"ACKJOB", id, "FAILED"}} {
		require.Equal(t, ":1\r\n", c.Do(append(command, command[0]+long)...))
		require.Contains(t, c.Do("SHOW", id, "FULL"), "$8192\r\n"+command[0])
	}
}
