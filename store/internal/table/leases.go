package table

import (
	"encoding/binary"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// A lease is the time that a consumer has for a job: RETRY seconds from the delivery, or from its last WORKING.

// NoteLapse notes that the lease of the latest delivery by this node has ended without a command here: it has run out, or another holder
// has taken the job back. A command of its consumer may still come, and must not end the next lease.
func (s *Table) NoteLapse(h uint32) {
	j := s.Slot(h)
	s.expiredLeases.Add(&j.id, j.flags>>seqShift)
	if c := s.Copies(h); c != nil {
		c.flags &^= FlagLeaseIntact
	}
}

// stall is a time in which the process stood still, in milliseconds.
type stall struct {
	from, to int64
	grace    int64 // the least that is left of a lease after it
}

// StallGrace is the grace of a stall, in milliseconds. It gives the node time to read what
// consumers sent meanwhile.
const StallGrace = 1000

// Stalled says that the process stood still, so it could not hear any consumer. A lease that ended in that time goes on
// with what was left of it. A stall within the grace of the one before gets only the rest of that grace. So leases end even if the
// process keeps stalling.
func (s *Table) Stalled(from, to int64) {
	grace := int64(StallGrace)
	if rest := s.stall.to + s.stall.grace - from; rest >= 0 {
		grace = min(grace, rest)
	}
	s.stall = stall{from, to, grace}
}

// Superseded reports whether the lease of a delivery by this node has ended, and another consumer got the job here since.
// What the first consumer says comes too late then.
func (s *Table) Superseded(id *jobid.ID, seq uint8) bool {
	h := s.index.Find(id)
	if h == 0 {
		return false
	}
	j := s.Slot(h)
	over := j.state == StateDead || j.state == StateAcked // each holder gives the same answer then
	return !over && j.flags>>seqShift != seq && s.expiredLeases.Has(id, seq)
}

// DeliveredAgain reports whether another consumer has got a job after its lease ran out at some node. here says that it is this node.
func (s *Table) DeliveredAgain(h uint32, here bool) bool {
	j, c := s.Slot(h), s.Copies(h)
	if c == nil || !j.IsActive() || c.location != LocationLeased {
		return false
	}
	intact := c.flags&FlagLeaseIntact != 0
	if c.node != nodeset.Self || s.IsAdopted(h) { // numbers repeat, so the lease that ran out here may be an earlier one with the same number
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

// The bounds of Deliveries.
const (
	deliveriesMax = 1024
	SeqMask       = 1<<4 - 1 // the highest Slot.DeliverySeq
)

func deliveryKey(id *jobid.ID) uint64 { return binary.LittleEndian.Uint64(id[8:]) &^ SeqMask }

// Add remembers a delivery of a job. seq is Job.DeliverySeq.
func (d *Deliveries) Add(id *jobid.ID, seq uint8) {
	entry := deliveryKey(id) | uint64(seq&SeqMask)
	if len(d.ring) < deliveriesMax {
		d.ring = append(d.ring, entry)
		return
	}
	d.ring[d.next] = entry
	d.next = (d.next + 1) % deliveriesMax
}

// Forget removes all deliveries of a job.
func (d *Deliveries) Forget(id *jobid.ID) {
	key := deliveryKey(id)
	for i, entry := range d.ring {
		if entry&^SeqMask == key {
			d.ring[i] = 0
		}
	}
}

// Latest returns the DeliverySeq of the latest remembered delivery of a job.
func (d *Deliveries) Latest(id *jobid.ID) (seq uint8, ok bool) {
	key := deliveryKey(id)
	for i := range d.ring {
		at := (d.next + len(d.ring) - 1 - i) % len(d.ring)
		if entry := d.ring[at]; entry&^SeqMask == key {
			return uint8(entry & SeqMask), true
		}
	}
	return 0, false
}

// Has reports whether a delivery is remembered.
func (d *Deliveries) Has(id *jobid.ID, seq uint8) bool {
	entry := deliveryKey(id) | uint64(seq&SeqMask)
	for _, e := range d.ring {
		if e == entry {
			return true
		}
	}
	return false
}

// IsLeaseCounted reports whether a consumer of this node still has a job, although its delivery has been counted as failed.
func (s *Table) IsLeaseCounted(h uint32) bool {
	a := s.Attributes(h)
	return a != nil && a.tries > 0 && !a.Uncounted() && s.Slot(h).state == StateLeased
}

// DeliveredAt returns when the present lease of a job began.
func (s *Table) DeliveredAt(h uint32, j *Slot) int64 {
	if len(s.slots.runs) > 0 {
		if at, renewed := s.slots.runs[h]; renewed {
			return at
		}
	}
	return j.qtime - j.RetryMillis()
}

// KeepRun is called before WORKING renews a lease, whose end then no longer says when it began.
func (s *Table) KeepRun(h uint32, j *Slot) {
	if j.state != StateLeased {
		s.ForgetRun(h)
		return
	}
	at := s.DeliveredAt(h, j)
	if s.slots.runs == nil {
		s.slots.runs = map[uint32]int64{}
	}
	s.slots.runs[h] = at
}

// ForgetRun undoes KeepRun.
func (s *Table) ForgetRun(h uint32) {
	if s.slots.runs != nil {
		delete(s.slots.runs, h)
		if len(s.slots.runs) == 0 {
			s.slots.runs = nil // a map does not shrink
		}
	}
}

// LeaseAfterStall returns the new end of a lease that ran out while the process stood still. stalled is false for all other jobs.
func (s *Table) LeaseAfterStall(j *Slot) (until int64, stalled bool) {
	left := j.qtime - s.stall.from
	if left < 0 || j.qtime > s.stall.to || j.state != StateLeased {
		return 0, false
	}
	return s.stall.to + max(left, s.stall.grace), true
}

// HasLapsed reports whether NoteLapse was called lately for a delivery.
func (s *Table) HasLapsed(id *jobid.ID, seq uint8) bool { return s.expiredLeases.Has(id, seq) }
