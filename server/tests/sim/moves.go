package sim

import (
	"encoding/hex"
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store"
)

// This file has LMOVE. A job that is moved gets a new id. If the node that moved it is lost before another one has
// heard of it, the job is in its old queue again, with its old id. It must never stay in both.

// move moves a job from one queue to another.
func (c *clients) move(p *proc, step *Step) {
	a := step.Arg
	to := c.queueName(mix(a, 90))
	m := &node.Move{From: []byte(c.queueName(a)), Side: node.Side(1 + mix(a, 91)%2), To: []byte(to), ToSide: node.Side(1 + mix(a, 92)%2)}
	var old store.ID
	var holders []string
	var pos node.LogPos
	moved, err := p.node.Move(m, func(v *store.Job) {
		old, holders = v.ID, p.node.Names(v.Holders)
		if c.newcomer = c.find(old); c.newcomer != nil {
			c.checkOver(p, c.newcomer, "moves")
			c.newcomer.movedAt, c.newcomer.key = c.s.now, ""
			c.newcomer.rename(old, to)
		}
	}, &pos)
	c.newcomer = nil
	if err != nil || !moved {
		return
	}
	if j := c.find(old); j != nil {
		j.split = j.split || j.movedTo != (store.ID{}) && old != j.movedTo || c.s.net.forgotten[p.num] // a forgotten node tells nobody
		j.split = j.split || (j.lostAt > 0 || j.handedOverBy != nil) && c.hadFault(j) && c.hasStranger(old, holders)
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

// hadFault reports whether a fault has ever touched a job.
func (c *clients) hadFault(j *job) bool { return c.s.faultAtHolder(j, anyFault, j.added) != "" }

// checkQueue checks that a job that was moved is not delivered from an earlier queue.
func (c *clients) checkQueue(p *proc, j *job, d *delivery) {
	if s := c.s; j.movedAt > 0 && s.violates("old queue", j, j.queue != d.queue, s.faultAtHolder(j, anyFault|requeuing, j.added)) {
		s.failAfterEvent("old queue", j, "node %d delivers %v from %s, where it was before", p.num, j, d.queue)
	}
}

// hasStranger reports whether a node may have a job, and is not among the holders that another one knows. Usually the node
// that gave it the job passes a move on. It cannot if it has lost its copy, or handed it over.
func (c *clients) hasStranger(id store.ID, known []string) bool {
	return slices.ContainsFunc(c.s.procs, func(p *proc) bool {
		return !slices.Contains(known, hex.EncodeToString(p.id[:])) && (!p.alive || p.hasLive(id))
	})
}

// noteForgotten notes which jobs a forgotten node may have: it does not hear of their moves. A node that is down may have
// copies on its disk, and a frozen one in messages that it has not read.
func (c *clients) noteForgotten(p *proc) {
	c.eachOpenJob(func(j *job) { j.split = j.split || !p.alive || p.frozen || p.holds(j) })
}

// noteUntoldMoves is called before a node loses its data. A fault may have kept it from telling all holders of a move. That
// counts also if it has handed over its copy of the moved job.
func (c *clients) noteUntoldMoves(p *proc) {
	c.eachOpenJob(func(j *job) {
		for _, id := range j.formerIDs {
			p.node.Get(&id, func(v *store.Job) { j.split = j.split || v.State == store.Acked && c.hadFault(j) })
		}
	})
}

// noteMissedMove is called when a node has dropped a job with its old id without getting the new one. That happens if it was
// cut off, and the node that tells it has no copy any more. It counts as a lost copy, but never as the only loss of a job.
func (c *clients) noteMissedMove(p *proc, j *job) {
	if j.settled() || !c.hadFault(j) {
		return
	}
	if left := c.copiesElsewhere(j, p); left < j.sync-j.lost && left+j.lost > 0 {
		c.countLoss(p, j)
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

const missedMove excuse = "holder missed the move"

// mayBeSplit returns an excuse if a job may live on under two ids.
func (j *job) mayBeSplit() excuse { return missedMove.when(j.split && j.movedAt > 0) }

// checkMoved checks that no job is in two queues. A move can be undone at one node if its log was not synced before a
// loss of power. And if the node that moved a job is lost, its new copies may not know that the job was moved.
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
		if s.violates("moved", j, len(found) > 1, j.mayBeSplit(), copyLost.when(j.movedAt <= j.lostAt),
			s.faultAtHolder(j, unsyncedLoss, j.movedAt), s.faultAtHolder(j, misdelivery, j.added)) {
			s.fail("moved", j, "%v was moved, and is in two places now: %v", j, found)
		}
	})
}
