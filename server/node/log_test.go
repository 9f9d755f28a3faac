package node

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

const logDir = "/data/appendonlydir"

// openNode makes a node with a log in the given file system.
func openNode(t *testing.T, fs aof.FS, o LogOptions) (*Node, *Loaded) {
	t.Helper()
	n, err := New(Options{ID: testID})
	require.NoError(t, err)
	o.FS, o.Dir = fs, logDir
	loaded, err := n.OpenLog(context.Background(), o)
	require.NoError(t, err)
	n.Start()
	t.Cleanup(func() { _ = n.Close() })
	return n, loaded
}

// addSafely adds a job and waits until it is safe in the log.
func addSafely(n *Node, s *store.Spec) (store.ID, error) {
	var logged LogPos
	id, _, err := n.Add(s, false, &logged)
	if err == nil {
		err = logged.Wait()
	}
	return id, err
}

// ledger has the answers that the clients of a node got.
type ledger struct {
	mu    sync.Mutex
	added map[store.ID]bool // jobs whose ADDJOB was answered, and that no client began to acknowledge
	gone  map[store.ID]bool // jobs whose ACKJOB was answered
}

func (l *ledger) acked() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.gone)
}

// The power fails at random moments under load, and any part of the data that was not synced is lost. All answers must
// still be true afterwards. Segments are small, so the compactor always has work.
func TestPowerLossUnderLoad(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			powerLoss(t, seed)
		})
	}
}

func powerLoss(t *testing.T, seed uint64) {
	fs := memfs.New()
	n, _ := openNode(t, fs, LogOptions{Policy: aof.Always, SegmentSize: 64 << 10})
	n.SetReclaim(100, 1)
	l := &ledger{added: map[store.ID]bool{}, gone: map[store.ID]bool{}}
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	for i := range 4 {
		clients.Go(func() { l.work(ctx, t, n, rand.New(rand.NewPCG(seed, uint64(i)))) })
	}
	rnd := rand.New(rand.NewPCG(seed, 99))
	for range 25 {
		before := l.acked()
		require.Eventually(t, func() bool { return l.acked() > before+20 }, 30*time.Second, time.Millisecond)
		l.mu.Lock()
		added, gone := maps.Clone(l.added), maps.Clone(l.gone)
		l.mu.Unlock()
		crashed := fs.CrashRandom(rnd)
		survivor, _ := openNode(t, crashed, LogOptions{Policy: aof.Always, SegmentSize: 64 << 10})
		for id := range gone {
			require.False(t, survivor.Get(&id, func(*store.Job) {}), "a job came back")
		}
		l.mu.Lock()
		for id := range added {
			if l.added[id] { // still true: no client began to acknowledge it meanwhile
				require.True(t, survivor.Get(&id, func(*store.Job) {}), "a job is lost")
			}
		}
		l.mu.Unlock()
		require.NoError(t, survivor.Close())
	}
	stop()
	clients.Wait()
	require.Positive(t, n.LogInfo().LastRewrite, "segments were reclaimed")
	require.Greater(t, n.journal.Load().log.First(), uint32(3))
}

// work adds jobs, and acknowledges some of them, until ctx ends.
func (l *ledger) work(ctx context.Context, t *testing.T, n *Node, rnd *rand.Rand) {
	var mine []store.ID
	for ctx.Err() == nil {
		s := spec(fmt.Sprint("q", rnd.IntN(5)), fmt.Sprintf("%0*d", 1+rnd.IntN(300), 7))
		id, err := addSafely(n, s)
		if err != nil {
			t.Error(err)
			return
		}
		l.mu.Lock()
		l.added[id] = true
		l.mu.Unlock()
		if mine = append(mine, id); len(mine) < 50 {
			continue
		}
		k := rnd.IntN(len(mine))
		id, mine[k] = mine[k], mine[len(mine)-1]
		mine = mine[:len(mine)-1]
		l.mu.Lock()
		delete(l.added, id)
		l.mu.Unlock()
		var logged LogPos
		if _, err := n.runHere(wire.OpAck, &id, &logged); err == nil && logged.Wait() == nil {
			l.mu.Lock()
			l.gone[id] = true
			l.mu.Unlock()
		}
	}
}

// OnFail is called once when the log fails. No change is answered after that.
func TestFailedLog(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	failed := make(chan error, 9)
	n, err := New(Options{ID: testID, OnFail: func(err error) { failed <- err }})
	require.NoError(t, err)
	_, err = n.OpenLog(context.Background(), LogOptions{FS: fs, Dir: logDir, Policy: aof.Always})
	require.NoError(t, err)
	n.Start()
	_, err = addSafely(n, spec("q", "fine"))
	require.NoError(t, err)
	fs.OnOp(func(op memfs.Op) error {
		if op.Kind == memfs.Sync {
			return syscall.EIO
		}
		return nil
	})
	_, err = addSafely(n, spec("q", "lost"))
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, <-failed, syscall.EIO)
	fs.OnOp(nil)
	_, err = addSafely(n, spec("q", "too late"))
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, n.LogInfo().Err, syscall.EIO)
	require.Error(t, n.Close())
	require.Empty(t, failed)

	n, loaded := openNode(t, fs.CrashNone(), LogOptions{})
	require.Equal(t, 1, loaded.Jobs)
	require.Equal(t, []string{"fine"}, fetch(t, n, 5, "q"))
}

// A restart loads a new log only when its image is complete. It loads no jobs from a log that was switched off.
func TestImageIsAllOrNothing(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	n := newNode(t, Options{})
	for i := range 2000 {
		add(t, n, spec(fmt.Sprint("q", i%7), "body"))
	}
	o := LogOptions{FS: fs, Dir: logDir, Policy: aof.EverySec, SegmentSize: 64 << 10}
	rnd := rand.New(rand.NewPCG(1, 2))
	var states []*memfs.FS
	var mu sync.Mutex
	fs.OnOp(func(op memfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind == memfs.Sync || op.Kind == memfs.SyncDir || op.Kind == memfs.Remove {
			states = append(states, fs.CrashRandom(rnd))
		}
		return nil
	})
	done := make(chan error, 1)
	require.NoError(t, n.StartLog(o, func(err error) { done <- err }))
	require.ErrorIs(t, n.StartLog(o, nil), ErrLogOn)
	require.NoError(t, <-done)
	require.Equal(t, "on", n.LogInfo().State)
	complete := fs.CrashNone()
	mu.Lock()
	require.Greater(t, len(states), 5)
	for _, state := range states {
		_, loaded := openNode(t, state, o)
		require.Contains(t, []int{0, 2000}, loaded.Jobs)
	}
	mu.Unlock()
	_, loaded := openNode(t, complete, o)
	require.Equal(t, 2000, loaded.Jobs)
	require.NoError(t, n.StopLog())
	require.ErrorIs(t, n.StopLog(), ErrLogOff)
	for _, crashed := range []*memfs.FS{fs.CrashNone(), fs.CrashAll()} {
		_, loaded = openNode(t, crashed, o)
		require.Zero(t, loaded.Jobs)
	}
}

// If a node with a weak policy is killed, the log does not say for sure which jobs were delivered. This must still be
// known if the next start, with the policy "always", crashes at any moment.
func TestDoubtSurvivesCrashes(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	n, _ := openNode(t, fs, LogOptions{Policy: aof.EverySec, SegmentSize: 64 << 10})
	s := spec("q", "perhaps delivered")
	s.Retry = 0
	_, err := addSafely(n, s)
	require.NoError(t, err)
	killed := fs.Kill()
	rnd := rand.New(rand.NewPCG(3, 4))
	var states []*memfs.FS
	killed.OnOp(func(memfs.Op) error {
		states = append(states, killed.CrashAll(), killed.CrashNone(), killed.CrashRandom(rnd))
		return nil
	})
	again, loaded := openNode(t, killed, LogOptions{Policy: aof.Always, SegmentSize: 64 << 10})
	require.Equal(t, 1, loaded.Doubtful)
	require.NoError(t, again.Close())
	require.Greater(t, len(states), 20)
	for i, state := range states {
		survivor, _ := openNode(t, state, LogOptions{Policy: aof.Always, SegmentSize: 64 << 10})
		require.Empty(t, fetch(t, survivor, 1, "q"), "state %d", i)
		require.NoError(t, survivor.Close())
	}
}

// An at-most-once job that was delivered just before a power failure is not delivered again. The log may say that
// nothing was missing at an earlier time, but that says nothing about later records.
func TestWeakPolicyIsNotTrusted(t *testing.T) {
	t.Parallel()
	small := func(p aof.Policy) LogOptions { return LogOptions{Policy: p, SegmentSize: 64 << 10} }
	prepare := func(p aof.Policy) (*memfs.FS, *Node) {
		fs := memfs.New()
		n, _ := openNode(t, fs, small(p))
		s := spec("q", "body")
		s.Retry = 0
		_, err := addSafely(n, s)
		require.NoError(t, err)
		return fs, n
	}
	for name, weaken := range map[string]func() (*memfs.FS, *Node){
		"after a clean stop": func() (*memfs.FS, *Node) {
			fs, n := prepare(aof.EverySec)
			require.NoError(t, n.Close())
			n, _ = openNode(t, fs, small(aof.No))
			return fs, n
		},
		"after always": func() (*memfs.FS, *Node) {
			fs, _ := prepare(aof.Always)
			fs = fs.Kill()
			n, _ := openNode(t, fs, small(aof.No))
			return fs, n
		},
		"after always, switched": func() (*memfs.FS, *Node) {
			fs, n := prepare(aof.Always)
			require.NoError(t, n.SetPolicy(aof.No))
			return fs, n
		},
		"after a snapshot": func() (*memfs.FS, *Node) {
			fs := memfs.New()
			n := newNode(t, Options{})
			s := spec("q", "body")
			s.Retry = 0
			add(t, n, s)
			o, done := small(NeverSync), make(chan error, 1)
			o.FS, o.Dir = fs, logDir
			require.NoError(t, n.StartLog(o, func(err error) { done <- err }))
			require.NoError(t, <-done)
			require.NoError(t, n.LeaveLog())
			return fs, n
		},
		"after loading once": func() (*memfs.FS, *Node) {
			fs, n := prepare(aof.Always)
			require.NoError(t, n.Close())
			o := small(aof.Always)
			o.ReadOnce = true
			n, _ = openNode(t, fs, o)
			return fs, n
		},
	} {
		t.Run(name, func(t *testing.T) {
			fs, n := weaken()
			require.Equal(t, []string{"body"}, fetch(t, n, 1, "q"))
			n, loaded := openNode(t, fs.CrashNone(), small(aof.Always))
			require.Empty(t, fetch(t, n, 1, "q"), "delivered twice")
			require.Equal(t, 1, loaded.Doubtful)
		})
	}
}

// If somebody sets the policy "always" while a snapshot is written, the snapshot still does not say that nothing is
// missing in it.
func TestSnapshotKeepsItsPolicy(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	n := newNode(t, Options{})
	s := spec("q", "body")
	s.Retry = 0
	add(t, n, s)
	done := make(chan error, 1)
	o := LogOptions{FS: fs, Dir: logDir, SegmentSize: 64 << 10, Policy: NeverSync, Snapshot: true}
	require.NoError(t, n.StartLog(o, func(err error) { done <- err }))
	require.NoError(t, n.SetPolicy(aof.Always))
	require.NoError(t, <-done)
	_, err := addSafely(n, spec("other", "x"))
	require.NoError(t, err)
	require.NoError(t, n.LeaveLog())
	require.Equal(t, []string{"body"}, fetch(t, n, 1, "q"))
	n, loaded := openNode(t, fs.CrashNone(), LogOptions{Policy: aof.No, ReadOnce: true, QueueAll: true})
	require.Equal(t, 1, loaded.Doubtful)
	require.Empty(t, fetch(t, n, 1, "q"), "delivered twice")
}

// A node that has loaded one log and starts another one writes all jobs to the new log. It does not confuse the
// segments of the two.
func TestNewLogAfterReadingOnce(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	n, _ := openNode(t, fs, LogOptions{Policy: aof.Always})
	_, err := addSafely(n, spec("q", "old"))
	require.NoError(t, err)
	require.NoError(t, n.Close())
	n, _ = openNode(t, fs, LogOptions{ReadOnce: true})
	done, elsewhere := make(chan error, 1), memfs.New()
	require.NoError(t, n.StartLog(LogOptions{FS: elsewhere, Dir: logDir}, func(err error) { done <- err }))
	require.NoError(t, <-done)
	_, loaded := openNode(t, elsewhere.CrashNone(), LogOptions{})
	require.Equal(t, 1, loaded.Jobs)
}

// If a node is closed while it writes the image of its log, it completes the image. It may delete an incomplete
// snapshot.
func TestCloseCompletesTheLog(t *testing.T) {
	t.Parallel()
	for _, snapshot := range []bool{false, true} {
		fs := memfs.New()
		n := newNode(t, Options{})
		for range 5000 {
			add(t, n, spec("q", "body"))
		}
		o := LogOptions{FS: fs, Dir: logDir, SegmentSize: 64 << 10, Snapshot: snapshot}
		require.NoError(t, n.StartLog(o, func(error) {}))
		require.NoError(t, n.Close())
		_, loaded := openNode(t, fs, o)
		if snapshot {
			require.Contains(t, []int{0, 5000}, loaded.Jobs, "all or nothing")
		} else {
			require.Equal(t, 5000, loaded.Jobs)
		}
	}
}

// If the log is switched off and on, the new log has all jobs, also those that were in the old one.
func TestSwitchOffAndOn(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	n := newNode(t, Options{})
	o := LogOptions{FS: fs, Dir: logDir, SegmentSize: 64 << 10}
	for round := range 4 {
		add(t, n, spec("q", fmt.Sprint("body", round)))
		done := make(chan error, 1)
		require.NoError(t, n.StartLog(o, func(err error) { done <- err }))
		require.NoError(t, <-done)
		_, loaded := openNode(t, fs.CrashNone(), o)
		require.Equal(t, round+1, loaded.Jobs)
		require.NoError(t, n.StopLog())
	}
}

// OpenLog stops when its context ends, and leaves the log as it was.
func TestLoadEnds(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	n, _ := openNode(t, fs, LogOptions{})
	for range 100 {
		add(t, n, spec("q", "body"))
	}
	require.NoError(t, n.Close())
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	n, err := New(Options{ID: testID})
	require.NoError(t, err)
	_, err = n.OpenLog(ctx, LogOptions{FS: fs, Dir: logDir})
	require.ErrorIs(t, err, context.Canceled)
	require.NoError(t, n.Close())
	_, loaded := openNode(t, fs, LogOptions{})
	require.Equal(t, 100, loaded.Jobs)
	require.True(t, loaded.Report.Clean)
}

// OpenLog refuses records that no node can have written.
func TestLoadRefusesRecords(t *testing.T) {
	t.Parallel()
	for _, rec := range [][]byte{{}, {99}, {1, 2, 3}, make([]byte, 100)} {
		fs := memfs.New()
		log, _, err := aof.Open(aof.Options{FS: fs, Dir: logDir}, nil)
		require.NoError(t, err)
		log.Append(rec, []int{len(rec)}, 0)
		require.NoError(t, log.Close())
		n, err := New(Options{ID: testID})
		require.NoError(t, err)
		_, err = n.OpenLog(context.Background(), LogOptions{FS: fs, Dir: logDir})
		require.ErrorIs(t, err, store.ErrCorrupt)
		require.ErrorContains(t, err, "segment 1")
		require.NoError(t, n.Close())
	}
}
