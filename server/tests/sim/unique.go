package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file checks jobs with a key. As long as a node that has the job can be reached, its queue gets no other one with
// the key. A fault may separate nodes, so that both sides add a job. Then both run. The key of a job that has ended is free.

// separating is what can keep a node from asking another one about a key, or from getting the right answer.
const separating = anyFault&^(slowDisk|fullDisk|lateMessages|deletion) | restarting

const keysPerQueue = 8

// drawKey draws the options of an ADDJOB with a key.
func drawKey(a uint64) []string {
	words := []string{"UNIQUE", fmt.Sprint(mix(a, 40) % keysPerQueue)}
	if chance(30, a, 41) {
		words = append(words, "FOR", fmt.Sprint(1+mix(a, 42)%30))
	}
	return words
}

// noteKey is called when a node is about to add a job with a key.
func (c *clients) noteKey(j *job, spec *model.Spec) {
	if spec.For > 0 {
		j.reserved = c.s.now + unit.Millis(spec.For)*second
	}
	j.key = j.queue + " " + string(spec.Unique)
	c.byKey[j.key] = append(c.byKey[j.key], j)
}

// forgetGone is called before an ADDJOB with a key is sent. It notes which jobs with that key have expired, or are at no node any more.
func (c *clients) forgetGone(queue, key string) {
	key = queue + " " + key
	c.byKey[key] = slices.DeleteFunc(c.byKey[key], func(o *job) bool {
		if o.answered && !c.livesUnexpired(o) && !slices.ContainsFunc(o.holders, func(h holder) bool { return !h.p.alive }) {
			o.goneAt = c.s.now
		}
		return o.goneAt != 0 || o.key == ""
	})
}

// checkTaken checks the answer that another job has the key: there must be one that was not done before.
func (c *clients) checkTaken(j *job, by jobid.ID) {
	j.key = ""
	other := c.byID[by]
	if other == nil {
		c.s.fail("unique", j, "%v is not added because of %v, which nobody added", j, by)
	}
	s := c.s
	ended := unit.Millis(never)
	if other.acked > other.movedAt {
		ended = other.acked
	}
	if other.goneAt != 0 && s.faultAtHolder(other, unsyncedLoss, other.goneAt) == "" { // or a log has lost its deletion, and it is back
		ended = min(ended, other.goneAt-1)
	}
	if other.reserved > 0 { // if its ADDJOB has no reply, nobody knows since when it has the key
		ended = max(ended, other.reserved+second)
		if !other.answered {
			ended = never
		}
	}
	var why excuse
	if ended < j.added {
		why = cmp.Or(s.faultAmong(nodesOf(j, other), anyFault, j.added), s.faultAtHolder(other, anyFault, other.agreedAt), s.faultAtHolder(j, anyFault, j.added))
		if j.added < other.reserved+longestFault { // as with a TTL, see checkTime
			why = cmp.Or(why, s.faultAtHolder(other, anyFault, other.added))
		}
	}
	if s.violates("key is freed", other, ended < j.added, why) {
		s.fail("key is freed", other, "%v is not added because of %v, which had ended before", j, other)
	}
}

// noteKeeper is called when a node is sent the key of a finished job. Its faults concern that key from now on.
func (c *clients) noteKeeper(p *proc, frame []byte) {
	if m, err := decodeFrame(frame); err == nil && c.byID[m.ID] != nil {
		c.byID[m.ID].holder(p)
	}
}

// nodesOf returns the holders of some jobs.
func nodesOf(jobs ...*job) (procs []*proc) {
	for _, j := range jobs {
		for _, h := range j.holders {
			procs = append(procs, h.p)
		}
	}
	return procs
}

// lives reports whether a node has a live copy of a job.
func (c *clients) lives(j *job) (live bool) {
	for _, h := range j.holders {
		if h.p.alive {
			h.p.get(j, func(v *model.Job) { live = live || v.State != model.Acked })
		}
	}
	return live
}

// transitTime is how long an at-most-once job keeps its key between two nodes.
const transitTime = 5 * second

// isLostInTransit reports whether the running nodes have only old records that another node has an at-most-once job. None will deliver it.
func isLostInTransit(j *job) bool {
	return !slices.ContainsFunc(j.holders, func(h holder) bool {
		return h.p.alive && h.p.get(j, func(*model.Job) {}) && !h.p.hasOldRecord(j)
	})
}

// hasOldRecord reports whether a node knows only that it has passed an at-most-once job on, too long ago to keep its key.
func (p *proc) hasOldRecord(j *job) (is bool) {
	p.node.Shards.ByHash(j.id.Hash()).Read(func(s *store.Shard) {
		h := s.Table.Handle(&j.id)
		is = h != 0 && s.Table.HandedOver(h) && p.clock() >= s.Table.HandedOverAt(h)+transitTime
	})
	return is
}

// over reports whether a client has ended a job. In a partition, the other side may not know or accept that.
func (j *job) over() bool { return j.ackSent || j.deleted }

// checkOnlyOne is called when an ADDJOB gets its reply. It checks that no reachable node has another job with the key.
func (c *clients) checkOnlyOne(j *job) {
	if j.reserved > 0 { // FOR begins when the job gets its key, and lasts even if the job has moved to another queue since
		j.reserved += c.s.now - j.added
	}
	if j.key == "" {
		return
	}
	j.keyWait = c.s.now - j.added
	for _, o := range c.byKey[j.key] {
		if o == j || o.key == "" || !o.answered || o.over() || j.over() || !c.lives(o) || isLostInTransit(o) {
			continue
		}
		if c.s.mayDieOfExpiry(o, c.s.now) { // a key ends with the TTL
			continue
		}
		if c.s.violates("unique", j, true, c.mayMissKey(j, o)) {
			c.s.fail("unique", j, "%v is added, although the queue has %v with the same key", j, o)
		}
		return
	}
	c.s.violates("unique", j, false)
}

// mayMissKey returns why the node that has added j may not have heard of o, which has the same key.
func (c *clients) mayMissKey(j, o *job) excuse {
	s := c.s
	since := j.added
	if o.added+o.keyWait >= j.added { // both were added at the same time
		since = min(j.added, o.added)
	}
	if why := cmp.Or(j.faults.since(misdelivery, j.added), o.faults.since(misdelivery, since)); why != "" {
		return why
	}
	for _, h := range o.holders {
		if h.copyAt < j.added && since == j.added && h.p.alive && h.p.hasLive(o.id) && !h.p.hasOldRecord(o) && s.faultAmong([]*proc{j.holders[0].p, h.p}, separating, since) == "" {
			return "" // this one could answer all the time
		}
	}
	return s.faultAmong(nodesOf(j, o), separating, since)
}
