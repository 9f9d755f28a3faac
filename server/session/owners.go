package session

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/node/ownercall"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// A command that changes jobs runs at their owners; see ownercall.Call. If those are other nodes, its reply waits like that of an ADDJOB
// (copies.go). Meanwhile the session executes only further commands of this kind, for other jobs. So a pipeline waits once, and
// each command sees those before it.

// Change is a command that changes the jobs that it names.
type Change struct {
	wire.Command
	IDs [][]byte // as the client has written them

	// With arg.ScopeCluster, the reply is an error if no node knows a job and some node does not answer. With arg.ScopeUnified, it is
	// unless that node is excused.
	Scope arg.Scope
}

// ownerCalls runs the Changes of a session.
type ownerCalls struct {
	s       *Session
	request wire.Request          // reused by Change
	jobs    map[jobid.ID]struct{} // the jobs of the commands that wait for their owners; nil: none does
	inPart  bool                  // the session runs a Part, which changes only the jobs of this node
}

// pendingOwnerCall is a command that waits for other nodes.
type pendingOwnerCall struct {
	*ownercall.Call
	s       *Session
	slot    output.Slot
	ids     []jobid.ID
	op      wire.Op
	outcome outcome
	reply   func() // nil: the reply is the tally
}

// outcome has what decides the reply to a Change, besides the tally of its request.
type outcome struct {
	scope     arg.Scope // see Change.Scope
	done      int       // jobs that the command has changed before the request
	unreached bool      // the request lacks a job, because only a silent node can say whether the user may access it
}

func (o outcome) coversCluster() bool {
	return o.scope == arg.ScopeCluster || o.scope == arg.ScopeUnified
}

// Change runs a command at the owners of its jobs, and replies with the number of jobs that have changed, or the lease of WORKING.
// It checks all ids first. After an error, some jobs may have changed.
func (calls *ownerCalls) Change(c *Change) {
	s := calls.s
	calls.request = wire.Request{Command: c.Command, Jobs: calls.request.Jobs[:0], TakeOver: calls.inPart || s.Node.Peers.Size() == 1}
	if c.HasReason() {
		calls.request.Text = wire.CutText(c.Text, wire.MaxTrace) // refusing it would make the job run again
		calls.request.Worker = s.Consumer.WorkerName()
	}
	out := outcome{scope: c.Scope}
	err := calls.parseTargets(c.IDs, takesTokens(c.Op))
	if err == nil && !s.Access.User().Every() {
		out.unreached, err = s.keepOwnJobs(&calls.request)
	}
	if err != nil {
		s.Fail(err)
	} else {
		calls.run(&calls.request, out)
	}
	calls.request.Text = nil
	calls.request.Body = nil
	if cap(calls.request.Jobs) > keepIDs {
		calls.request.Jobs = nil
	}
}

func takesTokens(op wire.Op) bool { return op == wire.OpAck || isAboutDelivery(op) }

// isAboutDelivery reports whether a command without a token means the latest delivery over its connection.
func isAboutDelivery(op wire.Op) bool {
	return op == wire.OpNack || op == wire.OpBury || op == wire.OpWorking
}

// withoutTokens is a value of the argument tokens.
const withoutTokens = false

// parseTargets adds the jobs that some words name to calls.request.
func (calls *ownerCalls) parseTargets(words [][]byte, tokens bool) error {
	s := calls.s
	for _, word := range words {
		id, token, valid, err := arg.ParseDelivery(word)
		switch {
		case err != nil:
			return err
		case token != 0 && !tokens:
			return jobid.ErrBadID
		case !valid: // no node can have made this id
			continue
		}
		t := wire.Target{ID: id, Token: token}
		if token == 0 && isAboutDelivery(calls.request.Op) {
			t.Seq, t.HasSeq = s.Consumer.LatestFromHere(&id)
		}
		calls.request.Jobs = append(calls.request.Jobs, t)
	}
	return nil
}

// run sends a request to the owners of its jobs, and writes or reserves the reply. The caller has checked the user's rights.
func (calls *ownerCalls) run(o *wire.Request, out outcome) {
	s := calls.s
	if s.Exec.ReplacesJobs() && calls.canWithhold(o) && !o.TakeOver {
		calls.removeAndLook(o, out.done)
		return
	}
	tally, e := s.Node.OwnerCalls.Run(o, s.wake, &s.Logged)
	if e == nil {
		if o.Op == wire.OpWorking && len(o.Jobs) == 0 && !out.unreached {
			tally.Err = model.ErrNoJob
		}
		if o.Op == wire.OpAck && tally.Sum == len(o.Jobs) {
			s.Consumer.Acked(o.Jobs)
		}
		calls.replyTally(out, out.done+tally.Sum, tally.Err)
		return
	}
	e.Sum += out.done
	if s.Consumer.GotFromLeader() && isAboutDelivery(o.Op) {
		e.Delivered(s.Consumer.LatestFromLeader)
	}
	w := &pendingOwnerCall{Call: e, s: s, op: o.Op, outcome: out, ids: make([]jobid.ID, len(o.Jobs))}
	for i := range o.Jobs {
		w.ids[i] = o.Jobs[i].ID
	}
	calls.begin(w, len(o.Text)+len(o.Body))
}

// ReplyKicked calls reply when the other holders know of the jobs that the command has kicked at this node. reply must not use the
// command's arguments.
func (calls *ownerCalls) ReplyKicked(jobs int, reply func()) {
	s := calls.s
	if jobs == 0 || s.Node.Peers.Size() == 1 {
		reply()
		return
	}
	calls.begin(&pendingOwnerCall{Call: s.Node.OwnerCalls.Barrier(s.wake), s: s, reply: reply}, 0)
}

// AwaitHolders waits briefly until the other nodes have handled what this one has sent. In a transaction lock it cannot wait.
func (calls *ownerCalls) AwaitHolders() {
	s := calls.s
	if s.Node.Peers.Size() > 1 && !s.atomic.isLocked() {
		s.Node.OwnerCalls.Barrier(s.wake).Finish(&s.Logged)
	}
}

// begin writes the reply to an owner call, or reserves its place.
func (calls *ownerCalls) begin(w *pendingOwnerCall, textBytes int) {
	s := calls.s
	if calls.mustFinish() {
		w.Finish(&s.Logged)
	}
	if s.atomic.isLocked() || !w.Call.Step(&s.Logged) { // a step would wait for the shards that the transaction lock has
		calls.await(w, textBytes)
		return
	}
	calls.reply(w)
}

// reply writes the reply to an owner call that is over.
func (calls *ownerCalls) reply(w *pendingOwnerCall) {
	if w.reply != nil {
		w.reply()
		return
	}
	calls.replyTally(w.outcome, w.Sum, w.fault())
}

// mustFinish reports whether the session must wait for an owner call right now, because it could not keep later commands back.
// In a transaction lock it cannot: there the owners get the command after the list commands of the EXEC.
func (calls *ownerCalls) mustFinish() bool {
	s := calls.s
	return !s.atomic.isLocked() && (s.Exec.IsRunning() || s.Out.Silent())
}

// finishAll runs the owner calls that have begun in a transaction lock, so that the rest of the EXEC sees their changes.
func (calls *ownerCalls) finishAll() {
	s := calls.s
	for i := range s.Out.NumReserved() {
		if w, ok := s.Out.Reserved(i).(*pendingOwnerCall); ok {
			w.Finish(&s.Logged)
			s.wake() // Settle writes its reply
		}
	}
}

// removeAndLook runs a removal in an EXEC that also adds jobs. The owners must not remove a job before the new ones are safe, so
// this node takes the removal and withholds it. To count the jobs for the reply, it asks the owners about those that it does not know.
func (calls *ownerCalls) removeAndLook(o *wire.Request, done int) {
	s := calls.s
	look := &wire.Request{Op: wire.OpLook}
	places := map[jobid.ID]int{}
	o.Jobs = slices.DeleteFunc(o.Jobs, calls.isRemoved)
	for _, t := range o.Jobs {
		known, _ := s.Node.Leader.InList(&t.ID)
		switch i, named := places[t.ID]; {
		case known:
		case !named:
			places[t.ID] = len(look.Jobs)
			look.Jobs = append(look.Jobs, t)
		case t.Token == 0, look.Jobs[i].Token != 0 && t.Token > look.Jobs[i].Token: // the job is named twice: no token or the newer one is accepted in more cases
			look.Jobs[i] = t
		}
	}
	o.TakeOver = true
	if tally, _ := s.Node.OwnerCalls.Run(o, nil, &s.Logged); tally.Err != nil {
		s.Fail(tally.Err)
	} else {
		calls.run(look, outcome{done: done + tally.Sum})
	}
}

// isRemoved reports whether a withheld removal has ended a job that this node does not know. If that had a token, only the owner can tell.
func (calls *ownerCalls) isRemoved(t wire.Target) bool {
	s := calls.s
	token, withheld := s.Node.Shards.WithheldAck(&t.ID)
	if token == 0 || s.atomic.isLocked() { // mustPostpone keeps a second command for a job out of the transaction lock
		return withheld && token == 0
	}
	look := &wire.Request{Op: wire.OpLook, Jobs: []wire.Target{{ID: t.ID, Token: token}}}
	tally, e := s.Node.OwnerCalls.Run(look, s.wake, &s.Logged)
	if e != nil {
		e.Finish(&s.Logged)
		tally = e.Tally
	}
	return tally.Sum > 0
}

// replyTally writes the reply to a Change. If that has changed some jobs, it counts them even if others were out of reach: TRYAGAIN
// would make the client repeat the command for all. CLUSTER asks for the error.
func (calls *ownerCalls) replyTally(out outcome, sum int, err error) {
	s := calls.s
	if err == nil && out.unreached {
		err = ownercall.ErrOwnerSilent
	}
	partlyDone := err == ownercall.ErrOwnerSilent && sum > 0 && !out.coversCluster()
	if err != nil && !partlyDone {
		s.Fail(err)
		return
	}
	s.Reply.Int(int64(sum))
}

// fault returns the error of an owner call that is over, or nil.
func (w *pendingOwnerCall) fault() error {
	mayBeIncomplete := w.outcome.coversCluster() && len(w.Unknown) > 0 && (w.Err == nil || errors.Is(w.Err, ownercall.ErrOwnerSilent))
	if !mayBeIncomplete {
		return w.Err
	}
	var excuses *absence.Excuses
	if w.outcome.scope == arg.ScopeUnified {
		excuses = w.s.Node.Absence.Excuses()
	}
	silent := w.Silent()
	if excuses.Cover(silent, absence.Jobs(w.Unknown...)) {
		return w.Err
	}
	return fault.Reply(fmt.Sprintf("INCOMPLETE %d of %d jobs are known to be changed; no answer from %s",
		w.Sum, len(w.ids), strings.Join(slices.Sorted(slices.Values(silent)), " ")))
}

// await reserves the place of the reply to an owner call.
func (calls *ownerCalls) await(w *pendingOwnerCall, textBytes int) {
	s := calls.s
	at := len(s.Reply.B)
	s.Reply.Int(0)
	s.Out.Reserve(&w.slot, w, at, textBytes+ownerCallJobBytes*len(w.ids), s.Exec.IsRunning())
	if calls.jobs == nil {
		calls.jobs = map[jobid.ID]struct{}{}
	}
	for _, id := range w.ids {
		calls.jobs[id] = struct{}{}
	}
	s.Out.StepBy(w.Due())
}

// ownerCallJobBytes is about the memory that an owner call needs for each job.
const ownerCallJobBytes = 200

// Step implements output.Pending.
func (w *pendingOwnerCall) Step() bool {
	s := w.s
	if !w.Call.Step(&s.Logged) {
		return false
	}
	s.Owners.forget(w)
	s.Out.Replace(&w.slot, func() { s.Owners.reply(w) })
	return true
}

// Cancel implements output.Pending.
func (w *pendingOwnerCall) Cancel() {
	w.Abandon()
	w.s.Owners.forget(w)
}

// Suppress implements output.Reserved. It waits for the owners, because nobody will call Step.
func (w *pendingOwnerCall) Suppress() {
	w.Finish(&w.s.Logged)
	w.s.Owners.forget(w)
}

func (calls *ownerCalls) forget(w *pendingOwnerCall) {
	for _, id := range w.ids {
		delete(calls.jobs, id)
	}
	if len(calls.jobs) == 0 {
		calls.jobs = nil
	}
}

// awaitsOwnerOf reports whether an owner call is under way for a job that some words name.
func (calls *ownerCalls) awaitsOwnerOf(words [][]byte) bool {
	return calls.jobs != nil && slices.ContainsFunc(words, func(word []byte) bool {
		id, _, _, _ := arg.ParseDelivery(word)
		_, waits := calls.jobs[id]
		return waits
	})
}

// DeleteJobs is DELJOB. It deletes the copies of this node. If the leader serves the queue of such a job, it deletes the job at its owner
// and all holders, because it would run otherwise.
func (calls *ownerCalls) DeleteJobs(c wire.Command, words [][]byte) {
	s := calls.s
	calls.request = wire.Request{Command: c}
	if err := calls.parseTargets(words, withoutTokens); err != nil {
		s.Fail(err)
		return
	}
	deleteCopy := s.Node.Queues.Delete
	if c.Unfinished {
		deleteCopy = s.Node.Queues.DeleteUnfinished
	}
	all := calls.request.Jobs
	deleted := 0
	calls.request.Jobs = nil
	for i := range all {
		id := &all[i].ID
		if !s.Access.HoldsOwnJob(id) {
			continue
		}
		if _, listed := s.Node.Leader.InList(id); listed {
			calls.request.Jobs = append(calls.request.Jobs, all[i])
		} else if ok, err := deleteCopy(id, &s.Logged); err != nil {
			s.Fail(err)
			return
		} else if ok {
			deleted++
		}
	}
	calls.run(&calls.request, outcome{done: deleted})
	calls.request.Jobs = nil
}

// canWithhold reports whether a request removes jobs, and this node can keep that for their owners. It can keep the acknowledgement of
// any job, but a deletion needs a copy.
func (calls *ownerCalls) canWithhold(o *wire.Request) bool {
	s := calls.s
	if o.Op != wire.OpDiscard {
		return o.Op == wire.OpAck || o.Op == wire.OpFastAck
	}
	return !slices.ContainsFunc(o.Jobs, func(t wire.Target) bool {
		known, _ := s.Node.Leader.InList(&t.ID)
		return !known
	})
}

// runPart runs a Part, in which a Change concerns only the jobs of this node.
func (calls *ownerCalls) runPart(p Part, args [][]byte) {
	calls.inPart = true
	defer func() { calls.inPart = false }()
	p.Run(calls.s, args)
}

// waits reports whether a command waits for the owners of its jobs.
func (calls *ownerCalls) waits() bool { return calls.jobs != nil }
