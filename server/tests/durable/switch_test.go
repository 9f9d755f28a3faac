//go:build integration

package durable

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench/load"
	"github.com/disqo/disqo/server/tests/servertest"
)

// CONFIG SET appendfsync works at once. If the directory of the log cannot be created, CONFIG SET appendonly returns an
// error, and the log stays off.
func TestSwitchFails(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "appendonlydir"), []byte("a file"), 0o600))
	p := servertest.ExecIn(t, dir, "--appendonly", "no")
	c := p.Dial(t)
	require.Regexp(t, `^-ERR Unable to turn on AOF\. `, c.Do("CONFIG", "SET", "appendonly", "yes"))
	require.Equal(t, "*2\r\n$10\r\nappendonly\r\n$2\r\nno\r\n", c.Do("CONFIG", "GET", "appendonly"))
	require.Equal(t, "off", info(c, "aof_state"))
	require.NoError(t, os.Remove(filepath.Join(dir, "appendonlydir")))
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "appendonly", "yes"))
	for _, policy := range []string{"always", "no", "everysec"} {
		require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "appendfsync", policy))
		c.Job("q", policy)
	}
}

// Without a log, BGREWRITEAOF writes a snapshot, and SHUTDOWN REWRITE-AOF writes one at the end. With
// aof-enqueue-jobs-once, the next start loads it, but only once.
func TestControlledRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "disqo.conf")
	require.NoError(t, os.WriteFile(conf, []byte("# mine\nappendonly no\n"), 0o600))
	start := func() *servertest.Process { return servertest.ExecFile(t, conf, dir) }
	p := start()
	c := p.Dial(t)
	c.Job("q", "first")
	require.Equal(t, "+Background append only file rewriting started\r\n", c.Do("BGREWRITEAOF"))
	eventually(t, "the snapshot is written", func() bool { return info(c, "aof_rewrite_in_progress") == "0" })
	require.Equal(t, "off", info(c, "aof_state"))
	require.NotEmpty(t, segments(t, dir))
	c.Job("q", "second")
	c.Job("once", "never delivered", "RETRY", "0")
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "aof-enqueue-jobs-once", "yes"))
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "REWRITE"))
	c.Send("SHUTDOWN REWRITE-AOF\r\n")
	c.Closed()
	require.Zero(t, p.ExitCode(t))

	p = start()
	c = p.Dial(t)
	require.Equal(t, ":2\r\n", c.Do("QLEN", "q"))
	require.Equal(t, "first", get(c, "q"))
	require.Equal(t, "never delivered", get(c, "once"))
	require.Equal(t, "off", info(c, "aof_state"))
	text, err := os.ReadFile(conf)
	require.NoError(t, err)
	require.Regexp(t, `(?m)^# mine$`, string(text))
	require.NotRegexp(t, `aof-enqueue-jobs-once "?yes`, string(text))
	p.Kill(t)

	c = start().Dial(t)
	require.Equal(t, "0", info(c, "registered_jobs"), "the snapshot is loaded only once")
	p = servertest.Launch(t, t.TempDir(), "--appendonly", "no", "--aof-enqueue-jobs-once", "yes")
	require.Equal(t, 1, p.ExitCode(t))
	require.Contains(t, p.Log(), "there is no append-only file to load")
}

// The jobs of a pipeline, or of many clients, share a sync.
func TestGroupCommit(t *testing.T) {
	t.Parallel()
	p := startWithLog(t, t.TempDir(), "always")
	c := p.Dial(t)
	before := infoNumber(t, c, "aof_syncs")
	const jobs = 1000
	var pipeline []byte
	for i := range jobs {
		pipeline = append(pipeline, servertest.Command("ADDJOB", fmt.Sprint("q", i), "body", "0")...)
	}
	c.Send(string(pipeline))
	for range jobs {
		require.Regexp(t, `^\+D-`, c.Raw())
	}
	syncs := infoNumber(t, c, "aof_syncs") - before
	require.Less(t, syncs, int64(jobs/10))
	require.Positive(t, syncs)

	before = infoNumber(t, c, "aof_syncs")
	const clients, each = 50, 40
	_, err := load.Run(t.Context(), load.Options{Addrs: []string{p.Addr}, Producers: clients, Jobs: clients * each}, "produce")
	require.NoError(t, err)
	require.Less(t, infoNumber(t, c, "aof_syncs")-before, int64(clients*each/2))
}
