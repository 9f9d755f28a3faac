package store

import "github.com/disqo/disqo/store/jobid"

// findNumber returns the job with a number that is not acknowledged, or 0.
func (s *jobTable) findNumber(n jobid.Number) uint32 {
	var few [4]uint32
	for _, h := range s.index.AppendBetween(few[:0], n.Sum(), n.Sum()) {
		if j := s.slots.get(h); j.id.Number() == n && j.state != stateAcked && !s.slots.isMember(h) {
			return h
		}
	}
	return 0
}

// isNumberTaken reports whether a new job with an id could not be found by its number. Clients take 0 for no job.
func (s *jobTable) isNumberTaken(id *jobid.ID) bool {
	return id.Number() == 0 || s.findNumber(id.Number()) != 0
}
