//go:build linux && integration

package durable

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/servertest"
)

// backupGuide runs the commands for snapshots of docs/reference/aof.md in temporary directories.
type backupGuide struct {
	backUp, merge, restore string // the page's blocks about snapshots
	disk, bin              string
}

func readBackupGuide(t *testing.T) backupGuide {
	t.Helper()
	servertest.Need(t, "redis-cli")
	page, err := os.ReadFile("../../../docs/reference/aof.md")
	require.NoError(t, err)
	_, snapshots, _ := strings.Cut(string(page), "\n## Snapshots")
	snapshots, _, _ = strings.Cut(snapshots, "\n## ")
	blocks := regexp.MustCompile("(?ms)^```console\n(.*?)^```$").FindAllStringSubmatch(snapshots, -1)
	require.Len(t, blocks, 3)
	g := backupGuide{backUp: blocks[0][1], merge: blocks[1][1], restore: blocks[2][1], disk: t.TempDir(), bin: t.TempDir()}
	servertest.Build(t, "../../..", g.bin, "./cmd/disqo-check-aof")
	return g
}

// run runs a block for the node with this directory and address, and returns the output.
func (g backupGuide) run(t *testing.T, block, dir, addr string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	script := strings.NewReplacer("redis-cli -p 7711", "redis-cli -e -p "+port, "/var/lib/disqo", dir,
		"disqo import", servertest.Binary(t)+" import", "127.0.0.1:7711", addr,
		"/mnt/backups", g.disk, "$(hostname)", filepath.Base(dir)).Replace(block)
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Env = append(os.Environ(), "PATH="+g.bin+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// The guide's commands take a node back to the time of its backup.
func TestBackupAsDocumented(t *testing.T) {
	t.Parallel()
	guide := readBackupGuide(t)
	dir := t.TempDir()
	p := startWithLog(t, dir, "everysec")
	c := p.Dial(t)
	id := c.Job("q", "x")
	require.Regexp(t, `(?s)snapshot.*segments\n2\nbytes\n`, guide.run(t, guide.backUp, dir, p.Addr))
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	c.Job("q", "later")
	require.Zero(t, p.Terminate(t))
	require.Contains(t, guide.run(t, guide.restore, dir, p.Addr), "1 jobs to load")
	c = startWithLog(t, dir, "everysec").Dial(t)
	require.Equal(t, ":1\r\n", c.Do("QLEN", "q"))
	require.Equal(t, "queued", show(t, c, id, "state"))
}

// The guide's commands undo a purge in a cluster of five, where each job is on only three nodes: first while it
// runs, and then by a restart.
func TestClusterBackupAsDocumented(t *testing.T) {
	t.Parallel()
	guide := readBackupGuide(t)
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()}
	start := func() (nodes []*servertest.Process, clients []*servertest.Client) {
		args := []string{"--appendonly", "yes"}
		for _, dir := range dirs {
			p := servertest.ExecIn(t, dir, args...)
			c := p.Dial(t)
			nodes = append(nodes, p)
			clients = append(clients, c)
			args = append(args, "--join", p.Addr+"@"+info(c, "cluster_bus_port"))
		}
		for _, c := range clients {
			eventually(t, "all nodes are linked", func() bool { return info(c, "cluster_linked_nodes") == "4" })
		}
		return nodes, clients
	}
	nodes, clients := start()
	for i := range 100 {
		clients[i%len(clients)].Job("q", "x")
	}
	for i, p := range nodes {
		guide.run(t, guide.backUp, dirs[i], p.Addr)
	}
	purge := func() {
		clients[0].Do("QPURGE", "q", "bcast")
		for _, c := range clients {
			eventually(t, "the jobs are purged", func() bool { return info(c, "registered_jobs") == "0" })
		}
	}
	purge()
	guide.run(t, guide.merge, dirs[0], nodes[0].Addr)
	eventually(t, "all jobs are imported", func() bool { return clients[0].Do("QLEN", "q", "CLUSTER") == ":100\r\n" })
	purge()
	for _, p := range nodes {
		require.Zero(t, p.Terminate(t))
	}
	for i, p := range nodes {
		guide.run(t, guide.restore, dirs[i], p.Addr)
	}
	_, clients = start()
	eventually(t, "all jobs are queued", func() bool { return clients[0].Do("QLEN", "q", "CLUSTER") == ":100\r\n" })
}

func TestBackupToAnotherFileSystem(t *testing.T) {
	t.Parallel()
	c := startWithLog(t, t.TempDir(), "everysec").Dial(t)
	c.Job("q", "x")
	path := filepath.Join(servertest.SmallDisk(t, 1<<20), "copy")
	const want = `/copy is not on the same file system as .*/appendonlydir, and a backup is made of hard links: give a path on that one`
	require.Regexp(t, want, c.Do("BACKUP", path))
	left, err := os.ReadDir(path)
	require.NoError(t, err)
	require.Empty(t, left)
}

// backupLoad adds jobs with bodies of 1,000 bytes to a queue, until stop is set. It acknowledges every third job at
// once.
type backupLoad struct {
	queue string
	stop  atomic.Bool

	mu    sync.Mutex
	acked map[string]bool // the jobs whose ADDJOB has returned; true: the ACKJOB has returned too
}

// run is one client.
func (l *backupLoad) run(addr string) error {
	c, err := respconn.Dial(context.Background(), addr, waitTimeout)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	do := func(words ...string) (string, error) {
		c.Append(words...)
		if err := c.Flush(); err != nil {
			return "", err
		}
		line, err := c.Raw()
		return strings.TrimSpace(line), err
	}
	body := strings.Repeat("x", 1000)
	for i := 0; !l.stop.Load(); i++ {
		reply, err := do("ADDJOB", l.queue, body, "0")
		if err != nil || reply[0] != '+' {
			return fmt.Errorf("ADDJOB: %s %w", reply, err)
		}
		id := reply[1:]
		l.note(id, false)
		if i%3 == 0 {
			if reply, err := do("ACKJOB", id); err != nil || reply != ":1" {
				return fmt.Errorf("ACKJOB: %s %w", reply, err)
			}
			l.note(id, true)
		}
	}
	return nil
}

func (l *backupLoad) note(id string, acked bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked[id] = acked
}

// replies returns a copy of acked.
func (l *backupLoad) replies() map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := make(map[string]bool, len(l.acked))
	maps.Copy(known, l.acked)
	return known
}

// A backup under load contains each job whose ADDJOB has returned before, except those whose ACKJOB has returned. It
// does not change with anything that the broker does later.
func TestBackup(t *testing.T) {
	t.Parallel()
	for _, policy := range policies {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			p := startWithLog(t, dir, policy, "--aof-segment-size", "1mb")
			c := p.Dial(t)
			once := c.Job("once", "x", "RETRY", "0")
			require.Equal(t, "+in\r\n", c.Do("PAUSE", "paused", "in"))
			load := &backupLoad{queue: "q", acked: map[string]bool{}}
			var clients sync.WaitGroup
			var failed atomic.Pointer[error]
			for range 4 {
				clients.Go(func() {
					if err := load.run(p.Addr); err != nil {
						failed.CompareAndSwap(nil, &err)
					}
				})
			}
			more := func(n int) {
				enough := len(load.replies()) + n
				eventually(t, "enough jobs are added", func() bool { return len(load.replies()) >= enough || failed.Load() != nil })
				require.Nil(t, failed.Load())
			}
			more(1500)
			before := load.replies()
			reply := c.Do("BACKUP", "backup")
			after := load.replies()
			backup := filepath.Join(dir, "backup")
			files, err := filepath.Glob(filepath.Join(backup, "*"))
			require.NoError(t, err)
			require.Equal(t, fmt.Sprintf("*6\r\n$4\r\npath\r\n$%d\r\n%s\r\n$8\r\nsegments\r\n:%d\r\n$5\r\nbytes\r\n", len(backup), backup, len(files)),
				reply[:strings.LastIndex(reply, ":")])
			require.GreaterOrEqual(t, len(files), 3)

			more(1500)
			require.Equal(t, "+Background append only file rewriting started\r\n", c.Do("BGREWRITEAOF"))
			eventually(t, "the broker has removed the segments that are in the backup", func() bool {
				_, err := os.Stat(filepath.Join(dir, "appendonlydir", filepath.Base(files[len(files)-2])))
				return os.IsNotExist(err)
			})
			load.stop.Store(true)
			clients.Wait()
			require.Nil(t, failed.Load())
			require.Equal(t, "+OK\r\n", c.Do("DEBUG", "FLUSHALL"))
			p.Kill(t)

			b := startRestored(t, dir, backup, policy)
			lost := 0
			undone := 0
			known := 0
			everything := load.replies()
			for id, acked := range before {
				gone := b.Do("SHOW", id) == "$-1\r\n"
				switch {
				case gone && !acked && !everything[id]: // jobs are acknowledged at once or never
					lost++
				case !gone && acked:
					undone++
				}
			}
			require.Zero(t, lost, "of %d jobs", len(before))
			require.Zero(t, undone, "jobs that were acknowledged before the backup")
			for id := range everything {
				_, early := after[id]
				if !early && b.Do("SHOW", id) != "$-1\r\n" {
					known++
				}
			}
			require.LessOrEqual(t, known, 4, "at most one ADDJOB of each client had no reply yet")
			require.NotEqual(t, ":0\r\n", b.Do("QLEN", "q"), "jobs are still queued")
			require.Equal(t, "+in\r\n", b.Do("PAUSE", "paused", "state"))
			require.NotEqual(t, "$-1\r\n", b.Do("SHOW", once))
			require.Equal(t, "", get(b, "once"), "the at-most-once job may have been delivered after the backup")
		})
	}
}
