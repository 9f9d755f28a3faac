package sim

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file checks that a consumer does not wait while another node has a job for it.

const (
	waitCheckTime = 500        // milliseconds between two checks
	longestWait   = 2 * second // the job must come within this time
)

// wait says that a consumer waits for a queue at one node, and that another node has jobs in it.
type wait struct {
	queue      string
	waits, has *proc
}

// waitEndedBy returns the wait that a message ends, if it is a YOURJOB. The queue is that of the message, because a job that was
// moved has had several.
func waitEndedBy(m wire.Envelope, from, to *proc) (w wait, ok bool) {
	given, ok := m.Message.(*wire.YourJob)
	if !ok {
		return wait{}, false
	}
	return wait{given.Job.Queue, to, from}, true
}

// watchWaits checks the waiting consumers every waitCheckTime.
func (s *sim) watchWaits() {
	for _, p := range s.procs {
		// A whole election can fit between two checks.
		if p.alive && (p.node.Leader.VacantSince() != 0 || p.node.Leader.IsGathering() || p.node.Leader.Epoch() != p.leaderEpoch) {
			p.unservedAt = s.now
			p.leaderEpoch = p.node.Leader.Epoch()
		}
	}
	s.clients.checkWaits()
	s.in(waitCheckTime, s.watchWaits)
}

// checkWaits checks for how long consumers have waited at one node while another one had jobs.
func (c *clients) checkWaits() {
	s := c.s
	since := map[wait]unit.Millis{}
	forLeader := map[wait]bool{}
	for _, queue := range c.queues() {
		for _, w := range c.waitsFor(queue) {
			forLeader[w] = w.has.keepsForLeader(w.queue)
			if c.waitsForLeader[w] && !forLeader[w] { // a mark has lapsed, and the jobs could not take the direct way before
				delete(c.waitsSince, w)
			}
			since[w] = cmp.Or(c.waitsSince[w], s.now)
			why := cmp.Or(
				s.faultAmong(s.wayOf(w, forLeader[w]), anyFault|restarting|leaving|lowMemory, s.now-longestWait),
				faultNames[misdelivery.index()].when(c.lostRequests[w]),
			)
			if waited := s.now - since[w]; s.violates("waits", nil, waited > longestWait, why) {
				s.fail("waits", nil, "a consumer waits at node %d for a job of %s, and node %d has had one for %d ms; %s",
					w.waits.num, w.queue, w.has.num, waited, s.describeLeaders())
			}
		}
	}
	c.waitsSince = since
	c.waitsForLeader = forLeader
}

// waitsFor returns the pairs of nodes of which one has a waiting consumer of a queue, and the other one has jobs. It leaves
// out nodes that have paused the queue, and lists that the leader has paused.
func (c *clients) waitsFor(queue []byte) (list []wait) {
	var waiting, having []*proc
	for _, p := range c.s.procs {
		if !p.alive || p.node.Shards.PauseState(queue) != 0 {
			continue
		}
		switch st, _ := p.node.Shards.QueueStat(queue); {
		case st.Len > 0:
			having = append(having, p)
		case st.Blocked > 0:
			waiting = append(waiting, p)
		}
	}
	for _, waits := range waiting {
		for _, has := range having {
			if leader := c.s.leaderOf(has); !has.node.Leader.IsList(queue) || !leader.alive || leader.node.Shards.PauseState(queue) == 0 {
				list = append(list, wait{string(queue), waits, has})
			}
		}
	}
	return list
}

// wayOf returns the nodes on which it depends whether a job comes to a consumer. That of a list comes through the leader. Other
// nodes matter only while a leader is elected, or waits for their elements.
func (s *sim) wayOf(w wait, forLeader bool) []*proc {
	way := []*proc{w.waits, w.has}
	if !forLeader {
		return way
	}
	way = append(way, s.leaderOf(w.waits), s.leaderOf(w.has))
	if slices.ContainsFunc(way, func(p *proc) bool { return p.unservedAt >= s.now-longestWait }) {
		return s.procs
	}
	return way
}

// keepsForLeader reports whether a node takes a queue for one of the leader's. It may know that only from a mark on the queue.
func (p *proc) keepsForLeader(queue string) bool {
	var job *jobid.ID
	p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
		if id := v.ID; v.Queue == queue && v.State == model.Queued {
			job = &id
		}
		return true
	})
	if job == nil {
		return false
	}
	_, listed := p.node.Leader.InList(job)
	return listed || p.node.Leader.IsList([]byte(queue))
}

// probeLongWait checks that a consumer that has waited since before a link was reset gets a job from the other end of that
// link. The consumers of the plan seldom wait for longer than the repair of a fault takes.
func (s *sim) probeLongWait(p *proc) {
	other := s.procs[(slices.Index(s.procs, p)+1)%len(s.procs)]
	w := p.waitForJob("long-wait")
	s.advance(s.now + newsTime)
	for _, l := range s.net.linksBetween(p.num, other.num) {
		l.reset()
	}
	s.advance(s.now + recoveryTime)
	ids := other.addJobs("ADDJOB long-wait awaited 0 TTL 30 RETRY 60 REPLICATE 1")
	if s.violates("waits", nil, !s.waitUntil(longestWait, func() bool { return w.id == ids[0] })) {
		s.fail("waits", nil, "a consumer at node %d gets no job from node %d after their links were reset", p.num, other.num)
	}
	w.hangUp()
	p.ack(ids...)
}
