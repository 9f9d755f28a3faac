package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// Statistics need to know when a consumer got a job. That is RETRY seconds before the end of the lease, so it is stored only for the
// few jobs whose lease was renewed.

// DeliveredAt returns when the consumer that has a job got it.
func (s *Table) DeliveredAt(h jobid.Handle, j *Slot) unit.Millis {
	if len(s.slots.runs) > 0 {
		if at, renewed := s.slots.runs[h]; renewed {
			return at
		}
	}
	return j.qtime - j.RetryMillis()
}

// KeepRun is called before WORKING renews a lease, whose end then no longer says when it began.
func (s *Table) KeepRun(h jobid.Handle, j *Slot) {
	if j.state != jobstate.Leased {
		s.ForgetRun(h)
		return
	}
	at := s.DeliveredAt(h, j)
	if s.slots.runs == nil {
		s.slots.runs = map[jobid.Handle]unit.Millis{}
	}
	s.slots.runs[h] = at
}

// ForgetRun undoes KeepRun.
func (s *Table) ForgetRun(h jobid.Handle) {
	if s.slots.runs != nil {
		delete(s.slots.runs, h)
		if len(s.slots.runs) == 0 {
			s.slots.runs = nil // a map does not shrink
		}
	}
}
