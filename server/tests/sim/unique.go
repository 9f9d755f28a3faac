package sim

import (
	"errors"
	"fmt"

	"github.com/disqo/disqo/store"
)

// This file checks jobs with a key. As long as a node that has the job can be reached, its queue gets no other one with
// the key. A job with one copy does not count, because its node may restart. A fault may separate nodes, so that both
// sides add a job. Then both run.

// harmlessForKeys are the faults that separate no node from the others, and lose no job.
var harmlessForKeys = []Op{opSlowDisk, opFullDisk, opLowMemory, opRewrite}

const keysPerQueue = 8

// drawKey gives a job that is about to be added a key.
func (c *clients) drawKey(j *job, spec *store.Spec, a uint64) {
	spec.Unique = fmt.Append(nil, mix(a, 40)%keysPerQueue)
	if chance(30, a, 41) {
		spec.For = uint32(1 + mix(a, 42)%30)
		j.reserved = c.s.now + int64(spec.For)*second
	}
	if j.atMostOnce {
		spec.Repl = 1 // ADDJOB refuses copies of these
	}
	j.key = j.queue + " " + string(spec.Unique)
	c.byKey[j.key] = append(c.byKey[j.key], j)
}

// checkTaken checks the answer that another job has the key: there must be one that was not done before.
func (c *clients) checkTaken(j *job, err error) {
	var taken *store.Taken
	if !errors.As(err, &taken) {
		return
	}
	j.key = ""
	other := c.byID[taken.ID]
	switch {
	case other == nil:
		c.s.fail("unique", j, "%v is not added because of %v, which nobody added", j, taken.ID)
	case other.atMostOnce, other.deleted: // a node may not hear that it is done
	case other.reserved > 0 && !other.answered: // nobody knows since when it has the key
	case other.acked > other.movedAt && other.acked < j.added && other.reserved+second < j.added && c.s.faults.unaffected(other):
		c.s.fail("unique", j, "%v is not added because of %v, which was acknowledged %d ms before", j, other, j.added-other.acked)
	}
}

// lives reports whether a node has a live copy of a job.
func (c *clients) lives(j *job) (live bool) {
	for _, p := range c.s.procs {
		if p.alive {
			p.get(j, func(v *store.Job) { live = live || v.State != store.Acked })
		}
	}
	return live
}

// over reports whether a client has ended a job. In a partition, the other side may not know or accept that.
func (j *job) over() bool { return j.ackSent || j.deleted }

// checkOnlyOne is called when an ADDJOB gets its reply.
func (c *clients) checkOnlyOne(j *job) {
	if j.key == "" {
		return
	}
	if j.keyWait = c.s.now - j.added; j.reserved > 0 {
		j.reserved += j.keyWait // FOR begins when the job gets its key
	}
	for _, o := range c.byKey[j.key] {
		if o != j && o.key != "" && o.answered && !o.over() && !j.over() && o.added >= c.s.faults.wholeSince && o.sync > 1 && c.lives(o) {
			c.s.fail("unique", j, "%v is added, although the queue has %v with the same key", j, o)
		}
	}
}
