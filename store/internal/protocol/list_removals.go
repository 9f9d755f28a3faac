package protocol

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
)

// The timers delete the jobs that a command or an expiry has detached (queues/detached.go), in paced steps and in any role of this node.
// If a command, a message or a timer is about such a job, that job is deleted first. So its handler finds what it would after a short removal.

// BeginRemoval detaches the jobs of a Snapshot for a command.
func (s *Shard) BeginRemoval(now unit.Millis, p *queues.Snapshot, fx *model.Effects) *queues.Removal {
	if fx.Exchange != 0 {
		s.Queues.EachQueued(p, func(h jobid.Handle) { s.noteExchanged(now, h, fx) })
	}
	r := s.Queues.DetachJobs(now, p)
	if fx.Replacement == nil {
		return r
	}
	r.Awaited = fx.Replacement
	r.Awaited.Watch()
	for _, id := range slices.SortedFunc(maps.Keys(s.awaitedBy), jobid.Compare) {
		if s.Queues.RemovalOf(s.Table.Handle(&id)) == r && !s.mayPassWait(&id) { // the Replacement would wait for itself
			s.noteSafe(&id, fx)
		}
	}
	return r
}

// removalBytes is the size of the records at which a change deletes no further job. With KEEP, they have the bodies.
const removalBytes = 1 << 20

// RemoveNext lets the command of a Removal delete up to n jobs itself, so that their records are in its batch. It returns how many are left.
func (s *Shard) RemoveNext(now unit.Millis, r *queues.Removal, n int, fx *model.Effects) (left int) {
	s.deleteNext(r, n, fx, func(h jobid.Handle) {
		s.Queues.TakeDetached(h)
		s.purgeJob(now, h, s.Queues.JobQueue(s.Table.Slot(h)), model.Purgeable, fx)
	})
	r.Uninformed = append(r.Uninformed, s.Queues.EndDeferring()...)
	return r.Len()
}

// deleteNext calls del with up to n jobs of a Removal, and returns how much of n that has used.
func (s *Shard) deleteNext(r *queues.Removal, n int, fx *model.Effects, del func(h jobid.Handle)) (used int) {
	r.ConfirmedIn = s.Queues.ConfirmingStep()
	for full := len(fx.Journal.Buf) + removalBytes; used < n && r.Len() > 0; used++ {
		if len(fx.Journal.Buf) >= full {
			return n
		}
		if h := s.Queues.NextDetached(r); h != 0 {
			r.Last = *s.Table.Slot(h).ID()
			del(h)
		}
	}
	return used
}

// tickRemovals takes the next step, if that is due.
func (s *Shard) tickRemovals(now unit.Millis, fx *model.Effects) {
	if at := s.Queues.NextRemovalTurn(); at != 0 && at <= now {
		s.Queues.TakeRemovalTurns(now, func(r *queues.Removal, n int) int { return s.continueRemoval(now, r, n, fx) })
	}
}

// continueRemoval is the turn of a Removal, for up to n jobs.
func (s *Shard) continueRemoval(now unit.Millis, r *queues.Removal, n int, fx *model.Effects) (used int) {
	if q := s.Queues.Named(r.Queue()); q != nil {
		s.reviewPassedExpiry(now, q, fx)
	}
	if r.Withheld != nil && r.Awaited.IsSafe() {
		r.Withheld.Close()
		fx.Safe = append(fx.Safe, r.Withheld)
		r.Withheld = nil
	}
	switch {
	case r.IsDone():
	case s.awaitsReplacement(now, r):
		r.ConfirmedIn = s.Queues.ConfirmingStep()
	case len(r.Uninformed) > 0:
		used = min(n, len(r.Uninformed))
		s.TellDeferred(now, r.Uninformed[:used], fx)
		r.Uninformed = r.Uninformed[used:]
		r.ConfirmedIn = s.Queues.ConfirmingStep()
	case r.Len() > 0:
		used = s.deleteNext(r, n, fx, func(h jobid.Handle) { s.deleteDetached(now, r, h, fx) })
	case s.Queues.StepNumber() < r.ConfirmedIn:
	case r.Expired != nil:
		s.endExpiry(now, r, fx)
	default:
		s.Queues.EndRemoval(r)
	}
	return used
}

// awaitsReplacement reports whether the steps wait for the additions of their command, or for the release of what was withheld for these.
func (s *Shard) awaitsReplacement(now unit.Millis, r *queues.Removal) bool {
	switch {
	case r.Awaited == nil:
		return false
	case r.Awaited.IsSafe():
		return s.Table.IsWithheld(&r.Last)
	}
	return !r.Awaited.Closed() || now < r.HeldUntil
}

// deleteDetached deletes a job of a Removal, and tells its holders. That is no part of the current change's Replacement or exchange.
func (s *Shard) deleteDetached(now unit.Millis, r *queues.Removal, h jobid.Handle, fx *model.Effects) {
	if r.Withheld == nil && r.Awaited != nil && !r.Awaited.IsSafe() {
		r.Withheld = replacement.New()
	}
	q := s.Queues.JobQueue(s.Table.Slot(h))
	outer := fx.Replacement
	exchange := fx.Exchange
	fx.Exchange = 0
	fx.Replacement = r.Withheld
	s.Queues.TakeDetached(h)
	if s.Table.Added(h) <= r.PurgedUntil {
		s.Table.DropKeep(h)
	}
	if r.Expired == nil || !s.dropIfUnheard(now, h, q, r.Expired, fx) {
		s.Queues.CountEvent(q, model.EventPurged)
		if s.markDiscarded(now, h, fx) {
			s.Queues.AddToStep(h)
			s.collect(now, h, fx)
		}
	}
	fx.Replacement = outer
	fx.Exchange = exchange
}

// deleteIfDetached deletes a detached job before its turn, and reports whether it was one. h may be 0.
func (s *Shard) deleteIfDetached(now unit.Millis, h jobid.Handle, fx *model.Effects) bool {
	if !s.Queues.IsDetached(h) {
		return false
	}
	s.deleteDetached(now, s.Queues.RemovalOf(h), h, fx)
	return true
}

// freeDetachedKey deletes the detached jobs with a unique key, so that a new job is not taken for their duplicate.
func (s *Shard) freeDetachedKey(now unit.Millis, name unique.Name, fx *model.Effects) {
	if !s.Queues.HasRemovals() {
		return
	}
	var owners []jobid.Handle
	for o := s.Table.Keys().Named(name); o != nil; o = s.Table.Keys().Next(o) {
		owners = append(owners, s.Table.Handle(&o.ID))
	}
	for _, h := range owners {
		s.deleteIfDetached(now, h, fx)
	}
}
