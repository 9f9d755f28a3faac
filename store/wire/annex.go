package wire

import (
	"errors"
	"math"
)

// The annex of a packet has the attributes for which version 0.3 has no place. It ends the packet, and a flag of the attributes
// announces it:
//
//	annexGuard 8 | parts 1 | history | score 8 | length of all this 1
//
// Version 0.3 gets packets without it; see WithoutAnnex. Later versions may add parts before the length.
const (
	annexHistory = 1 << iota
	annexScore
)

// annexGuard is no valid time. So if a peer has just restarted as version 0.3, it drops the packet instead of misreading it.
const annexGuard uint64 = math.MaxUint64

// hasAnnex reports whether attributes need an annex.
func (a *Attributes) hasAnnex() bool { return a.History != nil || a.Scored }

// DropAnnex removes the attributes that the annex has.
func (a *Attributes) DropAnnex() { a.History, a.Score, a.Scored = nil, 0, false }

func (a *Attributes) appendAnnex(dst []byte) []byte {
	start := len(dst)
	dst = append(le.AppendUint64(dst, annexGuard), bit(a.History != nil, annexHistory)|bit(a.Scored, annexScore))
	if a.History != nil {
		dst = a.History.Append(dst)
	}
	if a.Scored {
		dst = le.AppendUint64(dst, math.Float64bits(a.Score))
	}
	return append(dst, byte(len(dst)+1-start))
}

// cutAnnex reads the annex from the end of a packet.
func (r *reader) cutAnnex(a *Attributes) {
	end := len(r.rest)
	if end == 0 || r.rest[end-1] == 0 || int(r.rest[end-1]) > end {
		r.fail(errShort)
		return
	}
	start := end - int(r.rest[end-1])
	annex := reader{rest: r.rest[start : end-1]}
	r.rest = r.rest[:start]
	_, parts := annex.uint64(), annex.uint8()
	if parts&annexHistory != 0 {
		var err error
		a.History, err = ReadHistory(annex.bytes(HistorySize))
		annex.fail(err)
	}
	if a.Scored = parts&annexScore != 0; a.Scored {
		if a.Score = math.Float64frombits(annex.uint64()); math.IsNaN(a.Score) {
			annex.fail(errors.New("a score that is not a number"))
		}
	}
	r.fail(annex.err)
}

// WithoutAnnex returns a message as version 0.3 can read it. differs is false if that can read m itself.
func WithoutAnnex(m Message) (plain Message, differs bool) {
	p := m.pack()
	if p.attributes == nil || !p.attributes.hasAnnex() {
		return m, false
	}
	p.attributes = new(*p.attributes)
	p.attributes.DropAnnex()
	return p, true
}

func (p packet) pack() packet { return p }
