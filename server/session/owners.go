package session

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/node/errand"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// A command that changes jobs runs at their owners; see errand.Errand. If those are other nodes, its reply waits like that of an ADDJOB
// (copies.go). Meanwhile the session executes only further commands of this kind, for other jobs. So a pipeline waits once, and
// each command sees those before it.

// Change is a command that changes the jobs that it names.
type Change struct {
	wire.Command
	IDs     [][]byte // as the client has written them
	Cluster bool     // it has the option CLUSTER, so the reply is an error if a node that may have a job does not answer
}

// pendingErrand is a Change that waits for other nodes.
type pendingErrand struct {
	*errand.Errand
	ids     []jobid.ID
	op      wire.Op
	outcome outcome
}

// outcome has what decides the reply to a Change, besides the tally of its order.
type outcome struct {
	cluster   bool // see Change.Cluster
	done      int  // jobs that the command has changed before the order
	unreached bool // the order lacks a job, because only a silent node can say whether the user may access it
}

// Change runs a command at the owners of its jobs, and replies with the number of jobs that have changed, or the lease of WORKING.
// It checks all ids first. After an error, some jobs may have changed.
func (s *Session) Change(c *Change) {
	s.order = wire.Order{Command: c.Command, Jobs: s.order.Jobs[:0], TakeOver: s.inPart || s.Node.Peers.Size() == 1}
	if c.HasReason() {
		s.order.Text, s.order.Worker = wire.CutText(c.Text, wire.MaxTrace), s.workerName() // refusing it would make the job run again
	}
	out := outcome{cluster: c.Cluster}
	err := s.parseTargets(c.IDs, takesTokens(c.Op))
	if err == nil && !s.User().Every() {
		out.unreached, err = s.keepOwnJobs(&s.order)
	}
	if err != nil {
		s.Fail(err)
	} else {
		s.runOrder(&s.order, out)
	}
	if s.order.Text, s.order.Body = nil, nil; cap(s.order.Jobs) > keepIDs {
		s.order.Jobs = nil
	}
}

func takesTokens(op wire.Op) bool { return op == wire.OpAck || isAboutDelivery(op) }

// isAboutDelivery reports whether a command without a token means the latest delivery over its connection.
func isAboutDelivery(op wire.Op) bool {
	return op == wire.OpNack || op == wire.OpBury || op == wire.OpWorking
}

// parseTargets adds the jobs that some words name to s.order.
func (s *Session) parseTargets(words [][]byte, tokens bool) error {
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
		if token == 0 && isAboutDelivery(s.order.Op) {
			t.Seq, t.HasSeq = onlyIn(s.Deliveries, s.leaderDeliveries, &id)
		}
		s.order.Jobs = append(s.order.Jobs, t)
	}
	return nil
}

// onlyIn returns the latest delivery of a job by one node. If the client also got the job from the other one, which may be nil, it is not
// known which came last, and the command must not be taken for that of a former consumer.
func onlyIn(one, other *store.Deliveries, id *jobid.ID) (seq uint8, ok bool) {
	if seq, ok = one.Latest(id); ok && other != nil {
		_, both := other.Latest(id)
		ok = !both
	}
	return seq, ok
}

// runOrder is Change after the checks.
func (s *Session) runOrder(o *wire.Order, out outcome) {
	if s.replacement != nil && removesJobs(o.Op) && !o.TakeOver {
		s.removeAndLook(o, out.done)
		return
	}
	tally, e := s.Node.Errands.Run(o, s.wake, &s.Logged)
	if e == nil {
		if o.Op == wire.OpWorking && len(o.Jobs) == 0 {
			tally.Err = store.ErrNoJob
		}
		if o.Op == wire.OpAck && tally.Sum == len(o.Jobs) {
			s.acked(o.Jobs)
		}
		s.replyTally(out, out.done+tally.Sum, tally.Err)
		return
	}
	e.Sum += out.done
	if s.leaderDeliveries != nil && isAboutDelivery(o.Op) {
		e.Delivered(func(id *jobid.ID) (uint8, bool) { return onlyIn(s.leaderDeliveries, s.Deliveries, id) })
	}
	w := &pendingErrand{Errand: e, op: o.Op, outcome: out, ids: make([]jobid.ID, len(o.Jobs))}
	for i := range o.Jobs {
		w.ids[i] = o.Jobs[i].ID
	}
	if s.mustFinish() {
		e.Finish(&s.Logged)
	}
	if s.holds() || !e.Step(&s.Logged) { // a step would wait for the shards that the hold has
		s.awaitErrand(w, len(o.Text)+len(o.Body))
		return
	}
	s.replyTally(out, e.Sum, w.fault())
}

// mustFinish reports whether the session must wait for an errand right now, because it could not keep later commands back.
// In a hold it cannot: there the owners get the command after the list commands of the EXEC.
func (s *Session) mustFinish() bool {
	return !s.holds() && (s.InExec || s.replyMode >= skipping)
}

// finishErrands runs the errands that have begun in a hold, so that the rest of the EXEC sees their changes.
func (s *Session) finishErrands() {
	for _, a := range s.pendingAdds {
		if a.errand != nil {
			a.errand.Finish(&s.Logged)
			s.wake() // Settle writes its reply
		}
	}
}

// removeAndLook is runOrder for a removal in an EXEC that also adds jobs. The owners must not remove a job before those are safe. So
// this node takes the removal and withholds it. The owners are only asked about the jobs that it does not know, for the reply.
func (s *Session) removeAndLook(o *wire.Order, done int) {
	look, places := &wire.Order{Command: wire.Command{Op: wire.OpLook}}, map[jobid.ID]int{}
	o.Jobs = slices.DeleteFunc(o.Jobs, s.isRemoved)
	for _, t := range o.Jobs {
		known, _ := s.Node.Leader.InList(&t.ID)
		switch i, named := places[t.ID]; {
		case known:
		case !named:
			places[t.ID], look.Jobs = len(look.Jobs), append(look.Jobs, t)
		case t.Token == 0, look.Jobs[i].Token != 0 && t.Token > look.Jobs[i].Token: // it counts whenever the earlier one does
			look.Jobs[i] = t
		}
	}
	o.TakeOver = true
	if tally, _ := s.Node.Errands.Run(o, nil, &s.Logged); tally.Err != nil {
		s.Fail(tally.Err)
	} else {
		s.runOrder(look, outcome{done: done + tally.Sum})
	}
}

// isRemoved reports whether a withheld removal has ended a job that this node does not know. If that had a token, only the owner can tell.
func (s *Session) isRemoved(t wire.Target) bool {
	token, withheld := s.Node.Shards.WithheldAck(&t.ID)
	if token == 0 || s.holds() { // mustPostpone keeps a second command for a job out of the hold
		return withheld && token == 0
	}
	look := &wire.Order{Command: wire.Command{Op: wire.OpLook}, Jobs: []wire.Target{{ID: t.ID, Token: token}}}
	tally, e := s.Node.Errands.Run(look, s.wake, &s.Logged)
	if e != nil {
		e.Finish(&s.Logged)
		tally = e.Tally
	}
	return tally.Sum > 0
}

// replyTally writes the reply to a Change. If that has changed some jobs, it counts them even if others were out of reach: TRYAGAIN
// would make the client repeat the command for all. CLUSTER asks for the error.
func (s *Session) replyTally(out outcome, sum int, err error) {
	if err == nil && out.unreached {
		err = errand.ErrOwnerSilent
	}
	partlyDone := err == errand.ErrOwnerSilent && sum > 0 && !out.cluster
	if err != nil && !partlyDone {
		s.Fail(err)
		return
	}
	s.Reply.Int(int64(sum))
}

// fault returns the error of an errand that is over, or nil.
func (w *pendingErrand) fault() error {
	incomplete := w.outcome.cluster && w.Unknown > 0 && (w.Err == nil || errors.Is(w.Err, errand.ErrOwnerSilent))
	if silent := w.Silent; incomplete && len(silent()) > 0 {
		return fault.Reply(fmt.Sprintf("INCOMPLETE %d of %d jobs are known to be changed; no answer from %s",
			w.Sum, len(w.ids), strings.Join(slices.Sorted(slices.Values(silent())), " ")))
	}
	return w.Err
}

// awaitErrand reserves the place of the reply to an errand.
func (s *Session) awaitErrand(w *pendingErrand, textBytes int) {
	a, at := &pendingAdd{errand: w, bytes: textBytes + errandJobBytes*len(w.ids)}, len(s.Reply.B)
	s.Reply.Int(0)
	s.awaitCopies(a, at, 0)
	if s.errandJobs == nil {
		s.errandJobs = map[jobid.ID]struct{}{}
	}
	for _, id := range w.ids {
		s.errandJobs[id] = struct{}{}
	}
	s.timeOutBy(w.Due())
}

// errandJobBytes is about the memory that an errand needs for each job.
const errandJobBytes = 200

// settleErrand goes on with an errand. If it is over, it writes the reply, and returns by how many bytes the following ones have moved.
func (s *Session) settleErrand(a *pendingAdd) (over bool, moved int) {
	w := a.errand
	if !w.Step(&s.Logged) {
		s.timeOutBy(w.Due())
		return false, 0
	}
	s.forgetErrand(w)
	return true, s.replaceReply(a, func() { s.replyTally(w.outcome, w.Sum, w.fault()) })
}

func (s *Session) forgetErrand(w *pendingErrand) {
	for _, id := range w.ids {
		delete(s.errandJobs, id)
	}
	if len(s.errandJobs) == 0 {
		s.errandJobs = nil
	}
}

// awaitsOwnerOf reports whether an errand is under way for a job that some words name.
func (s *Session) awaitsOwnerOf(words [][]byte) bool {
	return s.errandJobs != nil && slices.ContainsFunc(words, func(word []byte) bool {
		id, _, _, _ := arg.ParseDelivery(word)
		_, waits := s.errandJobs[id]
		return waits
	})
}

// DeleteJobs is DELJOB. It deletes the copies of this node. If the leader serves the queue of such a job, it deletes the job at its owner
// and all holders, because it would run otherwise.
func (s *Session) DeleteJobs(words [][]byte) {
	s.order = wire.Order{Command: wire.Command{Op: wire.OpDiscard}}
	if err := s.parseTargets(words, false); err != nil {
		s.Fail(err)
		return
	}
	all, deleted := s.order.Jobs, 0
	s.order.Jobs = nil
	for i := range all {
		id := &all[i].ID
		if !s.HoldsOwnJob(id) {
			continue
		}
		if _, listed := s.Node.Leader.InList(id); listed {
			s.order.Jobs = append(s.order.Jobs, all[i])
		} else if ok, err := s.Node.Queues.Delete(id, &s.Logged); err != nil {
			s.Fail(err)
			return
		} else if ok {
			deleted++
		}
	}
	s.runOrder(&s.order, outcome{done: deleted})
	s.order.Jobs = nil
}

func removesJobs(op wire.Op) bool {
	return op == wire.OpAck || op == wire.OpFastAck || op == wire.OpDiscard
}
