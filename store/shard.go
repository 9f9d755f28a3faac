package store

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/jobid"
)

// Shard has the jobs of the queues whose hash belongs to it, and everything that can be done to them. Its methods that
// change something take the time in milliseconds. Only one goroutine at a time may use a Shard.
type Shard struct{ protocol }

// NewShard returns an empty shard. Its time starts at now, in milliseconds.
func NewShard(now int64, limits Limits) *Shard {
	s := &Shard{}
	s.limits, s.seed, s.since, s.view, s.demand = limits, limits.Seed, 1, &View{}, map[string][]need{}
	s.init(now)
	return s
}

// SetView says what is known of the other nodes from now on.
func (s *Shard) SetView(v *View) {
	if v != s.view {
		s.changeView(v)
	}
	if s.expiries.held != nil && !v.Gathering {
		s.expiries.resumeAll()
	}
	if s.expired.jobs != nil && !v.Role.decides() {
		s.forgetAllExpired()
	}
}

func (s *Shard) changeView(v *View) {
	keepsJoining := v.Role == Joining && s.view.Role == Joining && v.Leader == s.view.Leader
	s.passesOn = v.Role == Follower || keepsJoining && s.passesOn
	if s.view.Minority && !v.Minority {
		s.resumeDeliveries()
	}
	s.view = v
}

// Jobs returns the number of jobs that the shard knows, in whatever state, with acknowledgements of unknown jobs.
func (s *Shard) Jobs() int { return s.slots.live + len(s.orphanAcks) }

// Next returns when Tick has something to do at the earliest, in milliseconds. ok is false if it never has.
func (s *Shard) Next() (at int64, ok bool) {
	if at, ok = s.wheel.next(); !ok {
		at = maxTime
	}
	if len(s.orphanAcks) > 0 {
		at = min(at, s.orphanNext)
	}
	if s.expiries.next != 0 && s.view.Role.decides() {
		at = min(at, s.expiries.next)
	}
	if s.finished != nil {
		at = min(at, s.finished.NextToExpire().Until)
	}
	if s.limiters.inUse || s.limiters.rebuilding {
		at = min(at, s.nextAtLimiters())
	}
	if len(s.superseded) > 0 {
		at = s.wheel.cur
	}
	if s.timedPauses != nil {
		at = min(at, s.nextPauseEnd())
	}
	if s.stale.latest != nil {
		at = min(at, s.stale.next)
	}
	if s.notices.at != 0 {
		at = min(at, s.notices.at)
	}
	if at = min(at, s.claims.next); s.keys.HasKept() {
		at = min(at, s.keys.NextToExpire().Until)
	}
	return at, at < maxTime
}

// Flush drops every job and queue of the shard, whose queues have the hashes low to high. Waiting consumers get no job.
func (s *Shard) Flush(now int64, low, high uint16, fx *Effects) {
	for _, q := range s.queues {
		if q == nil {
			continue
		}
		for q.waiters.first != nil {
			t := q.waiters.first
			s.leave(q, t)
			if t.waiter.Claim() {
				fx.Wakes = append(fx.Wakes, t.waiter)
			}
		}
		s.cancelRequest(q, fx)
		if s.limits.Queues != nil {
			s.limits.Queues.Give()
		}
	}
	for _, h := range slices.Sorted(maps.Keys(s.adders)) {
		if s.slots.get(h).state == stateWaitRepl { // a push succeeds, so its copies stay
			s.withdraw(h, fx)
		}
		s.notifyAdder(h, ErrRemoved, fx)
	}
	for _, id := range slices.SortedFunc(maps.Keys(s.claims.byID), jobid.Compare) {
		c := s.claims.byID[id]
		if s.account(&s.usage.Other, -c.cost()); c.spec.Adder != nil {
			fx.Added = append(fx.Added, Added{c.spec.Adder, ErrRemoved})
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(s.replacements.awaited), jobid.Compare) {
		s.noteSafe(&id, fx)
	}
	s.flushWatches(fx)
	for id := range s.orphanAcks {
		s.dropOrphanAck(&id)
	}
	s.init(now)
	s.journalFlush(low, high, fx)
	if s.view.Known.Empty() { // the node has left its cluster
		for key := range s.demand {
			s.setDemand(key, nil)
		}
		for _, key := range s.purges.Keys() {
			s.dropPurge(key)
		}
		s.clearEntries(fx)
	}
}

// Observe gives the shard an observer.
func (s *Shard) Observe(o Observer) { s.observer = o }
