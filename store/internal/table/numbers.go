package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
)

// FindNumber returns the job with a number that is not acknowledged, or 0.
func (s *Table) FindNumber(n jobid.Number) jobid.Handle {
	var few [4]jobid.Handle
	for _, h := range s.index.AppendBetween(few[:0], n.Sum(), n.Sum()) {
		if j := s.Slot(h); j.id.Number() == n && j.state != jobstate.Acked && !s.IsMember(h) {
			return h
		}
	}
	return 0
}

// IsNumberTaken reports whether a new job with an id could not be found by its number. Clients take 0 for no job.
func (s *Table) IsNumberTaken(id *jobid.ID) bool {
	return id.Number() == 0 || s.FindNumber(id.Number()) != 0
}
