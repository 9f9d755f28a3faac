package sim

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/store"
)

// Clients wait for the end of jobs at any node, as WAITJOB does. Each gets an answer, and the answer is true.

// jobWaiter is a client that waits for the end of a job.
type jobWaiter struct {
	j     *job
	id    store.ID
	p     *proc
	life  int
	since int64
	late  bool // no node had the job any more when the wait began
	ended bool
}

// waitJob lets a client wait for the end of a job.
func (c *clients) waitJob(p *proc, j *job) {
	if !j.answered {
		return // no client knows its id
	}
	w := &jobWaiter{j: j, id: j.id, p: p, life: p.boot, since: c.s.now, late: !c.lives(j)}
	c.jobWaiters = append(c.jobWaiters, w)
	c.writeHistory(j, "node %d runs WAITJOB", p.num)
	switch outcome, ok := p.node.Watch(&w.id); {
	case !ok:
		w.ended = true // the node is short of memory
	case outcome != store.Lives:
		c.endWait(w, outcome)
	}
}

// waitsFor reports whether a client of the process waits for a job.
func (p *proc) waitsFor(id *store.ID) bool {
	return slices.ContainsFunc(p.s.clients.jobWaiters, func(w *jobWaiter) bool { return w.isAt(p, id) })
}

func (w *jobWaiter) isAt(p *proc, id *store.ID) bool {
	return !w.ended && w.p == p && w.life == p.boot && w.id == *id
}

// jobEnded is called when the node reports the end of a job.
func (p *proc) jobEnded(e *store.Ended) {
	for _, w := range p.s.clients.jobWaiters {
		if e.Watched && w.isAt(p, &e.ID) {
			p.s.clients.endWait(w, e.Outcome)
		}
	}
}

var outcomeNames = [...]string{store.Done: "done", store.Died: "dead", store.Gone: "gone"}

// endWait checks the answer to a client that has waited, as soon as the command that caused it has returned.
func (c *clients) endWait(w *jobWaiter, outcome store.Outcome) {
	s, j := c.s, w.j
	w.ended = true
	c.writeHistory(j, "node %d answers WAITJOB: %s", w.p.num, outcomeNames[outcome])
	s.in(0, func() {
		var wrong bool
		var why excuse
		switch outcome {
		case store.Done:
			wrong = !j.ackSent && !j.fastAcked
		case store.Died:
			wrong = j.buries == 0 && j.maxTries == 0
		default:
			over := j.deleted || j.ackSent || j.movedAt > 0 || j.atMostOnce && j.delivered > 0 || s.now+s.clockSkew()+longestFault > j.expires
			wrong, why = !over && c.lives(j), cmp.Or(s.faultAtHolder(j, erasing, j.added), w.fault(erasing), w.lostHolder())
		}
		if s.violates("outcome", j, wrong, why) {
			s.fail("outcome", j, "WAITJOB at node %d says that %v is %s: %s", w.p.num, j, outcomeNames[outcome], s.describeCopies(j))
		}
	})
}

// fault returns a fault of these kinds between the node of a waiting client and the holders of its job, since the wait began.
func (w *jobWaiter) fault(kinds fault) excuse {
	procs := []*proc{w.p}
	for _, h := range w.j.holders {
		procs = append(procs, h.p)
	}
	return cmp.Or(w.p.s.faultAmong(procs, kinds, w.since), w.j.faults.since(kinds, w.since))
}

// lostHolder returns a fault that may have lasted so long that the node of a waiting client counts a holder as lost.
func (w *jobWaiter) lostHolder() excuse { return w.fault(nodeDown | frozen | cutLink) }

// lacksAnswer returns a fault of any node if the id that a client waits for may have ended before the ACKJOB: before the wait,
// or by a fault, its TTL, a deletion or a move. Then the answer is that no node knows it, which needs all of them.
func (w *jobWaiter) lacksAnswer() excuse {
	s, j := w.p.s, w.j
	expired := j.acked+s.clockSkew()+second > j.expires
	destroyed := j.orphanAck && s.faultAtHolder(j, erasing, j.added) != ""
	return s.faultAmong(s.procs, anyFault|restarting|leaving, w.since).when(w.late || destroyed || expired || j.deleted || j.movedAt > 0)
}

// watchJobWaiters checks each second that no client still waits for a job that was acknowledged since. A fault may cost it the
// news, but then its node asks again.
func (s *sim) watchJobWaiters() {
	c := &s.clients
	c.jobWaiters = slices.DeleteFunc(c.jobWaiters, func(w *jobWaiter) bool {
		j := w.j
		if w.life != w.p.boot || !w.p.alive {
			return true
		}
		if due := j.acked > w.since+newsTime && s.now > j.acked+second; w.ended || due {
			why := cmp.Or(w.fault(anyFault|restarting|leaving|lowMemory), s.mayOutlive(j, w.id), s.mayMissAck(j).when(due), w.lacksAnswer()).when(!w.ended)
			if s.violates("end reported", j, !w.ended, why) {
				s.fail("end reported", j, "WAITJOB at node %d still waits for %v, %d ms after ACKJOB", w.p.num, j, s.now-j.acked)
			}
		}
		return w.ended
	})
	s.in(second, s.watchJobWaiters)
}

// checkNobodyWaits is called long after the last job has ended.
func (s *sim) checkNobodyWaits() {
	for _, w := range s.clients.jobWaiters {
		if s.violates("end reported", w.j, !w.ended) {
			s.fail("end reported", w.j, "WAITJOB at node %d still waits for %v, which no node has", w.p.num, w.j)
		}
	}
}
