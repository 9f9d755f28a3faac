package sim

import (
	"cmp"

	"github.com/disqo/disqo/store/jobid"
)

// This file checks the tokens of deliveries. Half of the consumers want one, and name it in their commands.

// laterDelivery returns a delivery with this token or a larger one, and why a node may not know it. A
// node knows its own deliveries as long as it has the job, unless it loses the end of its log.
func (c *clients) laterDelivery(p *proc, j *job, id jobid.ID, token int64) (later delivery, why excuse) {
	own := j.holder(p).last
	lost := cmp.Or(p.faults.since(unsyncedLoss, own.sentAt), j.faults.since(unsyncedLoss, own.sentAt))
	if own.id == id && own.token >= token && lost == "" {
		return own, ""
	}
	latest := c.latest[id]
	return latest, c.s.mayNotKnow(j, latest.sentAt)
}

// logWriteTime is how long a record may take to reach the log if no reply waits for it.
const logWriteTime = 2 * second

// noteUnloggedTokens is called when a process crashes. A delivery does not wait for the log, so the last ones may be missing.
func (c *clients) noteUnloggedTokens(p *proc) {
	for _, j := range c.jobs {
		if d := c.latest[j.id]; d.by == p && c.s.now < d.sentAt+logWriteTime { // its client may not have got it yet
			j.faults.note(unsyncedLoss, c.s.now+newsTime)
		}
		for _, h := range j.holders {
			if h.p == p && h.last.token != 0 && c.s.now < h.last.sentAt+logWriteTime {
				j.faults.note(unsyncedLoss, c.s.now+newsTime)
			}
		}
	}
}

// checkToken checks that a delivery has a larger token than the earlier ones.
func (c *clients) checkToken(j *job, d *delivery) {
	if d.token == 0 {
		return
	}
	var why excuse
	before := c.latest[d.id]
	if before.token != 0 {
		_, why = c.laterDelivery(d.by, j, d.id, min(d.token, before.token))
	}
	if c.s.violates("token grows", j, d.token <= before.token, why) {
		c.s.failAfterEvent("token grows", j, "node %d delivers %v with token %d, after one with %d", d.by.num, j, d.token, before.token)
	}
	if d.token > before.token {
		c.latest[d.id] = *d
	}
}

// isStale reports whether a delivery has a token, and there was a later one.
func (c *clients) isStale(d *delivery) bool { return d.token != 0 && d.token < c.latest[d.id].token }

// expectRefusal is called before a node with a live copy runs the command of a consumer. The function that it returns checks that the node
// has refused the command, if another consumer had got the job before.
func (c *clients) expectRefusal(p *proc, j *job, d *delivery) func(command string, accepted bool) {
	if !c.isStale(d) {
		return func(string, bool) {}
	}
	later, why := c.laterDelivery(p, j, d.id, d.token+1)
	check := "stale token, other holder" // another node has made the later delivery
	if later.by == p {
		check = "stale token, delivering node" // this node has made it
	}
	return func(command string, accepted bool) {
		if c.s.violates(check, j, accepted, why) {
			c.s.failAfterEvent(check, j, "node %d accepts %s for %v from a consumer that has lost it %d ms before, to one at node %d",
				p.num, command, j, c.s.now-later.sentAt, later.by.num)
		}
	}
}
