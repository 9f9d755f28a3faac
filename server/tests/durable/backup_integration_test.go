//go:build linux && integration

package durable

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The commands in docs/operations.md make a backup and restore it.
func TestBackupAsDocumented(t *testing.T) {
	t.Parallel()
	servertest.Need(t, "redis-cli")
	page, err := os.ReadFile("../../../docs/operations.md")
	require.NoError(t, err)
	_, section, found := strings.Cut(string(page), "\n## Backup\n")
	require.True(t, found)
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := regexp.MustCompile("(?ms)^```console\n(.*?)^```$").FindAllStringSubmatch(section, -1)
	require.Len(t, blocks, 2)

	dir, disk, bin := t.TempDir(), t.TempDir(), t.TempDir()
	servertest.Build(t, "../../..", bin, "./cmd/disqo-check-aof")
	p := startWithLog(t, dir, "everysec")
	_, port, err := net.SplitHostPort(p.Addr)
	require.NoError(t, err)
	run := func(block string) string {
		script := strings.NewReplacer("redis-cli -p 7711", "redis-cli -e -p "+port, "/var/lib/disqo", dir, "/mnt/backups", disk).Replace(block)
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	c := p.Dial(t)
	id := c.Job("q", "x")
	require.Regexp(t, `(?s)backup-monday.*segments\n2\nbytes\n`, run(blocks[0][1]))
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	c.Job("q", "later")
	require.Zero(t, p.Terminate(t))
	require.Contains(t, run(blocks[1][1]), "1 jobs to load")
	c = startWithLog(t, dir, "everysec").Dial(t)
	require.Equal(t, ":1\r\n", c.Do("QLEN", "q"))
	require.Equal(t, "queued", show(t, c, id, "state"))
}

func TestBackupToAnotherFileSystem(t *testing.T) {
	t.Parallel()
	c := startWithLog(t, t.TempDir(), "everysec").Dial(t)
	c.Job("q", "x")
	path := filepath.Join(smallDisk(t, 1<<20), "copy")
	const want = `/copy is not on the same file system as .*/appendonlydir, and a backup is made of hard links: give a path on that one`
	require.Regexp(t, want, c.Do("BACKUP", path))
	left, err := os.ReadDir(path)
	require.NoError(t, err)
	require.Empty(t, left)
}
