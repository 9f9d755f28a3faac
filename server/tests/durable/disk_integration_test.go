//go:build linux && integration

package durable

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// btrfsDisk mounts a small btrfs. This file system needs new space for each write, even within a file.
func btrfsDisk(t *testing.T) string {
	t.Helper()
	image := filepath.Join(t.TempDir(), "image")
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(image, nil, 0o600))
	require.NoError(t, os.Truncate(image, 128<<20))
	for _, command := range [][]string{{"mkfs.btrfs", "-q", image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			servertest.Missing(t, "needs btrfs-progs and root: %v: %s", err, out)
		}
	}
	t.Cleanup(func() { require.NoError(t, exec.Command("umount", "-l", dir).Run()) })
	return dir
}

// addUntilFull adds jobs until ADDJOB returns an error. It returns the IDs and the error.
func addUntilFull(c *servertest.Client, body string) (ids []string, refusal string) {
	for refusal == "" {
		for _, reply := range servertest.Each(c, make([]struct{}, 100), func(struct{}) []string { return []string{"ADDJOB", "q", body, "0"} }) {
			if strings.HasPrefix(reply, "-") {
				refusal = reply
			} else {
				ids = append(ids, strings.TrimSpace(reply[1:]))
			}
		}
	}
	return ids, refusal
}

// acknowledge acknowledges jobs that must exist.
func acknowledge(t *testing.T, c *servertest.Client, ids []string) {
	t.Helper()
	for i, reply := range servertest.Each(c, ids, func(id string) []string { return []string{"ACKJOB", id} }) {
		if reply != ":1\r\n" {
			require.Equal(t, ":1\r\n", reply, "%d of %d acknowledged: %s", i, len(ids), c.Do("INFO", "persistence"))
		}
	}
}

// checkQueued fails if a job is not in its queue.
func checkQueued(t *testing.T, c *servertest.Client, ids []string) {
	t.Helper()
	for i, reply := range servertest.Each(c, ids, func(id string) []string { return []string{"SHOW", id} }) {
		require.Contains(t, reply, "\r\nstate\r\n$6\r\nqueued\r\n", "lost: %s", ids[i])
	}
}

// If another program fills the disk, ADDJOB returns an error, but consumers continue, also after a restart. ADDJOB
// works again when there is space. This is true for file systems that write in place, and for those that copy on write.
func TestDiskFilledByOthers(t *testing.T) {
	t.Parallel()
	for name, disk := range map[string]func(*testing.T) string{
		"tmpfs": func(t *testing.T) string { return servertest.SmallDisk(t, 16<<20) }, "btrfs": btrfsDisk,
	} {
		for _, policy := range []string{"always", "everysec"} {
			t.Run(name+", "+policy, func(t *testing.T) {
				t.Parallel()
				root := disk(t)
				dir := filepath.Join(root, "broker")
				require.NoError(t, os.Mkdir(dir, 0o700))
				p := startWithLog(t, dir, policy, "--aof-segment-size", "1mb")
				c := p.Dial(t)
				var ids []string
				for range 100 {
					ids = append(ids, c.Job("q", "body"))
				}
				servertest.FillDisk(t, filepath.Join(root, "filler"))
				eventually(t, "ADDJOB returns an error", func() bool {
					reply := c.Do("ADDJOB", "q", strings.Repeat("x", 20_000), "0")
					if reply[0] == '+' {
						ids = append(ids, strings.TrimSpace(reply[1:]))
					}
					return strings.HasPrefix(reply, "-MISCONF")
				})
				ack := func(ids []string) {
					require.Equal(t, "body", get(c, "q"))
					acknowledge(t, c, ids)
				}
				ack(ids[:50])
				p.Kill(t)
				servertest.FillDisk(t, filepath.Join(root, "filler2"))
				p = startWithLog(t, dir, policy, "--aof-segment-size", "1mb", "--pidfile", "disqo.pid")
				c = p.Dial(t)
				require.Equal(t, fmt.Sprint(len(ids)-50), info(c, "registered_jobs"))
				ack(ids[50:])
				require.NoError(t, os.Remove(filepath.Join(root, "filler")))
				require.NoError(t, os.Remove(filepath.Join(root, "filler2")))
				eventually(t, "ADDJOB works again", func() bool { return strings.HasPrefix(c.Do("ADDJOB", "q", "more", "0"), "+") })
				require.Zero(t, p.Terminate(t))
			})
		}
	}
}

// If the log fills the disk, ADDJOB returns an error with the reason. Acknowledgements still work and free space, and
// then ADDJOB works again. No job that was added is lost.
func TestFullDiskOfEachPolicy(t *testing.T) {
	t.Parallel()
	for _, policy := range policies {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			dir := servertest.SmallDisk(t, 16<<20)
			p := startWithLog(t, dir, policy, "--aof-segment-size", "1mb")
			c := p.Dial(t)
			body := strings.Repeat("x", 1000)
			var ids []string
			refusal := ""
			eventually(t, "the log cannot free more space", func() bool {
				added, refused := addUntilFull(c, body)
				ids = append(ids, added...)
				refusal = refused
				require.Less(t, len(ids), 20_000)
				return strings.Contains(p.Log(), "the disk of the append-only file is full") && info(c, "aof_last_write_status") == "err"
			})
			require.Regexp(t, `^-MISCONF Errors writing to the AOF file: .*appendonlydir/\d+\.aof, which needs 1,048,576 bytes: no space left on device`, refusal)
			require.Greater(t, len(ids), 10_000, "the log uses most of the disk")
			require.Equal(t, "+PONG\r\n", c.Do("PING"))
			require.Equal(t, body, get(c, "q"), "consumers still get jobs")

			half := len(ids) / 2
			acknowledge(t, c, ids[:half])
			eventually(t, "ADDJOB works again", func() bool {
				reply := c.Do("ADDJOB", "q", "more", "0")
				if strings.HasPrefix(reply, "+") {
					ids = append(ids, strings.TrimSpace(reply[1:]))
					return true
				}
				return false
			})
			require.Equal(t, "ok", info(c, "aof_last_write_status"))
			p.Kill(t)
			c = startWithLog(t, dir, policy, "--aof-segment-size", "1mb").Dial(t)
			checkQueued(t, c, ids[half:])
			require.Equal(t, fmt.Sprint(len(ids)-half), info(c, "registered_jobs"))
		})
	}
}

// If a few jobs in all parts of a full log remain, only a rewrite can free space.
func TestFullDiskNeedsRewrite(t *testing.T) {
	t.Parallel()
	dir := servertest.SmallDisk(t, 12<<20)
	p := startWithLog(t, dir, "everysec", "--aof-segment-size", "1mb", "--auto-aof-rewrite-min-size", "2mb")
	c := p.Dial(t)
	ids, refusal := addUntilFull(c, strings.Repeat("x", 1000))
	require.Regexp(t, `^-MISCONF`, refusal)
	var kept, done []string
	for i, id := range ids {
		if i%8 == 0 {
			kept = append(kept, id)
		} else {
			done = append(done, id)
		}
	}
	acknowledge(t, c, done)
	eventually(t, "ADDJOB works again", func() bool { return strings.HasPrefix(c.Do("ADDJOB", "q", "more", "0"), "+") })
	p.Kill(t)
	c = startWithLog(t, dir, "everysec").Dial(t)
	checkQueued(t, c, kept)
}

// Jobs can be acknowledged in any order on a full disk, also after restarts. In the end this frees space.
func TestFullDiskAnyOrder(t *testing.T) {
	t.Parallel()
	dir := servertest.SmallDisk(t, 24<<20)
	args := []string{"--aof-segment-size", "1mb"}
	p := startWithLog(t, dir, "everysec", args...)
	c := p.Dial(t)
	ids, _ := addUntilFull(c, strings.Repeat("x", 300))
	for range 3 {
		p.Kill(t)
		p = startWithLog(t, dir, "everysec", args...)
		c = p.Dial(t)
		require.Equal(t, fmt.Sprint(len(ids)), info(c, "registered_jobs"))
		eventually(t, "the broker finds the disk full", func() bool {
			reply := c.Do("ADDJOB", "q", strings.Repeat("x", 300), "0")
			if reply[0] == '+' {
				ids = append(ids, reply[1:41]) // there was space for this job
			}
			return strings.HasPrefix(reply, "-MISCONF") && strings.Contains(p.Log(), "the disk of the append-only file is full")
		})
		require.Equal(t, strings.Repeat("x", 300), get(c, "q"))
	}
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	acknowledge(t, c, ids)
	eventually(t, "ADDJOB works again", func() bool { return strings.HasPrefix(c.Do("ADDJOB", "q", "more", "0"), "+") })
	eventually(t, "the log says that there is space again", func() bool { return strings.Contains(p.Log(), "has space again") })
}

// A job that is delayed for a day does not keep the old log on disk. Whenever the compactor has caught up with the client, the log
// uses at most three segments.
func TestPinnedLogStaysSmall(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const segment = 2 << 20
	p := startWithLog(t, dir, "everysec", "--aof-segment-size", "2mb", "--auto-aof-rewrite-min-size", "4mb")
	c := p.Dial(t)
	pinned := c.Job("q", "pinned", "DELAY", "86400", "TTL", "100000")
	body := strings.Repeat("x", 4000)
	for range 8000 {
		c.Send(string(servertest.Command("ADDJOB", "q", body, "0")) + "GETJOB FROM q\r\n")
		id := c.Raw()[1:41]
		c.Raw()
		require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
		eventually(t, "the log is small", func() bool { return diskUsed(t, dir) <= 3*segment+3*4096 })
	}
	require.Greater(t, 8000*len(body), 10*segment)
	p.Kill(t)
	require.Equal(t, "active", show(t, startWithLog(t, dir, "everysec").Dial(t), pinned, "state"))
	_, err := os.Stat(filepath.Join(dir, "appendonlydir", "0000000001.aof"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

// diskUsed returns the total size of the files of the log.
func diskUsed(t *testing.T, dir string) (bytes int64) {
	t.Helper()
	for _, f := range segments(t, dir) {
		if st, err := os.Stat(f); err == nil {
			bytes += st.Size()
		}
	}
	return bytes
}
