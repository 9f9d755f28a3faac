//go:build integration

package durable

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The log can be switched on while clients use the broker. When its state is "on", all jobs are on disk. If it is
// switched off and on again, no old job comes back.
func TestSwitchAtRunTime(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := servertest.ExecIn(t, dir, "--appendonly", "no")
	c := p.Dial(t)
	require.Equal(t, "off", info(c, "aof_state"))
	ids := map[string]string{}
	for i := range 20_000 {
		name := fmt.Sprint("job", i)
		c.Send(string(servertest.Command("ADDJOB", fmt.Sprint("q", i%50), name, "0")))
		ids[name] = ""
	}
	for range ids {
		require.Regexp(t, `^\+D-`, c.Raw())
	}
	c.Do("PAUSE", "p", "out")
	kept := 0
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "appendonly", "yes"))
	eventually(t, "aof_state on", func() bool { // clients use the broker meanwhile
		for range 20 {
			id := c.Job("traffic", "x")
			c.Do("GETJOB", "FROM", "traffic")
			c.Do("ACKJOB", id)
			c.Do("ACKJOB", c.Job("kept", fmt.Sprint("kept", kept)))
			c.Job("kept", fmt.Sprint("kept", kept))
			kept++
		}
		return info(c, "aof_state") == "on"
	})
	require.Equal(t, "1", info(c, "aof_enabled"))
	p.Kill(t)

	p = startWithLog(t, dir, "everysec")
	c = p.Dial(t)
	require.Equal(t, fmt.Sprint(20_000+kept), info(c, "registered_jobs"))
	require.Equal(t, "+out\r\n", c.Do("PAUSE", "p", "state"))
	require.Equal(t, ":0\r\n", c.Do("QLEN", "traffic"))

	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "appendonly", "no"))
	require.Equal(t, "off", info(c, "aof_state"))
	require.Empty(t, segments(t, dir))
	require.Equal(t, "+OK\r\n", c.Do("DEBUG", "FLUSHALL"))
	c.Job("q", "the only one")
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "appendonly", "yes"))
	eventually(t, "aof_state on", func() bool { return info(c, "aof_state") == "on" })
	p.Kill(t)
	c = startWithLog(t, dir, "everysec").Dial(t)
	require.Equal(t, "1", info(c, "registered_jobs"))
}

// After BGREWRITEAOF the log has only what still exists.
func TestRewrite(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := startWithLog(t, dir, "everysec", "--aof-segment-size", "1mb", "--auto-aof-rewrite-percentage", "0")
	c := p.Dial(t)
	pinned := c.Job("q", "pinned", "DELAY", "86400", "TTL", "100000")
	c.Do("PAUSE", "p", "in")
	for range 40 {
		for range 50 {
			c.Send(string(servertest.Command("ADDJOB", "q", string(make([]byte, 8000)), "0")))
		}
		for range 50 {
			c.Raw()
		}
		for range 50 {
			job := c.Do("GETJOB", "FROM", "q")
			id := job[len("*1\r\n*3\r\n$1\r\nq\r\n$40\r\n"):][:40]
			require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
		}
	}
	require.Greater(t, len(segments(t, dir)), 10, "the delayed job keeps the old segments")
	require.Equal(t, "+Background append only file rewriting started\r\n", c.Do("BGREWRITEAOF"))
	eventually(t, "the rewrite has finished", func() bool { return info(c, "aof_rewrite_in_progress") == "0" })
	require.Equal(t, "ok", info(c, "aof_last_bgrewrite_status"))
	require.LessOrEqual(t, len(segments(t, dir)), 3)
	p.Kill(t)
	c = startWithLog(t, dir, "everysec").Dial(t)
	require.Equal(t, "1", info(c, "registered_jobs"))
	require.Equal(t, "active", show(t, c, pinned, "state"))
	require.Equal(t, "+in\r\n", c.Do("PAUSE", "p", "state"))
}
