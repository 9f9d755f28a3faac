package sim

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/store/unit"
)

// In some simulations the nodes have zones. The copies of a job must be in as many of them as possible, when its ADDJOB gets
// a reply and after a repair (repair.go). So the loss of a zone loses no job that should have more than one copy.

// smallestZone returns the zone for a new node: that with the fewest nodes.
func (s *sim) smallestZone() (smallest string) {
	for i := range s.profile.zones {
		if zone := string(rune('a' + i)); smallest == "" || len(s.nodesIn(zone)) < len(s.nodesIn(smallest)) {
			smallest = zone
		}
	}
	return smallest
}

// nodesIn returns the processes of a zone.
func (s *sim) nodesIn(zone string) []*proc {
	return slices.DeleteFunc(slices.Clone(s.procs), func(p *proc) bool { return p.zone != zone })
}

// countZones returns in how many zones the running processes are that match.
func (s *sim) countZones(match func(*proc) bool) int {
	zones := map[string]bool{}
	for _, p := range s.procs {
		if p.alive && match(p) {
			zones[p.zone] = true
		}
	}
	return len(zones)
}

// runningZones returns how many zones have a running process.
func (s *sim) runningZones() int { return s.countZones(func(*proc) bool { return true }) }

// lacksZone reports whether a job is in fewer zones than so many copies could be.
func (s *sim) lacksZone(j *job, copies int) bool {
	return s.profile.zones > 0 && s.countZones(func(p *proc) bool { return p.holds(j) }) < min(copies, s.runningZones())
}

const (
	refusal excuse = "node refused a copy"
	// refusalTime is how long after a node has refused a copy the sender may ask it for no other.
	refusalTime = 5 * second
)

// zoneUnable returns why a zone may not have taken or kept a copy since a job was added.
func (s *sim) zoneUnable(j *job) excuse {
	refused := slices.ContainsFunc(s.clients.jobs, func(o *job) bool { return o.droppedAt > max(0, j.added-refusalTime) })
	return cmp.Or(s.faultAmong(s.procs, anyFault|restarting|leaving|lowMemory, j.added), refusal.when(refused))
}

// checkZonesAtAnswer checks that SYNC copies of a job are in different zones when its ADDJOB gets a reply.
func (c *clients) checkZonesAtAnswer(j *job) {
	s := c.s
	if s.profile.zones == 0 || j.sync < 2 {
		return
	}
	var why excuse
	lacks := s.lacksZone(j, j.sync)
	if lacks {
		why = s.zoneUnable(j)
	}
	if s.violates("zones at answer", j, lacks, why) {
		s.fail("zones at answer", j, "ADDJOB of %v has a reply, but the job is in too few zones: %s", j, s.describeCopies(j))
	}
}

// checkZoneLoss checks that the jobs of a zone that is about to be lost have a copy in another one. why returns the exemption
// for a job without one.
func (s *sim) checkZoneLoss(zone string, concerns func(*job) bool, why func(*job) excuse) {
	if s.runningZones() < 2 {
		return
	}
	s.clients.eachOpenJob(func(j *job) {
		holds := func(p *proc) bool { return p.holds(j) }
		if !j.answered || j.atMostOnce || j.ackSent || !concerns(j) || !slices.ContainsFunc(s.nodesIn(zone), holds) {
			return
		}
		var excused excuse
		lost := s.countZones(holds) < 2
		if lost {
			excused = why(j)
		}
		if s.violates("zone loss", j, lost, excused) {
			s.fail("zone loss", j, "%v is lost with zone %s: %s", j, zone, s.describeCopies(j))
		}
	})
}

// wipeZone ends all processes of a zone and removes their data.
func (n *faultInjector) wipeZone(zone string, down unit.Millis) {
	s := n.s
	s.checkZoneLoss(zone, func(j *job) bool { return j.sync > 1 }, s.zoneUnable)
	for _, p := range s.nodesIn(zone) {
		n.wipe(p, down+unit.Millis(s.rng.Int64N(second)))
	}
}

// loseZone loses all nodes of a zone at once and for good, after the other faults are repaired. The remaining zones replace
// the copies. Then the zone gets new nodes, and the jobs must spread to them.
func (s *sim) loseZone() {
	if s.runningZones() < 2 {
		return
	}
	zone := s.procs[mix(s.o.Seed, 91)%uint64(len(s.procs))].zone
	s.checkZoneLoss(zone, func(j *job) bool { return j.repl > 1 }, func(j *job) excuse {
		return cmp.Or(flushedCopy.when(j.flushed), j.mayBeLost())
	})
	if lost := s.nodesIn(zone); 2*len(lost) < len(s.procs) {
		s.replaceZone(lost)
	} else {
		s.withoutRule(func() { s.replaceZone(lost) })
	}
}

func (s *sim) replaceZone(lost []*proc) {
	for _, p := range lost {
		s.clients.checkNotLast(p)
		s.loseForGood(p)
	}
	s.advance(s.now + lostTime + settleTime)
	s.waitForCopies()
	for _, p := range lost {
		s.forgetForGood(p)
		s.addNode()
	}
	s.advance(s.now + settleTime)
	s.waitForCopies()
}
