package jobkind

// Signs is what a record or message of a version up to 0.4 shows of a job's kind. Later versions always name the kind.
type Signs struct {
	Endless bool // its TTL
	Scored  bool // it has a score
	Put     bool // it has a history, although no consumer has had it
}

// Implied returns the kind of such a job. It is the only place that derives one. An element to which version 0.4 has given a TTL
// shows no sign, so it remains the plain job that it was there.
func (s Signs) Implied() Kind {
	switch {
	case s.Scored:
		return Member
	case s.Put:
		return Tube
	case s.Endless:
		return Element
	}
	return Plain
}
