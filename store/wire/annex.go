package wire

import (
	"errors"
	"math"
)

// The annex of a packet has the attributes that few jobs have. It ends the packet, and a flag of the attributes
// announces it:
//
//	annexGuard 8 | parts 1 | history | score 8 | length of all this 1
//
// Later versions may add parts before the length.
const (
	annexHistory = 1 << iota
	annexScore
)

// annexGuard begins each annex. Readers skip it.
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
