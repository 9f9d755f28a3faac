package schedule

import "github.com/disqo/disqo/store/unit"

// Times in milliseconds.
const (
	startDelay      = 3000    // after its start, a node first learns from its peers what has run
	minStall        = 1000    // a process that did not run for longer has stalled; otherwise it was only busy
	clockCheckEvery = 60_000  // how often, at least, the node checks whether somebody has set the system's clock
	majorityWait    = 600_000 // how long a node without a majority waits before it makes up for missed runs
	clockSlack      = 500     // a smaller change of that clock is ignored
)

// resume is called at the start and after a stall. With awaitPeers, the node first learns from its peers what has run:
// the keys of those runs may be free again by now. The caller holds the mutex.
func (s *Scheduler) resume(awaitPeers bool) {
	now := s.node.Now()
	wall := s.node.SystemTime()
	if awaitPeers {
		s.notBefore = now + startDelay
	}
	s.awake = wall
	if s.byName.Len() == 0 {
		s.ahead = wall - now
	}
}

// Loaded is called when the node has loaded its AOF, and has called Changed for each schedule in it.
func (s *Scheduler) Loaded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resume(s.options.Clustered && s.byName.Len() > 0)
	s.updateDue()
}

// Stalled is called when the process did not run for some milliseconds.
func (s *Scheduler) Stalled(ms unit.Millis, hasPeers bool) {
	if ms > minStall {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.resume(hasPeers && ms > startDelay)
		for _, r := range s.running { // no answer could come meanwhile
			r.deadline = s.node.Now() + runTimeout
		}
		s.updateDue()
	}
}

// CheckClock plans everything again if somebody has set the system's clock. Run does this too, once a minute or more often.
func (s *Scheduler) CheckClock() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName.Len() == 0 {
		return
	}
	now := s.node.Now()
	wall := s.node.SystemTime()
	before := now + s.ahead // what the system's clock would say if nobody had set it
	if max(wall-before, before-wall) <= clockSlack {
		return
	}
	s.awake = wall
	s.ahead = wall - now
	s.byName.Scan(func(_ string, e *entry) bool {
		if e.next > min(before, wall) { // a run that is due by both clocks stays due
			s.plan(e, wall, wall)
		}
		return true
	})
	s.updateDue()
}
