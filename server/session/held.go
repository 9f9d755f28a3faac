package session

import (
	"slices"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// GETJOB ... HELD delivers jobs that return to their queue when the connection ends, without using up a try. So another
// worker gets the jobs of one that dies at once, and not only after RETRY.

// heldJob is a delivery that ends with the connection.
type heldJob struct {
	id       jobid.ID
	token    int64
	atLeader bool // the leader returns it when the stream ends
	remote   bool // another node has delivered it, so this one may have no copy
}

// heldLeast is how many held jobs a session has before it first looks which of them are done.
const heldLeast = 64

// dropHeld forgets the held jobs that are done, if there are many. So the list is at most twice as long as the number of
// jobs that the client has, plus heldLeast: without a copy, this node cannot tell whether a job is done, and keeps the latest ones.
func (s *Session) dropHeld() {
	if len(s.held) < max(heldLeast, s.heldMost) {
		return
	}
	kept := s.held[:0]
	for i, h := range s.held {
		recent := h.remote && i >= len(s.held)-heldLeast
		if recent || s.Node.Shards.HasDelivery(&h.id, h.token) {
			kept = append(kept, h)
		}
	}
	s.held = kept
	if s.heldMost = 2 * len(s.held); cap(s.held) > 2*max(heldLeast, s.heldMost) {
		s.held = append([]heldJob(nil), s.held...)
	}
}

// takeOverHeld is called when the stream to the leader ends. If the client has gone, the leader returns the jobs that it has
// delivered. Otherwise this node does that later.
func (s *Session) takeOverHeld(gone bool) {
	s.held = slices.DeleteFunc(s.held, func(h heldJob) bool { return h.atLeader && gone })
	for i := range s.held {
		s.held[i].atLeader = false
	}
}

// HoldsJobs reports whether the client has held jobs that are not done. They would return if the connection ended.
func (s *Session) HoldsJobs() bool {
	return s.link.holds || slices.ContainsFunc(s.held, func(h heldJob) bool { return s.Node.Shards.HasDelivery(&h.id, h.token) })
}

// returnHeld returns the held jobs that are not done. If the broker stops, the worker may live, so its leases go on.
func (s *Session) returnHeld() {
	if s.Stopping() || len(s.held) == 0 {
		return
	}
	var here, elsewhere []wire.Target
	for _, h := range s.held {
		if t := (wire.Target{ID: h.id, Token: h.token}); h.remote && !s.Node.Shards.Get(&h.id, func(*store.Job) {}) {
			elsewhere = append(elsewhere, t)
		} else {
			here = append(here, t)
		}
	}
	s.Node.Errands.ReturnHeld(here, s.workerName())
	s.Node.Errands.ReturnToOwners(elsewhere, s.workerName())
	s.held = nil
}
