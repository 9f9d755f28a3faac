package table

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/jobid"
)

// IsWithheld reports whether other nodes must not hear of the removal of a job yet; see protocol/list_replacement.go.
func (s *Table) IsWithheld(id *jobid.ID) bool {
	if len(s.withheld) == 0 {
		return false
	}
	_, is := s.withheld[*id]
	return is
}

// AddWithheld keeps the removal of a job from other nodes, until the jobs that replace it are safe.
func (s *Table) AddWithheld(id *jobid.ID) {
	if s.withheld == nil {
		s.withheld = map[jobid.ID]struct{}{}
	}
	s.withheld[*id] = struct{}{}
}

// Withholds reports whether the removal of some job is withheld.
func (s *Table) Withholds() bool { return len(s.withheld) > 0 }

// DropWithheld undoes AddWithheld.
func (s *Table) DropWithheld(id *jobid.ID) {
	delete(s.withheld, *id)
	if len(s.withheld) == 0 {
		s.withheld = nil // a map does not shrink
	}
}

// WithheldIDs returns the jobs whose removal is withheld, in order.
func (s *Table) WithheldIDs() []jobid.ID {
	return slices.SortedFunc(maps.Keys(s.withheld), jobid.Compare)
}
