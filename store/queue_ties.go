package store

import (
	"bytes"
	"slices"

	"github.com/disqo/disqo/store/wire"
)

// TiedLeases returns the leases that end with a connection, at whichever owner, in the order of their ids. If more than n jobs have a
// tie, it looks at a random n of them. It drops the ties of dead and delayed jobs, which would crowd out the others.
func (s *queueTable) TiedLeases(n int) (leases []wire.TiedLease) {
	for id, tie := range s.ties {
		if n == 0 {
			break
		}
		n--
		h := s.index.Find(&id)
		if h == 0 || tie == wire.Untied {
			continue
		}
		switch s.phaseOf(h) {
		case Active:
			leases = append(leases, wire.TiedLease{ID: id, Token: s.tokens[id].value, Tie: tie})
		case Dead, Delayed:
			s.dropTie(&id)
		}
	}
	slices.SortFunc(leases, func(a, b wire.TiedLease) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return leases
}
