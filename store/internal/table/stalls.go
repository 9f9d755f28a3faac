package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/unit"
)

// While the process stands still, it cannot hear any consumer. So a lease that ends in that time goes on afterwards with what was left
// of it, and at least for a grace in which the node reads what consumers have sent meanwhile.

// StallGrace is that grace, in milliseconds.
const StallGrace = 1000

// stall is a time in which the process stood still.
type stall struct {
	from, to unit.Millis
	grace    unit.Millis
}

// Stalled notes a stall. One that begins within the grace of the one before gets only the rest of that grace. So leases end even if the
// process keeps stalling.
func (s *Table) Stalled(from, to unit.Millis) {
	grace := unit.Millis(StallGrace)
	if rest := s.stall.to + s.stall.grace - from; rest >= 0 {
		grace = min(grace, rest)
	}
	s.stall = stall{from, to, grace}
}

// LeaseAfterStall returns the new end of a lease that ran out while the process stood still. stalled is false for all other jobs.
func (s *Table) LeaseAfterStall(j *Slot) (until unit.Millis, stalled bool) {
	left := j.qtime - s.stall.from
	if left < 0 || j.qtime > s.stall.to || j.state != jobstate.Leased {
		return 0, false
	}
	return s.stall.to + max(left, s.stall.grace), true
}
