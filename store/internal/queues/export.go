package queues

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// These methods read jobs for an export.

// Holdings calls yield with the jobs in a range, also copies and acknowledged ones, in any order.
func (s *Registry) Holdings(r model.Sums, yield func(queue string, held model.Holding)) {
	handles := s.table.AppendBetween(make([]jobid.Handle, 0, 512), r.Low, r.High)
	for _, h := range handles {
		j := s.table.Slot(h)
		if sum := j.ID().Sum(); sum < r.Low || sum > r.High {
			continue
		}
		queue := s.JobQueue(j).Name()
		held := model.Holding{
			ID: *j.ID(), Revision: s.table.Revision(h), Size: j.BodyLen() + uint32(len(queue)), Own: j.IsOwn(), Ended: s.isOver(h),
			LeaderServes: j.LeaderServes(),
		}
		if a := s.table.Attributes(h); a != nil {
			held.Generation = a.Generation()
			view := s.table.JobView(h)
			held.Size += uint32(len(view.WholeReason()) + len(view.LastError()))
		}
		yield(queue, held)
	}
}

func (s *Registry) isOver(h jobid.Handle) bool {
	j := s.table.Slot(h)
	return j.State() == jobstate.Acked || s.IsDetached(h) || s.table.IsDisplaced(h) || s.table.Finished().Find(j.ID()) != nil
}

// Export returns a job that has not ended, in the state that it has at its owner as far as this node knows.
func (s *Registry) Export(now unit.Millis, id *jobid.ID) (e model.Exported, ok bool) {
	h := s.table.Handle(id)
	if h == 0 || s.isOver(h) {
		return e, false
	}
	j := s.table.Slot(h)
	e = model.Exported{Kind: s.table.KindOf(h, j), Phase: s.PhaseOf(h), Tail: s.JobQueue(j).Tail()}
	if e.Phase == model.Delayed || e.Phase == model.WaitRepl {
		e.Phase = model.Queued
		if due := s.DueTime(h); due > now {
			e.Phase = model.Delayed
			e.Due = due
		}
	}
	e.Job = s.table.JobView(h)
	if key := s.table.Keys().Of(*id); key != nil {
		e.Key = key.Text
		if !key.HandedOver {
			e.KeyUntil = key.Until
		}
	}
	return e, true
}
