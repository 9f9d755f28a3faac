package table

import (
	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
)

// A job whose producer has named no number of copies gets the default, which is at most the size of the cluster. Such a job keeps
// that intent (Spec.DefaultRepl) in its record and in its copies. If the default grows, each holder raises the job's number, and
// the new copies are made like lost ones (repair.go). The number never falls.
//
// The higher number is not recorded, because each check of the copies finds it again.
//
// The job's kept result and key follow the default too. They store the opposite fact, that their number is fixed. So they get the
// default if nobody knows the intent, as with an import or the data of version 0.5.

// WantedRepl returns the number of copies that a job should have: the default, if the job follows that and it has grown.
func (s *Table) WantedRepl(h jobid.Handle) uint16 {
	j := s.Slot(h)
	if s.limits.DefaultCopies == nil || !s.hasDefaultRepl(h) || j.Retry() == 0 || j.State() == jobstate.Acked {
		return j.Repl()
	}
	return max(j.Repl(), uint16(s.limits.DefaultCopies()))
}

// hasFixedRepl reports whether a live job keeps its number of copies when the default grows.
func (s *Table) hasFixedRepl(h jobid.Handle) bool {
	return !s.hasDefaultRepl(h) || s.Slot(h).Retry() == 0
}

// holdersAtEnd returns the nodes that keep the result and key of a job that ends now. The copies of a repair may not be sent yet.
func (s *Table) holdersAtEnd(h jobid.Handle) nodeset.Set {
	if c := s.Copies(h); c != nil && c.Is(FlagRepairing) {
		return s.Confirmed(h)
	}
	return s.Holders(h)
}

// ResultCopies returns how many nodes should keep a finished job.
func (s *Table) ResultCopies(f *finished.Job) int {
	if s.limits.DefaultCopies == nil || f.FixedRepl || f.Job.Retry == 0 {
		return int(f.Job.Repl)
	}
	return max(int(f.Job.Repl), s.limits.DefaultCopies())
}

// RaiseResultCopies raises the number of copies of a finished job to ResultCopies.
func (s *Table) RaiseResultCopies(f *finished.Job) {
	if wanted := uint16(s.ResultCopies(f)); wanted > f.Job.Repl {
		s.countFinished(f, -1)
		f.Job.Repl = wanted
		s.countFinished(f, 1)
	}
}

// KeyCopies returns how many nodes at least should keep the key of a job that has ended.
func (s *Table) KeyCopies(o *unique.Key) int {
	if s.limits.DefaultCopies == nil || o.Fixed {
		return int(o.Copies)
	}
	return min(s.limits.DefaultCopies(), unique.MaxKeepers)
}
