package sim

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store"
)

// This file has LMOVE. A job that is moved gets a new id. If the node that moved it is lost before another one has
// heard of it, the job is in its old queue again, with its old id. It must never stay in both.

// move moves a job from one queue to another.
func (c *clients) move(p *proc, step *Step) {
	if !p.servesLists() {
		return
	}
	a := step.Arg
	to := c.queueName(mix(a, 90))
	m := &node.Move{From: []byte(c.queueName(a)), Side: node.Side(1 + mix(a, 91)%2), To: []byte(to), ToSide: node.Side(1 + mix(a, 92)%2)}
	var old store.ID
	var pos node.LogPos
	moved, err := p.node.Move(m, func(v *store.Job) {
		old = v.ID
		if c.newcomer = c.find(old); c.newcomer != nil {
			c.checkOver(p, c.newcomer, old, "moves")
			c.newcomer.forked = c.newcomer.forked || c.newcomer.movedAt > 0 && old != c.newcomer.movedTo
			c.newcomer.movedAt, c.newcomer.key = c.s.now, ""
			c.newcomer.rename(old, to)
		}
	}, &pos)
	c.newcomer = nil
	if err != nil || !moved {
		return
	}
	if j := c.find(old); j != nil {
		j.rename(m.Moved, to)
		j.movedTo = m.Moved
		c.byID[m.Moved] = j
		p.node.Get(&m.Moved, func(v *store.Job) {
			// A job that expires gets an earlier creation time if it is put in front of others.
			j.deleted = j.deleted || p.simTime(max(v.Created/1e6, v.Expires-store.Forever*1000)) <= c.purgedUntil[to]
		})
		c.writeHistory(j, "node %d moves it to %s as %v", p.num, to, m.Moved)
	}
	p.whenSynced(pos, func() {})
}

// checkQueue checks that a job that was moved is not delivered from an earlier queue.
func (c *clients) checkQueue(p *proc, j *job, d *delivery) {
	if s := c.s; j.movedAt > 0 && s.violates("old queue", j, j.queue != d.queue, s.faultAtHolder(j, anyFault|requeuing, j.added)) {
		s.failAfterEvent("old queue", j, "node %d delivers %v from %s, where it was before", p.num, j, d.queue)
	}
}

// expectKept returns a check to call after a node has got a message about a job. If the job was moved and is not finished, the
// node must still have a copy, unless the others have enough: two, or as many as SYNC says. A holder that was silent during the move
// gives up the old id then, and the remaining copies are made later.
func (c *clients) expectKept(p *proc, j *job) (check func()) {
	hasCopy := func() bool { return slices.ContainsFunc(j.ids(), p.hasLive) }
	if j.movedAt == 0 || j.atMostOnce || j.orphanAck || j.ackSent || j.settled() || c.s.now+longestFault >= j.expires || !hasCopy() {
		return func() {}
	}
	return func() {
		if c.s.violates("move keeps copies", j, !hasCopy() && c.copiesElsewhere(j, p) < min(j.repl, max(2, j.sync))) {
			c.s.fail("move keeps copies", j, "node %d has dropped its copy of %v, which was moved: %s", p.num, j, c.s.describeCopies(j))
		}
	}
}

// ids returns all ids that a job has had.
func (j *job) ids() []store.ID {
	if slices.Contains(j.formerIDs, j.id) {
		return j.formerIDs
	}
	return append(slices.Clip(j.formerIDs), j.id)
}

// isCurrent reports whether a job has an id, and was not given another one.
func (j *job) isCurrent(id store.ID) bool { return id == j.id && (j.movedAt == 0 || id == j.movedTo) }

// rename notes under which id and in which queue a job was seen last.
func (j *job) rename(id store.ID, queue string) {
	if id != j.id && !slices.Contains(j.formerIDs, j.id) {
		j.formerIDs = append(j.formerIDs, j.id)
	}
	if queue != j.queue && !slices.Contains(j.formerly, j.queue) {
		j.formerly = append(j.formerly, j.queue)
	}
	j.id, j.queue = id, queue
}

// checkMoved checks that no job is in two queues.
func (c *clients) checkMoved() {
	s := c.s
	c.eachOpenJob(func(j *job) {
		if j.movedAt == 0 {
			return
		}
		var found []store.ID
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
// holds it back is no excuse, unless two leaders have moved the job, or a holder has given its copy away meanwhile.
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
func (s *sim) mayOutlive(j *job, id store.ID) excuse { return s.mayMissMove(j).when(id != j.movedTo) }
