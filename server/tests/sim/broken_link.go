package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file checks that settings, pauses and schedules pass one broken link, and that each run adds one job meanwhile. There is no exemption.

const (
	relayedQueue     = "relayed"
	relayedSchedules = 6 // so that the ends of the link come first for some
	relayedEvery     = 2 * second

	breaking = cutLink | resetLink
)

// brokenLinks returns how many links have been broken since a time.
func (s *sim) brokenLinks(since unit.Millis) (count int) {
	for _, log := range s.net.faults {
		if log.since(breaking, since) != "" {
			count++
		}
	}
	return count
}

// probeBrokenLink breaks any one link, in one direction or both, while schedules run.
func (s *sim) probeBrokenLink() {
	c := &s.clients
	from := s.drawNode()
	to := drawFrom(s.rng, without(s.procs, from))
	c.probeRuns = map[string]int{}
	var names []string
	for i := range relayedSchedules {
		names = append(names, fmt.Sprint(relayedQueue, i))
		from.ask(nil, "SCHEDULE", names[i], fmt.Sprintf("@every %ds", relayedEvery/second), probeQueue, names[i], "0")
	}
	began := s.now - from.node.Time.ForSchedules()%second // intervals count from a whole second
	s.advance(s.now + unit.Millis(s.rng.Int64N(relayedEvery)))
	s.net.cut(from.num, to.num)
	if s.rng.IntN(2) == 0 {
		s.net.cut(to.num, from.num)
	}
	s.checkRelayed(from, to, true, "PAUSE %s out bcast", "SCHEDULE %s @yearly "+probeQueue+" b 0", "QSET %s RETRY 77")
	s.advance(s.now + unit.Millis(s.rng.Int64N(2*nodeTimeout)))
	s.checkRelayed(to, from, false, "PAUSE %s none bcast", "UNSCHEDULE %s", "QUNSET %s")
	s.net.endCut(from.num, to.num)
	s.net.endCut(to.num, from.num)
	due := (s.now+recoveryTime-began)/relayedEvery + 1
	s.advance(began + due*relayedEvery + relayedEvery/2) // between two runs, also for a node whose clock differs
	c.unschedule(names...)
	for _, name := range names {
		if jobs := unit.Millis(c.probeRuns[name]); s.violates("run once", nil, jobs != due) {
			s.fail("run once", nil, "%q adds %d jobs for %d runs while the link from node %d to node %d breaks", name, jobs, due, from.num, to.num)
		}
	}
}

// checkRelayed sends commands for relayedQueue to one end of the link. The other end must then have a pause, a schedule and a setting,
// or none of them.
func (s *sim) checkRelayed(from, to *proc, want bool, commands ...string) {
	for _, command := range commands {
		from.ask(nil, strings.Fields(fmt.Sprintf(command, relayedQueue))...)
	}
	s.advance(s.now + 2*newsTime)
	setting, _ := to.node.Rules.Book().Find(relayedQueue)
	has := []bool{to.node.Shards.PauseState([]byte(relayedQueue)) == model.PauseOut, to.node.Scheduler.Has(relayedQueue), setting != nil}
	if s.violates("pause", nil, slices.Contains(has, !want)) {
		s.fail("pause", nil, "after %q at node %d, node %d has pause, schedule and setting: %v", commands, from.num, to.num, has)
	}
}
