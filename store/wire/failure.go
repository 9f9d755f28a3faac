package wire

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// Limits of the texts of a failure, in bytes.
const (
	MaxTrace  = 8 << 10 // a whole reason
	MaxReason = 512     // its beginning, which is all that Attributes have
	MaxWorker = 255
)

// CutText returns at most limit bytes of a text, and splits no character.
func CutText[T string | []byte](text T, limit int) T {
	if len(text) <= limit {
		return text
	}
	end := limit
	for end > limit-utf8.UTFMax+1 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

// FirstLine returns the first line of a reason. That names the error, and the other lines are its trace.
func FirstLine(reason []byte) []byte {
	line, _, several := bytes.Cut(reason, []byte("\n"))
	if several {
		return bytes.TrimSuffix(line, []byte("\r"))
	}
	return line
}

// IsTraceOf reports whether the reason in Attributes is the beginning of a trace, or the first line of that. The two arrive separately,
// so they may be of different failures.
func IsTraceOf(trace, reason []byte) bool {
	beginning := CutText(trace, MaxReason)
	return len(reason) > 0 && (bytes.Equal(beginning, reason) || bytes.Equal(FirstLine(beginning), reason))
}

// ExpiredReason is the reason of a job that ONEXPIRE dead has kept.
const ExpiredReason = "expired"

// Loss is a set of texts of a failure for which a node had no memory. The bits are part of the protocol and of the AOF.
type Loss uint8

// The texts.
const (
	LostTrace  Loss = 1 << iota // the lines of the reason after the first, or some of them
	LostError                   // its first line
	LostWorker                  // the name of the worker

	lostAll = LostTrace | LostError | LostWorker
)

var lossNames = [...]string{"trace", "error", "worker"}

// String returns the names of the texts, separated by commas.
func (l Loss) String() string {
	var names []string
	for i, name := range lossNames {
		if l>>i&1 != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// ParseLoss is the reverse of String. It ignores unknown names.
func ParseLoss(text string) (l Loss) {
	for name := range strings.SplitSeq(text, ",") {
		if i := slices.Index(lossNames[:], name); i >= 0 {
			l |= 1 << i
		}
	}
	return l
}

// Failure describes the last failure of a job, if that had a reason or was a crash: the end of the connection that held the job.
type Failure struct {
	At      unit.Millis // the cluster's time in milliseconds. The later of two failures counts
	Worker  string      // "": not known
	Trace   []byte      // the whole reason, if Attributes have only its beginning or ExpiredReason
	Lost    Loss
	Crashed bool   // this failure was a crash
	Crashes uint16 // of all deliveries since the job was added or put back
	Kicks   uint32 // how often it had been put back by then
}

// FailureFixed is the size of the encoding of a Failure without its texts.
const FailureFixed = 8 + 4 + 2 + 1 + 4 + 4

// Size returns the size of the encoding.
func (f *Failure) Size() int { return FailureFixed + len(f.Worker) + len(f.Trace) }

// The flags of a Failure are encodedCrashed, and above it the Loss, which is 0 in the data of version 0.5.
const (
	encodedCrashed   = 1
	encodedLossShift = 1
)

// Append appends the encoding: at 8 | kicks 4 | crashes 2 | flags 1 | worker and trace, each with length 4. Later versions may add more.
func (f *Failure) Append(dst []byte) []byte {
	dst = le.AppendUint16(le.AppendUint32(le.AppendUint64(dst, uint64(f.At)), f.Kicks), f.Crashes)
	flags := bit(f.Crashed, encodedCrashed) | uint8(f.Lost)<<encodedLossShift
	return appendSized(appendSized(append(dst, flags), []byte(f.Worker)), f.Trace)
}

// ReadFailure reads what Append has written. The trace aliases src.
func ReadFailure(src []byte) (*Failure, error) {
	r := reader{rest: src}
	f := r.failure()
	if r.err != nil {
		return nil, Corrupt("the last failure of a job: %s", r.err)
	}
	return f, nil
}

func (r *reader) failure() *Failure {
	f := &Failure{At: r.time(), Kicks: r.uint32(), Crashes: r.uint16()}
	flags := r.uint8()
	f.Crashed = flags&encodedCrashed != 0
	f.Lost = Loss(flags>>encodedLossShift) & lostAll
	f.Worker = r.worker()
	f.Trace = r.bytes(r.uint32())
	if len(f.Trace) > MaxTrace {
		r.fail(errors.New("a reason beyond its limit"))
	}
	return f
}

func (r *reader) worker() string {
	name := r.bytes(r.uint32())
	if len(name) > MaxWorker {
		r.fail(errors.New("the name of a worker beyond its limit"))
	}
	return string(name)
}

// LastFailure brings a holder the last failure of a job. It has no answer.
type LastFailure struct {
	ID jobid.ID
	Failure
}

func (m *LastFailure) pack() packet {
	return packet{kind: KindFailure, id: m.ID, name: m.Failure.Append(nil)}
}
