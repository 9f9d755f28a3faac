package shards

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/textbudget"
	"github.com/disqo/disqo/store/unit"
)

// Node is what the package needs from the rest of the node. The usual change calls none of it.
type Node interface {
	// HasUpkeep reports whether the timers must run although no timer is set.
	HasUpkeep() bool
	// Moved and Settle get what a change means for other parts. No shard is locked.
	Moved(model.Moved)
	Settle(*RareOutcome)
	// Thawed says that peers may have taken over jobs of a shard, because the node was silent or lacked a majority. The shard is locked.
	Thawed(silent bool)
	// DefaultCopies returns how many nodes hold a job if its producer does not name a number.
	DefaultCopies() int
}

// Shards has the jobs of a node. All methods are safe for concurrent use, except in a TxLock.
type Shards struct {
	*state
	txLock      *TxLock                  // nil, except in the result of TxLock.Shards
	replacement *replacement.Replacement // nil, except in the result of With
	exchange    uint64                   // 0, except in the result of InExchange
}

// state is what Shards shares with those of its TxLocks and Replacements.
type state struct {
	HashShift  uint  // hash16 >> HashShift is the number of the shard
	QueueQuota Quota // names of queues

	node    Node
	clock   clock.Clock
	waits   *clock.Waits
	alarm   *clock.Alarm
	peers   *peers.Peers
	plain   *Shards // without a TxLock or a Replacement
	all     []*Shard
	journal atomic.Pointer[Journal] // nil while there is no AOF
	policy  atomic.Pointer[model.Policy]

	orphanAcks     Quota        // acknowledgements of unknown jobs
	listShards     atomic.Int32 // shards with hasLists
	expiringShards atomic.Int32 // shards with a nextExpiry

	usedAtMost      atomic.Int64 // bytes; a little more than Used
	maxMemory       atomic.Int64 // limit for Used, 0 if there is none
	ampleUpTo       atomic.Int64 // what Used may be at memory level 0
	finishedBytes   atomic.Int64 // the part of Used that finished jobs take
	finishedEvicted atomic.Int64
	texts           textbudget.Budget
	evicting        atomic.Bool // see evictFinished
	noEviction      atomic.Bool
	defrag          defrag
	long            longWork
	turns           turns
	postponed       postponed
	thaws           atomic.Uint64 // see ThawMark
}

const maxOrphanAcks = 100_000 // 200 bytes each

// New returns count empty shards; count is a power of two. Call SetMaxQueues and SetMaxMemory next.
func New(n Node, c clock.Clock, w *clock.Waits, alarm *clock.Alarm, p *peers.Peers, count int) *Shards {
	ss := &Shards{state: &state{node: n, clock: c, waits: w, alarm: alarm, peers: p, HashShift: uint(16 - bits.TrailingZeros(uint(count)))}}
	ss.plain = ss
	ss.turns = turns{Peers: p, clock: c, alarm: alarm, lines: map[nodeset.Node]*line{}}
	ss.turns.due.Store(clock.Never)
	ss.SetPolicy(model.Policy{})
	ss.orphanAcks.SetMax(maxOrphanAcks)
	places := new(sequence)
	for i := range count {
		sh := &Shard{number: i, store: store.NewShard(c.Now(), model.Limits{
			Queues: &ss.QueueQuota, OrphanAcks: &ss.orphanAcks, Texts: &ss.texts, Nodes: p.Index, Seed: p.Self.Rand(),
			Backlogged: p.Backlogged, Links: &ss.turns, DefaultCopies: n.DefaultCopies, Voters: p.Voters, NextPlace: places.next,
			Policy: func() model.Policy { return *ss.policy.Load() },
		})}
		sh.nextTimer.Store(clock.Never)
		ss.all = append(ss.all, sh)
	}
	return ss
}

// All returns the shards in the order of their numbers. The caller must not change the slice.
func (ss *Shards) All() []*Shard { return ss.all }

// Plain returns the Shards without a TxLock or a Replacement, for work that outlasts them.
func (ss *Shards) Plain() *Shards { return ss.plain }

// Observe gives all shards an observer. It is for simulators, like node.Options.Manual.
func (ss *Shards) Observe(o model.Observer) {
	ss.OnEach(func(s *store.Shard, _ unit.Millis, _ *model.Effects) { s.Table.Observe(o) })
}

// Shard is a shard of the store with its lock.
type Shard struct {
	number          int
	gate            sync.Mutex // locked by a TxLock, and by those who had to wait for one; taken before mu
	mu              sync.Mutex
	pressure        model.Pressure // what the store was last told; under mu
	txLocked        bool           // only the TxLock that has the gate may change the shard; under mu
	defersThaw      bool           // the command that has that TxLock relies on what it has read; under mu
	store           *store.Shard
	fx              model.Effects // reused; under mu
	frame           []byte        // buffer for messages, reused; under mu
	nextTimer       atomic.Int64  // when the next timer of the shard ends, or never
	used            atomic.Int64  // bytes of its jobs and queues
	extra           atomic.Int64  // the part of used that deliveries and failures have added
	finished        finishedUse
	nextRemovalStep atomic.Int64
	nextExpiry      atomic.Int64 // when the next list expires; 0: none does
	hasLists        atomic.Bool  // see Shard.Queues.HasLists
	hasMisplaced    atomic.Bool
	minority        bool        // that of the view of the last change; under mu
	verified        bool        // Verify has passed, and nobody has had the store since; under mu
	thawedIn        ThawMark    // the mark just after its last thaw; under mu
	changedAt       unit.Millis // when the last change began; under mu
	usedAtMost      int64       // its part of state.usedAtMost; under mu
	_               [64]byte    // keeps the locks of two shards in different cache lines
}

// ByHash returns the shard of all queues and jobs with that hash16.
func (ss *Shards) ByHash(h uint16) *Shard { return ss.all[h>>ss.HashShift] }

// ByQueue returns the shard of a queue.
func (ss *Shards) ByQueue(name []byte) *Shard { return ss.ByHash(jobid.Hash16(name)) }

// Read runs look under the shard's lock. look must not change the shard.
func (sh *Shard) Read(look func(s *store.Shard)) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.verified = false
	look(sh.store)
}

// ReadSettled calls look under the shard's lock. It waits for another caller's TxLock, so it never shows half a transaction.
func (ss *Shards) ReadSettled(sh *Shard, look func(s *store.Shard)) {
	sh.mu.Lock()
	if sh.txLocked && ss.txLock == nil {
		sh.mu.Unlock()
		sh.gate.Lock()
		defer sh.gate.Unlock()
		sh.mu.Lock()
	}
	defer sh.mu.Unlock()
	sh.verified = false
	look(sh.store)
}

// idBatch is the most ids that FirstBatch returns.
const idBatch = 256

// FirstBatch returns the first few of some ids, which are all in one shard.
func (ss *Shards) FirstBatch(ids []jobid.ID) (*Shard, []jobid.ID) {
	sh := ss.ByHash(ids[0].Hash())
	k := 1
	for k < min(len(ids), idBatch) && ss.ByHash(ids[k].Hash()) == sh {
		k++
	}
	return sh, ids[:k]
}

// noteLists is called after a change of a shard, under its lock. It publishes what commands must know without the lock.
func (ss *Shards) noteLists(sh *Shard, now *model.Summary) {
	if has := now.HasLists; has != sh.hasLists.Load() {
		sh.hasLists.Store(has)
		ss.listShards.Add(plusOrMinus(has))
	}
	if has := now.HasMisplaced; has != sh.hasMisplaced.Load() {
		sh.hasMisplaced.Store(has)
	}
	if at := now.NextRemovalStep; at != unit.Millis(sh.nextRemovalStep.Load()) {
		sh.nextRemovalStep.Store(int64(at))
	}
	at := now.NextUnseenExpiry
	was := unit.Millis(sh.nextExpiry.Load())
	if at != was {
		sh.nextExpiry.Store(int64(at))
		if at == 0 || was == 0 {
			ss.expiringShards.Add(plusOrMinus(at != 0))
		}
	}
}

// HasLists reports whether any shard has lists. Like the next methods, it takes no lock.
func (ss *Shards) HasLists() bool { return ss.listShards.Load() > 0 }

// HasExpiringLists reports whether any shard has a NextExpiry.
func (ss *Shards) HasExpiringLists() bool { return ss.expiringShards.Load() != 0 }

// HasLists reports whether the shard may have had a list after its last change. It takes no lock.
func (sh *Shard) HasLists() bool { return sh.hasLists.Load() }

// HasMisplaced reports whether the shard may have had jobs to pass to the leader after its last change. It takes no lock.
func (sh *Shard) HasMisplaced() bool { return sh.hasMisplaced.Load() }

// NextExpiry returns when the next list expires; 0 if none does.
func (sh *Shard) NextExpiry() unit.Millis { return unit.Millis(sh.nextExpiry.Load()) }

// NextTimer returns when the next timer ends, or clock.Never.
func (sh *Shard) NextTimer() unit.Millis { return unit.Millis(sh.nextTimer.Load()) }

func plusOrMinus(plus bool) int32 {
	if plus {
		return 1
	}
	return -1
}

// SetPolicy sets the defaults for jobs that fail or expire from now on. Call it before the AOF is loaded, which drops expired jobs.
func (ss *Shards) SetPolicy(p model.Policy) { ss.policy.Store(&p) }

// SetMaxQueues sets the limit for the number of queues. Existing queues stay.
func (ss *Shards) SetMaxQueues(most int64) { ss.QueueQuota.SetMax(most) }

// Quota is a limit that all shards share. It implements model.Quota.
type Quota struct{ max, taken atomic.Int64 }

// Take takes one, and reports false if the limit is reached.
func (q *Quota) Take() bool {
	if q.taken.Add(1) <= q.max.Load() {
		return true
	}
	q.taken.Add(-1)
	return false
}

// Give returns one.
func (q *Quota) Give() { q.taken.Add(-1) }

// SetMax sets the limit, and returns the one before.
func (q *Quota) SetMax(most int64) (was int64) { return q.max.Swap(most) }

// Max returns the limit.
func (q *Quota) Max() int64 { return q.max.Load() }

// Taken returns how many are taken.
func (q *Quota) Taken() int64 { return q.taken.Load() }

// sequence implements model.Limits.NextPlace.
type sequence struct{ last atomic.Int64 }

func (s *sequence) next(least unit.Nanos) unit.Nanos {
	for {
		if last := unit.Nanos(s.last.Load()); s.last.CompareAndSwap(int64(last), int64(max(last+1, least))) {
			return max(last+1, least)
		}
	}
}
