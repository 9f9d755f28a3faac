package top

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A full node says the same in top, INFO, the metrics and the log, and stays ready for consumers.
func TestFullNode(t *testing.T) {
	t.Parallel()
	n := servertest.Start(t, "--http-port", "any")
	c := n.Dial(t)
	get := func(path string) string {
		res, err := http.Get("http://127.0.0.1:" + c.Info("server", "http_port") + path)
		require.NoError(t, err)
		defer func() { _ = res.Body.Close() }()
		body, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		return string(body)
	}
	c.Job("mail", "x")
	c.Job("mail", "x")
	id := c.Job("exports", strings.Repeat("x", 3200<<10))
	c.ConfigSet("maxmemory", "4mb") // no single queue could grow so far
	require.Regexp(t, "^-(NOREPL|OOM)", c.Do("ADDJOB", "mail", "x", "0"))
	require.Regexp(t, `(?s)memory \[\|+\] \S+ of 2.6M, 1\d\d % \(maxmemory 4.0M\)\n`+
		`refuses new jobs: the memory of this node is full\nlargest queues: exports 3.\dM, mail .* MEMORY`, shownOnTerminal(sampleOf(t, n.Addr)))
	require.Equal(t, "1", c.Info("stats", "refusals_memory"))
	for _, sample := range []string{`disqo_refuses_new_jobs{cause="memory"} 1`, `disqo_refuses_new_jobs{cause="disk"} 0`, `disqo_refusals_total{cause="memory"} 1`} {
		require.Contains(t, get("/metrics"), sample)
	}
	require.Equal(t, "ok\n", get("/readyz"))
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "RESETSTAT"))
	require.Equal(t, "0", c.Info("stats", "refusals_memory"))
	require.Contains(t, get("/metrics"), `disqo_refusals_total{cause="memory"} 1`)
	servertest.Until(t, "the log names the queue", time.Minute, func() bool { return n.Log.Has(`largest="exports (`) })

	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	servertest.Until(t, "the log has the end", time.Minute, func() bool { return n.Log.Has("accepts new jobs again") })
	require.Equal(t, 1, strings.Count(n.Log.String(), "refuses new jobs"))
	require.NotContains(t, shownOnTerminal(sampleOf(t, n.Addr)), "refuses")
}
