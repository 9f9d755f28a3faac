package ownercall

import (
	"bytes"
	"slices"
	"time"

	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file runs the commands that change jobs: for clients of this node, and for those of others (COMMAND). call.go finds the owners.

// Calls runs the commands for jobs, and has the calls that wait for answers.
type Calls struct {
	*state
	shards *shards.Shards
}

// state is what Calls shares with the results of Through.
type state struct {
	clock       clock.Clock
	clusterTime func() int64 // in milliseconds
	waits       *clock.Waits
	peers       *peers.Peers
	rounds      *round.Table
	absence     *absence.Absence
	errorText   func(error) string

	returns    returns
	background background
}

// New returns the Calls of a node.
func New(c clock.Clock, clusterTime func() int64, w *clock.Waits, p *peers.Peers, rounds *round.Table, ss *shards.Shards, a *absence.Absence, errorText func(error) string) Calls {
	st := &state{clock: c, clusterTime: clusterTime, waits: w, peers: p, errorText: errorText, rounds: rounds, absence: a}
	st.returns.underWay = map[wire.Target]bool{}
	return Calls{st, ss}
}

// Through returns the Calls for the shards of a TxLock or a Replacement.
func (cs *Calls) Through(ss *shards.Shards) Calls { return Calls{cs.state, ss} }

// OwnersError is the error reply that another node has for a command.
type OwnersError string

func (call OwnersError) Error() string { return string(call) }

// Run runs a command for the jobs that this node owns, and returns their tally. If there are others, it returns a call for them,
// which has the tally from then on, and calls wake when it can go on. The call keeps no reference to the request.
func (cs *Calls) Run(o *wire.Request, wake func(), logged *shards.AOFPos) (t Tally, call *Call) {
	var rest []callJob
	k := 0
	t.Err = cs.runRequest(o, logged, func(r wire.Result, hint nodeset.Node) {
		k++
		if r.Role == wire.Owner {
			t.Sum += int(r.Value)
			return
		}
		j := callJob{Target: o.Jobs[k-1], next: hint}
		j.Lapsed = r.Lapsed
		j.HasCopy = r.Role == wire.Holder
		rest = append(rest, j)
	})
	if len(rest) == 0 || k < len(o.Jobs) {
		return t, nil
	}
	v := cs.peers.View()
	for i := range rest {
		if j := &rest[i]; j.next == nodeset.Self {
			j.next = cs.peers.CreatorOf(&j.ID, v.Available())
		}
	}
	call = &Call{Sum: t.Sum, missed: t.Err, calls: &Calls{cs.state, cs.shards.Plain()}, command: o.Command, jobs: rest}
	call.command.Text = bytes.Clone(o.Text)
	if o.Body != nil {
		call.command.Body = bytes.Clone(o.Body)
		call.command.SentAt = unit.Millis(cs.clusterTime())
	}
	call.setWake(wake)
	return t, call
}

// Delivered says that the leader has made the deliveries that the client means, as far as seq finds them. Call it before the first Step.
func (call *Call) Delivered(seq func(*jobid.ID) (uint8, bool)) {
	leader := call.calls.peers.View().Leader
	for i := range call.jobs {
		if j := &call.jobs[i]; j.Token == 0 && leader != nodeset.Self {
			if number, ok := seq(&j.ID); ok {
				j.Seq = number
				j.HasSeq = true
				j.Lapsed = false
				j.deliverer = leader
				j.next = leader
			}
		}
	}
}

// Finish blocks until the call is over. It must not be called in a TxLock.
func (call *Call) Finish(logged *shards.AOFPos) {
	woken := make(chan struct{}, 1)
	call.setWake(func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	})
	for !call.Step(logged) {
		clock.ReceiveBy(call.calls.waits.DeadlineIn(time.Duration(call.due-call.calls.clock.Now())*time.Millisecond), woken)
	}
}

// runRequest runs a request here, and calls note with the result of each job, under the lock of its shard. Neighbours in a shard share
// one change. An error that concerns only one job does not end it, so then each job has its result.
func (cs *Calls) runRequest(o *wire.Request, logged *shards.AOFPos, note func(r wire.Result, hint nodeset.Node)) error {
	var refused, kept error // why an owner cannot run it; such an error
	for jobs := o.Jobs; len(jobs) > 0; {
		sh := cs.shards.ByHash(jobs[0].ID.Hash())
		k := 1
		for k < min(len(jobs), shards.FetchBatch) && cs.shards.ByHash(jobs[k].ID.Hash()) == sh {
			k++
		}
		var failed error
		run := func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			for i := 1; i < k; i++ {
				s.Table.Expect(&jobs[i].ID)
			}
			for i := range jobs[:k] {
				r, hint, err := s.Run(now, o, &jobs[i], refused, fx)
				if err != nil && concernsOneJob(err) {
					kept = err
				} else {
					failed = err
					if err != nil {
						return
					}
				}
				r.Unfit = r.Unfit || r.Role == wire.Holder && cs.isUnfit()
				note(r, hint)
			}
		}
		need := shards.ForJobs(k)
		if o.RecordsText() || o.Body != nil || o.Crashed {
			need = spaceForTexts(&o.Command, k)
		}
		err := cs.shards.Apply(sh, need, logged, run)
		if err != nil && o.Trace() != nil { // a full disk costs only the trace
			o.Text = wire.CutText(o.Text, wire.MaxReason)
			continue
		}
		if err != nil {
			refused = err // that matters only if this node owns one of the jobs
			cs.shards.ApplyUnlogged(sh, run)
		}
		jobs = jobs[k:]
		if failed != nil {
			return failed
		}
	}
	return kept
}

func concernsOneJob(err error) bool { return err == model.ErrTooManyAcks || err == model.ErrWrongType }

// spaceForTexts returns what a command with a body, a result or a failure may write to the AOF. A trace cannot use the space that is kept
// for acknowledgements.
func spaceForTexts(c *wire.Command, jobs int) shards.Reservation {
	need := shards.ForJobs(jobs)
	if c.Body != nil {
		need = shards.ForBody(len(c.Body))
	}
	if c.Trace() != nil {
		need = need.Ordinary()
	}
	need.Bytes += jobs * len(c.Text)
	if c.Worker != "" { // a trace is recorded beside its beginning
		need.Bytes += jobs * (min(len(c.Trace()), wire.MaxReason) + shards.ForFailure(&wire.Failure{Worker: c.Worker}).Bytes)
	}
	return need
}

// isUnfit reports whether another holder should rather take a job over.
func (cs *Calls) isUnfit() bool { return cs.peers.Self.Leaving() || cs.shards.IsFull() }

// ReceiveCommand handles a request of another node, or the answer to one of this node.
//
// Invariant: the answer leaves only when the AOF has the changes, and after a kick when the barrier is over.
func (cs *Calls) ReceiveCommand(from nodeset.Node, payload []byte) error {
	request, results, err := wire.DecodeCommand(payload)
	if err != nil {
		return err
	}
	if results != nil {
		round.Deliver(cs.rounds, results.Round, from, results)
		return nil
	}
	cs.meetHolder(from, request.Jobs)
	results = &wire.Results{Round: request.Round, Jobs: make([]wire.Result, 0, len(request.Jobs))}
	var logged shards.AOFPos
	if err := cs.runRequest(request, &logged, func(r wire.Result, _ nodeset.Node) { results.Jobs = append(results.Jobs, r) }); err != nil {
		results.Error = cs.errorText(err)
	}
	if request.Describe {
		for i := range request.Jobs {
			results.Details = append(results.Details, cs.Describe(&request.Jobs[i].ID))
		}
	}
	answer := func() { cs.postCommand(from, results.Append, logged.Journal()) }
	if request.Op == wire.OpKick && slices.ContainsFunc(results.Jobs, func(r wire.Result) bool { return r.Value > 0 }) {
		cs.handOverKicked(from, request.Jobs, results.Jobs)
		cs.afterBarrier(answer)
	} else {
		answer()
	}
	return nil
}

// handOverKicked gives the sender of a request the revived jobs of which it has a copy. They arrive before the results.
func (cs *Calls) handOverKicked(to nodeset.Node, jobs []wire.Target, results []wire.Result) {
	for i, r := range results {
		if id := &jobs[i].ID; r.Value > 0 && jobs[i].HasCopy {
			// Without space in the AOF, the job stays queued here.
			_ = cs.shards.Apply(cs.shards.ByHash(id.Hash()), shards.ForJobs(1), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
				s.HandOverKicked(now, id, to, fx)
			})
		}
	}
}

// meetHolder makes the sender of a request a holder of the jobs of which it has a copy. After a loss of data, the owner may not know of that
// copy. It would outlast the acknowledgement that its own node has asked for.
func (cs *Calls) meetHolder(from nodeset.Node, jobs []wire.Target) {
	for i := range jobs {
		if !jobs[i].HasCopy {
			continue
		}
		id := &jobs[i].ID
		missed := false
		sh := cs.shards.ByHash(id.Hash())
		sh.Read(func(s *store.Shard) { missed = s.MissesHolder(id, from) })
		if missed {
			// Without space in the AOF, the copy stays unknown.
			_ = cs.shards.Apply(sh, shards.ForJobs(1), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) { s.MeetHolder(now, id, from, fx) })
		}
	}
}

// postCommand sends a request or its answer, and reports whether the link has taken it. j is the AOF that must be safe first, or nil.
func (cs *Calls) postCommand(to nodeset.Node, encode func([]byte) []byte, j *shards.Journal) bool {
	return cs.peers.Send(nodeset.Of(to), wire.KindCommand, encode, j.WhenSafe(to))
}
