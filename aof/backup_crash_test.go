package aof_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/tests/seed"
)

// madeBackup is a backup of a crash test.
type madeBackup struct {
	dir  string
	held *history // what was appended before it
	done bool
}

// backupRun is a crashRun that also makes backups and checks them at every operation of the file system.
type backupRun struct {
	*crashRun
	list   []*madeBackup
	judged int // number of backups that were checked after a crash
	opened int // of these, unfinished backups that were already complete
}

// backup makes a backup of everything that was appended so far.
func (c *backupRun) backup() error {
	h := c.history
	b := &madeBackup{
		dir:  fmt.Sprintf("data/backup%d", len(c.list)),
		held: &history{recs: slices.Clone(h.recs), acked: h.acked, base: maps.Clone(h.base)},
	}
	c.list = append(c.list, b)
	if _, err := c.log.Backup(context.Background(), b.dir); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	b.done = true
	c.owner.acknowledged(c.log.End(), true)
	return nil
}

// crashHook runs before every operation. It checks the log and the last three backups after a crash at this
// point.
func (c *backupRun) crashHook(op memfs.Op) error {
	_ = c.crash(op)
	for _, b := range c.list[max(0, len(c.list)-3):] {
		for _, fs := range []*memfs.FS{c.fs.CrashNone(), c.fs.CrashAll(), c.fs.Clone(), c.fs.CrashRandom(c.crashRand), c.fs.CrashRandom(c.crashRand)} {
			if err := c.judgeBackup(fs, b); err != nil && c.err == nil {
				c.err = fmt.Errorf("crash before %v: %s: %w", op, b.dir, err)
			}
		}
	}
	return nil
}

// judgeBackup opens a backup after a crash. An unfinished backup must not open, or be empty, or be complete.
func (c *backupRun) judgeBackup(fs *memfs.FS, b *madeBackup) error {
	c.judged++
	opts := c.opts
	opts.FS = fs
	opts.Dir = b.dir
	var got records
	log, report, err := aof.Open(opts, got.visit)
	if !b.done && (errors.As(err, new(*aof.CorruptError)) || err == nil && report.Empty) {
		return nil
	}
	if err != nil {
		return err
	}
	log.Abandon()
	if report.Empty || report.Off || report.Clean || report.Always || report.Torn != nil {
		return fmt.Errorf("it reports %+v", *report)
	}
	if !b.done {
		c.opened++
	}
	return b.held.judge(got.list, len(b.held.recs))
}

// TestCrashBackups crashes at every operation of a script that makes backups, reclaims segments, restarts and
// loses power.
func TestCrashBackups(t *testing.T) { testCrashBackups(t, quick) }

func testCrashBackups(t *testing.T, d depth) {
	t.Parallel()
	for _, policy := range []aof.Policy{aof.Always, aof.EverySec} {
		t.Run(policy.String(), func(t *testing.T) {
			t.Parallel()
			c := &backupRun{crashRun: newCrashRun(policy, seed.Of(t))}
			c.weights = weights{reclaim: 150, rotate: 100, restart: 40, epoch: 10, off: 5}
			c.randomStates = d.of(1, 1, 10)
			c.hook = c.crashHook
			c.fs.OnOp(c.hook)
			require.NoError(t, c.open())
			steps := d.of(30, 150, 600)
			for i := range steps {
				if i%15 == 14 {
					require.NoError(t, c.backup())
				}
				require.NoError(t, c.step(c.weights))
				require.NoError(t, c.err)
			}
			require.Positive(t, c.opened, "the last operations of a backup were reached")
			t.Logf("%d operations, %d crash states, %d of backups, %d opened early", c.ops, c.states, c.judged, c.opened)
		})
	}
}
