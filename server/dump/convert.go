package dump

import (
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/wire"
)

// SetJob resets r to a Job, or to a Result if j has ended. It shares memory with j, and copies times as they are.
// The caller converts clocks, and sets Kind, Due, Tail, UniqueLeft and the State of a Job, and Unique if j lacks its key.
func (r *Record) SetJob(j *store.Job, now int64) {
	*r = Record{
		Type: Job, Queue: r.Queue, ID: j.ID, Body: j.Body, Created: j.Created, Delay: j.Delay, Retry: j.Retry, Replicate: j.Repl,
		DefaultReplicate: j.DefaultRepl, Nacks: j.Nacks, Redeliveries: j.Redeliveries, Priority: j.Priority(), Kicks: j.Kicks(),
		Crashes: j.Crashes(), Reason: j.WholeReason(),
	}
	r.SetStoreName(j.Queue)
	if j.Key != "" {
		r.Unique = []byte(j.Key)
	}
	if j.Attributes != nil {
		r.setAttributes(j.Attributes)
	}
	if f := j.Failure; f != nil {
		r.FailedAt, r.Worker, r.Crashed = f.At, []byte(f.Worker), f.Crashed
	}
	if end := j.End; end != nil {
		r.Type, r.State, r.Result, r.EndedAt, r.KeepLeft = Result, end.Fate.String(), end.Result, end.At, max(1, end.Left)
		if end.Fate == wire.Failed {
			r.Worker = []byte(end.Worker)
		}
	} else if !jobkind.Endless(j.Expires - j.Created/1e6) {
		r.TTLLeft = max(1, j.Expires-now)
		if j.Attributes != nil && j.Attributes.Generation%2 == 1 {
			r.SetDeadLeft(now)
		}
	}
}

// SetDeadLeft sets KeepLeft to how much longer ONEXPIRE dead would keep a dead job. now is by the clock of DiedAt.
func (r *Record) SetDeadLeft(now int64) {
	if r.DiedAt != 0 && r.TTLLeft != 0 {
		r.KeepLeft = min(max(1, r.DiedAt+store.ExpiredKept-now), store.ExpiredKept)
	}
}

func (r *Record) setAttributes(a *wire.Attributes) {
	r.BackoffFirst, r.BackoffMax, r.MaxTries, r.Tries = a.BackoffFirst, a.BackoffMax, a.MaxTries, a.Tries
	r.Keep, r.DiedAt, r.Yield, r.Score, r.Group = a.Keep, a.DiedAt, uint64(a.Yield), a.Score, a.Group
	if h := a.History; h != nil {
		r.Tracked, r.History = true, [...]uint32{h.Delay, h.Deliveries, h.Timeouts, h.Nacks, h.Deaths, h.Kicks}
	}
}

// Attributes returns the attributes of a Job or Result, or nil if a Job needs none. They share memory with r.
func (r *Record) Attributes() *wire.Attributes {
	if !r.needsAttributes() {
		return nil
	}
	a := &wire.Attributes{
		Priority: r.Priority, BackoffFirst: r.BackoffFirst, BackoffMax: r.BackoffMax, Generation: 2 * r.Kicks, MaxTries: r.MaxTries,
		Tries: r.Tries, Scored: r.Kind == jobkind.Member, Score: r.Score, Reason: wire.CutText(r.Reason, wire.MaxReason), Keep: r.Keep,
		DiedAt: r.DiedAt, Yield: wire.Yield(r.Yield), Group: r.Group,
	}
	if r.State == Dead {
		a.Generation++
	}
	if h := r.History; r.Tracked {
		// The earliest valid time lets every change after the import count.
		a.History = &wire.History{ChangedAt: 1, Delay: h[0], Deliveries: h[1], Timeouts: h[2], Nacks: h[3], Deaths: h[4], Kicks: h[5]}
	}
	return a
}

func (r *Record) needsAttributes() bool {
	hasOptions := r.Priority != wire.DefaultPriority || r.BackoffFirst != 0 || r.MaxTries != 0 || r.Keep != 0 || len(r.Group) > 0
	hasPast := r.State == Dead || r.Kicks != 0 || r.Tries != 0 || r.Yield != 0 || len(r.Reason) > 0 || r.FailedAt != 0
	return hasOptions || hasPast || r.Tracked || r.Kind == jobkind.Member || r.Type == Result
}

// Failure returns the last failure of a job, or nil. It shares memory with r.
func (r *Record) Failure() *wire.Failure {
	if r.FailedAt == 0 {
		return nil
	}
	f := &wire.Failure{At: r.FailedAt, Worker: string(r.Worker), Crashed: r.Crashed, Crashes: r.Crashes, Kicks: r.Kicks}
	if len(r.Reason) > wire.MaxReason {
		f.Trace = r.Reason
	}
	return f
}
