package model

import (
	"cmp"
	"math"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Job is a view of a job. Its memory belongs to the store and is valid only during the call that passed it.
type Job struct {
	ID           jobid.ID
	Queue        string
	Body         []byte
	State        State
	Repl         uint16
	DefaultRepl  bool // see Spec
	Nacks        uint16
	Redeliveries uint16           // deliveries after the first, as far as known
	Delay        uint32           // seconds
	Retry        uint32           // seconds
	Created      unit.Nanos       // nanoseconds since the epoch
	Expires      unit.Millis      // milliseconds since the epoch
	NextQueue    unit.Millis      // milliseconds: when the job enters its queue (again); 0: never
	DeliverySeq  uint8            // the number of its latest delivery here, modulo 16
	Token        int64            // of a delivery, if the consumer wants one; see table/tokens.go
	Attributes   *wire.Attributes // nil: the job has none
	Failure      *wire.Failure    // the last one; nil: none had a reason or was a crash
	Key          string           // only in the view of Get; "": it has none
	End          *wire.End        // of a finished job
	Holders      nodeset.Set      // nodes that may hold the job
	Confirmed    nodeset.Set      // of these: in WaitRepl those that said that they hold it, in Acked those that know of the acknowledgement
}

// Requeue returns when the job enters its queue (again), 0 for never. The holders of a queued job ask each other once
// in each retry period whether it is still queued: then it is the next time at which they do. For other jobs, it is in the past
// between the end of a delay or a lease and the run of its timer.
func (j *Job) Requeue(now unit.Millis) unit.Millis {
	if j.State != Queued {
		return j.NextQueue
	}
	return NextPeriod(j.NextQueue, j.Retry, now)
}

// NextPeriod returns the first time after now that is a number of retry periods after qtime.
func NextPeriod(qtime unit.Millis, retry uint32, now unit.Millis) unit.Millis {
	if qtime == 0 || qtime > now || retry == 0 {
		return qtime
	}
	period := unit.Millis(retry) * 1000
	return qtime + ((now-qtime)/period+1)*period
}

// MaxTime is later than any time of a job, in milliseconds.
const MaxTime = wire.MaxTime

// Records have these values as numbers.
var _ [record.MaxState][record.MaxPause][record.MaxSide]bool = [Dead][PauseIn | PauseOut][Right]bool{}

// The replicated table has a purge time for each class.
var _ [settings.NumClasses]int = [NumJobClasses]int{}

// Forever is the TTL of a job that never expires, in seconds: 136 years.
const Forever = math.MaxUint32

// ToWire returns the job as messages carry it. The TTL is relative to now, so the clocks of the nodes need not agree.
func (j *Job) ToWire(now unit.Millis) wire.Job {
	return wire.Job{
		Queue: j.Queue, Body: j.Body, Created: j.Created, Pushed: j.pushed(), TTLLeft: max(1, j.Expires-now), Delay: j.Delay,
		Retry: j.Retry, Repl: j.Repl, DefaultRepl: j.DefaultRepl,
	}
}

// pushed returns when an element was pushed, in milliseconds. It is 0 for a job that expires.
func (j *Job) pushed() unit.Millis {
	if at := j.Expires - Forever*1000; at >= j.Created.Millis() {
		return at
	}
	return 0
}

// Priority returns the priority of the job.
func (j *Job) Priority() uint32 {
	if j.Attributes == nil {
		return wire.DefaultPriority
	}
	return j.Attributes.Priority
}

// Kicks returns how often the job was put back after it had died.
func (j *Job) Kicks() uint32 {
	if j.Attributes == nil {
		return 0
	}
	return j.Attributes.Generation / 2
}

// Reason returns why a job failed last, in up to wire.MaxReason bytes. It is empty if nobody has said.
func (j *Job) Reason() []byte {
	if j.Attributes == nil {
		return nil
	}
	return j.Attributes.Reason
}

// LatestEvent returns when the job has ended, died, last failed or else was added, in milliseconds.
func (j *Job) LatestEvent() unit.Millis {
	switch {
	case j.End != nil:
		return j.End.At
	case j.Attributes != nil && j.Attributes.DiedAt != 0:
		return j.Attributes.DiedAt
	case j.Failure != nil && j.Failure.At != 0:
		return j.Failure.At
	}
	return j.Created.Millis()
}

// Place returns the place of a queued job in the order of delivery.
func (j *Job) Place() Place {
	p := Place{wire.DefaultPriority, j.Created, j.ID}
	if j.Attributes != nil {
		p.Priority = j.Attributes.Priority
		p.Created = j.Created + j.Attributes.Yield.Distance()
	}
	return p
}

// Crashes returns how often the job has lost its worker since it was added or put back.
func (j *Job) Crashes() uint16 {
	if j.Failure == nil || j.Failure.Kicks != j.Kicks() {
		return 0
	}
	return j.Failure.Crashes
}

// WholeReason returns the reason with its trace, if that is known.
func (j *Job) WholeReason() []byte {
	if j.Failure != nil && !j.hasExpired() && wire.IsTraceOf(j.Failure.Trace, j.Reason()) {
		return j.Failure.Trace
	}
	return j.Reason()
}

// LastError returns the whole reason that a job had before its expiry replaced that. It is empty for other jobs.
func (j *Job) LastError() []byte {
	if j.Failure == nil || !j.hasExpired() {
		return nil
	}
	return j.Failure.Trace
}

func (j *Job) hasExpired() bool { return j.Attributes != nil && j.Attributes.Expired }

// Place is where a job is in an order of its queue.
type Place struct {
	Priority uint32 // 0 in the order of the dead jobs
	Created  unit.Nanos
	ID       jobid.ID
}

// Compare returns a negative number if a comes before b.
func (a Place) Compare(b Place) int {
	return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.Created, b.Created), jobid.Compare(a.ID, b.ID))
}
