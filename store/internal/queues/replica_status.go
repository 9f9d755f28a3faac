package queues

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// Several nodes hold a job, and each has its own idea of it. A client that asks about the whole cluster gets that of one
// holder: the one whose ReplicaStatus counts most.

// Replica returns a view of a job, finished or not, and what this node can say about it.
func (s *Registry) Replica(id *jobid.ID) (*model.Job, model.ReplicaStatus, bool) {
	if f := s.table.Finished().Find(id); f != nil {
		// A holder that was down has kept the job as it last knew it, so the one that has seen most of its life counts.
		seen := model.ReplicaStatus{State: model.Finished, Own: true, Generation: f.Attributes.Generation}
		seen.Number = uint32(f.Counts.Nacks) + uint32(f.Counts.Redeliveries) + uint32(f.Attributes.PriorityChanges)
		return s.table.FinishedView(f), seen, true
	}
	j, ok := s.Get(id)
	if !ok {
		return nil, model.ReplicaStatus{}, false
	}
	h := s.table.Handle(id)
	seen := model.ReplicaStatus{Generation: s.table.Generation(h), Serves: s.table.View().Role.Leads() && s.UsedAsList(s.queues[s.table.Slot(h).Queue()])}
	seen.State = s.PhaseOf(h)
	seen.Own = s.table.Slot(h).IsOwn()
	if s.IsDetached(h) {
		seen.State = model.Acked
	}
	c := s.table.Copies(h)
	hasLocation := j.State == model.Active || j.State == model.Queued
	if c != nil && hasLocation {
		seen.Number = c.Number()
	}
	return j, seen, true
}
