package node

import (
	"encoding/hex"
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/server/schedule"
	"github.com/disqo/disqo/server/stats"
	"github.com/disqo/disqo/store"
)

// Node is a running broker without client connections. All methods are safe for concurrent use.
type Node struct {
	*state
	hold        *Hold        // nil, except in the Node that Hold.Begin returns
	replacement *Replacement // nil, except in the Node that With returns
}

// state is what a Node shares with those of its Holds.
type state struct {
	identity atomic.Pointer[identity]
	startID  uint64 // random, new each time the node starts, never 0
	clock    Clock
	rand     func() uint64
	manual   bool                                // see Options.Manual
	await    func(done func() bool, until int64) // nil outside of simulations

	shards    []shard
	hashShift uint // hash16 >> hashShift is the number of the shard

	queues          quota        // names of queues
	orphanAcks      quota        // acknowledgements of unknown jobs
	usedAtMost      atomic.Int64 // bytes; a little more than Used
	emptyAt         atomic.Int64 // when the node started without jobs, ms; 0: it had some
	complete        atomic.Bool  // the log had all jobs that the node ever had
	maxMemory       atomic.Int64 // limit for Used, 0 if there is none
	ampleUpTo       atomic.Int64 // what Used may be at memory level 0
	finishedBytes   atomic.Int64 // the part of Used that finished jobs take
	evicting        atomic.Bool  // see evictFinished
	finishedEvicted atomic.Int64
	noEviction      atomic.Bool
	defaultRepl     atomic.Int64 // see SetDefaults
	defaultSync     atomic.Int64

	ruling     ruling
	quotas     quotas
	expiries   expiries
	onExpired  func(store.Expired)
	onBadRules func(name string, err error)
	errorText  func(error) string

	timers    timers
	scheduler *schedule.Scheduler

	schedulesSuspended atomic.Bool

	journal       atomic.Pointer[journal] // nil while there is no log
	onLogFailure  func(error)
	onEnd         func(*store.Ended)
	watched       func(*store.ID) bool
	logMu         sync.Mutex              // held while the log is switched on or off; taken before a shard's lock
	lastSegment   uint32                  // a new log numbers its segments from the next one; under logMu
	lastLog       atomic.Pointer[LogInfo] // the log that was switched off last
	logTime       logTime
	loading       progress
	reclaimRule   reclaimRule
	wakeCompactor chan struct{} // gets a value when the log may have segments to delete

	listShards     atomic.Int32 // shards with hasLists
	expiringShards atomic.Int32 // shards with a nextExpiry
	lead           lead

	peers    peers
	leaving  atomic.Bool // the node leaves the cluster or ends
	ending   atomic.Bool // the node's process is about to end
	drain    drain
	handOver handOver
	stats    *stats.Cluster
	lookups  lookups
	asking   asks
	errands  errands

	heldReturns heldReturns
	polls       polls

	handoverReserve handoverReserve
}

// New makes a node without jobs. Call OpenLog next if the node has a log, then Start.
func New(o Options) (*Node, error) {
	if err := o.fill(); err != nil {
		return nil, err
	}
	n := &Node{state: &state{
		clock: o.Clock, rand: o.Rand, startID: o.Rand() | 1, manual: o.Manual, await: o.Await, onLogFailure: o.OnFail,
		onEnd: o.OnEnd, watched: o.Watched,
		wakeCompactor: make(chan struct{}, 1), shards: make([]shard, o.Shards), onExpired: o.OnExpired, onBadRules: o.OnBadRules,
	}}
	n.hashShift = uint(16 - bits.TrailingZeros(uint(o.Shards)))
	n.SetID(o.ID)
	n.queues.max.Store(o.MaxQueues)
	n.orphanAcks.max.Store(maxOrphanAcks)
	n.SetDefaults(defaultRepl, defaultSync)
	n.asking.init(n.startID, o.OnQuestion)
	n.errands.last, n.errands.rounds, n.errorText = n.startID, map[uint64]*inbox{}, o.ErrorText
	n.initPeers(o.Bus)
	n.SetRepair(lostAfter, repairRate)
	n.emptyAt.Store(n.clock.Now())
	n.SetMaxMemory(o.MaxMemory)
	n.noEviction.Store(o.NoEviction)
	for i := range n.shards {
		n.shards[i].store = store.NewShard(n.clock.Now(), store.Limits{
			Queues: &n.queues, OrphanAcks: &n.orphanAcks, Nodes: n.peers.index, Seed: n.rand(),
			Backlogged: n.backlogged, Links: linkLoad{n}, DefaultCopies: n.DefaultCopies,
		})
		n.shards[i].number = i
		n.shards[i].nextTimer.Store(never)
	}
	n.timers.init()
	n.initLead(&o)
	n.scheduler = schedule.New(scheduleNode{Node: n}, schedule.Options{
		Job: o.ScheduledJob, OnError: o.OnScheduleError, Log: n.peers.bus.Log, Clustered: o.Bus != nil,
	})
	n.stats = stats.New(statsNode{n})
	return n, nil
}

// Start starts the timers of jobs. It does nothing if the node is Manual.
func (n *Node) Start() {
	if !n.manual {
		n.timers.start(n)
	}
}

// Close stops the timers and the links to peers, and closes the log. It may be called again. Jobs can still be read
// afterwards. An error means that the last changes may not be on disk.
func (n *Node) Close() error {
	if n.peers.links != nil {
		n.peers.links.Close()
	}
	n.timers.stop()
	n.reportExpired(true)
	n.recordClock(false)
	return n.closeLog()
}

// identity is the node's id.
type identity struct {
	id       string
	idPrefix [4]byte // the first bytes of the id; each job id that is made here contains them
}

// ID returns the node's id.
func (n *Node) ID() string { return n.identity.Load().id }

// SetID gives the node another id: 40 hexadecimal digits. The ids of its jobs do not change.
func (n *Node) SetID(id string) {
	next := &identity{id: id}
	_, _ = hex.Decode(next.idPrefix[:], []byte(id[:8]))
	n.identity.Store(next)
}

// Now returns the node's time in milliseconds.
func (n *Node) Now() int64 { return n.clock.Now() }

// SetMaxQueues sets the limit for the number of queues. Existing queues stay.
func (n *Node) SetMaxQueues(most int64) { n.queues.max.Store(most) }

// SetDefaults sets the copies of a job whose producer does not name a number. repl nodes hold the job, or all nodes if
// there are fewer. The producer gets its answer when sync of them hold it.
func (n *Node) SetDefaults(repl, sync int) {
	if was := n.defaultRepl.Swap(int64(repl)); was != 0 && was < int64(repl) {
		n.peers.checkNeeded.Store(true)
	}
	n.defaultSync.Store(int64(sync))
}

// DefaultCopies returns how many nodes hold a job if its producer does not name a number.
func (n *Node) DefaultCopies() int { return min(int(n.defaultRepl.Load()), n.Size()) }

// quota is a limit that all shards share. It implements store.Quota.
type quota struct{ max, taken atomic.Int64 }

// Take takes one, and reports false if the limit is reached.
func (q *quota) Take() bool {
	if q.taken.Add(1) <= q.max.Load() {
		return true
	}
	q.taken.Add(-1)
	return false
}

// Give returns one.
func (q *quota) Give() { q.taken.Add(-1) }
