package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A popped element is leased until its reply has arrived, so that it can return if the connection breaks. But it has no worker, token or
// result, so that lease mostly ends in fewer steps than ACKJOB needs.

// AckPop acknowledges a popped job whose reply has arrived. Its results are those of AckDelivery.
func (s *Shard) AckPop(now unit.Millis, id *jobid.ID, fx *model.Effects) (bool, error) {
	h := s.Table.Handle(id)
	if h == 0 || !s.endsAtOnce(h) {
		return s.ackJob(now, h, id, 0, fx)
	}
	q := s.Queues.JobQueue(s.Table.Slot(h))
	s.Queues.CountEvent(q, model.EventDone)
	s.Queues.CountEvent(q, model.EventAcked)
	s.Queues.NoteOutcome(now, h, queues.Succeeded)
	s.end(h, wire.Done, noDeathHere, fx)
	s.drop(now, h, fx)
	return true, nil
}

// endsAtOnce reports whether a job is a leased element that no other node holds, and of which nothing is kept.
func (s *Shard) endsAtOnce(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	return j.State() == jobstate.Leased && s.Table.KindOf(h, j).IsPopped() && s.Table.Copies(h) == nil && s.Table.KeepOf(h) == 0
}
