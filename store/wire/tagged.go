package wire

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/jobid"
)

// New data of a message goes into its tagged fields. They follow the packet, and the top bit of the kind says so:
//
//	packet | fields | length of the fields 4
//	field: tag 1 | length, a varint | value
//
// A reader skips the tags that it does not know, so a field can be added at any time. A message must be safe without a field
// that the previous release does not know.

// Tagged is the bit of a Kind that says that fields follow the packet.
const Tagged Kind = 1 << 7

// Bare returns a kind without the bit Tagged.
func (k Kind) Bare() Kind { return k &^ Tagged }

// tag names a field. The numbers are part of the protocol. Each has one meaning in all messages, and is never used again.
type tag uint8

const (
	tagProvisional  tag = 1 + iota // ReplJob.Provisional
	tagRecall                      // Dropped.Recall
	tagCutoff                      // Dropped.Cutoff
	tagReconfirm                   // Claim.Reconfirm
	tagInDoubt                     // Holding.InDoubt
	tagHasCopy                     // Holding.HasCopy
	tagRepl                        // Holding.Repl
	tagNode                        // Coverage.Node
	tagStartID                     // Coverage.StartID
	tagStopped                     // Coverage.Stopped
	tagTakenOver                   // one of Coverage.TakenOver
	tagScarce                      // one of Coverage.Scarce
	tagOmitted                     // Coverage.Omitted
	tagErasure                     // one of Erase.Jobs
	tagDone                        // Erase.Done
	tagMimicsExpiry                // Attributes.Expired is false in spite of the reason
	tagCopies                      // Coverage.Copies
	tagByMajority                  // Coverage.ByMajority
	tagEnded                       // one of Coverage.Ended
	tagCounted                     // one of Coverage.Counted
)

const (
	tagSkipCount     tag = 30 + iota // Schedule.Skips.Count
	tagSkipAt                        // Schedule.Skips.At
	tagSkipCause                     // Schedule.Skips.Cause
	tagSkipJob                       // Schedule.Skips.Job
	tagJobDead                       // Holding.Dead
	tagJobAge                        // Holding.Age
	tagReplaces                      // Claim.Replaces
	tagDisplaces                     // one of Claim.Displaces
	tagPredecessor                   // one of Claimed.Predecessors
	tagRefusedNumber                 // Refused.Number
)

// tagged has encoded fields. A field whose value is 0 or false is left out.
type tagged []byte

// withFlag adds a field without a value.
func (f tagged) withFlag(t tag, on bool) tagged {
	if !on {
		return f
	}
	return append(f, byte(t), 0)
}

// withNumber adds a field whose value is a varint.
func (f tagged) withNumber(t tag, n uint64) tagged {
	if n == 0 {
		return f
	}
	var value [binary.MaxVarintLen64]byte
	size := binary.PutUvarint(value[:], n)
	return append(append(f, byte(t), byte(size)), value[:size]...)
}

// withBytes adds a field with any value.
func (f tagged) withBytes(t tag, value []byte) tagged {
	return append(binary.AppendUvarint(append(f, byte(t)), uint64(len(value))), value...)
}

// withID adds a field whose value is the ID of a job.
func (f tagged) withID(t tag, id jobid.ID) tagged {
	if id.IsZero() {
		return f
	}
	return f.withBytes(t, id[:])
}

// cut returns the first field and the others. ok is false if that field is cut off.
func (f tagged) cut() (t tag, value []byte, rest tagged, ok bool) {
	size, n := binary.Uvarint(f[1:])
	if n <= 0 || size > uint64(len(f)-1-n) {
		return 0, nil, nil, false
	}
	end := 1 + n + int(size)
	return tag(f[0]), f[1+n : end], f[end:], true
}

// find returns the value of a field, which may be empty. It is nil if there is no such field.
func (f tagged) find(wanted tag) []byte {
	for len(f) > 0 {
		t, value, rest, _ := f.cut()
		if t == wanted {
			return value
		}
		f = rest
	}
	return nil
}

// all returns the values of a field that may be repeated, up to a limit. It leaves out those of another size.
func (f tagged) all(wanted tag, size, limit int) (values [][]byte) {
	for len(f) > 0 && len(values) < limit {
		t, value, rest, _ := f.cut()
		if t == wanted && len(value) == size {
			values = append(values, value)
		}
		f = rest
	}
	return values
}

func (f tagged) flag(t tag) bool {
	return len(f) > 0 && f.find(t) != nil
}

// number returns the value of a field, but at most limit. It is 0 if there is none.
func (f tagged) number(t tag, limit uint64) uint64 {
	n, _ := binary.Uvarint(f.find(t))
	return min(n, limit)
}

// id returns the value of a field. It is zero if there is none, or if that is no ID.
func (f tagged) id(t tag) jobid.ID {
	if value := f.find(t); len(value) == len(jobid.ID{}) {
		return jobid.ID(value)
	}
	return jobid.ID{}
}

// appendTo appends the fields to their packet.
func (f tagged) appendTo(dst []byte) []byte {
	return le.AppendUint32(append(dst, f...), uint32(len(f)))
}

// cutTagged splits a message with the bit Tagged.
func cutTagged(src []byte) (packet []byte, fields tagged, ok bool) {
	end := len(src) - 4
	if end < 0 || uint64(le.Uint32(src[end:])) > uint64(end) {
		return nil, nil, false
	}
	start := end - int(le.Uint32(src[end:]))
	fields = src[start:end]
	for rest := fields; len(rest) > 0; {
		if _, _, rest, ok = rest.cut(); !ok {
			return nil, nil, false
		}
	}
	return src[:start], fields, true
}
