package sim

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file checks that no job starves: consumers that always find a job at their own node also get the older and more
// urgent ones of another node. It runs when the cluster has recovered, so it has no exemptions.

const (
	starvedQueue = "starved"
	starvedJobs  = 20
	orderTime    = 2 * second // for so long, consumers may get jobs that come after those of another node
)

// starvation is the workload of the check. The seed draws it.
type starvation struct {
	s       *sim
	backlog *proc   // has the jobs that come first, and no consumer
	busy    []*proc // each has a consumer, and gets a new job for each one that it takes
	left    int     // jobs of the backlog that are not delivered yet
}

// checkStarvation checks that busy consumers get the older or more urgent jobs of another node within orderTime.
func (s *sim) checkStarvation() {
	if len(s.procs) < 2 {
		return
	}
	draw := func(k, n uint64) int { return int(mix(s.o.Seed, 95, k) % n) }
	first := draw(0, uint64(len(s.procs)))
	procs := slices.Concat(s.procs[first:], s.procs[:first])
	w := &starvation{s: s, backlog: procs[0], busy: procs[1:min(len(procs), 2+draw(1, 2))], left: starvedJobs}
	pace := []unit.Millis{50, 200, second}[draw(2, 3)]
	urgent := draw(3, 2) == 0
	s.advance(s.now + recoveryTime)
	for i := range uint64(starvedJobs) {
		w.add(w.backlog, "first", urgent, draw(10+i, 4) == 0)
	}
	if !urgent {
		s.advance(s.now + orderTime)
	}
	for _, p := range w.busy {
		for range draw(4, 10) {
			w.add(p, "own", false, false)
		}
	}
	// Each job of the backlog takes one turn of a consumer. In the worst case, the same consumer gets all of them.
	began := s.now
	for until := began + orderTime + starvedJobs*pace; w.left > 0 && s.now <= until; s.advance(s.now + pace) {
		for _, p := range w.busy {
			w.add(p, "own", false, false)
			w.take(p)
		}
	}
	if s.violates("starved", nil, w.left > 0) {
		s.fail("starved", nil, "%d of %d jobs that node %d had are not delivered after %d ms, in which consumers at %d nodes got a job every %d ms",
			w.left, starvedJobs, w.backlog.num, s.now-began, len(w.busy), pace)
	}
}

// add adds a job. Those that no consumer takes expire.
func (w *starvation) add(p *proc, body string, urgent, atMostOnce bool) {
	priority := wire.DefaultPriority
	retry := 120
	if urgent {
		priority--
	}
	if atMostOnce {
		retry = 0
	}
	p.ask(func(reply string) {
		if isError(reply) {
			w.s.fail("starved", nil, "node %d refuses a job: %s", p.num, reply)
		}
	}, "ADDJOB", starvedQueue, body, "0", "TTL", "60", "REPLICATE", "1", "RETRY", fmt.Sprint(retry), "PRIORITY", fmt.Sprint(priority))
}

// take lets the consumer of a node get and acknowledge a job.
func (w *starvation) take(p *proc) {
	p.ask(func(reply string) {
		if slices.Contains(wordsIn(reply), "first") {
			w.left--
		}
		p.ack(idsIn(reply)...)
	}, "GETJOB", "NOHANG", "FROM", starvedQueue)
}
