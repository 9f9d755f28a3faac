package session

import (
	"slices"

	"github.com/disqo/disqo/server/node/consumers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// GETJOB ... HELD delivers jobs that return to their queue when the connection ends, without using up a try. So another
// worker gets the jobs of one that dies at once, and not only after RETRY. The leases name the connection, so package consumers
// finds those that the session misses.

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

// takeOverHeld is called when the stream to the leader ends. If the client has crashed, the leader returns the jobs that it has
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

// Consumer returns the name of the connection in leases. For a guest it is 0 if the client's node has sent none.
func (s *Session) Consumer() wire.Consumer {
	if s.tie.Consumer == 0 && s.guest == nil {
		s.tie.Consumer = s.Node.Consumers.Open()
	}
	return s.tie.Consumer
}

// taking returns how the session takes the jobs of its next reply. It is valid until the next call.
func (s *Session) taking(e *Extras) store.Taking {
	how := store.Taking{Token: e.Token || e.Held, Tries: e.Tries, Consumer: e.Consumer}
	if e.Held {
		how.Tie = s.nextTie()
	}
	return how
}

func (s *Session) nextTie() *wire.Tie {
	if s.Consumer() == 0 {
		return nil
	}
	if s.guest != nil {
		s.tie.Place = uint32(s.guest.settled) + uint32(len(s.sent))
	}
	return &s.tie
}

// resuming is taking for a job that the worker has already, whether the reply arrives or not.
func (s *Session) resuming(e *Extras) store.Taking {
	return store.Taking{Token: true, Consumer: e.Consumer, Tie: &wire.Tie{Consumer: s.Consumer()}}
}

// Resume makes the lease of another connection a held job of this one, and reports whether it did. It writes no reply.
func (s *Session) Resume(lease wire.Target, with Extras) (resumed bool, err error) {
	s.dropHeld()
	got, err := s.Node.Queues.Resume(&lease, s.resuming(&with), &s.Logged, func(j *store.Job) bool {
		s.held = append(s.held, heldJob{id: j.ID, token: j.Token})
		return true
	})
	return got > 0, err
}

// SendAway notes that the client is told to use another node. If it closes the connection next, it has not crashed.
func (s *Session) SendAway() { s.sentAway = true }

// howEnded returns what the end of the connection means for its jobs. A guest has jobs then only if its client has crashed.
func (s *Session) howEnded() consumers.End {
	switch {
	case s.Stopping():
		return consumers.SentAway
	case s.guest != nil:
		return consumers.Crashed
	case s.sentAway, s.Sickness() != nil:
		return consumers.SentAway
	case s.Node.Self.Leaving(): // the worker may have heard that over another connection
		return consumers.Excused
	}
	return consumers.Crashed
}

// endHeld is called when the connection has ended.
func (s *Session) endHeld(end consumers.End) {
	if s.tie.Consumer != 0 && s.guest == nil {
		s.Node.Consumers.Close(s.tie.Consumer, end, s.workerName())
	}
	var jobs []wire.Target
	for _, h := range s.held {
		if h.remote || s.Node.Shards.HasDelivery(&h.id, h.token) {
			jobs = append(jobs, wire.Target{ID: h.id, Token: h.token})
		}
	}
	s.held = nil
	switch {
	case len(jobs) == 0:
	case end == consumers.Crashed:
		s.Node.Errands.ReturnCrashed(jobs, s.workerName())
	case end == consumers.Excused:
		s.Node.Errands.ReturnBlameless(jobs)
	}
}
