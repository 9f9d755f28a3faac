package wire

import "github.com/disqo/disqo/store/jobkind"

// A packet names the kind of its job in a place that version 0.4 ignores: in the top bits of the flags of its attributes, or without
// attributes in the amount. The code is the kind plus one, and 0 names none.
const encodedKindShift = 5

// nameJobKind must be called when the packet has its job and attributes.
func (p *packet) nameJobKind() {
	switch code := uint8(p.job.Kind) + 1; {
	case p.job.Kind == p.signs().Implied():
	case p.attributes != nil:
		p.jobKindCode = code
	default:
		p.parts, p.amount = p.parts|partName, uint32(code)
	}
}

// jobWithKind returns the job of a packet that was read.
func (p *packet) jobWithKind() *Job {
	code := p.jobKindCode
	if p.attributes == nil {
		code = uint8(p.amount)
	}
	p.job.Kind = jobkind.Kind(code - 1)
	if !p.job.Kind.Valid() {
		p.job.Kind = p.signs().Implied()
	}
	return p.job
}

func (p *packet) signs() jobkind.Signs {
	signs := jobkind.Signs{Endless: p.job.Endless()}
	if a := p.attributes; a != nil {
		signs.Scored, signs.Put = a.Scored, a.History.PrecedesDelivery()
	}
	return signs
}

// Endless reports whether the job never expires.
func (j *Job) Endless() bool { return j.Pushed != 0 || jobkind.Endless(j.TTLLeft) }

// PrecedesDelivery reports whether there is a history, and no consumer has had its job.
func (h *History) PrecedesDelivery() bool { return h != nil && h.Consumer == 0 && h.Deliveries == 0 }
