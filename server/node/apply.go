package node

import (
	"errors"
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
	gate       sync.Mutex // locked by a Hold, and by those who had to wait for one; taken before mu
	mu         sync.Mutex
	held       bool // only the Hold that has the gate may change the shard; under mu
	store      *store.Shard
	fx         store.Effects // reused; under mu
	frame      []byte        // buffer for messages, reused; under mu
	nextTimer  atomic.Int64  // when the next timer of the shard ends, or never
	used       atomic.Int64  // bytes of its jobs and queues
	finished   finishedUse
	nextExpiry atomic.Int64 // when the next list expires; 0: none does
	hasLists   atomic.Bool  // see store.Shard.HasLists
	hasStrays  atomic.Bool
	changedAt  int64    // when the last change began; under mu
	usedAtMost int64    // its part of Node.usedAtMost; under mu
	_          [64]byte // keeps the locks of two shards in different cache lines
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

// readSettled is read, but does not show what another caller's Hold has done only in part.
func (n *Node) readSettled(sh *shard, look func(s *store.Shard)) {
	sh.mu.Lock()
	if sh.held && n.hold == nil {
		sh.mu.Unlock()
		sh.gate.Lock()
		defer sh.gate.Unlock()
		sh.mu.Lock()
	}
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
//  5. Set the timers, wake the consumers that got a job, and notify waiting producers of their copies.
//  6. Add the jobs whose keys have turned out to be free.
//
// apply adds to logged what must be safe before a client may get the answer. If there is an error, the log had no space
// and the change did not run.
//
// A change waits while a Hold has its shard. The changes of the Hold itself leave steps 3, 5 and 6 to its end.
func (n *Node) apply(sh *shard, need reservation, logged *LogPos, do change) error {
	return n.applyToTwo(sh, nil, need, logged, do)
}

// applyToTwo is apply for a change that may also change a second shard. The log gets the records of both as one batch,
// so a crash leaves all of the change or nothing of it. second is nil if there is none.
func (n *Node) applyToTwo(sh, second *shard, need reservation, logged *LogPos, do change) error {
	if n.replacement != nil {
		return n.applyReplacing(sh, second, need, logged, do)
	}
	return n.applyChange(sh, second, need, logged, do)
}

// applyChange is applyToTwo without regard to a Replacement.
func (n *Node) applyChange(sh, second *shard, need reservation, logged *LogPos, do change) error {
	if n.hold != nil {
		return n.hold.apply(sh, second, need, do)
	}
	var out outcome
	err := n.applyUnlessHeld(sh, second, need, do, &out)
	if err == errHeld {
		err = n.applyAfterHolds(sh, second, need, do, &out)
	}
	if err == nil {
		logged.Add(out.logged)
		n.outside().carryOut(&out)
	}
	return err
}

// Reasons why a change did not run, and can run later.
var (
	errHeld       = errors.New("node: a Hold has the shard")
	errLogChanged = errors.New("node: the log was switched on or off")
)

// applyUnlessHeld does the steps 1 to 4 of apply, or returns errHeld.
func (n *Node) applyUnlessHeld(sh, second *shard, need reservation, do change, out *outcome) error {
	for {
		j := n.journal.Load()
		if err := j.reserve(need); err != nil {
			if n.journal.Load() != j {
				continue
			}
			return err
		}
		err := n.applyLocked(sh, second, j, need, do, out)
		if err != nil {
			j.unreserve(need)
		}
		if err != errLogChanged {
			return err
		}
	}
}

// applyAfterHolds waits until no Hold has the shards, and does the steps 1 to 4 of apply before the next Hold begins.
func (n *Node) applyAfterHolds(sh, second *shard, need reservation, do change, out *outcome) error {
	low, high := inOrder(sh, second)
	low.gate.Lock()
	defer low.gate.Unlock()
	if high != nil {
		high.gate.Lock()
		defer high.gate.Unlock()
	}
	return n.applyUnlessHeld(sh, second, need, do, out)
}

// inOrder returns two shards in the order in which they are locked, so that two changes cannot wait for each other.
// second may be nil.
func inOrder(sh, second *shard) (low, high *shard) {
	if second != nil && second.number < sh.number {
		return second, sh
	}
	return sh, second
}

// applyUnlogged applies a change that needs no space in the log, so it also works when the disk is full.
func (n *Node) applyUnlogged(sh *shard, change func(*store.Shard, int64, *store.Effects)) {
	_ = n.apply(sh, reservation{}, &LogPos{}, change)
}

// lock locks the shards of a change. second may be nil.
func lock(sh, second *shard) {
	low, high := inOrder(sh, second)
	low.mu.Lock()
	if high != nil {
		high.mu.Lock()
	}
}

func unlock(sh, second *shard) {
	if second != nil {
		second.mu.Unlock()
	}
	sh.mu.Unlock()
}

// carryOut does the steps 5 and 6 of apply. No shard is locked.
func (n *Node) carryOut(out *outcome) {
	if n.timers.wakeAt.Load() == never && n.hasUpkeep() { // the timers had nothing to wait for
		out.nextTimer = 0
	}
	if n.timers.reschedule(out.nextTimer); !out.onlyTimers() {
		n.notify(out)
	}
	if n.finishedBytes.Load() != 0 {
		n.evictFinished()
	}
}

// notify tells clients and other parts of the node what a change means for them.
func (n *Node) notify(out *outcome) {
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
		n.announceMove(out.moved[i])
	}
	if out.rare != nil {
		n.settleRare(out.rare)
	}
}

// onEachShard applies a change that needs no space in the log to each shard.
func (n *Node) onEachShard(do change) {
	for i := range n.shards {
		n.applyUnlogged(&n.shards[i], do)
	}
}

// settleRare reports ended jobs and changed entries, adds jobs whose keys are free, and moves jobs for waiting clients.
func (n *Node) settleRare(r *rareOutcome) {
	for i := range r.ended {
		n.onEnd(&r.ended[i])
	}
	for _, name := range r.scheduled {
		n.scheduler.Changed(name)
	}
	if len(r.ruled) > 0 {
		n.rulesChanged(r.ruled)
	}
	if len(r.expired) > 0 {
		n.noteExpired(r.expired)
	}
	for i := range r.claimed {
		n.addClaimed(&r.claimed[i])
	}
	for _, t := range r.movers {
		n.serveMover(t)
	}
	for _, safe := range r.safe {
		n.release(safe)
	}
}

// outcome is what apply does after a change, without the shard's lock.
type outcome struct {
	logged    LogPos         // must be safe before the answer
	wakes     []store.Waiter // consumers to wake
	added     []store.Added  // producers to notify
	moved     []store.Moved  // moves that must be announced to other nodes
	rare      *rareOutcome   // nil: there is none
	nextTimer int64          // when the next timer of the shard ends, or never
}

// onlyTimers reports whether nothing is left to do but setting the timers.
func (o *outcome) onlyTimers() bool {
	return len(o.wakes)+len(o.added)+len(o.moved) == 0 && o.rare == nil
}

// rareOutcome is what few changes have, so that the others need not look at each part.
type rareOutcome struct {
	claimed   []store.Claimed // jobs whose keys are free
	ended     []store.Ended   // jobs whose end somebody waits for, and those that died
	scheduled []string        // schedules that changed
	movers    []*store.Ticket // waiters whose turn has come to move a job
	ruled     []string        // entries with rules that changed
	expired   []store.Expired
	safe      []*Replacement // whose removals may go to other nodes now
}

// applyLocked is the part of applyToTwo under the locks of the shards. After errHeld or errLogChanged, nothing has
// changed. If do panics, the lock is released, and the records that do made are appended.
func (n *Node) applyLocked(sh, second *shard, j *journal, need reservation, do change, out *outcome) error {
	if second == nil {
		sh.mu.Lock()
		defer sh.mu.Unlock()
	} else {
		lock(sh, second)
		defer unlock(sh, second)
	}
	switch {
	case sh.held, second != nil && second.held:
		return errHeld
	case n.journal.Load() != j:
		return errLogChanged
	}
	defer func() {
		if j != nil || len(sh.fx.Outbox.Mail) > 0 {
			out.logged = n.logAndPost(&sh.fx, &sh.frame, j, need)
		}
	}()
	n.run(sh, second, j, do, out)
	return nil
}

// run runs a change, and moves to out what is to be done without the locks. Records and messages stay in sh.fx. The
// locks of the shards are held.
func (n *Node) run(sh, second *shard, j *journal, do change, out *outcome) {
	now := n.clock.Now()
	n.prepare(sh, j, now)
	if second != nil {
		n.prepare(second, j, now)
	}
	fx := &sh.fx
	do(sh.store, now, fx)
	out.nextTimer = n.finish(sh)
	if second != nil {
		out.nextTimer = min(out.nextTimer, n.finish(second))
	}
	if len(fx.Wakes)+len(fx.Added)+len(fx.Moved) > 0 {
		out.wakes, out.added, out.moved = fx.Wakes, fx.Added, fx.Moved
		fx.Wakes, fx.Added, fx.Moved = nil, nil, nil
	}
	if len(fx.Claimed)+len(fx.Ended)+len(fx.Scheduled)+len(fx.Movers)+len(fx.Ruled)+len(fx.Expired)+len(fx.Safe) > 0 {
		out.rare = &rareOutcome{fx.Claimed, fx.Ended, fx.Scheduled, fx.Movers, fx.Ruled, fx.Expired, fx.Safe}
		fx.Claimed, fx.Ended, fx.Scheduled, fx.Movers, fx.Ruled, fx.Expired, fx.Safe = nil, nil, nil, nil, nil, nil, nil
	}
}

// prepare gets a shard ready for a change.
func (n *Node) prepare(sh *shard, j *journal, now int64) {
	if j != nil {
		sh.store.Attach(j.firstSegment, j.log.Head())
	} else {
		sh.store.Detach()
	}
	sh.store.SetView(n.peers.view.Load())
	if n.hasAmpleMemory() {
		sh.store.SetPressure(store.MemoryEnough)
	} else {
		sh.store.SetPressure(n.pressure())
	}
	if now != sh.changedAt {
		n.thawIfFrozen(sh, now)
	}
}

// finish is called after a change of a shard. It returns when the next timer of the shard ends.
func (n *Node) finish(sh *shard) (nextTimer int64) {
	n.noteUsed(sh)
	n.noteLists(sh)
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
// that must be safe before the answer. frame is a buffer for messages. The shard's lock is held, or its gate.
func (n *Node) logAndPost(fx *store.Effects, frame *[]byte, j *journal, need reservation) LogPos {
	awaited, logged := false, LogPos{}
	if j != nil {
		awaited = fx.Journal.Awaited
		logged = j.append(&fx.Journal, need)
	}
	if len(fx.Outbox.Mail) > 0 {
		n.post(&fx.Outbox, frame, j)
	}
	if !awaited {
		return LogPos{}
	}
	return logged
}

// firstError returns the error of apply, or else the refusal of its change. cmp.Or is too slow for the hot paths, because
// it compares interfaces.
func firstError(err, refused error) error {
	if err != nil {
		return err
	}
	return refused
}
