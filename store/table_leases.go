package store

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// A lease is the time that a consumer has for a job: RETRY seconds from the delivery, or from its last WORKING.

// noteLapse notes that the lease of the latest delivery by this node has ended without a command here: it has run out, or another holder
// has taken the job back. A command of its consumer may still come, and must not end the next lease.
func (s *jobTable) noteLapse(h uint32) {
	j := s.slots.get(h)
	s.expiredLeases.Add(&j.id, j.flags>>seqShift)
	if c := s.slots.copies(h); c != nil {
		c.flags &^= flagLeaseIntact
	}
}

// stall is a time in which the process stood still, in milliseconds.
type stall struct {
	from, to int64
	grace    int64 // the least that is left of a lease after it
}

// stallGrace is the grace of a stall, in milliseconds. It gives the node time to read what
// consumers sent meanwhile.
const stallGrace = 1000

// Stalled says that the process stood still, so it could not hear any consumer. A lease that ended in that time goes on
// with what was left of it. A stall within the grace of the one before gets only the rest of that grace. So leases end even if the
// process keeps stalling.
func (s *jobTable) Stalled(from, to int64) {
	grace := int64(stallGrace)
	if rest := s.stall.to + s.stall.grace - from; rest >= 0 {
		grace = min(grace, rest)
	}
	s.stall = stall{from, to, grace}
}

// Superseded reports whether the lease of a delivery by this node has ended, and another consumer got the job here since.
// What the first consumer says comes too late then.
func (s *jobTable) Superseded(id *jobid.ID, seq uint8) bool {
	h := s.index.Find(id)
	if h == 0 {
		return false
	}
	j := s.slots.get(h)
	over := j.state == stateDead || j.state == stateAcked // each holder gives the same answer then
	return !over && j.flags>>seqShift != seq && s.expiredLeases.Has(id, seq)
}

// deliveredAgain reports whether another consumer has got a job after its lease ran out at some node. here says that it is this node.
func (s *jobTable) deliveredAgain(h uint32, here bool) bool {
	j, c := s.slots.get(h), s.slots.copies(h)
	if c == nil || !j.isActive() || c.location != locationLeased {
		return false
	}
	intact := c.flags&flagLeaseIntact != 0
	if c.node != nodeset.Self { // numbers repeat, so the lease that ran out here may be an earlier one with the same number
		return !here || !intact
	}
	return !here && intact // WORKING alone makes a lease, too, and may have come from the same consumer
}

// Deliveries remembers the last deliveriesMax deliveries that were added. The zero value is empty. An entry has 60
// random bits of the job's id and the 4 bits of the delivery's number.
type Deliveries struct {
	ring []uint64
	next int // the place of the next entry, once the ring is full
}

const (
	deliveriesMax = 1024
	seqMask       = 1<<4 - 1
)

func deliveryKey(id *jobid.ID) uint64 { return binary.LittleEndian.Uint64(id[8:]) &^ seqMask }

// Add remembers a delivery of a job. seq is Job.DeliverySeq.
func (d *Deliveries) Add(id *jobid.ID, seq uint8) {
	entry := deliveryKey(id) | uint64(seq&seqMask)
	if len(d.ring) < deliveriesMax {
		d.ring = append(d.ring, entry)
		return
	}
	d.ring[d.next] = entry
	d.next = (d.next + 1) % deliveriesMax
}

// Latest returns the DeliverySeq of the latest remembered delivery of a job.
func (d *Deliveries) Latest(id *jobid.ID) (seq uint8, ok bool) {
	key := deliveryKey(id)
	for i := range d.ring {
		at := (d.next + len(d.ring) - 1 - i) % len(d.ring)
		if entry := d.ring[at]; entry&^seqMask == key {
			return uint8(entry & seqMask), true
		}
	}
	return 0, false
}

// Has reports whether a delivery is remembered.
func (d *Deliveries) Has(id *jobid.ID, seq uint8) bool {
	entry := deliveryKey(id) | uint64(seq&seqMask)
	for _, e := range d.ring {
		if e == entry {
			return true
		}
	}
	return false
}

// isLeaseCounted reports whether a consumer of this node still has a job, although its delivery has been counted as failed.
func (s *jobTable) isLeaseCounted(h uint32) bool {
	a := s.slots.attributes(h)
	return a != nil && a.tries > 0 && !a.uncounted() && s.slots.get(h).state == stateLeased
}
