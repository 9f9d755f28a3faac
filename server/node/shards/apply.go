package shards

import (
	"errors"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/unit"
)

// Change changes a shard. It runs under the shard's lock, so it must not block. It must not keep s or fx.
type Change func(s *store.Shard, now unit.Millis, fx *model.Effects)

// Apply is the only way to change a job:
//
//  1. Reserve space in the AOF.
//  2. Lock the shard and run the change.
//  3. Append the records of the change to the AOF, and post its messages to other nodes.
//  4. Unlock the shard.
//  5. Set the timers, wake the consumers that got a job, and notify waiting producers of their copies.
//  6. Add the jobs whose keys have turned out to be free.
//
// Apply adds to logged what must be safe before a client may get the answer. If there is an error, the AOF had no space
// and the change did not run.
//
// A change waits while a TxLock has its shard. The changes of the TxLock itself leave steps 3, 5 and 6 to its end.
func (ss *Shards) Apply(sh *Shard, need Reservation, logged *AOFPos, do Change) error {
	return ss.applyToTwo(sh, nil, need, logged, do)
}

// applyToTwo runs a change of one or two shards. The AOF gets the records of both as one batch, so a crash leaves all of the
// change or nothing of it. second is nil if there is none. It returns ErrBusy if one of the queues is busy.
func (ss *Shards) applyToTwo(sh, second *Shard, need Reservation, logged *AOFPos, do Change, queues ...[]byte) error {
	if ss.txLock != nil {
		return ss.txLock.apply(ss, sh, second, need, do)
	}
	var out outcome
	err := ss.applyUnlessTxLocked(sh, second, need, do, &out)
	if err == errTxLocked {
		err = ss.applyAfterTxLocks(sh, second, need, do, &out, queues)
	}
	if err == nil {
		logged.Add(out.logged)
		ss.carryOut(&out)
	}
	return err
}

// Reasons why a change did not run, and can run later.
var (
	errTxLocked   = errors.New("node: a TxLock has the shard")
	errAOFChanged = errors.New("node: the AOF was switched on or off")
)

// applyUnlessTxLocked does the steps 1 to 4 of Apply, or returns errTxLocked.
func (ss *Shards) applyUnlessTxLocked(sh, second *Shard, need Reservation, do Change, out *outcome) error {
	for {
		j := ss.journal.Load()
		if err := j.reserve(need); err != nil {
			if ss.journal.Load() != j {
				continue
			}
			return err
		}
		err := ss.applyLocked(sh, second, j, need, do, out)
		if err != nil {
			j.unreserve(need)
		}
		if err != errAOFChanged {
			return err
		}
	}
}

// applyAfterTxLocks waits until no TxLock has the shards, and does the steps 1 to 4 of Apply before the next TxLock begins.
// It returns ErrBusy if one of the queues is busy.
func (ss *Shards) applyAfterTxLocks(sh, second *Shard, need Reservation, do Change, out *outcome, queues [][]byte) error {
	low, high := inOrder(sh, second)
	low.gate.Lock()
	defer low.gate.Unlock()
	if high != nil {
		high.gate.Lock()
		defer high.gate.Unlock()
	}
	if ss.anyBusy(queues) {
		return ErrBusy
	}
	out.hasGates = true
	return ss.applyUnlessTxLocked(sh, second, need, do, out)
}

// inOrder returns two shards in the order in which they are locked, so that two changes cannot wait for each other.
// second may be nil.
func inOrder(sh, second *Shard) (low, high *Shard) {
	if second != nil && second.number < sh.number {
		return second, sh
	}
	return sh, second
}

// ApplyUnlogged applies a change that needs no space in the AOF, so it also works when the disk is full.
func (ss *Shards) ApplyUnlogged(sh *Shard, change func(*store.Shard, unit.Millis, *model.Effects)) {
	_ = ss.Apply(sh, Reservation{}, &AOFPos{}, change)
}

// lock locks the shards of a change. second may be nil.
func lock(sh, second *Shard) {
	low, high := inOrder(sh, second)
	low.mu.Lock()
	if high != nil {
		high.mu.Lock()
	}
}

func unlock(sh, second *Shard) {
	if second != nil {
		second.mu.Unlock()
	}
	sh.mu.Unlock()
}

// carryOut does the steps 5 and 6 of Apply. No shard is locked.
func (ss *Shards) carryOut(out *outcome) {
	if ss.alarm.Idle() && ss.node.HasUpkeep() { // the timers had nothing to wait for
		out.nextTimer = 0
	}
	ss.alarm.WakeAt(out.nextTimer)
	if !out.onlyTimers() {
		ss.notify(out)
	}
	if ss.finishedBytes.Load() != 0 {
		ss.plain.evictFinished()
	}
}

// Waiter is a consumer that waits for a job.
type Waiter interface {
	model.Waiter
	// Await is called before Wake. If the delivered job is at most once, the consumer may get it only when everything before logged is safe.
	Await(logged AOFPos)
}

// notify tells clients and other parts of the node what a change means for them.
func (ss *Shards) notify(out *outcome) {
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
		ss.node.Moved(out.moved[i])
	}
	if out.rare != nil {
		ss.node.Settle(out.rare)
		for _, safe := range out.rare.safe {
			ss.plain.release(safe)
		}
	}
}

// OnEach applies a change that needs no space in the AOF to each shard.
func (ss *Shards) OnEach(do Change) {
	for _, sh := range ss.all {
		ss.ApplyUnlogged(sh, do)
	}
}

// AwaitChanges returns when the changes that began earlier have posted their messages.
func (ss *Shards) AwaitChanges() { ss.OnEach(func(*store.Shard, unit.Millis, *model.Effects) {}) }

// Walk visits the jobs of each shard in changes of batch positions, which need no space in the AOF.
func (ss *Shards) Walk(batch int, step func(s *store.Shard, now unit.Millis, cursor *model.Cursor)) {
	for _, sh := range ss.all {
		for cursor := new(model.Cursor); !cursor.Done(); {
			ss.ApplyUnlogged(sh, func(s *store.Shard, now unit.Millis, _ *model.Effects) { step(s, now, cursor.For(batch)) })
		}
	}
}

// outcome is what Apply does after a change, without the shard's lock.
type outcome struct {
	logged    AOFPos         // must be safe before the answer
	wakes     []model.Waiter // consumers to wake
	added     []model.Added  // producers to notify
	moved     []model.Moved  // moves that must be announced to other nodes
	rare      *RareOutcome   // nil: there is none
	nextTimer unit.Millis    // when the next timer of the shard ends, or never
	hasGates  bool           // the change has passed the gates of its shards
}

// onlyTimers reports whether nothing is left to do but setting the timers.
func (o *outcome) onlyTimers() bool {
	return len(o.wakes)+len(o.added)+len(o.moved) == 0 && o.rare == nil
}

// RareOutcome is what few changes have, so that the others need not look at each part.
type RareOutcome struct {
	Claimed   []model.Claimed // jobs whose keys are free
	Ended     []model.Ended   // jobs whose end somebody waits for, and those that died
	Scheduled []string        // schedules that changed
	Movers    []model.Mover   // waiters whose turn has come to move a job
	Ruled     []string        // entries with rules that changed
	Expired   []model.Expired
	safe      []*replacement.Replacement // whose removals may go to other nodes now
}

// applyLocked locks the shards, runs a change, and appends its records before it unlocks them, so the AOF has the order of the
// changes. After errTxLocked or errAOFChanged, nothing has changed. If do panics, the lock is released, and the records that do made
// are appended.
func (ss *Shards) applyLocked(sh, second *Shard, j *Journal, need Reservation, do Change, out *outcome) error {
	if second == nil {
		sh.mu.Lock()
		defer sh.mu.Unlock()
	} else {
		lock(sh, second)
		defer unlock(sh, second)
	}
	switch {
	case sh.needsGate() && !out.hasGates, second != nil && second.needsGate() && !out.hasGates:
		return errTxLocked
	case ss.journal.Load() != j:
		return errAOFChanged
	}
	defer func() {
		if j != nil || len(sh.fx.Outbox.Mail) > 0 {
			out.logged = ss.logAndPost(&sh.fx, &sh.frame, j, need)
		}
	}()
	ss.run(sh, second, j, do, out)
	return nil
}

// needsGate reports whether a change may have to wait. The shard's lock is held.
func (sh *Shard) needsGate() bool { return sh.txLocked || store.MayBeBusy(sh.store) }

// run runs a change, and moves to out what is to be done without the locks. Records and messages stay in sh.fx. The
// locks of the shards are held.
func (ss *Shards) run(sh, second *Shard, j *Journal, do Change, out *outcome) {
	now := ss.clock.Now()
	ss.prepare(sh, j, now)
	if second != nil {
		ss.prepare(second, j, now)
	}
	fx := &sh.fx
	if ss.replacement == nil && ss.exchange == 0 {
		do(sh.store, now, fx)
	} else {
		ss.runReplacing(sh, now, do)
	}
	out.nextTimer = ss.finish(sh)
	if second != nil {
		out.nextTimer = min(out.nextTimer, ss.finish(second))
	}
	if len(fx.Wakes)+len(fx.Added)+len(fx.Moved) > 0 {
		out.wakes = fx.Wakes
		out.added = fx.Added
		out.moved = fx.Moved
		fx.Wakes = nil
		fx.Added = nil
		fx.Moved = nil
	}
	if len(fx.Claimed)+len(fx.Ended)+len(fx.Scheduled)+len(fx.Movers)+len(fx.Ruled)+len(fx.Expired)+len(fx.Safe) > 0 {
		out.rare = &RareOutcome{fx.Claimed, fx.Ended, fx.Scheduled, fx.Movers, fx.Ruled, fx.Expired, fx.Safe}
		fx.Claimed = nil
		fx.Ended = nil
		fx.Scheduled = nil
		fx.Movers = nil
		fx.Ruled = nil
		fx.Expired = nil
		fx.Safe = nil
	}
}

// prepare gets a shard ready for a change.
func (ss *Shards) prepare(sh *Shard, j *Journal, now unit.Millis) {
	if j != nil {
		sh.store.Table.Attach(j.FirstSegment, j.Log.Head())
	} else {
		sh.store.Table.Detach()
	}
	v := ss.peers.View()
	if v.Minority == sh.minority {
		sh.store.SetView(v)
	} else if !sh.defersThaw {
		ss.noteMajority(sh, v, now)
	}
	pressure := model.MemoryEnough
	if !ss.StaysAmple(0) {
		pressure = ss.Pressure()
	}
	if pressure != sh.pressure {
		sh.pressure = pressure
		sh.store.Table.SetPressure(pressure)
	}
	if now != sh.changedAt {
		ss.thawIfFrozen(sh, now)
	}
}

// finish is called after a change of a shard. It returns when the next timer of the shard ends.
func (ss *Shards) finish(sh *Shard) (nextTimer unit.Millis) {
	var summary model.Summary
	sh.store.Summarize(&summary)
	ss.noteUsed(sh, &summary)
	ss.noteLists(sh, &summary)
	sh.verified = false
	sh.verify()
	nextTimer, ok := sh.store.Next()
	if !ok {
		nextTimer = clock.Never
	}
	if nextTimer != unit.Millis(sh.nextTimer.Load()) {
		sh.nextTimer.Store(int64(nextTimer))
	}
	return nextTimer
}

// logAndPost appends the records of a change to the AOF, and posts its messages to other nodes. It returns the position
// that must be safe before the answer. frame is a buffer for messages. The shard's lock is held, or its gate.
func (ss *Shards) logAndPost(fx *model.Effects, frame *[]byte, j *Journal, need Reservation) AOFPos {
	awaited := false
	logged := AOFPos{}
	sole := fx.Journal.Sole
	if j != nil {
		awaited = fx.Journal.Awaited
		logged = j.append(&fx.Journal, need)
	}
	if len(fx.Outbox.Mail) > 0 {
		ss.post(&fx.Outbox, frame, j, sole)
	}
	if !awaited {
		return AOFPos{}
	}
	return logged
}

// FirstError returns the error of Apply, or else the refusal of its change. cmp.Or is too slow for the hot paths, because
// it compares interfaces.
func FirstError(err, refused error) error {
	if err != nil {
		return err
	}
	return refused
}

// OnJob applies a change to the shard of a job.
func (ss *Shards) OnJob(id *jobid.ID, logged *AOFPos, do Change) error {
	return ss.Apply(ss.ByHash(id.Hash()), ForJobs(1), logged, do)
}

// ChangeTwo applies a change to two shards, which may be the same.
func (ss *Shards) ChangeTwo(a, b *Shard, need Reservation, logged *AOFPos, do func(a, b *store.Shard, now unit.Millis, fx *model.Effects)) error {
	if a == b {
		return ss.Apply(a, need, logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) { do(s, s, now, fx) })
	}
	return ss.applyToTwo(a, b, need, logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) { do(s, b.store, now, fx) })
}
