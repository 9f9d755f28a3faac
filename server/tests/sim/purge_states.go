package sim

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// QPURGE STATE allows the loss of a job only if the job may have had that state when the command was given.

const latePurgeQueue = "late"

// purgedState is a STATE of QPURGE: its name, and the states that a ReplicaStatus has for it.
type purgedState struct {
	name   string
	states []model.State
}

var purgedStates = []purgedState{
	{"queued", []model.State{model.Queued}},
	{"active", []model.State{model.Active, model.Delayed}},
	{"delayed", []model.State{model.Delayed}},
	{"dead", []model.State{model.Dead}},
}

// purgeState runs QPURGE STATE for a queue, on one node or on all.
func (c *clients) purgeState(p *proc, queue string, which purgedState, bcast bool) {
	s := c.s
	until := s.now + newsTime + s.clockSkew() // other nodes may take this time for that of the command
	var doomed, spared []*job
	for _, j := range c.openJobs {
		if j.queue != queue && !slices.Contains(j.formerly, queue) || !bcast && !p.holds(j) {
			continue
		}
		c.writeHistory(j, "node %d runs QPURGE STATE %v, bcast %t", p.num, which.states[0], bcast)
		c.checkExists(j)
		seen, known := p.sight(j.id)
		switch {
		case known && seen.Own && seen.State == which.states[0] && seen.State != model.Delayed && len(j.formerly) == 0:
			j.deleted = true
			doomed = append(doomed, j)
		case s.mayHaveState(j, which, until):
			j.deleted = true
		default:
			spared = append(spared, j)
		}
	}
	if bcast {
		c.purgedUntil[queue] = s.now + s.clockSkew()
	}
	before := s.liveCopies(spared)
	done := c.sendPurge(p, queue, which.name, bcast, nil)
	for _, j := range doomed {
		if done && s.violates("purged", j, p.hasLive(j.id)) {
			s.fail("purged", j, "node %d still has %v after its QPURGE STATE %v", p.num, j, which.states[0])
		}
	}
	for i, copies := range s.liveCopies(spared) {
		if j := spared[i]; s.violates("spared", j, len(copies) < len(before[i])) {
			s.fail("spared", j, "QPURGE STATE %v at node %d deletes %v, which has another state", which.states[0], p.num, j)
		}
	}
	if bcast {
		s.excuseChanged(spared, before, which, s.now, until)
	}
}

// excuseChanged follows the jobs while a purge is on its way. Other nodes may find them in a state that began just after the command.
func (s *sim) excuseChanged(spared []*job, before [][]*proc, which purgedState, began, until unit.Millis) {
	if s.now < until {
		s.in(min(1+(s.now-began)/50, until-s.now), func() { s.excuseChanged(spared, before, which, began, until) })
	}
	for i, j := range spared {
		ended := slices.ContainsFunc(before[i], func(p *proc) bool { return p.alive && !p.hasLive(j.id) })
		j.deleted = j.deleted || ended || s.mayHaveState(j, which, s.now)
	}
}

// liveCopies returns the running nodes that hold each of some jobs.
func (s *sim) liveCopies(jobs []*job) [][]*proc {
	copies := make([][]*proc, len(jobs))
	for i, j := range jobs {
		copies[i] = slices.DeleteFunc(slices.Clone(s.procs), func(p *proc) bool { return !p.alive || !p.hasLive(j.id) })
	}
	return copies
}

// mayHaveState reports whether a holder sees a job in a state now. For a holder that is down, it goes by what clients have done, and by
// whether a DELAY ends before a time.
func (s *sim) mayHaveState(j *job, which purgedState, until unit.Millis) bool {
	if len(j.formerly) > 0 || !j.answered {
		return true
	}
	mayBeDead := j.buries > 0 || j.maxTries > 0 || s.mayDieOfExpiry(j, until)
	waitsForDelay := until+second < j.notBefore && j.buries == 0 && j.faults.since(requeuing, j.added) == "" && len(j.deliveries) == 0
	return slices.ContainsFunc(j.holders, func(h holder) bool {
		switch {
		case h.p.alive:
			return slices.ContainsFunc(j.ids(), func(id jobid.ID) bool { // an LMOVE within the queue changes only the id
				seen, known := h.p.sight(id)
				return known && slices.Contains(which.states, seen.State)
			})
		case waitsForDelay:
			return slices.Contains(which.states, model.Delayed)
		}
		return mayBeDead || which.states[0] != model.Dead
	})
}

// sight returns what a running node says about a job.
func (p *proc) sight(id jobid.ID) (seen model.ReplicaStatus, known bool) {
	known = p.node.Searcher.Replica(&id, func(_ *model.Job, s model.ReplicaStatus) { seen = s })
	return seen, known
}

// probeLatePurge purges the queued jobs while a node is down. When it returns, the DELAY of another of its jobs has ended.
func (s *sim) probeLatePurge(away *proc) {
	by := s.procs[(slices.Index(s.procs, away)+1)%len(s.procs)]
	margin := s.clockSkew() + 2*second
	add := "ADDJOB " + latePurgeQueue + " late 0 TTL 600 RETRY 60 REPLICATE 1"
	ids := away.addJobs(add, fmt.Sprint(add, " DELAY ", 2*margin/second+1))
	queued := ids[0]
	delayed := ids[1]
	s.advance(s.now + margin)
	s.faults.kill(away, 2*margin)
	by.on(by.boot, func() { s.clients.sendPurge(by, latePurgeQueue, "queued", true, nil) })
	s.advance(s.now + 2*margin)
	s.waitForLinks()
	s.advance(s.now + catchUpTime + purgeTime)
	if s.violates("spared", nil, !away.hasLive(delayed)) {
		s.fail("spared", nil, "node %d was down during QPURGE STATE queued, and has deleted a job that was delayed then", away.num)
	}
	if s.violates("purged", nil, away.hasLive(queued)) {
		s.fail("purged", nil, "node %d was down during QPURGE STATE queued, and still has a job that was queued then", away.num)
	}
	away.on(away.boot, func() { s.clients.sendPurge(away, latePurgeQueue, "", false, nil) })
}
