package sim

import (
	"cmp"

	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file checks that no job is delivered while a consumer has it.

// lease is what the consumer of the latest delivery of a job was promised.
type lease struct {
	*delivery             // nil: there was none
	until     unit.Millis // no other consumer gets the job before; 0: the consumer has given it back
}

// leaseSlack is how much too early a lease may end. It begins at each holder when the message about it arrives, and
// clocks drift.
const leaseSlack = 250

// checkLease checks that the lease of the delivery before d has ended, and begins that of d.
func (c *clients) checkLease(j *job, d *delivery) {
	s := c.s
	before := j.lease
	j.lease = lease{d, d.sentAt + j.retry}
	if j.atMostOnce {
		return
	}
	var why excuse
	if before.delivery != nil {
		why = cmp.Or(
			s.mayMissLease(j, before.by, d.by, before.sentAt),
			disagreement.when(s.mayMissLease(j, before.by, d.by, j.agreedAt) != ""),
			s.mayMissMove(j).when(d.id != before.id), // it lives under two ids
			s.separatedFromMove(j, before.delivery, d),
		)
	}
	if s.violates("duplicate", j, d.sentAt < before.until-leaseSlack, why) {
		s.failAfterEvent("duplicate", j, "node %d delivers %v %d ms after node %d, whose consumer has it for another %d ms",
			d.by.num, j, d.sentAt-before.sentAt, before.by.num, before.until-d.sentAt)
	}
}

// mayMissLease returns a fault since a time that may have kept a node from knowing of the lease of another one. It must have touched one of
// the two, or a node that has had the job in between. The fault of a node that only holds a copy is no exemption.
func (s *sim) mayMissLease(j *job, leased, delivers *proc, since unit.Millis) excuse {
	way := []*proc{leased, delivers}
	for _, h := range j.holders {
		if h.passedAt >= min(since, j.agreedAt) {
			way = append(way, h.p)
		}
	}
	return cmp.Or(j.faults.since(anyFault|requeuing, since), s.faultAmong(way, anyFault, since))
}

// separatedFromMove returns a fault that has kept MOVED from a node that delivers a job under a former id. The node that moved the job
// has had it in between, even if both deliveries are at one node.
func (s *sim) separatedFromMove(j *job, a, b *delivery) (why excuse) {
	if a.id == b.id {
		return ""
	}
	for _, d := range []*delivery{a, b} {
		for _, h := range j.holders {
			if unsettled := h.movedAt > 0 && j.agreedAt < h.movedAt+newsTime; unsettled && d.id != j.movedTo {
				why = cmp.Or(why, s.faultAmong([]*proc{h.p, d.by}, delaying, d.sentAt))
			}
		}
	}
	return why
}

// checkOneQueue checks that a job which nodes have queued on both sides of a partition has left all queues but one.
func (c *clients) checkOneQueue(j *job) {
	s := c.s
	var queuedAt []*proc
	var known [][]string
	for _, p := range s.procs {
		p.getUnfinished(&j.id, func(v *model.Job) {
			if v.State == model.Queued {
				queuedAt = append(queuedAt, p)
				known = append(known, p.node.Peers.Names(v.Holders))
			}
		})
	}
	if len(queuedAt) == 0 {
		return
	}
	two := len(queuedAt) > 1
	why := s.faultAtHolder(j, erasing&^fullDisk, j.agreedAt)
	if why == "" && !knowEachOther(queuedAt, known) {
		why = disagreement.when(s.faultAtHolder(j, anyFault|requeuing, j.agreedAt) != "")
	}
	if s.violates("one queue", j, two, why) {
		s.fail("one queue", j, "%v is in %d queues, %d ms after the last fault: %s", j, len(queuedAt), noConsumersTime, s.describeCopies(j))
	}
}

// isLatest reports whether no node has delivered a job since d.
func (j *job) isLatest(d *delivery) bool { return j.lease.delivery == d }

// hasLease reports whether the consumer of a delivery has the job for long enough to tell all holders something.
func (c *clients) hasLease(j *job, d *delivery) bool {
	return j.isLatest(d) && c.s.now+leaseSlack < j.lease.until
}

// endLease is called before the consumer of a delivery gives the job back, because the node may deliver it again at
// once. It returns a function that the caller must call with the outcome.
func (c *clients) endLease(j *job, d *delivery) (finish func(accepted bool)) {
	lease := j.lease
	faults := j.faults
	if !c.hasLease(j, d) {
		j.faults.note(lateNack, c.s.now+newsTime)
	}
	if j.isLatest(d) {
		j.lease.until = 0
	}
	return func(accepted bool) {
		if !accepted {
			j.lease = lease
			j.faults = faults
		}
	}
}
