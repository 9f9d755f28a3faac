package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// A lease is the time that a consumer has for a job: RETRY seconds from the delivery, or from its last WORKING. A lease *lapses* if it
// ends without a command at this node: it runs out, or another holder takes the job back. Its consumer may not have noticed:
//
//	 0 s   consumer 1 gets the job with RETRY 60; this is delivery 1
//	60 s   the lease lapses, and the job is queued again          NoteLapse
//	61 s   consumer 2 gets it; this is delivery 2
//	70 s   consumer 1 says NACK                                   Superseded: ignored
//
// Guarantee: such a late command does not end the lease of the next consumer, as long as the lapse is among the last 1,024 of
// the shard (deliveries.go). Otherwise it counts, and the job may be delivered once more.
//
// A consumer with a token proves which delivery it means (tokens.go). This file is for the others. Their connection remembers the
// number of the delivery, Slot.DeliverySeq, which has four bits and is counted by each node for itself.

// NoteLapse notes that the lease of the latest delivery by this node has lapsed.
func (s *Table) NoteLapse(h jobid.Handle) {
	j := s.Slot(h)
	s.lapsed.Add(&j.id, j.DeliverySeq())
	if c := s.Copies(h); c != nil {
		c.Unmark(FlagLeaseIntact)
	}
}

// HasLapsed reports whether the lease of a delivery by this node has lapsed lately.
func (s *Table) HasLapsed(id *jobid.ID, seq uint8) bool { return s.lapsed.has(id, seq) }

// Superseded reports whether the lease of a delivery by this node has lapsed, and this node has delivered the job again since.
func (s *Table) Superseded(id *jobid.ID, seq uint8) bool {
	h := s.index.Find(id)
	if h == 0 {
		return false
	}
	j := s.Slot(h)
	if j.state == jobstate.Dead || j.state == jobstate.Acked { // there is no next lease to protect
		return false
	}
	return j.DeliverySeq() != seq && s.HasLapsed(id, seq)
}

// LapsePlace says at which node a lease has lapsed.
type LapsePlace bool

// The places of a lapse.
const (
	LapsedHere      LapsePlace = true
	LapsedElsewhere LapsePlace = false
)

// DeliveredAgain complements Superseded, which must have returned false, for a job that may have moved between nodes. The caller knows that
// a consumer's lease has lapsed, and asks whether another consumer has the job now. The numbers of two nodes cannot be compared, so the
// answer depends on where the two leases are. In doubt it is true: a lease that is not ended only runs out.
func (s *Table) DeliveredAgain(h jobid.Handle, lapse LapsePlace) bool {
	j := s.Slot(h)
	c := s.Copies(h)
	if c == nil || !j.IsActive() || c.Location() != ownership.OnLease {
		return false
	}
	// A delivery by this node sets the flag. A lapse clears it, and so does a WORKING that takes the job from the queue.
	ownDeliveryIntact := c.flags&FlagLeaseIntact != 0
	// Another node has the present lease, or this one has taken it over from a node that is gone (ownership/adoption.go).
	foreignLease := c.Owner() != nodeset.Self || s.IsAdopted(h)

	switch {
	case foreignLease && lapse == LapsedHere:
		// Numbers repeat after 16 deliveries. If this node's latest one is intact, the remembered lapse is that of an earlier one, and the
		// consumer has only renewed its lease at the other node.
		return !ownDeliveryIntact
	case foreignLease && lapse == LapsedElsewhere:
		return true // this node cannot know how that lease began
	case lapse == LapsedHere:
		return false // both leases are this node's, so Superseded has decided
	default:
		return ownDeliveryIntact // if not, the same consumer may have renewed its lease here with WORKING
	}
}

// IsLeaseCounted reports whether a consumer of this node has a job whose present delivery already counts as a failed try. That happens
// if the lease has lapsed, and the consumer has then taken the job back with WORKING. Its next failure must not count again.
func (s *Table) IsLeaseCounted(h jobid.Handle) bool {
	a := s.Attributes(h)
	return a != nil && a.tries > 0 && !a.Uncounted() && s.Slot(h).state == jobstate.Leased
}
