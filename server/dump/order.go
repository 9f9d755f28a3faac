package dump

import (
	"math"

	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/wire"
)

// Place returns what orders the jobs of a queue that have the same priority, in nanoseconds.
func (r *Record) Place() int64 { return r.Created + wire.Yield(r.Yield).Distance() }

// AddMirror is AddNumber for what MirroredPlace reads. first is the earliest Place of the saved elements of a list, and behind is how
// many of them follow the element of this line.
func AddMirror(line []byte, first, behind int64) []byte {
	return AddNumber(AddNumber(line, "at", max(1, first/1e6)), "records", behind)
}

// MirroredPlace returns the Place of an element in a list whose tail is at the other end, or 0 if the record does not say. The saved
// elements keep their order from left to right there, in whatever order and in however many runs they arrive.
func (r *Record) MirroredPlace() int64 {
	if r.At == 0 || r.At > (math.MaxInt64-r.Records)/1e6 {
		return 0
	}
	return r.At*1e6 + r.Records
}

// Sequence names the jobs that must not overtake each other in an import. After one of them is refused, the later ones are, too.
type Sequence struct{ Queue, Group string }

// HeldBack follows the error of a refused job, to make the error for the later jobs of its Sequence.
const HeldBack = "; that refused an earlier job of the same list or group, which must not be overtaken"

// Sequence returns the sequence of a job, if it has one. isOrdered reports whether the queue with a full name is ORDERED.
func (r *Record) Sequence(isOrdered func(queue []byte) bool) (_ Sequence, ok bool) {
	if r.State == Dead || r.Kind == jobkind.Member {
		return Sequence{}, false
	}
	name := r.StoreName()
	if r.Kind == jobkind.Plain && len(r.Group) == 0 && !isOrdered(name) {
		return Sequence{}, false
	}
	return Sequence{Queue: string(name), Group: string(r.Group)}, true
}
