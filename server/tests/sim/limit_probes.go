package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// These probes check queues with limits when the cluster has recovered. They restart all nodes, or kill the leader. The only
// exemption is for the last deliveries of that leader.

func (s *sim) probeLimits() {
	loss := s.profile.loss
	s.profile.loss = 0 // the probes have limits for times
	s.probeTurns()
	if chance(50, s.o.Seed, 96) {
		s.probeLeaders()
	}
	s.profile.loss = loss
}

func (s *sim) drawNode() *proc { return s.procs[s.rng.IntN(len(s.procs))] }

// setLimits gives a queue its settings.
func (s *sim) setLimits(q *limitedQueue) {
	s.drawNode().askAndWait("QSET " + q.name + " " + strings.Join(q.options.Words(), " "))
	s.advance(s.now + newsTime)
}

// probeTurns checks that a small group does not wait for a large one, and that each end of a lease frees its slot at once.
func (s *sim) probeTurns() {
	const large = 12
	q := s.newLimitedQueue("turns", "FAIR ACTIVE 1")
	for i := range large + 2 { // before the settings, so that the jobs are at all nodes
		s.drawNode().askAndWait(fmt.Sprintf("ADDJOB turns %d 0 TTL 60 RETRY 20 GROUP %t", i, i < large))
	}
	s.setLimits(q)
	var bodies, held []string
	var holder *proc
	for i := range 5 {
		waiting := s.drawNode().call()
		reply := ""
		waiting.ask("GETJOB FROM turns", func(text string) { reply = text })
		s.advance(s.now + 100)
		if held != nil {
			if s.violates("active", nil, reply != "") {
				s.fail("active", nil, "%v: a worker has job %s, and another one gets %s", q, held[2], reply)
			}
			ends := []string{"ACKJOB ID", "NACK ID DELAY 30", "BURY ID", "FASTACK ID"}
			holder.askAndWait(strings.Replace(ends[(i+int(s.o.Seed%4))%4], "ID", held[1], 1))
		}
		if s.violates("slots", nil, !s.waitUntil(second, func() bool { return reply != "" })) {
			s.fail("slots", nil, "%v: no worker has a job, but a waiting one gets none: %s", q, q.describe(nil))
		}
		waiting.hangUp()
		if len(wordsIn(reply)) != 3 {
			return // the check is switched off
		}
		held = wordsIn(reply)
		holder = waiting.p
		bodies = append(bodies, held[2])
	}
	if s.violates("turns", nil, !slices.Contains(bodies, fmt.Sprint(large)) || !slices.Contains(bodies, fmt.Sprint(large+1))) {
		s.fail("turns", nil, "%v: the jobs %d and %d are a group of their own, but workers get %v", q, large, large+1, bodies)
	}
}

// probeLeaders lets a producer and workers use a queue while its leader changes.
func (s *sim) probeLeaders() {
	q := s.watchLimits("probed", mix(s.o.Seed, 97))
	s.setLimits(q)
	dismiss := q.hire(5)
	producing := true
	var produce func()
	produce = func() {
		if p := s.drawNode(); producing && p.alive && !p.stopping {
			c := p.call()
			q.add(c, 3, s.rng.Uint64(), c.hangUp)
		}
		if producing {
			s.in(400, produce)
		}
	}
	produce()
	s.advance(s.now + 3*second)
	for range min(3, len(s.procs)) {
		leader := s.checkOneLeader(s.procs, takeoverTime)
		s.faults.stop(leader, unit.Millis(s.rng.Int64N(second)), leader.start)
		s.waitForLinks()
	}
	if len(s.procs) > 2 {
		s.advance(s.now + 2*second) // the jobs from the time of a restart get their copies
		leader := s.checkOneLeader(s.procs, takeoverTime)
		q.crashAt = s.now
		s.faults.kill(leader, takeoverTime)
		s.waitForLinks()
	}
	producing = false
	dismiss()
	q.finish()
}
