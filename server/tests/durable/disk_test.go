//go:build linux && integration

package durable

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/disqo/disqo/server/tests/servertest"
)

// If a write fails although its space is reserved, the process ends with its own exit code, and sends no more replies.
// Here the write fails because of a limit on the size of files.
func TestFailedWriteEndsTheProcess(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := startWithLog(t, dir, "always")
	c := p.Dial(t)
	ids := []string{c.Job("q", "one"), c.Job("q", "two")}
	eventually(t, "the next segment is prepared", func() bool { return info(c, "aof_segments") == "2" })
	limit := unix.Rlimit{Cur: 256, Max: 256}
	require.NoError(t, unix.Prlimit(p.Cmd.Process.Pid, unix.RLIMIT_FSIZE, &limit, nil))
	began := time.Now()
	c.Send(string(servertest.Command("ADDJOB", "q", "three", "0")))
	c.Closed()
	require.Equal(t, 2, p.ExitCode(t))
	require.Less(t, time.Since(began), 10*time.Second, "it must not wait for shutdown-timeout")
	require.Regexp(t, `the append-only file failed.*0000000001\.aof.*file too large`, p.Log())
	c = startWithLog(t, dir, "always").Dial(t)
	for _, id := range ids {
		require.Equal(t, "queued", show(t, c, id, "state"))
	}
}
