package sim

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Clients wait for the end of jobs at any node with WAITJOB. Each gets an answer, and the answer is true.

// jobWaiter is a client that waits for the end of a job.
type jobWaiter struct {
	j     *job
	id    jobid.ID
	p     *proc
	conn  *conn
	since unit.Millis
	late  bool // no node had the job any more when the wait began
	ended bool
}

// waitJob lets a client wait for the end of a job.
func (c *clients) waitJob(p *proc, j *job) {
	if !j.answered {
		return // no client knows its id
	}
	w := &jobWaiter{j: j, id: j.id, p: p, conn: p.connect(), since: c.s.now, late: !c.lives(j)}
	c.jobWaiters = append(c.jobWaiters, w)
	c.writeHistory(j, "node %d runs WAITJOB", p.num)
	w.conn.onReply = func(reply string) { c.endWait(w, reply) }
	w.conn.sendWords("WAITJOB", w.id.String(), "0")
}

// waitsForJob reports whether a connection is that of a client that waits for the end of a job.
func (c *clients) waitsForJob(cn *conn) bool {
	return slices.ContainsFunc(c.jobWaiters, func(w *jobWaiter) bool { return w.conn == cn })
}

// endWait checks the reply to WAITJOB.
func (c *clients) endWait(w *jobWaiter, reply string) {
	s := c.s
	j := w.j
	w.ended = true
	w.conn.hangUp()
	c.writeHistory(j, "node %d answers WAITJOB: %s", w.p.num, reply)
	var wrong bool
	var why excuse
	switch reply {
	case "done":
		wrong = !j.fastAcked && (!j.ackSent || j.hasOnlyFailed())
	case "dead":
		wrong = j.buries == 0 && j.maxTries == 0 && !s.mayDieOfExpiry(j, s.now) && !slices.ContainsFunc(j.requests, (*request).acksFailure)
	case "gone":
		spent := j.atMostOnce && len(j.deliveries) > 0 // its consumer may have missed the reply
		dropped := (s.dropsExpired() || spent) && s.now+s.clockSkew()+longestFault > j.expires
		over := j.deleted || j.ackSent || j.movedAt > 0 || j.atMostOnce && j.delivered > 0 || dropped
		wrong = !over && c.lives(j)
		why = cmp.Or(s.faultAtHolder(j, erasing, j.added), w.fault(erasing), w.lostHolder())
	default: // only a node that stops or is short of memory gives no outcome
		wrong = !w.p.stopping
		why = w.p.faults.since(lowMemory, w.since)
	}
	if s.violates("outcome", j, wrong, why) {
		s.fail("outcome", j, "WAITJOB at node %d says that %v is %s: %s", w.p.num, j, reply, s.describeCopies(j))
	}
}

func (r *request) acksFailure() bool { return slices.Contains(r.options, "FAILED") }

// hasOnlyFailed reports whether a job was acknowledged, but only with FAILED.
func (j *job) hasOnlyFailed() bool {
	popped := slices.ContainsFunc(j.deliveries, func(d *delivery) bool { return d.popped })
	done := slices.ContainsFunc(j.requests, func(r *request) bool { return r.op == wire.OpAck && !r.acksFailure() })
	return !popped && !done && slices.ContainsFunc(j.requests, (*request).acksFailure)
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
	s := w.p.s
	j := w.j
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
		if w.conn.life != w.p.boot || !w.p.alive {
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

// checkNobodyWaits is called long after the last job has ended. It checks that each WAITJOB has returned.
func (s *sim) checkNobodyWaits() {
	for _, w := range s.clients.jobWaiters {
		if s.violates("end reported", w.j, !w.ended) {
			s.fail("end reported", w.j, "WAITJOB at node %d still waits for %v, which no node has", w.p.num, w.j)
		}
	}
}
