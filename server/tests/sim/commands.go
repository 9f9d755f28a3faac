package sim

import (
	"errors"
	"fmt"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store"
)

// command runs a command for one job. d is the delivery that a consumer has got; for an administrator it has only the id.
func (c *clients) command(p *proc, op Op, j *job, d delivery) {
	var pos node.LogPos
	s, kicks, checkStale := c.s, j.kicks, c.expectRefusal(p, j, &d)
	ok, err := false, error(nil)
	switch op {
	case opEnqueue:
		faults := j.faults
		j.faults.note(enqueued, s.now+newsTime) // the node may deliver it at once
		if ok, err = p.node.Enqueue(&d.id, &pos); !ok {
			j.faults = faults
		}
	case opDequeue:
		if j.atMostOnce {
			return // an at-most-once job would never come back
		}
		ok, err = p.node.Dequeue(&d.id, &pos)
	case opBury:
		if ok, err = p.node.Bury(&d.id, d.named(p), []byte(fmt.Sprint("at ", s.now)), &pos); ok {
			j.buries++
		}
	case opPromote:
		ok, err = p.node.Promote(&d.id, uint32(mix(s.o.Seed, uint64(j.number), 61)%2000), &pos)
	case opDelete:
		if ok, err = p.node.Delete(&d.id, &pos); ok {
			j.deleted = true
			j.faults.note(deletion, s.now+newsTime)
		}
	case opFastAck:
		j.deleted, j.fastAcked = true, true
		j.faults.note(deletion, s.now+newsTime)
		ok, err = p.node.FastAck(&d.id, &pos)
	case opWorking:
		var retry uint32
		retry, err = p.node.Working(&d.id, d.named(p), &pos)
		if ok = retry > 0; ok && c.hasLease(j, &d) {
			j.lease.until = s.now + j.retry
		}
	case opNack:
		ok, err = c.nack(p, j, &d, &pos)
	}
	if err == nil && op != opFastAck {
		checkStale(opNames[op], ok)
	}
	outcome := "without effect"
	if err != nil {
		outcome = err.Error()
	} else if ok {
		outcome = "done"
	}
	c.writeHistory(j, "node %d runs %s: %s", p.num, opNames[op], outcome)
	p.whenSynced(pos, func() {
		if op == opBury && ok && kicks == j.kicks && j.isCurrent(d.id) {
			j.buried = s.now
		}
	})
}

// nack runs NACK, and checks that the node counts it if the consumer still has the job.
func (c *clients) nack(p *proc, j *job, d *delivery, pos *node.LogPos) (ok bool, err error) {
	j.nacked = c.s.now
	before, active := c.nacks(p, j)
	how, due := drawRefusal(c.s.o.Seed, j), active && c.hasLease(j, d) && !c.isStale(d) && d.id == j.id && p.hasLive(d.id)
	finish := c.endLease(j, d)
	ok, err = p.node.Nack(&d.id, d.named(p), how, pos)
	finish(ok)
	c.checkMayBeDead(p, j)
	if after, _ := c.nacks(p, j); due && err == nil && c.s.violates("nack", j, !ok || after == before && (how == nil || !how.Free)) {
		c.s.fail("nack", j, "node %d ignores a NACK for %v", p.num, j)
	}
	return ok, err
}

// nacks returns how many NACKs a node has counted for a job, and whether the job can be given back now.
func (c *clients) nacks(p *proc, j *job) (n int, active bool) {
	p.node.Get(&j.id, func(v *store.Job) {
		n, active = int(v.Nacks), v.State == store.Active && v.Retry > 0 && (v.Attributes == nil || !v.Attributes.BackingOff)
	})
	return n, active
}

func (c *clients) pause(p *proc, step *Step) {
	name := []byte(c.queueName(step.Arg))
	var pos node.LogPos
	_ = p.node.SetPause(name, store.Pause(mix(step.Arg, 50)%4), chance(50, step.Arg, 51), &pos) // a full log returns an error
	p.in(step.For, func() { _ = p.node.SetPause(name, 0, true, &pos) })
}

// read runs the commands that only read, and compares their replies.
func (c *clients) read(p *proc, step *Step) {
	s := c.s
	name := []byte(c.queueName(step.Arg))
	n, seen := p.node.QueueLen(name), 0
	p.node.Peek(name, n+1, false, func(*store.Job) bool { seen++; return true })
	if s.violates("read", nil, seen != n) {
		s.fail("read", nil, "QPEEK shows %d of the %d jobs in queue %s of node %d", seen, n, name, p.num)
	}
	jobs := 0
	var dead []*job
	p.node.ScanJobs(0, -1, nil, func(v *store.Job) bool {
		if jobs++; v.State == store.Dead && v.Queue != faultyQueue {
			dead = append(dead, c.find(v.ID))
		}
		return true
	})
	for _, j := range dead {
		c.checkMayBeDead(p, j)
	}
	if st, ok := p.node.QueueStat(name); ok && st.Len != n {
		s.fail("read", nil, "QSTAT shows %d of the %d jobs in queue %s of node %d", st.Len, n, name, p.num)
	}
	s.hash.add(uint64(n), uint64(jobs))
	c.monitor(p, string(name))
}

// isFull reports whether an error says that the log is full.
func isFull(err error) bool {
	var full *node.FullError
	return errors.As(err, &full) || errors.Is(err, node.ErrLogBusy)
}
