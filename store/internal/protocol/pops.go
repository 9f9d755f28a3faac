package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// A popped element is leased until its reply has arrived, so that it can return if the connection breaks. But it has no worker, token or
// result, so that lease mostly ends in fewer steps than ACKJOB needs.

// AckPop acknowledges a popped job whose reply has arrived. Its results are those of AckDelivery.
func (s *Shard) AckPop(now int64, id *jobid.ID, fx *model.Effects) (bool, error) {
	h := s.Handle(id)
	if h == 0 || !s.endsAtOnce(h) {
		return s.ackJob(now, h, id, 0, fx)
	}
	q := s.JobQueue(s.Slot(h))
	s.CountEvent(q, queues.EventDone)
	s.CountEvent(q, queues.EventAcked)
	s.NoteOutcome(now, h, true)
	s.end(h, wire.Done, false, fx)
	s.drop(now, h, fx)
	return true, nil
}

// endsAtOnce reports whether a job is a leased element that no other node holds, and of which nothing is kept.
func (s *Shard) endsAtOnce(h uint32) bool {
	j := s.Slot(h)
	return j.State() == table.StateLeased && s.KindOf(h, j).IsPopped() && s.Copies(h) == nil && s.KeepOf(h) == 0
}
