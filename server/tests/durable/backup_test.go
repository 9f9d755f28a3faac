//go:build linux

package durable

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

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
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	r := bufio.NewReader(c)
	do := func(words ...string) (string, error) {
		if _, err := c.Write(servertest.Command(words...)); err != nil {
			return "", err
		}
		if err := c.SetReadDeadline(time.Now().Add(waitTimeout)); err != nil {
			return "", err
		}
		line, err := r.ReadString('\n')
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
	for id, acked := range l.acked {
		known[id] = acked
	}
	return known
}

// startRestored starts a broker from a backup in the way that docs/operations.md describes.
func startRestored(t *testing.T, dir, backup, policy string) *servertest.Client {
	t.Helper()
	fresh := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(fresh, "appendonlydir"), os.DirFS(backup)))
	conf, err := os.ReadFile(filepath.Join(dir, "nodes.conf"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(fresh, "nodes.conf"), conf, 0o600))
	return startWithLog(t, fresh, policy).Dial(t)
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
			lost, undone, known, everything := 0, 0, 0, load.replies()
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

// If BACKUP gets a wrong path or cannot work, it returns an error that says what to do, and changes nothing.
func TestBackupRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := servertest.ExecIn(t, dir, "--appendonly", "no")
	c := p.Dial(t)
	require.Regexp(t, `^-ERR appendonly is no, .*: CONFIG SET appendonly yes,`, c.Do("BACKUP", "backup"))
	require.NoDirExists(t, filepath.Join(dir, "backup"))
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "appendonly", "yes"))
	eventually(t, "the log is on", func() bool { return info(c, "aof_state") == "on" })
	id := c.Job("q", "x")
	for path, want := range map[string]string{
		"":                        `^-ERR the path has 0 bytes: give one of 1 to 4096`,
		strings.Repeat("x", 5000): `^-ERR the path has 5000 bytes: give one of 1 to 4096`,
		"appendonlydir":           `/appendonlydir exists and is not empty: give another path`,
		"nodes.conf":              `/nodes.conf cannot be made \(not a directory\): give a path in`,
		"nodes.conf/x":            `/nodes.conf/x cannot be made \(not a directory\): give a path in`,
		"a\x00b":                  `cannot be made \(invalid argument\): give a path in`,
		"/proc/x":                 `^-ERR /proc/x cannot be made \(no such file or directory\): give a path in`,
	} {
		require.Regexp(t, want, c.Do("BACKUP", path))
	}
	require.Equal(t, "+OK\r\n", c.Do("MULTI"))
	require.Regexp(t, `^-ERR backup is not allowed in MULTI`, c.Do("BACKUP", "x"))
	require.Equal(t, "+OK\r\n", c.Do("DISCARD"))
	for _, path := range []string{"one", filepath.Join(dir, "deep", "two")} {
		require.Regexp(t, `^\*6\r\n`, c.Do("BACKUP", path))
	}
	require.Regexp(t, `/one exists and is not empty: give another path`, c.Do("BACKUP", "one"))
	p.Kill(t)
	b := startRestored(t, dir, filepath.Join(dir, "deep", "two"), "always")
	require.Equal(t, "queued", show(t, b, id, "state"))
}
