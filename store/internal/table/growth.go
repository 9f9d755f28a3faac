package table

// A job whose producer has named no number of copies gets the default, which is at most the size of the cluster. Such a job keeps
// that intent (Spec.DefaultRepl) in its record and in its copies. If the default grows, each holder raises the job's number, and
// the new copies are made like lost ones (repair.go). The number never falls.
//
// The higher number is not recorded, because each check of the copies finds it again.

// FollowDefault raises the number of copies of a job to the default, if the job follows that. It reports whether it has.
func (s *Table) FollowDefault(h uint32) bool {
	if s.limits.DefaultCopies == nil || !s.hasDefaultRepl(h) {
		return false
	}
	j, wanted := s.Slot(h), uint16(s.limits.DefaultCopies())
	if wanted <= j.Repl() || j.Retry() == 0 || j.State() == StateAcked {
		return false
	}
	s.SetRepl(h, wanted)
	return true
}
