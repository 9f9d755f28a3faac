package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

const (
	lateMessageTime = 20 * second  // until messages from before the end of the faults have arrived
	noConsumersTime = 120 * second // without consumers, until every job is in a queue
	drainTime       = 5 * minute   // longest time until no job is left
	drainPace       = 200          // milliseconds between two GETJOBs
	emptyTime       = 3 * second   // no job may be left for this long, because the network may still repeat messages
	queueIdleTime   = 6 * minute   // after it unused queues are removed
	searchTime      = 2 * second   // after a restart of all nodes, until their queues have all jobs again
)

// checkQueued lets some time pass without commands. Then each job must be in a queue: a lease, a message from another
// node or a pause must not delay it for ever.
func (s *sim) checkQueued() {
	c := &s.clients
	c.loadOver = true
	s.profile.misdelivered = 0
	s.resume()
	s.advance(s.now + lateMessageTime)
	s.resume() // a PAUSE may have been on its way
	s.advance(s.now + noConsumersTime)
	// The schedule still runs, and its latest job may be on its way to the leader.
	s.waitUntil(scheduleEvery, func() bool { return len(c.jobs) == 0 || s.now > c.jobs[len(c.jobs)-1].added+newsTime })
	c.eachOpenJob(func(j *job) {
		if !j.answered || j.atMostOnce || j.ackSent || s.now+minute > j.expires {
			return
		}
		if s.violates("stuck", j, !c.checkDead(j) && !c.isIn(model.Queued, j), j.mayBeLost().when(!c.lives(j))) {
			s.fail("stuck", j, "%v is in no queue, %d ms after the last fault: %s", j, noConsumersTime, s.describeCopies(j))
		}
		c.checkOneQueue(j)
	})
	c.checkMoved()
	s.checkStatistics()
	c.endSchedule()
}

// restartAll ends all nodes at the same time, and starts them again. The jobs that were in a queue must be in one again
// soon, not only after their RETRY.
func (s *sim) restartAll() {
	if slices.ContainsFunc(s.procs, func(p *proc) bool { return !p.alwaysSyncs() && !p.syncsByDefault() }) {
		return
	}
	c := &s.clients
	inOrder := s.rng.IntN(2) == 0
	keepsAtMostOnce := inOrder || !slices.ContainsFunc(s.procs, (*proc).syncsByDefault) // only "always" logs each delivery first
	queued := []*job{}
	c.eachOpenJob(func(j *job) {
		mustReturn := keepsAtMostOnce || !j.atMostOnce
		if mustReturn && c.isIn(model.Queued, j) {
			queued = append(queued, j)
		}
	})
	for _, p := range s.procs {
		p.faults.begin(nodeDown)
		if down := unit.Millis(s.rng.Int64N(5 * second)); inOrder {
			s.faults.stop(p, down, p.start)
		} else {
			s.faults.kill(p, down)
		}
	}
	s.waitForLinks()
	s.waitUntil(takeoverTime, func() bool { return !slices.ContainsFunc(s.procs, (*proc).awaitsLeader) }) // clients of lists wait as well
	var late []*job
	for _, j := range queued {
		if !c.isIn(model.Queued, j) && s.hasMuteHolder(j) {
			late = append(late, j)
		} else {
			c.checkNotHidden(j)
		}
	}
	if len(late) > 0 {
		s.advance(s.now + takeoverTime)
	}
	for _, j := range late {
		c.checkNotHidden(j)
	}
}

// checkNotHidden checks a job that was in a queue before all nodes were restarted.
func (c *clients) checkNotHidden(j *job) {
	s := c.s
	// Nodes that had forgotten each other meet again. So one may hear only now that the job was buried.
	if s.now < j.expires && !j.deleted && s.violates("hidden", j, !c.isIn(model.Queued, j) && !c.isIn(model.Dead, j)) {
		s.fail("hidden", j, "%v was in a queue, and is in none after all nodes were restarted: %s", j, s.describeCopies(j))
	}
}

// hasMuteHolder reports whether a copy of a job names a holder that has none, and whose log is incomplete. That node cannot say that it
// has not delivered the job, so only a takeover queues it.
func (s *sim) hasMuteHolder(j *job) bool {
	var names []string
	for _, p := range s.procs {
		p.get(j, func(v *model.Job) { names = append(names, p.node.Peers.Names(v.Holders)...) })
	}
	return slices.ContainsFunc(s.procs, func(p *proc) bool {
		return slices.Contains(names, p.node.Self.ID()) && !p.holds(j) && !p.node.Peers.View().Complete
	})
}

// isIn reports whether a job is in a state at one of the nodes.
func (c *clients) isIn(state model.State, j *job) (found bool) {
	for _, p := range c.s.procs {
		p.get(j, func(v *model.Job) { found = found || v.State == state })
	}
	return found
}

// resume ends the pauses of all queues at all nodes.
func (s *sim) resume() {
	for _, p := range s.procs {
		for _, name := range s.clients.queues() {
			if p.accepts() {
				p.ask(nil, "PAUSE", string(name), "none", "bcast")
			}
		}
	}
}

// describeCopies returns what each node knows about a job.
func (s *sim) describeCopies(j *job) (text string) {
	for _, p := range s.procs {
		if !p.alive || !p.get(j, func(v *model.Job) {
			text += fmt.Sprintf("node %d: %v, queued again in %d ms, holders %.8s; ", p.num, v.State, v.NextQueue-p.clock(), p.node.Peers.Names(v.Holders))
			if v.Attributes != nil {
				text += fmt.Sprintf("generation %d, tries %d; ", v.Attributes.Generation, v.Attributes.Tries)
			}
		}) {
			text += fmt.Sprintf("node %d: unknown; ", p.num)
		}
	}
	return text
}

// drain makes consumers fetch and acknowledge all jobs.
func (s *sim) drain() {
	c := &s.clients
	for _, j := range c.jobs {
		if j.atMostOnce && j.delivered > 0 && j.acked == 0 && !j.deleted {
			p := s.procs[j.number%len(s.procs)]
			c.command(p, wire.OpAck, j.named())
		}
	}
	s.removeElements(inbox, workingList, taskSet)
	s.removeElements(tubes...)
	all := strings.Fields(string(bytes.Join(c.queues(), []byte(" "))))
	began := s.now
	for empty := s.now; s.now-empty < emptyTime; {
		c.kickAll()
		if s.remaining() > 0 {
			empty = s.now + drainPace
		}
		if empty-began > drainTime/2 { // by now, consumers have acknowledged what they have got
			s.ackSpent()
		}
		if empty-began > drainTime {
			s.failDrain()
		}
		for _, p := range s.procs {
			p.on(p.boot, func() { c.getJob(p, all, 50, 0) })
		}
		s.advance(s.now + drainPace)
	}
	s.result.Drain = time.Duration(s.now-began-emptyTime) * time.Millisecond
}

// checkMemory checks that no memory is in use when the unused queues are removed.
func (s *sim) checkMemory() {
	s.purgeExpired()
	s.advance(s.now + queueIdleTime)
	for _, p := range s.procs {
		parts := p.node.Shards.MemoryParts() // settings and deleted schedules stay for a week
		if used := p.node.Shards.Used() - parts.Settings - parts.Schedules; s.violates("memory", nil, used != 0 || p.node.Shards.Queues() != 0) {
			s.fail("memory", nil, "node %d has no jobs, but still uses %d bytes and %d queues: %+v", p.num, used, p.node.Shards.Queues(), parts)
		}
	}
}

// remaining returns how many jobs and acknowledgements the nodes have.
func (s *sim) remaining() (sum int) {
	for _, p := range s.procs {
		if !p.alive {
			return 1 // it will start again
		}
		sum += p.node.Shards.Jobs()
	}
	return sum
}

// failDrain fails because jobs or acknowledgements remain.
func (s *sim) failDrain() {
	left := s.remaining()
	for _, p := range s.procs {
		if !p.alive {
			s.fail("drain", nil, "node %d does not run", p.num)
		}
		var found *job
		p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
			found = s.clients.byID[v.ID]
			if found == nil {
				s.failAfterEvent("drain", nil, "%d jobs remain, for example %v (%s, %v) in %s at node %d", left, v.ID, v.Body, v.State, v.Queue, p.num)
			}
			return found == nil
		})
		if found != nil {
			s.fail("drain", found, "%d jobs remain, for example %v: %s", left, found, s.describeCopies(found))
		}
	}
	s.fail("drain", nil, "%d acknowledgements of unknown jobs remain", left)
}

// checkLost checks that no job has been lost, and that those that were acknowledged have stayed away.
func (s *sim) checkLost() {
	const deleted, expired excuse = "deleted by a client", "TTL is over"
	for _, j := range s.clients.jobs {
		if j.acked > j.movedAt {
			s.violates("undone", j, false) // checkOver has seen the other cases
		}
		if !j.answered || j.atMostOnce {
			continue
		}
		gone := j.acked == 0 && !j.ackSent
		why := cmp.Or(deleted.when(j.deleted), expired.when(s.dropsExpired() && s.now >= j.expires), j.mayBeLost())
		if s.violates("lost", j, gone, why.when(gone)) {
			s.fail("lost", j, "%v is lost, although ADDJOB returned its ID; %d nodes lost their copy", j, j.lost)
		}
	}
	for _, j := range s.clients.forgottenJobs {
		s.clients.checkRevived(j, s.clients.lives(j))
	}
}

// checkExists checks that a job is not lost, just before a purge or its TTL would allow that.
func (c *clients) checkExists(j *job) {
	s := c.s
	hidden := slices.ContainsFunc(j.holders, func(h holder) bool { return !h.p.alive })
	if !j.answered || j.atMostOnce || j.settled() || j.ackSent || hidden || s.dropsExpired() && s.now >= s.earliestExpiry(j) {
		return
	}
	if gone := !c.lives(j); s.violates("lost", j, gone, j.mayBeLost().when(gone)) {
		s.fail("lost", j, "%v is lost %d ms before the end of its TTL; %d nodes lost their copy", j, j.expires-s.now, j.lost)
	}
}

// checkPause pauses a queue for all nodes. One node is down meanwhile, and another joins later. Both must hear of it.
func (s *sim) checkPause() {
	queue := []byte("paused")
	down := s.procs[len(s.procs)-1]
	if len(s.procs) > 1 {
		s.faults.kill(down, 2*second)
	}
	s.procs[0].ask(nil, "PAUSE", string(queue), "out", "bcast")
	s.advance(s.now + second)
	leader := s.checkOneLeader(s.procs[:max(1, len(s.procs)-1)], down.killTime())
	s.addNode()
	s.advance(s.now + settleTime)
	s.checkLeaderStays(leader, "has got a new node")
	for _, p := range s.procs {
		if got := p.node.Shards.PauseState(queue); s.violates("pause", nil, got != model.PauseOut) {
			s.fail("pause", nil, "a queue is paused for all nodes, but at node %d its pause is %v", p.num, got)
		}
	}
	s.procs[0].askAndWait("PAUSE " + string(queue) + " none bcast")
}
