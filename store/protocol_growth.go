package store

// A job whose producer has named no number of copies gets the default, which is at most the size of the cluster. Such a job keeps
// that intent (Spec.DefaultRepl) in its record and in its copies. If the default grows, each holder raises the job's number, and
// the new copies are made like lost ones (protocol_repair.go). The number never falls.
//
// The higher number is not recorded, because each check of the copies finds it again.

// followDefault raises the number of copies of a job to the default, if the job follows that. It reports whether it has.
func (s *protocol) followDefault(h uint32) bool {
	if s.limits.DefaultCopies == nil || !s.slots.hasDefaultRepl(h) {
		return false
	}
	j, wanted := s.slots.get(h), uint16(s.limits.DefaultCopies())
	if wanted <= j.repl || j.retry == 0 || j.state == stateAcked {
		return false
	}
	size := s.putSize(h)
	j.repl = wanted
	if segment := s.slots.recordedIn(h); s.inAOF(segment) {
		s.liveBytes.add(segment, s.putSize(h)-size)
	}
	return true
}
