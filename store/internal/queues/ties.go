package queues

import (
	"bytes"
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// DropEndedTie drops the tie of a dead or delayed job. TiedLeases would do that too, but a whole backlog can fail before its next call.
// A job that is set aside keeps its tie, because the other holders take it for queued and keep theirs.
func (s *Registry) DropEndedTie(h jobid.Handle) {
	id := s.table.Slot(h).ID()
	hasEnded := s.PhaseOf(h) == model.Dead || s.PhaseOf(h) == model.Delayed
	if hasEnded && s.table.Slot(h).State() != jobstate.SetAside && s.table.TieOf(id) != wire.Untied {
		s.table.DropTie(id)
	}
}

// TiedLeases returns the leases that end with a connection, at whichever owner, in the order of their ids. If more than n jobs have a
// tie, it looks at a random n of them. It drops the ties of dead and delayed jobs, which would crowd out the others.
func (s *Registry) TiedLeases(n int) (leases []wire.TiedLease) {
	for id, tie := range s.table.Ties() {
		if n == 0 {
			break
		}
		n--
		h := s.table.Handle(&id)
		if h == 0 || tie == wire.Untied {
			continue
		}
		switch s.PhaseOf(h) {
		case model.Active:
			leases = append(leases, wire.TiedLease{ID: id, Token: s.table.TokenOf(id), Tie: tie})
		case model.Dead, model.Delayed:
			s.DropEndedTie(h)
		}
	}
	slices.SortFunc(leases, func(a, b wire.TiedLease) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return leases
}
