package wire

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Fate says why a job has ended. The numbers are part of the protocol and of the AOF.
type Fate uint8

// The fates.
const (
	Acknowledged Fate = iota
	Deleted
	Expired
	Failed // acknowledged as a failure; it has an encoding of its own
	numFates
)

// String returns the name of a fate for clients.
func (f Fate) String() string { return [numFates]string{"done", "deleted", "expired", "failed"}[f] }

// ByConsumer reports whether ACKJOB has ended the job.
func (f Fate) ByConsumer() bool { return f == Acknowledged || f == Failed }

// MaxResult is the maximum length of the result of ACKJOB, in bytes.
const MaxResult = 1 << 20

// End says how and when a job has ended. Only jobs with KEEP, a result or the fate Failed have one.
type End struct {
	Fate   Fate
	At     unit.Millis // milliseconds since the epoch, by the clock of the node where it ended
	Left   unit.Millis // milliseconds for which the job is still kept; 0: not known
	Result []byte      // nil: there is none. With the fate Failed, it is the reason
	Worker string      // only with the fate Failed
}

// Precedes reports whether e counts instead of other, if a job has ended in two ways. All nodes decide alike.
func (e *End) Precedes(other *End) bool {
	return cmp.Or(cmp.Compare(e.rank(), other.rank()), cmp.Compare(e.At, other.At), bytes.Compare(e.Result, other.Result)) < 0
}

// rank orders the ways to end: done with a result, failed, done, deleted, expired. A failure precedes a plain acknowledgement, which
// may be what version 0.3 has stored for it.
func (e *End) rank() int {
	switch {
	case e.Fate == Failed:
		return -1
	case e.Result != nil:
		return -2
	}
	return int(e.Fate)
}

// The encoding of an end. It follows the text of a packet, so the text of a packet with an end begins
// with endText. In FINISHED, the key of the group follows.
//
//	fate 1 | has a result 1 | at 8 | left 8 | result length 4 | result
//
// Version 0.3 rejects the fate Failed, but ignores further bytes. So a failure is an acknowledgement without a result, and then:
//
//	Failed 1 | reason length 4 | reason | worker length 4 | worker
const endText = "-"

func (e *End) append(dst []byte) []byte {
	if e.Fate == Failed {
		plain := End{At: e.At, Left: e.Left}
		return appendSized(appendSized(append(plain.append(dst), byte(Failed)), e.Result), []byte(e.Worker))
	}
	dst = le.AppendUint64(le.AppendUint64(append(dst, byte(e.Fate), bit(e.Result != nil, 1)), uint64(e.At)), uint64(e.Left))
	return append(le.AppendUint32(dst, uint32(len(e.Result))), e.Result...)
}

func (r *reader) end() *End {
	e := &End{Fate: Fate(r.uint8())}
	hasResult := r.uint8() != 0
	e.At = r.time()
	e.Left = r.time()
	e.Result = r.bytes(r.uint32())
	if hasResult && e.Result == nil {
		e.Result = []byte{}
	}
	known := e.Fate < Failed
	limit := MaxResult
	if len(r.rest) > 0 && Fate(r.rest[0]) == Failed {
		e.Fate = Fate(r.uint8())
		e.Result = r.bytes(r.uint32())
		limit = MaxTrace
		if len(r.rest) > 0 {
			e.Worker = r.worker()
		}
	}
	if !known || len(e.Result) > limit {
		r.fail(fmt.Errorf("the fate %d with a result of %d bytes", e.Fate, len(e.Result)))
	}
	return e
}

// mayEnd reports whether the packet may have an End.
func (p *packet) mayEnd() bool {
	return p.kind == KindSetAck || p.kind == KindEnded || p.kind == KindFinished
}

var errNoEnd = errors.New("it does not say how the job ended")

// Finished asks the receiver to keep a job that has ended. It has no answer. The AOF has the same encoding.
type Finished struct {
	ID         jobid.ID
	Job        Job // without deadlines, so an endless job may have a HeadStart too
	Counts     Counts
	Attributes *Attributes
	Key        string
	Holders    nodeset.Set // the nodes that should keep it
	End        End
	FixedRepl  bool // Job.Repl does not grow with the default. It is false in the data of version 0.5
}

// finishedFixedRepl is a flag besides those of a packet with a job.
const finishedFixedRepl = 1 << 3

// Added returns when the job was added to its queue, in nanoseconds. That is after Created if it was placed in front of older jobs.
func (m *Finished) Added() unit.Nanos { return m.Job.Created + m.Job.HeadStart }

func (m *Finished) pack() packet {
	return packet{
		kind: KindFinished, id: m.ID, job: &m.Job, counts: m.Counts, attributes: m.Attributes, name: []byte(m.Key), holders: m.Holders,
		end: &m.End, text: string(m.Attributes.Group), headStart: m.Job.HeadStart, flags: bit(m.FixedRepl, finishedFixedRepl),
	}
}

func (p *packet) finished() *Finished {
	p.job.HeadStart = p.headStart
	return &Finished{
		ID: p.id, Job: *p.job, Counts: p.counts, Attributes: p.attributes, Key: string(p.name), Holders: p.holders, End: *p.end,
		FixedRepl: p.has(finishedFixedRepl),
	}
}
