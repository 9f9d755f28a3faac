package sim

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// This file has LMOVE. A job that is moved gets a new id. If the node that moved it is lost before another one has
// heard of it, the job is in its old queue again, with its old id. It must never stay in both.

// move sends LMOVE.
func (c *clients) move(p *proc, step *Step) {
	a := step.Arg
	sides := []string{"LEFT", "RIGHT"}
	p.ask(nil, "LMOVE", c.queueName(a), c.queueName(mix(a, 90)), sides[mix(a, 91)%2], sides[mix(a, 92)%2])
}

// Moves implements model.Observer.
func (o observer) Moves(old jobid.ID, v *model.Job) {
	j := o.find(old)
	if j == nil {
		return
	}
	o.checkOver(o.p, j, old, "moves")
	j.forked = j.forked || j.movedAt > 0 && old != j.movedTo
	j.firstMovedAt = cmp.Or(j.firstMovedAt, o.s.now)
	j.movedAt = o.s.now
	j.movedTo = v.ID
	j.key = ""
	j.holder(o.p).movedAt = o.s.now
	j.rename(old, v.Queue)
	j.rename(v.ID, v.Queue)
	o.byID[v.ID] = j
	j.deleted = j.deleted || o.s.now <= o.purgedUntil[v.Queue]
	o.writeHistory(j, "node %d moves it to %s as %v", o.p.num, v.Queue, v.ID)
}

// checkQueue checks that a job that was moved is not delivered from an earlier queue.
func (c *clients) checkQueue(p *proc, j *job, d *delivery) {
	if s := c.s; j.movedAt > 0 && s.violates("old queue", j, j.queue != d.queue, s.faultAtHolder(j, anyFault|requeuing, j.added)) {
		s.failAfterEvent("old queue", j, "node %d delivers %v from %s, where it was before", p.num, j, d.queue)
	}
}

// expectKept returns a check to call after a node has got a message about a job. If the job was moved and is not finished, the
// node must still have a copy, unless the others have as many as REPLICATE says. A holder that was silent during a move gives up the
// old id when they have two, or as many as SYNC says, and the remaining copies are made later.
func (c *clients) expectKept(p *proc, j *job) (check func()) {
	hasCopy := func() bool { return slices.ContainsFunc(j.ids(), p.hasLive) }
	if j.movedAt == 0 || j.atMostOnce || j.orphanAck || j.ackSent || j.settled() || c.s.now+longestFault >= j.expires || !hasCopy() {
		return func() {}
	}
	enough := j.repl
	if c.s.faultAtHolder(j, anyFault|restarting, j.firstMovedAt) != "" {
		enough = min(j.repl, max(2, j.sync))
	}
	return func() {
		dropped := !hasCopy()
		j.holder(p).dropped = dropped
		if c.s.violates("move keeps copies", j, dropped && c.copiesElsewhere(j, p)+j.crashedCopies(p) < enough) {
			c.failIfAdded("move keeps copies", j, "node %d has dropped its copy of %v, which was moved: %s", p.num, j, c.s.describeCopies(j))
		}
	}
}

// crashedCopies returns how many other nodes have got a copy since the last move, and have crashed with it. Those copies were made, so
// replacing them is up to the repair.
func (j *job) crashedCopies(but *proc) (n int) {
	for _, h := range j.holders {
		if h.p != but && h.copyAt >= j.movedAt && h.p.since > h.copyAt && !h.dropped && !h.p.holds(j) {
			n++
		}
	}
	return n
}

// ids returns all ids that a job has had.
func (j *job) ids() []jobid.ID {
	if slices.Contains(j.formerIDs, j.id) {
		return j.formerIDs
	}
	return append(slices.Clip(j.formerIDs), j.id)
}

// isCurrent reports whether a job has an id, and was not given another one.
func (j *job) isCurrent(id jobid.ID) bool { return id == j.id && (j.movedAt == 0 || id == j.movedTo) }

// rename notes under which id and in which queue a job was seen last.
func (j *job) rename(id jobid.ID, queue string) {
	if id != j.id && !slices.Contains(j.formerIDs, j.id) {
		j.formerIDs = append(j.formerIDs, j.id)
	}
	if queue != j.queue && !slices.Contains(j.formerly, j.queue) {
		j.formerly = append(j.formerly, j.queue)
	}
	j.id = id
	j.queue = queue
}

// noteReceived is called when a client has got a job. The job may have been moved while the reply was on its way.
func (j *job) noteReceived(d *delivery) {
	if d.sentAt > j.movedAt {
		j.rename(d.id, d.queue)
	}
}

// checkMoved checks that no job is in two queues.
func (c *clients) checkMoved() {
	s := c.s
	c.eachOpenJob(func(j *job) {
		if j.movedAt == 0 {
			return
		}
		var found []jobid.ID
		for _, id := range j.ids() {
			for _, p := range s.procs {
				if p.alive && p.hasLive(id) {
					found = append(found, id)
					break
				}
			}
		}
		if s.violates("moved", j, len(found) > 1, s.mayMissMove(j)) {
			s.fail("moved", j, "%v was moved, and is in two places now: %v", j, found)
		}
	})
}

const (
	movedOnBothSides excuse = "moved on both sides of a fault"
	droppedMeanwhile excuse = "a holder left during a fault"
)

// mayMissMove returns why a job that was moved may live on under two ids. A fault may have destroyed the news. One that only
// holds it back is no exemption, unless two leaders have moved the job, or a holder has given its copy away meanwhile.
func (s *sim) mayMissMove(j *job) excuse {
	if j.movedAt == 0 {
		return ""
	}
	disagree := j.agreedAt < j.movedAt+newsTime
	separated := disagree && s.faultAtHolder(j, delaying, j.agreedAt) != ""
	return cmp.Or(
		s.faultAtHolder(j, erasing, j.movedAt),
		s.faultAtHolder(j, erasing, j.agreedAt).when(disagree),
		movedOnBothSides.when(separated && j.forked),
		droppedMeanwhile.when(separated && j.droppedAt >= j.agreedAt),
	)
}

// mayOutlive returns why an id of a job may live on when the latest one has ended.
func (s *sim) mayOutlive(j *job, id jobid.ID) excuse { return s.mayMissMove(j).when(id != j.movedTo) }
