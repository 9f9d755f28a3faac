package sim

import (
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// observer notes what the commands of clients do at a node. It implements model.Observer, so it runs under a lock of the node, and
// must not look into it.
type observer struct {
	*clients
	p *proc
}

// Adds implements model.Observer.
func (o observer) Adds(spec model.Spec) {
	o.noteReached(o.p, spec.Body)
	o.p.noteNewCopy(spec.ID) // a repeated push has the same ids
	if j := o.jobWith(string(spec.Body)); j != nil && !j.scheduled {
		o.p.checkMayWork("adds")
		o.noteAdd(o.p, j, &spec)
	}
}

// LowersSync implements model.Observer.
func (o observer) LowersSync(id jobid.ID, sync uint16) {
	if j := o.find(id); j != nil {
		j.sync = min(j.sync, int(sync))
		j.spec.Sync = sync
		o.writeHistory(j, "node %d lowers its SYNC to %d", o.p.num, sync)
	}
}

// Delivers implements model.Observer. A node can deliver a job before its producer knows the id.
func (o observer) Delivers(v *model.Job, how model.FetchOptions) {
	s := o.s
	p := o.p
	j := o.find(v.ID)
	p.checkMayWork("delivers")
	if q := o.limited; q != nil && v.Queue == q.name {
		q.byID[v.ID] = q.jobOf(string(v.Body))
		q.fresh[p] = append(q.fresh[p], q.byID[v.ID])
	}
	if j == nil {
		return // it is the job of a probe, or checkDelivery fails
	}
	d := &delivery{job: j, id: v.ID, queue: v.Queue, token: v.Token, withToken: how.Token, popped: how.Side != 0, sentAt: s.now, by: p, boot: p.boot}
	o.writeHistory(j, "node %d delivers it, token %d, lease until %.3f s", p.num, d.token, float64(p.simTime(v.NextQueue))/second)
	j.holder(p)
	o.checkOver(p, j, d.id, "delivers")
	o.checkQueue(p, j, d)
	o.checkTriesLeft(j, d)
	o.checkLease(j, d)
	o.checkToken(j, d)
	o.checkBody(j, d, string(v.Body))
	j.deliveries = append(j.deliveries, d)
	p.in(0, func() { o.checkWoken(j, d) })
}

// checkWoken is called just after a delivery, before its session can have replied. A session that is not woken would hang when it is closed.
// One that has closed in the same moment has given the job back.
func (o observer) checkWoken(j *job, d *delivery) {
	awake := slices.ContainsFunc(o.p.conns, func(c *conn) bool { return c.running }) ||
		slices.ContainsFunc(o.p.forwardedSessions, func(g *forwardedSession) bool { return g.running })
	if o.s.violates("wake", j, !awake && !d.returned) {
		o.s.fail("wake", j, "node %d has chosen %v for a client, but does not wake it", o.p.num, j)
	}
}

// Returns implements model.Observer.
func (o observer) Returns(id jobid.ID) {
	j := o.find(id)
	if j == nil || len(j.deliveries) == 0 {
		return
	}
	o.writeHistory(j, "node %d takes a delivery back", o.p.num)
	d := j.deliveries[len(j.deliveries)-1]
	for _, own := range j.deliveries {
		ended := own.returned || own.to != nil && o.s.now > own.sentAt+j.retry
		if own.by == o.p && own.boot == o.p.boot && !ended {
			d = own
		}
	}
	o.takeBack(j, d, d.to == nil)
}

// takeBack notes that a node ends a delivery, because it believes that the consumer has gone. That is no reason for a duplicate,
// unless it is true, or a fault has come between the two.
func (o observer) takeBack(j *job, d *delivery, gone bool) (finish func(accepted bool)) {
	if !gone && o.s.faultAmong([]*proc{d.to.p, d.by, o.p}, anyFault|restarting, d.sentAt) == "" {
		return func(bool) {}
	}
	returned := d.returned
	undo := o.endLease(j, d)
	d.returned = true
	return func(accepted bool) {
		undo(accepted)
		if !accepted {
			d.returned = returned
		}
	}
}

// Kicks implements model.Observer. It counts a case of the check "dead", which says that no buried job is delivered; see checkOver.
func (o observer) Kicks(id jobid.ID) {
	j := o.find(id)
	if j == nil {
		return
	}
	o.writeHistory(j, "node %d kicks it", o.p.num)
	if j.buried > j.movedAt {
		o.s.violates("dead", j, false) // it has stayed dead until now
	}
	j.kicks++
	j.buried = 0
	j.kickedAt = o.s.now
	j.renewedTTL = max(j.renewedTTL, o.s.now+max(1, unit.Millis(j.id.TTLMinutes()))*minute)
	if o.s.mayDieOfExpiry(j, o.s.now) { // a dead job that has outlived its TTL keeps the rest of its seven days
		j.renewedTTL = max(j.renewedTTL, o.s.now+model.ExpiredKept)
	}
	j.faults.note(kicked, o.s.now+newsTime)
}

// Runs implements model.Observer.
func (o observer) Runs(c wire.Command, t wire.Target, live bool) (done func(value uint32)) {
	if q := o.limited; q != nil && c.Yield && q.byID[t.ID] != nil {
		q.byID[t.ID].yieldRanAt = o.p
	}
	j := o.find(t.ID)
	if j == nil || c.Op == wire.OpLook {
		return func(uint32) {}
	}
	o.writeHistory(j, "node %d runs %s, token %d", o.p.num, commandNames[c.Op], t.Token)
	finish := func(bool) {}
	checkStale := func(string, bool) {}
	r := j.requestFor(c, t.ID, t.Token)
	if r != nil {
		finish = o.begin(r, c, live)
	} else if i := slices.IndexFunc(j.deliveries, func(d *delivery) bool { return d.token == t.Token }); i >= 0 && t.Token != 0 {
		d := j.deliveries[i] // the connection that got it with HELD has ended
		finish = o.takeBack(j, d, d.to == nil || !d.to.connected())
	}
	if live {
		j.holder(o.p).passedAt = o.s.now
		checkStale = o.expectRefusal(o.p, j, &delivery{id: t.ID, token: t.Token})
	}
	finishRevision := o.beginRevision(j, t.ID, c)
	return func(value uint32) {
		finish(value > 0)
		finishRevision(value > 0)
		checkStale(commandNames[c.Op], value > 0)
		if r != nil && value > 0 {
			o.checkOnce(r)
		}
	}
}

// begin notes what a command allows from now on, because the node may deliver the job at once. The caller must call finish with
// the outcome.
func (o observer) begin(r *request, c wire.Command, live bool) (finish func(changed bool)) {
	s := o.s
	j := r.j
	switch c.Op {
	case wire.OpNack, wire.OpEnqueue:
		lease := j.lease
		faults := j.faults
		forgiven := j.forgiven
		if c.Op == wire.OpEnqueue {
			j.faults.note(enqueued, s.now+newsTime)
		} else {
			j.nacked = s.now
			o.endLease(j, r.d)
		}
		if c.Op == wire.OpEnqueue || c.Free {
			j.forgiven = append(j.forgiven, s.now)
		}
		return func(changed bool) {
			if !changed {
				j.lease = lease
				j.faults = faults
				j.forgiven = forgiven
			}
		}
	case wire.OpFastAck:
		j.fastAcked = true
		o.noteDeletion(j)
	case wire.OpAck:
		if !live {
			j.holder(o.p)
			j.orphanAck = true
			// The node passes the token on. If that is stale, watchCopy sees whether a holder accepts it.
			j.ackSent = j.ackSent || !o.isStale(&delivery{id: r.d.id, token: r.token})
		}
	}
	return func(changed bool) {
		switch {
		case !changed:
		case c.Op == wire.OpAck:
			j.ackSent = true
		case c.Op == wire.OpBury:
			j.buries++
		case c.Op == wire.OpDiscard:
			o.noteDeletion(j)
		case c.Op == wire.OpWorking && o.hasLease(j, r.d):
			j.lease.until = s.now + j.retry
		}
	}
}

// checkOnce is called when a command has changed a job. A command that goes to several nodes must not do that at two, unless
// both own the job after a fault. An acknowledgement may, because the job ends anyway.
func (o observer) checkOnce(r *request) {
	s := o.s
	j := r.j
	r.effects++
	r.kicks = j.kicks
	if r.op == wire.OpAck || r.op == wire.OpFastAck || r.op == wire.OpDiscard {
		return
	}
	if s.violates("once", j, r.effects > 1, s.mayFail(r), s.faultAtHolder(j, anyFault, j.agreedAt), concurrent.when(r.hasRival())) {
		s.failAfterEvent("once", j, "node %d runs %s for %v again, %d ms after it was sent to node %d",
			o.p.num, commandNames[r.op], j, s.now-r.sentAt, r.at.num)
	}
}
