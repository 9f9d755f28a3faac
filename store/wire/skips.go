package wire

import (
	"cmp"
	"math"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// Skips says which runs of a schedule have added no job.
type Skips struct {
	Count uint32      // it stops at the largest value
	Cause SkipCause   // of the last one
	At    unit.Millis // the time of the last one, in milliseconds of the system's clock
	Job   jobid.ID    // the job that had its UNIQUE key; zeros for other causes
}

// SkipCause is why a run has added no job. The numbers are part of the protocol and of the AOF. A later version may have more.
type SkipCause uint8

// The causes.
const (
	SkipError   SkipCause = iota // none of the others
	SkipUnique                   // an earlier job has the key
	SkipDeadJob                  // that job is dead
	SkipMaxLen
	SkipQuota
	SkipPause
	SkipMemory
	SkipDisk
	SkipCopies
	SkipSettings // those of the queue refuse the job
	SkipMissed   // no node has tried it in time
)

var skipCauses = [...]string{
	SkipError: "error", SkipUnique: "unique", SkipDeadJob: "dead-job", SkipMaxLen: "maxlen", SkipQuota: "quota", SkipPause: "pause",
	SkipMemory: "memory", SkipDisk: "disk", SkipCopies: "copies", SkipSettings: "settings", SkipMissed: "missed",
}

// String returns the name of a cause for clients.
func (c SkipCause) String() string {
	if int(c) >= len(skipCauses) {
		c = SkipError
	}
	return skipCauses[c]
}

// Later returns the one of two records that has more runs. The result does not depend on their order.
func (s Skips) Later(o Skips) Skips {
	if cmp.Or(cmp.Compare(o.Count, s.Count), cmp.Compare(o.At, s.At), cmp.Compare(o.Cause, s.Cause), jobid.Compare(o.Job, s.Job)) > 0 {
		return o
	}
	return s
}

// SkipsSize is the size of Skips in the AOF, in bytes.
const SkipsSize = 4 + 1 + 8 + len(jobid.ID{})

// Append appends the encoding for the AOF: count 4 | cause 1 | at 8 | job 24.
func (s Skips) Append(dst []byte) []byte {
	dst = append(le.AppendUint32(dst, s.Count), byte(s.Cause))
	return append(le.AppendUint64(dst, uint64(s.At)), s.Job[:]...)
}

// ReadSkips reads what Append wrote.
func ReadSkips(src []byte) (Skips, error) {
	if len(src) < SkipsSize {
		return Skips{}, Corrupt("skipped runs in %d bytes", len(src))
	}
	s := Skips{Count: le.Uint32(src), Cause: SkipCause(src[4]), At: unit.Millis(le.Uint64(src[5:])), Job: jobid.ID(src[13:])}
	if !ValidTime(s.At) {
		return Skips{}, Corrupt("a run that was skipped at %d", s.At)
	}
	return s, nil
}

func (f tagged) withSkips(s Skips) tagged {
	f = f.withNumber(tagSkipCount, uint64(s.Count)).withNumber(tagSkipAt, uint64(s.At))
	return f.withNumber(tagSkipCause, uint64(s.Cause)).withID(tagSkipJob, s.Job)
}

func (f tagged) skips() Skips {
	s := Skips{
		Count: uint32(f.number(tagSkipCount, math.MaxUint32)), Cause: SkipCause(f.number(tagSkipCause, math.MaxUint8)),
		At: unit.Millis(f.number(tagSkipAt, math.MaxInt64)), Job: f.id(tagSkipJob),
	}
	if s.Count == 0 || !ValidTime(s.At) {
		return Skips{}
	}
	return s
}
