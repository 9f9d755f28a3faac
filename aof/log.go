package aof

import (
	"cmp"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/aof/waitlock"
	"github.com/disqo/disqo/store/unit"
)

// Pos is a position in the AOF: the number of bytes appended since it was opened, with the headers of
// records. 0 is before everything.
type Pos uint64

// neverReached is a position that no AOF reaches.
const neverReached = ^Pos(0)

// maxBuffered limits the bytes that are reserved or appended, but not yet written.
const maxBuffered = 8 << 20

// Log is an open AOF. All methods are safe for concurrent use.
//
// The token is the right to write to the head. Only one goroutine has it at a time (token.go). Locks are
// taken in this order: dropMu, the token, allocMu, syncMu, mu. There is no I/O under mu, because callers of
// Append hold locks of their own. A method that "needs the token and mu" releases mu during I/O, and holds
// it again when it returns.
type Log struct {
	opts        Options
	bufferLimit int64 // limit of unwritten; a single larger record is still accepted
	start       uint32
	epoch       uint64
	salt        uint32 // of the epoch
	lock        io.Closer

	policy        atomic.Uint32
	untrusted     atomic.Bool // records may be missing from the AOF that was opened; see Trust
	leavingAlways atomic.Bool // SetPolicy is changing from Always to a weaker policy
	headNumber    atomic.Uint32

	unwritten    atomic.Int64  // bytes that are reserved or appended, but not yet written
	fastLimit    atomic.Int64  // Reserve succeeds without mu while unwritten is not above this
	pendingCount atomic.Int32  // len(pending)
	end          atomic.Uint64 // Pos after everything that was appended
	written      atomic.Uint64 // Pos up to which the kernel has the data; 0 after a failure
	synced       atomic.Uint64 // Pos up to which the data is durable; 0 after a failure

	// Under mu.

	mu           sync.Mutex
	changed      sync.Cond // spares, spareBlocked, err, tokenTaken or closing changed
	err          error     // why the AOF takes no more data: a failure, or ErrClosed
	closing      bool
	buffer       []byte // the next batch; its first bytes are for the header
	otherBuffer  []byte // the buffer of the last batch, for reuse; nil while it is being written
	tokenTaken   bool
	waiters      waiterList // wait for the token or a position; empty if the token is free
	syncWaiters  int        // how many waiters want their position synced
	pending      []*reservation
	head         *segment
	headUsed     int64 // end of the data in the head
	headSynced   int64 // everything in the head before this offset is durable
	idleBatchAt  int64 // offset of the last idle batch; see writeIdleBatch
	sealed       []SealedSegment
	running      bool // the goroutines were started
	syncerAsleep bool // Append must wake the syncer
	stats        Sizes

	sharesSync      bool      // a caller of Secure syncs for the others
	sharedSyncEnded sync.Cond // sharesSync has become false

	verifiedSealed int // how many sealed segments Verify has checked

	// Under mu: the segments after the head, and why the disk is full. See spares.go and nospace.go.

	spares        []*segment
	wantedSize    int64      // size of the first spare that a waiting record needs
	awaitedSize   int64      // the same for the buffer, which cannot be refused
	spareBlocked  *FullError // why no spare can be made; nil if that is possible
	starved       bool       // an urgent reservation has waited in vain, and the AOF has gained no space since
	awaitsReclaim bool       // an urgent reservation waits for capacity
	writeBlocked  *FullError // why the head cannot be written or synced; nil if that is possible
	syncBlocked   *FullError // set if the last sync found no space: its data must be written again
	sealing       bool       // the head is being sealed, so its successor must not be removed
	slack         int64      // free bytes that a new spare must leave on the disk, for writes to the head
	keptByUrgent  int64      // capacity that urgent reservations leave when space is short

	// Only the goroutine with the token uses these.

	seq           uint64      // of the last batch
	batchTime     unit.Millis // of the last batch
	verifiedTime  unit.Millis // batchTime when a writer last checked the head
	first         uint32      // the oldest segment of the AOF; it is written under mu too
	imageComplete bool
	oldFiles      []string // files of older epochs, which Image removes

	// Under dropMu.

	deleteFiles bool // Off was called: stopping removes the files
	stopped     bool // shutDown was called
	stopErr     error
	unremoved   []string // files that could not be removed yet

	// Under allocMu.

	leftover string // a file that makeSegment began and could not remove; "" if there is none

	backingUp atomic.Bool // a backup is running

	// What the disk is doing; see stall.go.

	writing    activity // of the goroutine with the token
	syncing    activity // of the syncer, without the token
	allocating activity // under allocMu

	dropMu  waitlock.Mutex // held by Drop, Thin, Image, Backup and by stopping
	allocMu waitlock.Mutex // held while segments are made
	syncMu  waitlock.Mutex // held while the head is synced or replaced

	wakeAllocator, wakeSyncer chan struct{}
	hurrySyncer               chan struct{} // see hurryIfAwaited
	stopSyncer, stopAllocator chan struct{}
	syncerDone, allocatorDone chan struct{}

	waiterPool sync.Pool // needs no lock; not global, because a channel cannot leave a test with virtual time
}

func newLog(o Options, lock io.Closer) *Log {
	l := &Log{
		opts: o, lock: lock, bufferLimit: min(maxBuffered, o.SegmentSize/8), buffer: make([]byte, BatchHeader),
		wakeAllocator: make(chan struct{}, 1), wakeSyncer: make(chan struct{}, 1), hurrySyncer: make(chan struct{}, 1),
		stopSyncer: make(chan struct{}), stopAllocator: make(chan struct{}),
		syncerDone: make(chan struct{}), allocatorDone: make(chan struct{}),
	}
	l.changed.L = &l.mu
	l.sharedSyncEnded.L = &l.mu
	l.keptByUrgent = o.SegmentSize / 4 * 5
	l.slack = o.SegmentSize / 32 * 5 // the slack is larger than the largest batch
	l.policy.Store(uint32(o.Policy))
	l.fastLimit.Store(-1)
	return l
}

// run starts the goroutines. shutDown ends them.
func (l *Log) run() {
	if l.opts.Manual {
		close(l.allocatorDone)
		close(l.syncerDone)
		return
	}
	l.running = true
	wake(l.wakeAllocator)
	go l.runAllocator()
	go l.runSyncer()
}

func (l *Log) path(name string) string { return join(l.opts.Dir, name) }

// wake wakes the goroutine that receives from c. If it is busy, it runs once more afterwards.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// End returns the position after everything that was appended.
func (l *Log) End() Pos { return Pos(l.end.Load()) }

// Head returns the number of a segment. Records that are appended from now on go to this segment or a later
// one.
func (l *Log) Head() uint32 { return l.headNumber.Load() }

// First returns the number of the oldest segment.
func (l *Log) First() uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first
}

// Start returns the number of the first segment that was part of this AOF when it was opened. Lower numbers
// belonged to older AOFs.
func (l *Log) Start() uint32 { return l.start }

// SegmentSize returns the size of a new segment in bytes.
func (l *Log) SegmentSize() int64 { return l.opts.SegmentSize }

// Policy returns the sync policy.
func (l *Log) Policy() Policy { return Policy(l.policy.Load()) }

// SetPolicy changes the sync policy. After a change to Always, the first Commit also syncs what was written
// before.
//
// Before a weaker policy comes into force, a durable batch records the change. So if later data is lost, the
// AOF does not look complete. SetPolicy returns a *FullError if there is no space for that batch, or the
// error that ended the AOF. The policy is unchanged then.
func (l *Log) SetPolicy(p Policy) error {
	if l.always() && p != Always {
		l.leavingAlways.Store(true)
		if err := l.writeDurableBatch(); err != nil {
			l.leavingAlways.Store(false)
			return err
		}
	}
	l.policy.Store(uint32(p))
	l.leavingAlways.Store(false)
	wake(l.wakeSyncer)
	return nil
}

// writeDurableBatch writes the buffer as a durable batch. The batch has the current flags.
func (l *Log) writeDurableBatch() error {
	if err := l.acquire(); err != nil {
		return err
	}
	defer l.release()
	return l.flushDurably(batchNote{})
}

// Trust says that the caller has dealt with records that may be missing from the opened AOF, and that the
// result is durable. From now on, batches may say again that nothing is missing.
func (l *Log) Trust() { l.untrusted.Store(false) }

// Full returns why the disk counts as full: what could not be allocated or written. It returns nil if there
// is space.
func (l *Log) Full() *FullError {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.headBlocked(), l.spareBlocked)
}

// Starved reports whether the disk is so full that not even acknowledgements can be written.
func (l *Log) Starved() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.starved
}

// headBlocked returns why the head cannot be written or synced for now, or nil. The caller holds mu.
func (l *Log) headBlocked() *FullError { return cmp.Or(l.writeBlocked, l.syncBlocked) }

// Err returns the failure that ended the AOF, or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if errors.Is(l.err, ErrClosed) {
		return nil
	}
	return l.err
}

// fail ends the AOF for good. Nothing is acknowledged after it. It returns the first failure, which may be an
// earlier one. The caller holds mu.
func (l *Log) fail(err error) error {
	if l.err != nil {
		return l.err
	}
	err = l.asChanged(err)
	l.err = err
	l.written.Store(0) // so that awaitPos takes mu and finds err
	l.synced.Store(0)
	l.grant()
	l.changed.Broadcast()
	wake(l.wakeSyncer)
	wake(l.wakeAllocator)
	if f := l.opts.OnFail; f != nil && l.opts.Manual {
		l.mu.Unlock()
		f(err)
		l.mu.Lock()
	} else if f != nil {
		go f(err)
	}
	return err
}
