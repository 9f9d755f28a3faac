package wire

import (
	"errors"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
)

// COMMAND asks a node to change the jobs that it owns, for a client of the sender. Its first byte says whether it is a question, an
// answer or a LeaseCheck. Bytes at its end are ignored.
const (
	commandQuestion = 1 + iota
	commandAnswer
	commandLeaseCheck
)

// Op says what a Command does to each job. The numbers are part of the protocol.
type Op uint8

// The operations.
const (
	OpAck Op = iota
	OpFastAck
	OpNack
	OpBury
	OpWorking
	OpKick
	OpEnqueue
	OpDequeue
	OpPromote
	OpDiscard
	OpLook // changes nothing, and says what OpAck would return
	numOps
)

// Command is a command of a client, without its jobs.
type Command struct {
	Op       Op
	Delay    int64  // of NACK, in seconds; negative: as the back-off says
	Free     bool   // NACK counts no failure
	Group    bool   // NACK lets the group rest
	Yield    bool   // NACK gives up the place of the job
	Crashed  bool   // the connection that held the job has ended, and no client has sent this NACK
	Undone   bool   // as Crashed, but the job is not to blame, so the delivery does not count
	Worker   string // who reports a reason, or has crashed; up to MaxWorker bytes
	Failed   bool   // ACKJOB reports a failure, and Text is its reason
	Priority uint32 // of PROMOTE
	Text     []byte // the reason of NACK and BURY, the result of ACKJOB, or the progress of WORKING; nil: there is none
	Body     []byte // NACK or WORKING gives the job this one; nil: it keeps its body
	TTL      uint32 // NACK lets the job live at least so many seconds from now

	Unfinished bool        // DELJOB spares jobs that have ended
	SentAt     unit.Millis // the cluster's time when the client's node began to look for the owner; 0: it has not, or there is no Body
}

// HasReason reports whether Text says why jobs have failed.
func (c *Command) HasReason() bool { return c.RecordsText() && (c.Op != OpAck || c.Failed) }

// RecordsText reports whether the command has a Text that may go into the AOF.
func (c *Command) RecordsText() bool { return c.Text != nil && c.Op != OpWorking }

// Trace returns the reason of the command if it is longer than MaxReason, and otherwise nil.
func (c *Command) Trace() []byte {
	if len(c.Text) <= MaxReason || !c.HasReason() {
		return nil
	}
	return c.Text
}

// Target is a job that a command names, and says which delivery the client means.
type Target struct {
	ID    jobid.ID
	Token int64 // 0: the client has named none

	// Without a token, the client means the latest delivery over its connection. Only the node that made it knows its number.
	Seq    uint8
	HasSeq bool
	Lapsed bool // that node has said that the lease has run out

	HasCopy bool // the client's node is a holder
}

// Request is the question.
type Request struct {
	Round uint64 // the answer repeats it; 0: the request is for the client's own node
	Command
	TakeOver bool // no node owns the jobs, so the receiver does from now on
	Describe bool // the answer shall have Details
	Jobs     []Target
}

// Claimant says how much a node has to do with a job.
type Claimant uint8

// The values of Claimant.
const (
	Stranger Claimant = iota // it does not know the job
	Holder                   // it has a copy, and has changed nothing
	Owner                    // it has run the command
)

// Result is what a node says about one Target.
type Result struct {
	Role   Claimant
	Value  uint32 // of an owner: 1 if the job has changed, or the lease of WORKING
	Lapsed bool   // see Target

	// Of a holder.
	Generation uint32
	Number     uint32 // of the latest announcement
	Serves     bool   // it is the leader, and the job belongs there
	Expects    bool   // it takes the job to be at a node that answers
	Unfit      bool   // it leaves the cluster, is short of memory, or lacks the latest body
}

// Results is the answer to a Request.
type Results struct {
	Round uint64
	Jobs  []Result // in the order of the question; those from an error on are missing
	Error string   // the reply for the client

	// Details has one element for each job of a request with Describe, also after an error.
	Details []Detail
}

// Detail is what a node can tell those who only read about a job.
type Detail struct {
	Known bool // the node knows Queue, if only because the job's key is still taken
	Queue string

	Shown  bool   // the node can show the job; otherwise the fields below are zero
	Size   uint32 // of the job's texts, in bytes
	Reason []byte
	Unfit  bool // the node leaves the cluster, or is short of memory

	HasFailed bool // if the job is delayed, it waits for a retry

	// The fields of a model.ReplicaStatus.
	State              uint8
	Own, Serves        bool
	Generation, Number uint32
}

// Append appends the encoding: 1 | round 8 | op 1 | flags 1 | delay 8 | priority 4 | text, with length 4 | jobs 4, each with
// id 24 | token 8 | seq 1 | flags 1. Then follow TTL 4 | flags 1 | body and worker, each with length 4 | flags 1 | sent at 8, as far as they are not 0.
func (m *Request) Append(dst []byte) []byte {
	dst = append(le.AppendUint64(append(dst, commandQuestion), m.Round), byte(m.Op), flagsOf(m.TakeOver, m.Free, m.Group, m.Text != nil, m.Failed, m.Yield, m.Crashed, m.Undone))
	dst = appendSized(le.AppendUint32(le.AppendUint64(dst, uint64(m.Delay)), m.Priority), m.Text)
	dst = le.AppendUint32(dst, uint32(len(m.Jobs)))
	for i := range m.Jobs {
		t := &m.Jobs[i]
		dst = append(le.AppendUint64(append(dst, t.ID[:]...), uint64(t.Token)), t.Seq, flagsOf(t.HasSeq, t.Lapsed, t.HasCopy))
	}
	dst = appendSized(appendSized(append(le.AppendUint32(dst, m.TTL), flagsOf(m.Body != nil, m.Unfinished, m.SentAt != 0)), m.Body), []byte(m.Worker))
	if m.Describe || m.SentAt != 0 {
		dst = append(dst, flagsOf(m.Describe))
	}
	if m.SentAt != 0 {
		dst = le.AppendUint64(dst, uint64(m.SentAt))
	}
	return dst
}

// Append appends the encoding: 2 | round 8 | error, with length 4 | jobs 4, each with role 1 | flags 1 | value 4 | generation 4 | number 4.
// If there are any, details 4 follow, each with flags 1 | state 1 | generation 4 | number 4 | size 4 | queue and reason, each with length 4.
func (m *Results) Append(dst []byte) []byte {
	dst = appendSized(le.AppendUint64(append(dst, commandAnswer), m.Round), []byte(m.Error))
	dst = le.AppendUint32(dst, uint32(len(m.Jobs)))
	for _, r := range m.Jobs {
		dst = le.AppendUint32(append(dst, byte(r.Role), flagsOf(r.Lapsed, r.Serves, r.Expects, r.Unfit)), r.Value)
		dst = le.AppendUint32(le.AppendUint32(dst, r.Generation), r.Number)
	}
	if len(m.Details) > 0 {
		dst = le.AppendUint32(dst, uint32(len(m.Details)))
	}
	for _, d := range m.Details {
		dst = append(dst, flagsOf(d.Known, d.Shown, d.Unfit, d.Own, d.Serves, d.HasFailed), d.State)
		dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, d.Generation), d.Number), d.Size)
		dst = appendSized(appendSized(dst, []byte(d.Queue)), d.Reason)
	}
	return dst
}

// DecodeCommand returns the question or the answer in a COMMAND.
func DecodeCommand(b []byte) (question *Request, answer *Results, err error) {
	r := reader{rest: b}
	switch r.uint8() {
	case commandQuestion:
		question = r.request()
	case commandAnswer:
		answer = r.results()
	default:
		r.fail(errors.New("neither a question nor an answer"))
	}
	if r.err != nil {
		return nil, nil, Corrupt("COMMAND: %s", r.err)
	}
	return question, answer, nil
}

// maxDelay is the longest DELAY of NACK, in seconds.
const maxDelay = 1<<32 - 1

func (r *reader) request() *Request {
	m := &Request{Round: r.uint64()}
	hasText := false
	m.Op = Op(r.uint8())
	r.unpackFlags(&m.TakeOver, &m.Free, &m.Group, &hasText, &m.Failed, &m.Yield, &m.Crashed, &m.Undone)
	m.Delay = int64(r.uint64())
	m.Priority = r.uint32()
	if text := r.bytes(r.uint32()); hasText {
		m.Text = append([]byte{}, text...)
	}
	for n := r.uint32(); n > 0 && r.err == nil; n-- {
		t := Target{ID: r.id(), Token: int64(r.uint64()), Seq: r.uint8()}
		r.unpackFlags(&t.HasSeq, &t.Lapsed, &t.HasCopy)
		m.Jobs = append(m.Jobs, t)
	}
	var hasBody, hasTime bool
	m.TTL = r.uint32()
	r.unpackFlags(&hasBody, &m.Unfinished, &hasTime)
	if body := r.bytes(r.uint32()); hasBody {
		m.Body = append([]byte{}, body...)
	}
	m.Worker = r.worker()
	if len(r.rest) > 0 {
		r.unpackFlags(&m.Describe)
	}
	if hasTime {
		m.SentAt = unit.Millis(r.uint64())
	}
	longProgress := m.Op == OpWorking && len(m.Text) > MaxProgress
	if m.Op >= numOps || m.Delay > maxDelay || len(m.Text) > MaxResult || longProgress {
		r.fail(errors.New("an unknown operation, or a value beyond its limit"))
	}
	return m
}

func (r *reader) results() *Results {
	m := &Results{Round: r.uint64(), Error: string(r.bytes(r.uint32()))}
	for n := r.uint32(); n > 0 && r.err == nil; n-- {
		job := Result{Role: Claimant(r.uint8())}
		r.unpackFlags(&job.Lapsed, &job.Serves, &job.Expects, &job.Unfit)
		job.Value = r.uint32()
		job.Generation = r.uint32()
		job.Number = r.uint32()
		m.Jobs = append(m.Jobs, job)
	}
	if len(r.rest) == 0 {
		return m
	}
	for n := r.uint32(); n > 0 && r.err == nil; n-- {
		var d Detail
		r.unpackFlags(&d.Known, &d.Shown, &d.Unfit, &d.Own, &d.Serves, &d.HasFailed)
		d.State = r.uint8()
		d.Generation = r.uint32()
		d.Number = r.uint32()
		d.Size = r.uint32()
		d.Queue = string(r.bytes(r.uint32()))
		d.Reason = append(d.Reason, r.bytes(r.uint32())...)
		m.Details = append(m.Details, d)
	}
	return m
}
