package node

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/planted"
)

// never is the time of a timer that is not set.
const never = math.MaxInt64

// shard is a shard of the store with its lock.
type shard struct {
	number     int
	mu         sync.Mutex
	store      *store.Shard
	fx         store.Effects // reused; under mu
	frame      []byte        // buffer for messages, reused; under mu
	nextTimer  atomic.Int64  // when the next timer of the shard ends, or never
	used       atomic.Int64  // bytes of its jobs and queues
	usedAtMost int64         // its part of Node.usedAtMost; under mu
	_          [64]byte      // keeps the locks of two shards in different cache lines
}

// byHash returns the shard of all queues and jobs with that hash16.
func (n *Node) byHash(h uint16) *shard { return &n.shards[h>>n.hashShift] }

func (n *Node) byQueue(name []byte) *shard { return n.byHash(store.Hash16(name)) }

// read runs look under the shard's lock. look must not change the shard.
func (sh *shard) read(look func(s *store.Shard)) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	look(sh.store)
}

// change changes a shard. It runs under the shard's lock, so it must not block. It must not keep s or fx.
type change func(s *store.Shard, now int64, fx *store.Effects)

// apply is the only way to change a job:
//
//  1. Reserve space in the log.
//  2. Lock the shard and run the change.
//  3. Append the records of the change to the log, and post its messages to other nodes.
//  4. Unlock the shard.
//  5. Set the timers, wake the consumers that got a job, and tell waiting producers about their copies.
//  6. Add the jobs whose keys have turned out to be free.
//
// apply adds to logged what must be safe before a client may get the answer. If there is an error, the log had no space
// and the change did not run.
func (n *Node) apply(sh *shard, need reservation, logged *LogPos, do change) error {
	return n.applyToTwo(sh, nil, need, logged, do)
}

// applyToTwo is apply for a change that may also change a second shard. The log gets the records of both as one batch,
// so a crash leaves all of the change or nothing of it. second is nil if there is none.
func (n *Node) applyToTwo(sh, second *shard, need reservation, logged *LogPos, do change) error {
	for {
		j := n.journal.Load()
		if err := j.reserve(need); err != nil {
			if n.journal.Load() != j {
				continue
			}
			return err
		}
		out, ok := n.applyLocked(sh, second, j, need, do)
		if !ok {
			j.unreserve(need)
			continue
		}
		logged.Add(out.logged)
		n.timers.reschedule(out.nextTimer, n.hasUpkeep())
		for _, w := range out.wakes {
			if planted.Is(planted.LostWake) {
				continue
			}
			w.(Waiter).Await(out.logged)
			w.Wake()
		}
		for _, a := range out.added {
			a.Adder.Added(a.Err)
		}
		for i := range out.moved {
			n.tellMoved(&out.moved[i])
		}
		if out.rare != nil {
			n.settleRare(out.rare)
		}
		return nil
	}
}

// onEachShard applies a change that needs no space in the log to each shard.
func (n *Node) onEachShard(do change) {
	for i := range n.shards {
		_ = n.apply(&n.shards[i], reservation{}, &LogPos{}, do)
	}
}

// settleRare tells others about the rare outcomes, and adds jobs whose keys are free.
func (n *Node) settleRare(r *rareOutcome) {
	for i := range r.ended {
		n.onEnd(&r.ended[i])
	}
	for _, name := range r.scheduled {
		n.scheduleChanged(name)
	}
	for i := range r.claimed {
		n.addClaimed(&r.claimed[i])
	}
}

// outcome is what apply does after a change, without the shard's lock.
type outcome struct {
	logged    LogPos         // must be safe before the answer
	wakes     []store.Waiter // consumers to wake
	added     []store.Added  // producers to tell
	moved     []store.Moved  // jobs of which other nodes must hear that they were moved
	rare      *rareOutcome   // nil: there is none
	nextTimer int64          // when the next timer of the shard ends, or never
}

// rareOutcome is what few changes have, so that the others need not look at each part.
type rareOutcome struct {
	claimed   []store.Claimed // jobs whose keys are free
	ended     []store.Ended   // jobs whose end somebody waits for, and those that died
	scheduled []string        // schedules that changed
}

// applyLocked is the part of applyToTwo under the locks of the shards. It reports false, and changes nothing, if the
// log was switched on or off since j was loaded. If do panics, the lock is released, and the records that do made are
// appended.
func (n *Node) applyLocked(sh, second *shard, j *journal, need reservation, do change) (out outcome, ok bool) {
	if second != nil && second.number < sh.number { // always in the same order, so that two changes cannot wait for each other
		second.mu.Lock()
		defer second.mu.Unlock()
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if second != nil && second.number > sh.number {
		second.mu.Lock()
		defer second.mu.Unlock()
	}
	if n.journal.Load() != j {
		return out, false
	}
	n.prepare(sh, j)
	if second != nil {
		n.prepare(second, j)
	}
	defer func() { out.logged = n.logAndPost(sh, j, need) }()
	do(sh.store, n.clock.Now(), &sh.fx)
	out.nextTimer = n.finish(sh)
	if second != nil {
		out.nextTimer = min(out.nextTimer, n.finish(second))
	}
	out.wakes, sh.fx.Wakes = sh.fx.Wakes, nil
	out.added, sh.fx.Added = sh.fx.Added, nil
	out.moved, sh.fx.Moved = sh.fx.Moved, nil
	if len(sh.fx.Claimed)+len(sh.fx.Ended)+len(sh.fx.Scheduled) > 0 {
		out.rare = &rareOutcome{sh.fx.Claimed, sh.fx.Ended, sh.fx.Scheduled}
		sh.fx.Claimed, sh.fx.Ended, sh.fx.Scheduled = nil, nil, nil
	}
	return out, true
}

// prepare gets a shard ready for a change.
func (n *Node) prepare(sh *shard, j *journal) {
	if j != nil {
		sh.store.Attach(j.firstSegment, j.log.Head())
	} else {
		sh.store.Detach()
	}
	sh.store.SetView(n.peers.view.Load())
	sh.store.SetPressure(n.pressure())
}

// finish is called after a change of a shard. It returns when the next timer of the shard ends.
func (n *Node) finish(sh *shard) (nextTimer int64) {
	n.noteUsed(sh)
	sh.verify()
	nextTimer, ok := sh.store.Next()
	if !ok {
		nextTimer = never
	}
	if nextTimer != sh.nextTimer.Load() {
		sh.nextTimer.Store(nextTimer)
	}
	return nextTimer
}

// logAndPost appends the records of a change to the log, and posts its messages to other nodes. It returns the position
// that must be safe before the answer. The shard's lock is held.
func (n *Node) logAndPost(sh *shard, j *journal, need reservation) LogPos {
	awaited, logged := false, LogPos{}
	if j != nil {
		awaited = sh.fx.Journal.Awaited
		logged = j.append(&sh.fx.Journal, need)
	}
	if len(sh.fx.Outbox.Mail) > 0 {
		n.post(sh, j)
	}
	if !awaited {
		return LogPos{}
	}
	return logged
}
