package aof_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/tests/seed"
)

// script is the whole life of a log: appending, reclaiming, restarts, an image, and the end. It stops at the
// first error.
func (w *owner) script() error {
	some := func() error {
		for range 12 {
			if err := w.traffic(); err != nil {
				return err
			}
		}
		return w.commit(w.log.End())
	}
	for _, do := range []func() error{
		w.open, some, w.rotate, some, func() error { return w.reclaim(9) }, some, w.close, w.open, some, w.close,
		w.begin, some, w.rotate, some, func() error { return w.reclaim(1) }, w.close, w.open, some, w.switchOff, some, w.close,
	} {
		if err := do(); err != nil {
			return err
		}
	}
	return nil
}

// TestFailingOperations fails each operation of a script in each way. A failed log must report the error and
// acknowledge nothing more. The next process must find everything that was acknowledged before, even after a
// power loss.
func TestFailingOperations(t *testing.T) { testFailingOperations(t, quick) }

func testFailingOperations(t *testing.T, d depth) {
	t.Parallel()
	for name, fault := range map[string]func(op memfs.Op) error{
		"EIO":             func(memfs.Op) error { return syscall.EIO },
		"ENOSPC":          func(memfs.Op) error { return syscall.ENOSPC },
		"short":           func(op memfs.Op) error { return writeHalf(op, nil) },
		"short, with EIO": func(op memfs.Op) error { return writeHalf(op, syscall.EIO) },
	} {
		for _, policy := range []aof.Policy{aof.Always, aof.EverySec} {
			t.Run(fmt.Sprint(name, " ", policy), func(t *testing.T) {
				t.Parallel()
				s := seed.Of(t)
				runs := 0
				fatal := 0
				full := 0
				for k := 1; ; k += d.of(17, 3, 1) {
					f := newFailingRun(t, k, policy, s, fault)
					if !f.run() {
						break
					}
					runs++
					if f.diskFull {
						full++
					} else if f.failed {
						fatal++
					}
				}
				require.NotZero(t, runs)
				t.Logf("%d operations failed: fatal %d, full disk %d, the rest harmless", runs, fatal, full)
			})
		}
	}
}

// writeHalf makes a write write only half of its bytes. Other operations succeed.
func writeHalf(op memfs.Op, err error) error {
	if op.Kind != memfs.Write {
		return nil
	}
	return &memfs.ShortWrite{N: int(op.Len / 2), Err: err}
}

// failingRun is a script in which one operation fails.
type failingRun struct {
	*owner
	t                *testing.T
	failAt, ops      int
	diskFull, failed bool
	failures         int // number of calls of OnFail
}

// newFailingRun prepares a script whose k-th operation fails.
func newFailingRun(t *testing.T, k int, policy aof.Policy, seed uint64, fault func(memfs.Op) error) *failingRun {
	f := &failingRun{t: t, failAt: k, owner: newOwner(aof.Options{SegmentSize: 8 << 10, Policy: policy}, rand.New(rand.NewPCG(seed, 13)))}
	f.opts.OnFail = func(error) { f.failures++ }
	f.setFS(memfs.New())
	f.hook = func(op memfs.Op) error {
		f.ops++
		if f.ops == k {
			return fault(op)
		}
		return nil
	}
	f.fs.OnOp(f.hook)
	return f
}

// run runs the script. It returns false if the script ended before the operation that should fail.
func (f *failingRun) run() bool {
	if err := f.script(); err != nil {
		f.check(err)
	}
	require.NoError(f.t, f.verify(), "operation %d", f.failAt)
	return f.ops >= f.failAt
}

// check checks the log after an operation failed with err.
func (f *failingRun) check(err error) {
	var full *aof.FullError
	f.diskFull = errors.As(err, &full)
	if f.diskFull {
		require.NotEmpty(f.t, full.Path)
		require.Positive(f.t, full.Need)
		require.ErrorIs(f.t, err, syscall.ENOSPC)
		f.checkFull()
		return
	}
	f.failed = true
	if f.log == nil { // the log could not be opened
		return
	}
	pos := f.log.Append([]byte("lost"), []int{4}, 0)
	if closed := f.log.Commit(pos); !errors.Is(closed, aof.ErrClosed) { // otherwise Off could not remove a file
		require.Error(f.t, f.log.Err(), "operation %d: %v", f.failAt, err)
		require.Equal(f.t, 1, f.failures)
	}
	require.Error(f.t, f.log.Commit(pos), "operation %d: %v", f.failAt, err)
	require.Error(f.t, f.log.Sync(pos))
	require.Error(f.t, f.log.Reserve(10, aof.Urgent, 0))
	require.Error(f.t, f.log.Drop(f.log.Head()))
	require.Error(f.t, f.log.Rotate())
	f.log.Tick()
	require.Error(f.t, f.log.Commit(pos))
	f.log.Abandon()
}

// checkFull checks that the log works again after the disk was full for a moment.
func (f *failingRun) checkFull() {
	if f.log == nil {
		return
	}
	require.NoError(f.t, f.log.Err(), "a full disk is not fatal")
	f.class = aof.Urgent
	require.NoError(f.t, f.append(f.put(1)))
	require.NoError(f.t, f.sync(f.log.End()))
	f.class = aof.Ordinary
	f.log.Tick()
	require.Nil(f.t, f.log.Full())
	require.NoError(f.t, f.append(f.put(2)))
	require.NoError(f.t, f.sync(f.log.End()))
}

// verify returns an error if an acknowledged record is missing after a power loss or a kill. Then it opens
// the log, appends records, and checks again: data that a sync failed to write must not count as durable.
func (f *failingRun) verify() error {
	f.fs.OnOp(nil)
	next, err := f.survives()
	if err != nil {
		return err
	}
	f.setFS(next)
	durable := func() error { return f.sync(f.log.End()) }
	again := func() (err error) { _, err = f.survives(); return err }
	for _, do := range []func() error{f.open, f.traffic, durable, again} {
		if err := do(); err != nil {
			return err
		}
	}
	return nil
}

// survives returns an error if an acknowledged record is missing after a power loss or after a kill. next is
// the file system after the kill.
func (f *failingRun) survives() (next *memfs.FS, err error) {
	states := []*memfs.FS{f.fs.CrashNone(), f.fs.CrashRandom(f.rng), f.fs.CrashRandom(f.rng), f.fs.Kill()}
	for i, fs := range states {
		list, err := f.recover(fs)
		if err != nil {
			return nil, err
		}
		if err := f.oracle.judge(list, i == 3); err != nil {
			return nil, err
		}
	}
	return states[3], nil
}
