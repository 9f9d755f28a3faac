package protocol

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Start prepares a zero Shard for use. Its time starts at now, in milliseconds. The Shard must not be copied afterwards.
func (s *Shard) Start(now unit.Millis, limits model.Limits) {
	s.Table.Configure(limits)
	s.Queues.Configure(&s.Table)
	s.Gathering = Gathering{shard: s}
	s.Passing = Passing{shard: s}
	s.Leaving = Leaving{shard: s}
	s.demand = map[string][]need{}
	s.init(now)
}

// SetView says what is known of the other nodes from now on.
func (s *Shard) SetView(v *model.View) {
	if v != s.Table.View() {
		s.changeView(v)
	}
	s.Queues.ResumeExpiries()
	if s.expired.jobs != nil && !v.Role.Decides() {
		s.forgetAllExpired()
	}
}

func (s *Shard) changeView(v *model.View) {
	s.Gathering.changeView(v)
	if s.Table.View().Minority && !v.Minority {
		s.Queues.ResumeDeliveries()
	}
	s.Table.UseView(v)
}

// Jobs returns the number of jobs that the shard knows, in whatever state, with acknowledgements of unknown jobs.
func (s *Shard) Jobs() int { return s.Table.SlotsInUse() + len(s.orphanAcks) }

// Next returns when Tick has something to do at the earliest, in milliseconds. ok is false if it never has.
func (s *Shard) Next() (at unit.Millis, ok bool) {
	if at, ok = s.Table.NextTimer(); !ok {
		at = model.MaxTime
	}
	if len(s.orphanAcks) > 0 {
		at = min(at, s.orphanNext)
	}
	if s.Queues.NextExpiry() != 0 && s.Table.View().Role.Decides() {
		at = min(at, s.Queues.NextExpiry())
	}
	if s.Queues.NextRemovalTurn() != 0 {
		at = min(at, s.Queues.NextRemovalTurn())
	}
	if s.Table.Finished() != nil {
		at = min(at, s.Table.Finished().NextToExpire().Until)
	}
	if s.Queues.HasLimiters() || s.Queues.Rebuilding() {
		at = min(at, s.Queues.NextAtLimiters())
	}
	if s.Queues.HasSuperseded() || len(s.resuming) > 0 {
		at = s.Table.TimerTime()
	}
	if s.Table.HasTimedPauses() {
		at = min(at, s.Table.NextPauseEnd())
	}
	if s.notices.at != 0 {
		at = min(at, s.notices.at)
	}
	if len(s.stocks.ends) > 0 {
		at = min(at, s.stocks.next)
	}
	at = min(at, s.Claims.due())
	if s.Table.Keys().HasDisplaced() {
		at = min(at, max(s.displacedAt, s.Table.TimerTime()))
	}
	if s.Table.Keys().HasKept() {
		at = min(at, s.Table.Keys().NextToExpire().Until)
	}
	return at, at < model.MaxTime
}

// Flush drops every job and queue of the shard, whose queues have the hashes low to high. Waiting consumers get no job.
func (s *Shard) Flush(now unit.Millis, low, high uint16, fx *model.Effects) {
	for q := range s.Queues.AllQueues {
		s.Queues.DismissWaiters(q, fx)
		s.cancelRequest(q, fx)
		if s.Table.Limits().Queues != nil {
			s.Table.Limits().Queues.Give()
		}
	}
	for _, h := range slices.Sorted(maps.Keys(s.adders)) {
		if s.Table.Slot(h).State() == jobstate.WaitRepl { // a push succeeds, so its copies stay
			s.withdraw(h, fx)
		}
		s.notifyAdder(h, model.ErrRemoved, fx)
	}
	s.Claims.flush(fx)
	for _, id := range slices.SortedFunc(maps.Keys(s.awaitedBy), jobid.Compare) {
		s.noteSafe(&id, fx)
	}
	s.flushWatches(fx)
	for id := range s.orphanAcks {
		s.dropOrphanAck(&id)
	}
	s.init(now)
	s.Table.JournalFlush(low, high, fx)
	if s.Table.View().Known.Empty() { // the node has left its cluster
		for key := range s.demand {
			s.setDemand(key, nil)
		}
		for _, key := range s.purges.Keys() {
			s.dropPurge(key)
		}
		s.clearEntries(fx)
	}
}
