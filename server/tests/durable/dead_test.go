//go:build integration

package durable

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// After any end of the broker, dead jobs are still dead, jobs still wait after a failure, and priorities, tries and
// reasons are unchanged.
func TestRestartKeepsAttributes(t *testing.T) {
	t.Parallel()
	eachEnding(t, func(t *testing.T, dir, policy string, end func(*testing.T, *servertest.Process)) {
		p := startWithLog(t, dir, policy)
		c := p.Dial(t)
		dead := c.Job("q", "dead", "PRIORITY", "0", "MAXTRIES", "2", "RETRY", "60")
		wait := c.Job("q", "waits", "PRIORITY", "1", "BACKOFF", "500", "500", "RETRY", "60")
		kicked := c.Job("q", "kicked", "PRIORITY", "9000")
		last := c.Job("q", "last", "PRIORITY", "2")
		for range 2 {
			require.Equal(t, "dead", get(c, "q"))
			require.Equal(t, ":1\r\n", c.Do("NACK", dead, "DELAY", "0", "REASON", "because"))
		}
		require.Equal(t, "waits", get(c, "q"))
		require.Equal(t, ":1\r\n", c.Do("NACK", wait))
		require.Equal(t, ":2\r\n", c.Do("BURY", kicked, last, "REASON", "by hand"))
		require.Equal(t, ":1\r\n", c.Do("KICKJOB", kicked))
		require.Equal(t, ":1\r\n", c.Do("PROMOTE", last, "PRIORITY", "8000"))
		end(t, p)

		c = startWithLog(t, dir, policy).Dial(t)
		require.Equal(t, "dead", show(t, c, dead, "state"))
		require.Equal(t, "active", show(t, c, wait, "state"))
		require.Equal(t, "queued", show(t, c, kicked, "state"))
		for id, want := range map[string]string{
			dead: "tries\r\n:2\r\n", wait: "backing-off\r\n:1\r\n", kicked: "generation\r\n:2\r\n", last: "priority\r\n:8000\r\n",
		} {
			require.Contains(t, c.Do("SHOW", id, "FULL"), want)
		}
		require.Contains(t, c.Do("SHOW", dead, "FULL"), "\r\nbecause\r\n$7\r\ndied-at\r\n:")
		require.Contains(t, c.Do("SHOW", kicked, "FULL"), "\r\nby hand\r\n$9\r\nfailed-at\r\n:")
		require.Contains(t, c.Do("QSTAT", "q", "FULL"), "delayed\r\n:1\r\n$4\r\ndead\r\n:2\r\n")
		require.Equal(t, ":2\r\n", c.Do("KICK", "q"))
		require.Equal(t, []string{"dead", "last", "kicked", ""}, []string{get(c, "q"), get(c, "q"), get(c, "q"), get(c, "q")})
	})
}
