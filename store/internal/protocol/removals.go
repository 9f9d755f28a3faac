package protocol

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/unique"
)

// The timers delete the jobs that a command or an expiry has detached (queues/detached.go), in paced steps and in any role of this node.
// If a command, a message or a timer is about such a job, that job is deleted first. So its handler finds what it would after a short removal.

// BeginRemoval detaches the jobs of a Snapshot for a command.
func (s *Shard) BeginRemoval(now int64, p *queues.Snapshot, fx *model.Effects) *queues.Removal {
	if fx.Exchange != 0 {
		s.EachQueued(p, func(h uint32) { s.noteExchanged(now, h, fx) })
	}
	r := s.DetachJobs(now, p)
	if fx.Replacement == nil {
		return r
	}
	r.Awaited = fx.Replacement
	r.Awaited.Watch()
	for _, id := range slices.SortedFunc(maps.Keys(s.awaitedBy), jobid.Compare) {
		if s.RemovalOf(s.Handle(&id)) == r && !s.mayPassWait(&id) { // the Replacement would wait for itself
			s.noteSafe(&id, fx)
		}
	}
	return r
}

// removalBytes is the size of the records at which a change deletes no further job. With KEEP, they have the bodies.
const removalBytes = 1 << 20

// RemoveNext lets the command of a Removal delete up to n jobs itself, so that their records are in its batch. It returns how many are left.
func (s *Shard) RemoveNext(now int64, r *queues.Removal, n int, fx *model.Effects) (left int) {
	s.deleteNext(r, n, fx, func(h uint32) {
		s.TakeDetached(h)
		s.purgeJob(now, h, s.JobQueue(s.Slot(h)), model.Purgeable, fx)
	})
	r.Untold = append(r.Untold, s.EndDeferring()...)
	return r.Len()
}

// deleteNext calls del with up to n jobs of a Removal, and returns how much of n that has used.
func (s *Shard) deleteNext(r *queues.Removal, n int, fx *model.Effects, del func(h uint32)) (used int) {
	r.ConfirmedIn = s.ConfirmingStep()
	for full := len(fx.Journal.Buf) + removalBytes; used < n && r.Len() > 0; used++ {
		if len(fx.Journal.Buf) >= full {
			return n
		}
		if h := s.NextDetached(r); h != 0 {
			r.Last = *s.Slot(h).ID()
			del(h)
		}
	}
	return used
}

// tickRemovals takes the next step, if that is due.
func (s *Shard) tickRemovals(now int64, fx *model.Effects) {
	if at := s.NextRemovalTurn(); at != 0 && at <= now {
		s.TakeRemovalTurns(now, func(r *queues.Removal, n int) int { return s.continueRemoval(now, r, n, fx) })
	}
}

// continueRemoval is the turn of a Removal, for up to n jobs.
func (s *Shard) continueRemoval(now int64, r *queues.Removal, n int, fx *model.Effects) (used int) {
	if q := s.Named(r.Queue()); q != nil {
		s.reviewPassedExpiry(now, q, fx)
	}
	if r.Withheld != nil && r.Awaited.IsSafe() {
		r.Withheld.Close()
		fx.Safe, r.Withheld = append(fx.Safe, r.Withheld), nil
	}
	switch {
	case r.IsDone():
	case s.awaitsReplacement(now, r):
		r.ConfirmedIn = s.ConfirmingStep()
	case len(r.Untold) > 0:
		used = min(n, len(r.Untold))
		s.TellDeferred(now, r.Untold[:used], fx)
		r.Untold, r.ConfirmedIn = r.Untold[used:], s.ConfirmingStep()
	case r.Len() > 0:
		used = s.deleteNext(r, n, fx, func(h uint32) { s.deleteDetached(now, r, h, fx) })
	case s.StepNumber() < r.ConfirmedIn:
	case r.Expired != nil:
		s.endExpiry(now, r, fx)
	default:
		s.EndRemoval(r)
	}
	return used
}

// awaitsReplacement reports whether the steps wait for the additions of their command, or for the release of what was withheld for these.
func (s *Shard) awaitsReplacement(now int64, r *queues.Removal) bool {
	switch {
	case r.Awaited == nil:
		return false
	case r.Awaited.IsSafe():
		return s.IsWithheld(&r.Last)
	}
	return !r.Awaited.Closed() || now < r.HeldUntil
}

// deleteDetached deletes a job of a Removal, and tells its holders. That is no part of the current change's Replacement or exchange.
func (s *Shard) deleteDetached(now int64, r *queues.Removal, h uint32, fx *model.Effects) {
	if r.Withheld == nil && r.Awaited != nil && !r.Awaited.IsSafe() {
		r.Withheld = replacement.New()
	}
	q, outer := s.JobQueue(s.Slot(h)), fx.Replacement
	exchange := fx.Exchange
	fx.Exchange = 0
	fx.Replacement = r.Withheld
	s.TakeDetached(h)
	if s.Added(h) <= r.PurgedUntil {
		s.DropKeep(h)
	}
	if r.Expired == nil || !s.dropIfUnheard(now, h, q, r.Expired, fx) {
		s.CountEvent(q, queues.EventPurged)
		if s.markDiscarded(now, h, fx) {
			s.AddToStep(h)
			s.collect(now, h, fx)
		}
	}
	fx.Replacement = outer
	fx.Exchange = exchange
}

// deleteIfDetached deletes a detached job before its turn, and reports whether it was one. h may be 0.
func (s *Shard) deleteIfDetached(now int64, h uint32, fx *model.Effects) bool {
	if !s.IsDetached(h) {
		return false
	}
	s.deleteDetached(now, s.RemovalOf(h), h, fx)
	return true
}

// freeDetachedKey deletes the detached jobs with a unique key, so that a new job is not taken for their duplicate.
func (s *Shard) freeDetachedKey(now int64, name unique.Name, fx *model.Effects) {
	if !s.HasRemovals() {
		return
	}
	var owners []uint32
	for o := s.Keys().Named(name); o != nil; o = o.Next() {
		owners = append(owners, s.Handle(&o.ID))
	}
	for _, h := range owners {
		s.deleteIfDetached(now, h, fx)
	}
}
