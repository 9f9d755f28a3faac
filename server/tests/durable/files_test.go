//go:build linux && integration

package durable

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func logDir(dir string) string { return filepath.Join(dir, "appendonlydir") }

func awaitLine(t *testing.T, p *servertest.Process, text string) {
	t.Helper()
	eventually(t, "the log says "+text, func() bool { return strings.Contains(p.Log(), text) })
}

// startWithSpare returns a broker with one job, once it has made all its files.
func startWithSpare(t *testing.T, dir, policy string) (*servertest.Process, *servertest.Client) {
	t.Helper()
	p := startWithLog(t, dir, policy)
	c := p.Dial(t)
	c.Job("q", "before")
	require.Regexp(t, `^\*6`, c.Do("BACKUP", "monday"))
	c.Job("q", "after the backup")
	eventually(t, "there is a spare", func() bool {
		_, err := os.Stat(filepath.Join(logDir(dir), "slack"))
		return len(segments(t, dir)) == 3 && err != nil
	})
	return p, c
}

// If the files are changed under a running broker, it writes them again, and confirms no job before that.
func TestFilesChangedWhileRunning(t *testing.T) {
	t.Parallel()
	head := func(dir string) string { return filepath.Join(logDir(dir), "0000000002.aof") }
	for name, c := range map[string]struct {
		policy string
		change func(dir string) error
	}{
		"folder removed": {"always", func(dir string) error { return os.RemoveAll(logDir(dir)) }},
		"dir removed":    {"everysec", os.RemoveAll},
		"folder renamed": {"no", func(dir string) error { return os.Rename(logDir(dir), logDir(dir)+".old") }},
		"head removed":   {"everysec", func(dir string) error { return os.Remove(head(dir)) }},
		"head emptied":   {"always", func(dir string) error { return os.Truncate(head(dir), 0) }},
		"backup restored": {"no", func(dir string) error {
			return errors.Join(os.RemoveAll(logDir(dir)), os.Rename(filepath.Join(dir, "monday"), logDir(dir)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			p, client := startWithSpare(t, dir, c.policy)
			require.NoError(t, c.change(dir))
			awaitLine(t, p, "another program has changed the append-only file")
			require.Contains(t, p.Log(), `error="aof: `+logDir(dir))
			client.Job("q", "after the change")
			p.Kill(t)
			require.Equal(t, ":3\r\n", startWithLog(t, dir, c.policy).Dial(t).Do("QLEN", "q"))
		})
	}
}

// A broker that stops at once after a sealed file was removed still saves its jobs. It keeps the other files.
func TestFileRemovedBeforeStop(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p, _ := startWithSpare(t, dir, "everysec")
	require.NoError(t, os.Remove(segments(t, dir)[0]))
	require.Zero(t, p.Terminate(t))
	kept, err := filepath.Glob(filepath.Join(logDir(dir), "damaged-*", "0000000002.aof"))
	require.NoError(t, err)
	require.Len(t, kept, 1)
	p = startWithLog(t, dir, "everysec")
	require.Equal(t, ":2\r\n", p.Dial(t).Do("QLEN", "q"))
	require.NotContains(t, p.Log(), ".aof files")
}

// If the files cannot be written again, the broker stops and names them.
func TestFilesCannotBeRenewed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p, _ := startWithSpare(t, dir, "everysec")
	require.NoError(t, os.Rename(logDir(dir), logDir(dir)+".old"))
	require.NoError(t, os.WriteFile(logDir(dir), nil, 0o600))
	require.Equal(t, 2, p.ExitCode(t))
	require.Regexp(t, `appendonlydir.* was removed or moved, and it could not be written again`, p.Log())
}

// A start names files that are gone, shortened or in the wrong place. It refuses if it has found some that it cannot load.
func TestFilesChangedWhileDown(t *testing.T) {
	t.Parallel()
	const first = "0000000001.aof"
	for name, c := range map[string]struct {
		change func(log, backup string) error
		starts bool
		says   string
	}{
		"removed": {func(log, _ string) error { return os.RemoveAll(log) }, true, `level=ERROR msg="the append-only file is missing.*/appendonlydir`},
		"renamed": {func(log, _ string) error { return os.Rename(log, log+".old") }, true, `level=WARN msg="there are .aof files.*/appendonlydir.old`},
		"emptied": {func(log, _ string) error {
			return errors.Join(os.RemoveAll(log), os.Mkdir(log, 0o700), os.WriteFile(filepath.Join(log, first), nil, 0o600))
		}, false, first + ` is corrupt.*move the directory away`},
		"backup cut short": {func(log, backup string) error {
			return errors.Join(os.RemoveAll(log), os.Rename(backup, log), os.Remove(filepath.Join(log, "0000000002.aof")), os.Truncate(filepath.Join(log, first), 112))
		}, false, first + ` is corrupt at offset 112: the file was cut short`},
		"backup nested": {func(log, backup string) error {
			return errors.Join(os.RemoveAll(log), os.CopyFS(filepath.Join(log, "monday"), os.DirFS(backup)))
		}, false, `there are .aof files in \S+/appendonlydir/monday\. `},
		"backup nested in a log": {func(log, backup string) error {
			return os.Rename(backup, filepath.Join(log, "monday"))
		}, true, `level=WARN msg="there are .aof files.*/appendonlydir/monday`},
		"backup in dir": {func(log, backup string) error {
			return errors.Join(os.RemoveAll(log), os.CopyFS(filepath.Dir(log), os.DirFS(backup)))
		}, false, `move them directly into \S+/appendonlydir`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			p, _ := startWithSpare(t, dir, "no")
			require.Zero(t, p.Terminate(t))
			require.NotContains(t, p.Log(), ".aof files")
			require.NoError(t, c.change(logDir(dir), filepath.Join(dir, "monday")))
			p = servertest.Launch(t, dir, "--appendonly", "yes", "--aof-segment-size", "1mb")
			require.Equal(t, c.starts, p.Addr != "", p.Log())
			require.Regexp(t, c.says, p.Log())
		})
	}
}

// A log that was switched off is not missed.
func TestSwitchedOffIsNotMissing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := startWithLog(t, dir, "no")
	require.Equal(t, "+OK\r\n", p.Dial(t).Do("CONFIG", "SET", "appendonly", "no"))
	p.Kill(t)
	require.NotContains(t, startWithLog(t, dir, "no").Log(), "is missing")
}

// SIGHUP keeps a log that CONFIG SET has switched on.
func TestReloadKeepsLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := servertest.ExecIn(t, dir, "--appendonly", "no", "--aof-segment-size", "1mb")
	c := p.Dial(t)
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "appendonly", "yes"))
	eventually(t, "the log is on", func() bool { return info(c, "aof_state") == "on" })
	require.NoError(t, p.Cmd.Process.Signal(syscall.SIGHUP))
	awaitLine(t, p, "directives=[appendonly]")
	c.Job("q", "x")
	p.Kill(t)
	require.Equal(t, ":1\r\n", startWithLog(t, dir, "no").Dial(t).Do("QLEN", "q"))
}
