package sim

import (
	"errors"
	"fmt"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store"
)

// command runs a command for one job.
func (c *clients) command(p *proc, op Op, j *job) {
	var pos node.LogPos
	kicks := j.kicks
	j.touched = true
	ok, err := false, error(nil)
	switch op {
	case opEnqueue:
		ok, err = p.node.Enqueue(&j.id, &pos)
	case opDequeue:
		if j.atMostOnce {
			return // an at-most-once job would never come back
		}
		ok, err = p.node.Dequeue(&j.id, &pos)
	case opBury:
		j.buries++
		ok, err = p.node.Bury(&j.id, node.Delivery{}, []byte(fmt.Sprint("at ", c.s.now)), &pos)
	case opPromote:
		ok, err = p.node.Promote(&j.id, uint32(mix(c.s.o.Seed, uint64(j.number), 61)%2000), &pos)
	case opDelete:
		j.deleted = true
		ok, err = p.node.Delete(&j.id, &pos)
	case opFastAck:
		j.deleted = true
		ok, err = p.node.FastAck(&j.id, &pos)
	case opWorking:
		_, err = p.node.Working(&j.id, node.Delivery{}, &pos)
		ok = err == nil
	case opNack:
		j.nacked = c.s.now
		before, active := c.nacks(p, j)
		how := drawRefusal(c.s.o.Seed, j)
		ok, err = p.node.Nack(&j.id, node.Delivery{}, how, &pos)
		c.checkMayBeDead(p, j)
		if after, _ := c.nacks(p, j); active && err == nil && after == before && (how == nil || !how.Free) {
			c.s.fail("nack", j, "node %d ignores a NACK for %v", p.num, j)
		}
	}
	outcome := "without effect"
	if err != nil {
		outcome = err.Error()
	} else if ok {
		outcome = "done"
	}
	c.writeHistory(j, "node %d runs %s: %s", p.num, opNames[op], outcome)
	p.whenSynced(pos, func() {
		if op == opBury && ok && kicks == j.kicks {
			j.buried = c.s.now
		}
	})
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
	for _, j := range c.openJobs {
		j.touched = j.touched || j.queue == string(name) // all holders may queue it when the pause ends
	}
	_ = p.node.SetPause(name, store.Pause(mix(step.Arg, 50)%4), chance(50, step.Arg, 51), &pos) // a full log returns an error
	p.in(step.For, func() { _ = p.node.SetPause(name, 0, true, &pos) })
}

// read runs the commands that only read, and compares their replies.
func (c *clients) read(p *proc, step *Step) {
	s := c.s
	name := []byte(c.queueName(step.Arg))
	n, seen := p.node.QueueLen(name), 0
	p.node.Peek(name, n+1, false, func(*store.Job) bool { seen++; return true })
	if seen != n {
		s.fail("read", nil, "QPEEK shows %d of the %d jobs in queue %s of node %d", seen, n, name, p.num)
	}
	jobs := 0
	var dead []*job
	p.node.ScanJobs(0, -1, nil, func(v *store.Job) bool {
		if jobs++; v.State == store.Dead {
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
}

// isFull reports whether an error says that the log is full.
func isFull(err error) bool {
	var full *node.FullError
	return errors.As(err, &full) || errors.Is(err, node.ErrLogBusy)
}
