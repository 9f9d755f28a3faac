package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// WatchIDs gives the shard an IDWatcher.
func (s *Shard) WatchIDs(w model.IDWatcher) { s.idWatcher = w }

// noteReplaced says that a job of any shard takes the place of one of this shard.
func (s *Shard) noteReplaced(now unit.Millis, old, successor *jobid.ID, body []byte) {
	if s.idWatcher != nil {
		s.lastReplaced = *old
		s.idWatcher.Replaced(now, *old, *successor, uint32(len(body)))
	}
}

// noteExchanged is called before an exchange removes a job. A job that has just got a successor does not count.
func (s *Shard) noteExchanged(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	if id := *s.Table.Slot(h).ID(); id != s.lastReplaced {
		s.idWatcher.Removes(now, fx.Exchange, id, s)
	}
}

// noteDropped is called before a shard with an IDWatcher forgets a job.
func (s *Shard) noteDropped(now unit.Millis, j *table.Slot) {
	if !j.IsOwn() {
		s.idWatcher.Leaves(now, *j.ID(), s)
	}
	s.idWatcher.Dropped(now, *j.ID())
}

// Holdings calls yield with the jobs in a range, also copies and acknowledged ones, in any order.
func (s *Shard) Holdings(r model.Sums, yield func(queue string, held model.Holding)) {
	handles := s.Table.AppendBetween(make([]jobid.Handle, 0, 512), r.Low, r.High)
	for _, h := range handles {
		j := s.Table.Slot(h)
		if sum := j.ID().Sum(); sum < r.Low || sum > r.High {
			continue
		}
		queue := s.Queues.JobQueue(j).Name()
		held := model.Holding{
			ID: *j.ID(), Revision: s.Table.Revision(h), Size: j.BodyLen() + uint32(len(queue)), Own: j.IsOwn(), Ended: s.isOver(h),
			LeaderServes: j.LeaderServes(),
		}
		if a := s.Table.Attributes(h); a != nil {
			held.Generation = a.Generation()
			view := s.Table.JobView(h)
			held.Size += uint32(len(view.WholeReason()) + len(view.LastError()))
		}
		yield(queue, held)
	}
}

func (s *Shard) isOver(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	return j.State() == jobstate.Acked || s.Queues.IsDetached(h) || s.Table.IsDisplaced(h) || s.Table.Finished().Find(j.ID()) != nil
}

// Export returns a job that has not ended, in the state that it has at its owner as far as this node knows.
func (s *Shard) Export(now unit.Millis, id *jobid.ID) (e model.Exported, ok bool) {
	h := s.Table.Handle(id)
	if h == 0 || s.isOver(h) {
		return e, false
	}
	j := s.Table.Slot(h)
	e = model.Exported{Kind: s.Table.KindOf(h, j), Phase: s.Queues.PhaseOf(h), Tail: s.Queues.JobQueue(j).Tail()}
	if e.Phase == model.Delayed || e.Phase == model.WaitRepl {
		e.Phase = model.Queued
		if due := s.Queues.DueTime(h); due > now {
			e.Phase = model.Delayed
			e.Due = due
		}
	}
	e.Job = s.Table.JobView(h)
	if key := s.Table.Keys().Of(*id); key != nil {
		e.Key = key.Text
		if !key.HandedOver {
			e.KeyUntil = key.Until
		}
	}
	return e, true
}
