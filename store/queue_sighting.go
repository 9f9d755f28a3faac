package store

import (
	"github.com/disqo/disqo/store/jobid"
)

// Several nodes hold a job, and each has its own idea of it. A client that asks about the whole cluster gets that of one
// holder: the one whose Sighting counts most.

// Sighting is what a holder can say about a job.
type Sighting struct {
	// State is that of the job, and not that of this node's copy: Active means that a consumer has it, and it may be Delayed.
	State State
	// Own says that this node has the job. Otherwise it only has heard where the job is, and that node may be gone.
	Own        bool
	Generation uint32
	Number     uint32 // of the latest announcement; 0 in a state without a location
	Serves     bool   // the job is in a list, and this node is the leader
}

// Compare returns a positive number if a counts more than b, and 0 if either will do.
func (a Sighting) Compare(b Sighting) int {
	switch {
	case a.ended() != b.ended():
		return a.ended() - b.ended()
	case a.Generation != b.Generation:
		return signOf(a.Generation > b.Generation)
	case a.Own != b.Own:
		return signOf(a.Own)
	case a.Number != b.Number:
		return signOf(later(a.Number, b.Number))
	case a.Serves != b.Serves:
		return signOf(a.Serves)
	}
	return 0
}

// ended returns a number that grows with the certainty that a job has ended, whatever other holders say.
func (a Sighting) ended() int {
	switch a.State {
	case Acked:
		return 1
	case Finished:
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

// Sight is Show, and also returns what this node can say about the job.
func (s *queueTable) Sight(id *jobid.ID) (*Job, Sighting, bool) {
	if f := s.finished.Find(id); f != nil {
		return s.finishedView(f), Sighting{State: Finished, Own: true}, true
	}
	j, ok := s.Get(id)
	if !ok {
		return nil, Sighting{}, false
	}
	h := s.index.Find(id)
	seen := Sighting{Generation: s.generation(h), Serves: s.view.Role.leads() && s.isList(s.queues[s.slots.get(h).queue])}
	seen.State, seen.Own = s.phaseOf(h), s.slots.get(h).isOwn()
	c := s.slots.copies(h)
	hasLocation := j.State == Active || j.State == Queued
	if c != nil && hasLocation {
		seen.Number = c.number
	}
	return j, seen, true
}
