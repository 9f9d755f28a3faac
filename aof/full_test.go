package aof_test

import (
	"errors"
	"io"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
)

// faulty is a file system whose operations fail on demand.
type faulty struct {
	aof.FS
	full  atomic.Bool // Allocate fails with ENOSPC
	write atomic.Bool // WriteAt writes half and fails
	short atomic.Bool // WriteAt writes half and returns no error
	sync  atomic.Bool // Sync fails with EIO
	dir   atomic.Bool // SyncDir fails with EIO
}

// faultyOptions returns the usual options with a file system that can fail.
func faultyOptions(t *testing.T) (aof.Options, *faulty) {
	o := options(t)
	fs := &faulty{FS: aof.OS()}
	o.FS = fs
	return o, fs
}

type faultyFile struct {
	aof.File
	fs *faulty
}

func (f *faulty) Create(path string) (aof.File, error) {
	file, err := f.FS.Create(path)
	return faultyFile{file, f}, err
}

func (f *faulty) SyncDir(dir string) error {
	if f.dir.Load() {
		return syscall.EIO
	}
	return f.FS.SyncDir(dir)
}

func (f faultyFile) Allocate(size int64) error {
	if f.fs.full.Load() {
		return syscall.ENOSPC
	}
	return f.File.Allocate(size)
}

func (f faultyFile) WriteAt(b []byte, off int64) (int, error) {
	if f.fs.write.Load() || f.fs.short.Load() {
		n, err := f.File.WriteAt(b[:len(b)/2], off)
		if f.fs.write.Load() {
			err = errors.Join(err, syscall.EIO)
		}
		return n, err
	}
	return f.File.WriteAt(b, off)
}

func (f faultyFile) Sync() error {
	if f.fs.sync.Load() {
		return syscall.EIO
	}
	return f.File.Sync()
}

func TestFull(t *testing.T) {
	t.Parallel()
	for _, manual := range []bool{false, true} {
		o, fs := faultyOptions(t)
		o.Manual = manual
		o.SegmentSize = 16 << 10
		l, _, _ := open(t, o)
		var want []string
		add := func(rec string, c aof.Class) error {
			n := len(rec) + aof.RecordOverhead
			most := time.Minute
			if fs.full.Load() {
				most = time.Millisecond
			}
			if err := l.Reserve(n, c, most); err != nil {
				return err
			}
			want = append(want, rec)
			return l.Commit(l.Append([]byte(rec), []int{len(rec)}, n))
		}
		for l.Head() < 3 {
			require.NoError(t, add("before the disk is full", aof.Ordinary))
		}
		fs.full.Store(true)

		var full *aof.FullError
		untilFull(t, &full, func() error { return add("ordinary", aof.Ordinary) })
		require.Equal(t, full, l.Full())
		require.Contains(t, full.Path, ".aof")
		require.Equal(t, o.SegmentSize, full.Need)
		require.ErrorIs(t, full, syscall.ENOSPC)
		require.NoError(t, add("urgent", aof.Urgent))
		untilFull(t, &full, func() error { return add("urgent", aof.Urgent) })
		require.NoError(t, add("reclaimed", aof.Reclaim), "acknowledging does not take what that needs")
		require.ErrorAs(t, l.Reserve(5000, aof.Urgent, time.Millisecond), &full, "larger than the buffer")
		require.ErrorAs(t, l.Rotate(), &full)
		require.NoError(t, l.Err())

		head := l.Head()
		require.NoError(t, l.Drop(2), "there is always space for that")
		fs.full.Store(false)
		require.NoError(t, l.Drop(head))
		want = nil
		require.Eventually(t, func() bool { l.Tick(); return l.Full() == nil }, maxWait, pollEvery)
		require.NoError(t, add("after", aof.Ordinary))
		require.NoError(t, l.Close())
		_, got := scan(t, o.Dir)
		require.Equal(t, "after", got[len(got)-1])
	}
}

// A timer reserves space for a whole batch, and mostly writes nothing. It must not wait while there is too little garbage to reclaim.
func TestLargeUrgentReservationOnFullDisk(t *testing.T) {
	t.Parallel()
	o, fs := faultyOptions(t)
	o.Manual = true
	o.SegmentSize = 1 << 20
	l, _, _ := open(t, o)
	l.Tick() // makes the spares
	fs.full.Store(true)
	rec := make([]byte, 1000)
	n := len(rec) + aof.RecordOverhead
	var full *aof.FullError
	untilFull(t, &full, func() error {
		if err := l.Reserve(n, aof.FollowUp, 0); err != nil {
			return err
		}
		return l.Commit(l.Append(rec, []int{len(rec)}, n))
	})

	batch := int(l.Sizes().Leeway)
	require.NoError(t, l.Reserve(batch, aof.Urgent, 0))
	l.Unreserve(batch)
	require.NoError(t, l.Close())
}

// untilFull calls f until the disk is full. f must fail with a *FullError then.
func untilFull(t *testing.T, full **aof.FullError, f func() error) {
	t.Helper()
	for range 10_000 {
		if err := f(); err != nil && !errors.Is(err, aof.ErrBusy) {
			require.ErrorAs(t, err, full)
			return
		}
	}
	t.Fatal("never full")
}

func TestFullWhenOpened(t *testing.T) {
	t.Parallel()
	o, fs := faultyOptions(t)
	fs.full.Store(true)
	var full *aof.FullError
	_, _, err := aof.Open(o, nil)
	require.ErrorAs(t, err, &full)
	_, err = aof.Begin(o)
	require.ErrorAs(t, err, &full)
	require.Empty(t, segmentFiles(t, o.Dir))
	fs.full.Store(false)
	open(t, o)
}

// TestClosedWhileFull closes a log with a buffered record that fits no segment.
func TestClosedWhileFull(t *testing.T) {
	t.Parallel()
	for _, abandon := range []bool{false, true} {
		o, fs := faultyOptions(t)
		l, _, _ := open(t, o)
		l.Tick() // makes the spare, so that only this record lacks space
		fs.full.Store(true)
		got := make(chan error, 1)
		pos := l.Append(make([]byte, 100_000), []int{100_000}, 0)
		go func() { got <- l.Commit(pos) }()
		require.Eventually(t, func() bool { return l.Full() != nil }, maxWait, pollEvery)
		var full *aof.FullError
		if abandon {
			l.Abandon()
			require.ErrorIs(t, <-got, aof.ErrClosed)
		} else {
			require.ErrorAs(t, l.Close(), &full)
			require.ErrorAs(t, <-got, &full)
		}
	}
}

func TestFailureIsFinal(t *testing.T) {
	t.Parallel()
	breaks := map[string]func(*faulty) *atomic.Bool{
		"write": func(f *faulty) *atomic.Bool { return &f.write },
		"short": func(f *faulty) *atomic.Bool { return &f.short },
		"sync":  func(f *faulty) *atomic.Bool { return &f.sync },
	}
	for name, fault := range breaks {
		for _, manual := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				o := options(t)
				fs := &faulty{FS: aof.OS()}
				failed := make(chan error, 2)
				o.FS = fs
				o.Manual = manual
				o.OnFail = func(err error) { failed <- err }
				l, _, _ := open(t, o)
				commit(t, l, "good")
				good := l.End()
				fault(fs).Store(true)
				// Making the next segment may fail first.

				bad, err := tryPut(l, "bad")
				if err == nil {
					err = l.Commit(bad)
				}
				require.Error(t, err)
				require.Equal(t, err, <-failed)
				fault(fs).Store(false) // the log must not try again
				require.Equal(t, err, l.Commit(l.Append([]byte("x"), []int{1}, 0)))
				require.Equal(t, err, l.Commit(good), "nothing is acknowledged after a failure")
				require.Equal(t, err, l.Sync(1))
				require.Equal(t, err, l.Reserve(1, aof.Urgent, time.Minute))
				require.Equal(t, err, l.Err())
				require.Equal(t, err, l.Drop(9))
				require.Equal(t, err, l.Image())
				require.Equal(t, err, l.Rotate())
				require.ErrorIs(t, l.Close(), err)
				require.Empty(t, failed)
				_, got := scan(t, o.Dir)
				require.Equal(t, "good", got[0])
			})
		}
	}
}

func TestDirectoryFailure(t *testing.T) {
	t.Parallel()
	o := options(t)
	fs := &faulty{FS: aof.OS()}
	failed := make(chan error, 1)
	o.FS = fs
	o.OnFail = func(err error) { failed <- err }
	l, _, _ := open(t, o)
	commit(t, l, testRecords("x", 40)...)
	fs.dir.Store(true)
	require.ErrorIs(t, l.Drop(l.Head()), syscall.EIO)
	require.ErrorIs(t, <-failed, syscall.EIO)
}

var _ io.Closer = (*aof.Log)(nil)
