package queues

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// Several nodes hold a job, and each has its own idea of it. A client that asks about the whole cluster gets that of one
// holder: the one whose ReplicaStatus counts most.

// ReplicaStatus is what a holder can say about a job.
type ReplicaStatus struct {
	// State is that of the job, and not that of this node's copy: Active means that a consumer has it, and it may be Delayed.
	State model.State
	// Own says that this node has the job. Otherwise it only has heard where the job is, and that node may be gone.
	Own        bool
	Generation uint32
	Number     uint32 // of the latest announcement; 0 in a state without a location
	Serves     bool   // the job is in a list, and this node is the leader
}

// Compare returns a positive number if a counts more than b, and 0 if either will do.
func (a ReplicaStatus) Compare(b ReplicaStatus) int {
	switch {
	case a.ended() != b.ended():
		return a.ended() - b.ended()
	case a.Generation != b.Generation:
		return signOf(a.Generation > b.Generation)
	case a.Own != b.Own:
		return signOf(a.Own)
	case a.Number != b.Number:
		return signOf(table.Later(a.Number, b.Number))
	case a.Serves != b.Serves:
		return signOf(a.Serves)
	}
	return 0
}

// ended returns a number that grows with the certainty that a job has ended, whatever other holders say.
func (a ReplicaStatus) ended() int {
	switch a.State {
	case model.Acked:
		return 1
	case model.Finished:
		return 2
	}
	return 0
}

func signOf(positive bool) int {
	if positive {
		return 1
	}
	return -1
}

// Replica returns a view of a job, finished or not, and what this node can say about it.
func (s *Registry) Replica(id *jobid.ID) (*model.Job, ReplicaStatus, bool) {
	if f := s.Finished().Find(id); f != nil {
		return s.FinishedView(f), ReplicaStatus{State: model.Finished, Own: true}, true
	}
	j, ok := s.Get(id)
	if !ok {
		return nil, ReplicaStatus{}, false
	}
	h := s.Handle(id)
	seen := ReplicaStatus{Generation: s.Generation(h), Serves: s.View().Role.Leads() && s.UsedAsList(s.queues[s.Slot(h).Queue()])}
	seen.State, seen.Own = s.PhaseOf(h), s.Slot(h).IsOwn()
	if s.IsDetached(h) {
		seen.State = model.Acked
	}
	c := s.Copies(h)
	hasLocation := j.State == model.Active || j.State == model.Queued
	if c != nil && hasLocation {
		seen.Number = c.Number()
	}
	return j, seen, true
}
