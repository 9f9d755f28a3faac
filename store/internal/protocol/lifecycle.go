package protocol

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// Start prepares a zero Shard for use. Its time starts at now, in milliseconds. The Shard must not be copied afterwards.
func (s *Shard) Start(now int64, limits model.Limits) {
	s.Configure(limits)
	s.demand = map[string][]need{}
	s.init(now)
}

// SetView says what is known of the other nodes from now on.
func (s *Shard) SetView(v *model.View) {
	if v != s.View() {
		s.changeView(v)
	}
	s.ResumeExpiries()
	if s.expired.jobs != nil && !v.Role.Decides() {
		s.forgetAllExpired()
	}
}

func (s *Shard) changeView(v *model.View) {
	keepsJoining := v.Role == model.Joining && s.View().Role == model.Joining && v.Leader == s.View().Leader
	s.passesOn = v.Role == model.Follower || keepsJoining && s.passesOn
	if s.View().Minority && !v.Minority {
		s.ResumeDeliveries()
	}
	s.UseView(v)
}

// Jobs returns the number of jobs that the shard knows, in whatever state, with acknowledgements of unknown jobs.
func (s *Shard) Jobs() int { return s.SlotsInUse() + len(s.orphanAcks) }

// Next returns when Tick has something to do at the earliest, in milliseconds. ok is false if it never has.
func (s *Shard) Next() (at int64, ok bool) {
	if at, ok = s.NextTimer(); !ok {
		at = model.MaxTime
	}
	if len(s.orphanAcks) > 0 {
		at = min(at, s.orphanNext)
	}
	if s.NextExpiry() != 0 && s.View().Role.Decides() {
		at = min(at, s.NextExpiry())
	}
	if s.NextRemovalTurn() != 0 {
		at = min(at, s.NextRemovalTurn())
	}
	if s.Finished() != nil {
		at = min(at, s.Finished().NextToExpire().Until)
	}
	if s.HasLimiters() || s.Rebuilding() {
		at = min(at, s.NextAtLimiters())
	}
	if s.HasSuperseded() || len(s.resuming) > 0 {
		at = s.TimerTime()
	}
	if s.HasTimedPauses() {
		at = min(at, s.NextPauseEnd())
	}
	if s.stale.latest != nil {
		at = min(at, s.stale.next)
	}
	if s.notices.at != 0 {
		at = min(at, s.notices.at)
	}
	at = min(at, s.claims.next)
	if s.Keys().HasKept() {
		at = min(at, s.Keys().NextToExpire().Until)
	}
	return at, at < model.MaxTime
}

// Flush drops every job and queue of the shard, whose queues have the hashes low to high. Waiting consumers get no job.
func (s *Shard) Flush(now int64, low, high uint16, fx *model.Effects) {
	for q := range s.AllQueues {
		s.DismissWaiters(q, fx)
		s.cancelRequest(q, fx)
		if s.Limits().Queues != nil {
			s.Limits().Queues.Give()
		}
	}
	for _, h := range slices.Sorted(maps.Keys(s.adders)) {
		if s.Slot(h).State() == table.StateWaitRepl { // a push succeeds, so its copies stay
			s.withdraw(h, fx)
		}
		s.notifyAdder(h, model.ErrRemoved, fx)
	}
	for _, id := range slices.SortedFunc(maps.Keys(s.claims.byID), jobid.Compare) {
		c := s.claims.byID[id]
		s.AccountOther(-c.cost())
		if c.spec.Adder != nil {
			fx.Added = append(fx.Added, model.Added{Adder: c.spec.Adder, Err: model.ErrRemoved})
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(s.awaitedBy), jobid.Compare) {
		s.noteSafe(&id, fx)
	}
	s.flushWatches(fx)
	for id := range s.orphanAcks {
		s.dropOrphanAck(&id)
	}
	s.init(now)
	s.JournalFlush(low, high, fx)
	if s.View().Known.Empty() { // the node has left its cluster
		for key := range s.demand {
			s.setDemand(key, nil)
		}
		for _, key := range s.purges.Keys() {
			s.dropPurge(key)
		}
		s.clearEntries(fx)
	}
}
