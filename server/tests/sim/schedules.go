package sim

import (
	"fmt"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/schedule"
	"github.com/disqo/disqo/store"
)

// This file has a schedule, which every cluster has. Without a fault it adds one job for each time. Faults may add a job
// twice or delay it, but there is never a burst, and it goes on afterwards.

const (
	scheduleEvery = 7            // seconds
	scheduleCheck = 100 * second // the runs of this time are counted in the end
	scheduleName  = "each 7 seconds"
)

// addSchedule is called when the nodes know each other.
func (c *clients) addSchedule() {
	p := c.s.procs[0]
	p.on(p.boot, func() {
		s := &schedule.Schedule{Name: scheduleName, When: fmt.Sprintf("@every %ds", scheduleEvery), Add: [][]byte{[]byte(c.queueName(0))}}
		_ = p.node.SetSchedule(s, nil, &node.LogPos{}) // a full log returns an error
	})
}

// scheduledJob is called when a node runs the schedule.
func (p *proc) scheduledJob(add [][]byte) (*store.Spec, error) {
	c, ttl := &p.s.clients, uint32(1800)
	j := c.add(&job{queue: string(add[0]), retry: 5 * second})
	j.body, j.notBefore, j.expires = fmt.Sprint(j.number, " scheduled"), p.s.now, p.s.now+int64(ttl)*second
	j.deleted = true // until it is added
	j.spec = &store.Spec{Queue: add[0], Body: []byte(j.body), TTL: ttl, Retry: uint32(j.retry / second)}
	j.spec.Adder = &pendingAdd{c: c, p: p, j: j, life: p.boot, scheduled: true}
	c.scheduled = append(c.scheduled, j)
	return j.spec, nil
}

// find returns the job with an id, or nil. It may be a job of the schedule whose node has not said yet that it was added.
func (c *clients) find(id store.ID) *job {
	if j := c.byID[id]; j != nil {
		return j
	}
	for _, j := range c.scheduled {
		if j.spec.ID == id {
			c.byID[id], j.id = j, id
			return j
		}
	}
	return nil
}

// noteRun is called when a job of the schedule was added.
func (c *clients) noteRun(a *pendingAdd) {
	j, spec := c.find(a.j.spec.ID), a.j.spec
	spec.Adder = nil // see addJob
	j.repl, j.sync, j.deleted = int(spec.Repl), int(spec.Sync), j.added <= c.purgedUntil[j.queue]
	c.writeHistory(j, "node %d adds it for %q", a.p.num, spec.Unique)
	run := string(spec.Unique)
	if first := c.runs[run]; first != nil && first.added >= c.s.faults.calmSince {
		c.s.fail("schedule", j, "%q adds %v and %v", run, first, j)
	}
	c.runs[run] = j
	c.runTimes = append(c.runTimes, c.s.now)
}

// endSchedule checks that the schedule has gone on after the faults, and deletes it.
func (c *clients) endSchedule() {
	n, p := 0, c.s.procs[0]
	for _, at := range c.runTimes {
		if at > c.s.now-scheduleCheck {
			n++
		}
	}
	const want = scheduleCheck / second / scheduleEvery
	known := p.node.Scheduler().Has(scheduleName) // all nodes may have lost it
	if known && c.s.profile.misdelivered == 0 && (n < want-1 || n > want+2) {
		c.s.fail("schedule", nil, "the schedule has run %d times in %d s, not %d times", n, scheduleCheck/second, want)
	}
	for _, p := range c.s.procs {
		p.on(p.boot, func() { _, _ = p.node.DropSchedule(scheduleName, nil, &node.LogPos{}) })
	}
	c.s.advance(c.s.now + second) // until that is in the logs
}
