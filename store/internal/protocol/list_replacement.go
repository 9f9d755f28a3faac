package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/unit"
)

// A command or an EXEC may add jobs in place of others that it removes. Other holders get these changes one by one, and may
// refuse the new jobs. So the removals take effect here at once, but this node withholds them from the other holders.
//
// Invariant: no other node hears of a removal until each job that replaces it has its copies, or has ended. If this node is
// lost before that, the others still have the removed jobs.

// awaitCopies makes a Replacement, which may be nil, wait for a job that it has added.
func (s *Shard) awaitCopies(id *jobid.ID, r *replacement.Replacement, fx *model.Effects) {
	if r == nil {
		return
	}
	r.Await()
	s.addAwaited(id, r)
	s.reviewAddition(id, fx)
}

func (s *Shard) addAwaited(id *jobid.ID, by ...*replacement.Replacement) {
	if s.awaitedBy == nil {
		s.awaitedBy = map[jobid.ID][]*replacement.Replacement{}
	}
	s.awaitedBy[*id] = append(s.awaitedBy[*id], by...)
}

// passAwaited is called when a job gets a new id in the shard to. Those who waited for the old id wait for the new one.
func passAwaited(from, to *Shard, old, next *jobid.ID) {
	if waiting := from.awaitedBy[*old]; waiting != nil {
		delete(from.awaitedBy, *old)
		to.addAwaited(next, waiting...)
	}
}

// isSafe reports whether a job outlasts the loss of this node, or needs no copies. It needs SYNC copies and at least two, but no more than
// its REPLICATE.
func (s *Shard) isSafe(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	if j.State() == jobstate.Acked {
		return !s.Table.IsWithheld(j.ID()) // otherwise it has been replaced in its turn
	}
	return c == nil || s.Table.Confirmed(h).Len() >= int(min(j.Repl(), max(2, c.Sync())))
}

// reviewAddition is called when a job may have become safe, or has ended.
func (s *Shard) reviewAddition(id *jobid.ID, fx *model.Effects) {
	if len(s.awaitedBy) == 0 || s.Claims.has(id) {
		return
	}
	h := s.Table.Handle(id)
	if h != 0 && !s.isSafe(h) {
		return
	}
	var strict []*replacement.Replacement
	if waiting := s.awaitedBy[*id]; waiting != nil && h != 0 && s.awaitsMoreCopies(h) {
		s.awaitedBy[*id] = slices.DeleteFunc(waiting, func(r *replacement.Replacement) bool {
			if r.AllCopies {
				strict = append(strict, r)
			}
			return r.AllCopies
		})
	}
	s.noteSafe(id, fx)
	if strict != nil {
		s.addAwaited(id, strict...)
	}
}

// awaitsMoreCopies reports whether a live job has fewer copies than it wants and the cluster can hold.
func (s *Shard) awaitsMoreCopies(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	return j.State() != jobstate.Acked && s.Table.Copies(h) != nil && s.Table.Confirmed(h).Len() < min(int(j.Repl()), s.Table.View().Known.Len()+1)
}

// noteCopied is called when another node has confirmed a copy. A job that was replaced meanwhile is safe, too: that node keeps
// it while its removal is withheld.
func (s *Shard) noteCopied(id *jobid.ID, fx *model.Effects) {
	if len(s.awaitedBy) > 0 && s.Table.IsWithheld(id) {
		s.noteSafe(id, fx)
	}
	s.reviewAddition(id, fx)
}

func (s *Shard) noteSafe(id *jobid.ID, fx *model.Effects) {
	for _, r := range s.awaitedBy[*id] {
		if r.NoteSafe() {
			fx.Safe = append(fx.Safe, r)
		}
	}
	delete(s.awaitedBy, *id)
}

// mayPassWait reports whether those who wait for a job may wait for the Replacement that removes it. A Replacement waits only
// for later ones, so none waits for itself.
func (s *Shard) mayPassWait(id *jobid.ID) bool {
	return !slices.ContainsFunc(s.awaitedBy[*id], func(r *replacement.Replacement) bool { return !r.Closed() })
}

// passWait is called before a job is removed that no other node holds. Those who wait for it wait for the Replacement that
// removes it, which may be nil.
func (s *Shard) passWait(id *jobid.ID, r *replacement.Replacement) {
	if r != nil && s.mayPassWait(id) {
		r.Inherit(s.awaitedBy[*id])
		delete(s.awaitedBy, *id)
	}
}

// withhold keeps the removal of a job from other nodes until a Replacement, which may be nil, is safe.
func (s *Shard) withhold(id *jobid.ID, r *replacement.Replacement, fx *model.Effects) {
	if r == nil || s.Table.IsWithheld(id) || planted.Is(planted.EarlyRemoval) {
		return
	}
	if !s.mayPassWait(id) {
		s.noteSafe(id, fx)
	}
	s.Table.AddWithheld(id)
	r.Withhold(*id)
}

// ResumeReplacement is called for each shard after Settle, if any of them withholds a removal. The AOF does not say which jobs replace
// it, so all such removals wait for all jobs that this node is still copying.
func (s *Shard) ResumeReplacement(r *replacement.Replacement, fx *model.Effects) {
	for _, id := range s.Table.WithheldIDs() {
		r.Withhold(id)
	}
	for h := range s.Table.Walk(model.WholeWalk()) {
		if c := s.Table.Copies(h); c != nil && c.Is(table.FlagSpreading) {
			s.awaitCopies(s.Table.Slot(h).ID(), r, fx)
		}
	}
}

// Release lets the timers tell other nodes of removals whose Replacement is safe. It writes nothing to the AOF, except in a step
// of long work, which tells them at once.
func (s *Shard) Release(now unit.Millis, ids []jobid.ID, fx *model.Effects) {
	for i := range ids {
		id := &ids[i]
		s.Table.DropWithheld(id)
		if h := s.Table.Handle(id); h != 0 && s.Table.Slot(h).State() == jobstate.Acked {
			c := s.Table.Copies(h)
			s.Queues.Reschedule(h, func() { c.ResumeCollecting(now) })
			if s.Table.View().IsStopping() {
				s.Leaving.entrustAcked(now, h, fx)
			} else if s.Queues.AddToStep(h) {
				s.collect(now, h, fx)
			}
		} else if o := s.orphanAcks[*id]; o != nil {
			o.ptime = now
			s.orphanNext = now
			if s.Table.View().IsStopping() {
				s.entrustAck(id, o.ack, fx)
			}
		}
		s.reviewAddition(id, fx)
	}
}

// WithheldAck returns the token with which a job was acknowledged that this node does not know, if that is withheld.
func (s *Shard) WithheldAck(id *jobid.ID) (token int64, ok bool) {
	if o := s.orphanAcks[*id]; o != nil && s.Table.IsWithheld(id) {
		return o.token, true
	}
	return 0, false
}
