package persistence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
)

// Node is what the package needs from the rest of the node.
type Node interface {
	// Replayed is called when the shards have all records, before their jobs are queued.
	Replayed()
	// Loaded is called after that, with the number of jobs.
	Loaded(jobs int)
}

// AOF is the append-only file of a node, which may be off. All methods are safe for concurrent use, but not in a TxLock.
type AOF struct {
	node   Node
	clock  clock.Clock
	peers  *peers.Peers
	shards *shards.Shards
	manual bool
	onFail func(error)

	mu          sync.Mutex                 // held while the AOF is switched on or off
	lastSegment uint32                     // a new AOF numbers its segments from the next one; under mu
	current     atomic.Pointer[generation] // nil while it is off
	last        atomic.Pointer[Info]       // of the generation that has ended last

	time          fileClock
	loading       progress
	reclaimRule   reclaimRule
	wakeCompactor chan struct{} // gets a value when there may be segments to delete
}

// New returns an AOF that is off. For manual and onFail, see node.Options.
func New(n Node, c clock.Clock, p *peers.Peers, ss *shards.Shards, manual bool, onFail func(error)) *AOF {
	return &AOF{node: n, clock: c, peers: p, shards: ss, manual: manual, onFail: onFail, wakeCompactor: make(chan struct{}, 1)}
}

// Options say where the AOF is and how it is written.
type Options struct {
	FS          aof.FS     // default: the system's
	Dir         string     // required
	Policy      aof.Policy // when to sync
	SegmentSize int64      // size of a file in bytes, unless the disk is small; 0 means the default of package aof
	RefuseTorn  bool       // return an error if the end of the AOF is torn
	QueueAll    bool       // after loading, queue all jobs that were queued, also if other nodes hold them
	Peers       bool       // the node belongs to a cluster
	Snapshot    bool       // Start only writes a snapshot: Leave ends it, Close deletes an incomplete one
	ReadOnce    bool       // load the AOF but do not continue it; Policy has no effect

	// Received returns the bytes that clients have sent so far, so that a rewrite also notices those that only read. It may be nil.
	Received func() int64

	// OnChanged is called when another program has changed the files, and OnRenewed when they were written again. If
	// they are nil, the AOF fails instead.
	OnChanged func(why error)
	OnRenewed func()
}

// Errors of the methods that switch or rewrite the AOF.
var (
	ErrOn        = errors.New("node: the AOF is on")
	ErrOff       = errors.New("node: the AOF is off")
	ErrRewriting = errors.New("node: the AOF is being rewritten")
)

// Advice says what the user can do if the AOF in dir cannot be opened. It returns "" if the error itself says
// enough.
func Advice(err error, dir string) string {
	switch {
	case errors.As(err, new(*aof.CorruptError)):
		return ". Nothing was changed. If this is a backup, copy it again. Otherwise find out what has damaged it, and copy the directory. " +
			"To start without its jobs, move the directory away. To see what a repair would keep: disqo-check-aof --repair " + dir
	case errors.As(err, new(*aof.TornError)):
		return ". Nothing was changed, as aof-load-truncated is no. To go on without what is torn, start once with aof-load-truncated yes. " +
			"To keep what is whole behind it: disqo-check-aof --repair " + dir
	case errors.As(err, new(*aof.FullError)):
		return ". Nothing is lost. Make some space on that disk, then start again"
	}
	return ""
}

func (a *AOF) aofOptions(o *Options) aof.Options {
	onFail := func(err error) {
		if o.OnChanged == nil || !IsChanged(err) { // a change is left to the guard, or to whoever waits for the first image
			a.fail(err)
		}
	}
	return aof.Options{
		FS: o.FS, Dir: o.Dir, Policy: o.Policy, SegmentSize: aof.FitSegmentSize(o.fs(), o.Dir, o.SegmentSize), RefuseTorn: o.RefuseTorn,
		Now: a.now, Salt: func() uint32 { return uint32(a.peers.Self.Rand()) }, Above: a.lastSegment, Manual: a.manual,
		OnFail: onFail, OnSpace: a.compactSoon,
		Alone: func() bool { return a.peers.View().Available().Empty() },
	}
}

// Start starts a new AOF. Changes are appended from now on, and the compactor writes everything that the node has.
//
// done is called from another goroutine, or by Start if the node is Manual. Its error is nil if the AOF is complete
// and on disk: from then on, a restart loads it. If there is an error, because the disk is full or the node stops, the
// caller must call Stop.
//
// Errors of Start itself are ErrOn, *aof.FullError, aof.ErrLocked and those of the file system.
func (a *AOF) Start(o Options, done func(error)) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.current.Load() != nil {
		return ErrOn
	}
	log, err := aof.Begin(a.aofOptions(&o))
	if err != nil {
		return err
	}
	j := a.attach(log, log.Start(), withoutImage, o)
	a.RecordClock(JustOpened)
	j.compactor.start(done)
	a.startGuard(j)
	return nil
}

// end detaches the AOF and ends it with a method of aof.Log.
func (a *AOF) end(end func(*aof.Log) error) error {
	a.stopGuard()
	a.mu.Lock()
	defer a.mu.Unlock()
	j := a.current.Load()
	if j == nil {
		return ErrOff
	}
	a.detach(j)
	return end(j.Log)
}

// Stop switches the AOF off and deletes it. If it stayed, a later start would load old jobs from it. If the AOF was
// not complete yet, the AOF that was there before it stays.
func (a *AOF) Stop() error {
	j := a.current.Load()
	if j == nil {
		return ErrOff
	}
	return a.end(func(log *aof.Log) error {
		if !j.compactor.complete() && !j.Renewing.Load() {
			return log.Discard()
		}
		return errors.Join(Expect(j.options, false), log.Off())
	})
}

// Leave stops the appending to a complete AOF but keeps its files. They are a snapshot of the jobs at this moment.
func (a *AOF) Leave() error {
	return a.end(func(log *aof.Log) error {
		err := cmp.Or(log.SetPolicy(aof.No), log.Sync(log.End()))
		log.Abandon() // Close would say that nothing is missing, but deliveries from now on are
		return err
	})
}

// Close closes the AOF, if there is one. If the AOF is not complete yet, Close waits for that, but it deletes a
// snapshot that is not complete.
func (a *AOF) Close() error {
	a.stopGuard()
	lost := a.renewBeforeClosing()
	end := (*aof.Log).Close
	if j := a.current.Load(); j != nil {
		if !j.snapshot {
			<-j.compactor.imageEnded
		}
		if !j.compactor.complete() {
			end = (*aof.Log).Discard
		}
	}
	err := cmp.Or(lost, a.end(end))
	if err == nil || errors.Is(err, ErrOff) {
		return nil
	}
	return fmt.Errorf("closing the AOF: %w", err)
}

// SetPolicy changes when the AOF is synced. It does not change the policy of a snapshot.
func (a *AOF) SetPolicy(p aof.Policy) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if j := a.current.Load(); j != nil && !j.snapshot {
		return j.Log.SetPolicy(p)
	}
	return nil
}

// Backup writes a copy of the AOF to another directory; see aof.Log.Backup. If the AOF is off, it returns ErrOff.
func (a *AOF) Backup(ctx context.Context, dir string) (*aof.Backup, error) {
	j := a.current.Load()
	if j == nil || j.snapshot {
		return nil, ErrOff
	}
	return j.Log.Backup(ctx, dir)
}
