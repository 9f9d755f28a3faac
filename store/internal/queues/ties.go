package queues

import (
	"bytes"
	"slices"

	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// TiedLeases returns the leases that end with a connection, at whichever owner, in the order of their ids. If more than n jobs have a
// tie, it looks at a random n of them. It drops the ties of dead and delayed jobs, which would crowd out the others.
func (s *Registry) TiedLeases(n int) (leases []wire.TiedLease) {
	for id, tie := range s.Ties() {
		if n == 0 {
			break
		}
		n--
		h := s.Handle(&id)
		if h == 0 || tie == wire.Untied {
			continue
		}
		switch s.PhaseOf(h) {
		case model.Active:
			leases = append(leases, wire.TiedLease{ID: id, Token: s.TokenOf(id), Tie: tie})
		case model.Dead, model.Delayed:
			s.DropTie(&id)
		}
	}
	slices.SortFunc(leases, func(a, b wire.TiedLease) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return leases
}
