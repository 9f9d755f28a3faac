package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// In a large cluster without faults, each node has a worker. A job should move once, to the node whose worker runs it, and no worker
// should be idle beside a queued job. These checks have their own cluster, and no exemptions.

const (
	movesCheck = "moves once"  // a job is handed over at most movesMax times on average
	idleCheck  = "idle worker" // no worker waits for idleMax while jobs are queued

	calmQueue  = "calm"
	calmRounds = 25  // jobs for each handler
	movesMax   = 1.5 // handovers for each job, on average
	idleMax    = second
	calmStep   = 50 // milliseconds between two looks at the workers
)

// calmRun has the cluster of these checks and its load, which the seed draws.
type calmRun struct {
	*side
	draws    *rand.Rand
	sources  []*proc     // have the producers
	queues   []string    // from which the workers fetch
	handlers int         // of each worker
	takes    unit.Millis // to run a job, on average
	varies   bool        // that time is random
	load     int         // the producers' rate in per cent of the workers'; 0: they add all jobs at once

	workers     []*calmWorker
	done, moves int
}

type calmWorker struct {
	waits     bool
	idleSince unit.Millis // it has waited for so long while jobs were queued
}

func (c *calmRun) String() string {
	return fmt.Sprintf("%d nodes with producers, load %d%%, %d handlers for %q, jobs of %d ms (varies: %t)",
		len(c.sources), c.load, c.handlers, c.queues, c.takes, c.varies)
}

func (s *sim) probeCalm() {
	r := rand.New(rand.NewPCG(s.o.Seed, 62))
	c := &calmRun{
		side: newSide(s.o, r, largeNodes), draws: r, handlers: drawFrom(r, []int{1, 1, 4}), takes: drawFrom(r, []unit.Millis{5, 30, 100, 300, 1500}),
		varies: r.IntN(2) == 0, load: drawFrom(r, []int{0, 0, 30, 80}),
	}
	defer c.reportTo(s)
	c.startNodes()
	c.advance(firstRound)
	c.sources = c.procs[:drawFrom(r, []int{1, 3, largeNodes})]
	c.queues = drawFrom(r, [][]string{{calmQueue}, {"empty", calmQueue}})
	for _, p := range c.procs {
		c.countMoves(p)
		c.startWorker(p)
	}
	jobs := calmRounds * largeNodes * c.handlers
	c.produce(jobs)
	for end := c.now + 10*calmRounds*max(c.takes, calmStep); c.done < jobs; c.advance(c.now + calmStep) {
		if idle := c.longestIdle(); s.violates(idleCheck, nil, idle > idleMax || c.now > end) {
			c.fail(idleCheck, nil, "%d of %d jobs are done, and a worker has waited for %d ms beside queued ones; %v", c.done, jobs, idle, c)
		}
	}
	if moves := float64(c.moves) / float64(jobs); s.violates(movesCheck, nil, moves > movesMax) {
		c.fail(movesCheck, nil, "a job moves %.1f times on average; %v", moves, c)
	}
}

// produce adds jobs at random times and sources.
func (c *calmRun) produce(jobs int) {
	var at float64
	for range jobs {
		if c.load > 0 {
			at += c.draws.ExpFloat64() * float64(c.takes) * 100 / float64(c.load*largeNodes*c.handlers)
		}
		p := drawFrom(c.draws, c.sources)
		c.in(unit.Millis(at), func() { p.ask(nil, "ADDJOB", calmQueue, "job", "0") })
	}
}

// countMoves counts the handovers to a node, without those that it refuses.
func (c *calmRun) countMoves(p *proc) {
	receive := p.links.options.Receive
	p.links.options.Receive = func(from nodeset.ID, session uint64, kind byte, payloads ...[]byte) {
		switch wire.Kind(kind).Bare() {
		case wire.KindYourJob:
			c.moves += len(payloads)
		case wire.KindRefused:
			c.moves -= len(payloads)
		}
		receive(from, session, kind, payloads...)
	}
}

// startWorker begins a worker that fetches for all its free handlers, as those of the packages do.
func (c *calmRun) startWorker(p *proc) {
	w := &calmWorker{idleSince: c.now}
	c.workers = append(c.workers, w)
	conn := p.connect()
	free := c.handlers
	fetch := func() {
		if !w.waits && free > 0 {
			w.waits = true
			conn.sendWords(append([]string{"GETJOB", "COUNT", fmt.Sprint(free), "FROM"}, c.queues...)...)
		}
	}
	conn.onReply = func(reply string) {
		w.waits = false
		w.idleSince = c.now
		for _, id := range idsIn(reply) {
			free--
			c.in(c.drawTime(), func() {
				c.done++
				free++
				p.ack(id)
				c.in(0, fetch)
			})
		}
		c.in(0, fetch)
	}
	fetch()
}

func (c *calmRun) drawTime() unit.Millis {
	if c.varies {
		return unit.Millis(c.draws.Int64N(2 * int64(c.takes)))
	}
	return c.takes
}

// longestIdle returns for how long a worker has waited while some node had a queued job.
func (c *calmRun) longestIdle() (longest unit.Millis) {
	queued := slices.ContainsFunc(c.procs, func(p *proc) bool {
		stat, _ := p.node.Shards.QueueStat([]byte(calmQueue))
		return stat.Len > 0
	})
	for _, w := range c.workers {
		if !queued || !w.waits {
			w.idleSince = c.now
		}
		longest = max(longest, c.now-w.idleSince)
	}
	return longest
}
