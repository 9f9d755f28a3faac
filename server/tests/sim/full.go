package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A queue without workers fills a cluster until every node refuses it. Then workers connect to a single node. They must finish all
// accepted work. These checks have their own cluster, no faults and no exemptions.

const (
	drainsCheck    = "full drains"  // the workers of a full cluster can finish all accepted jobs
	refusesCheck   = "full refuses" // a full cluster refuses new jobs
	reopensCheck   = "full reopens" // the drained cluster accepts jobs again
	fairShareCheck = "fair share"   // small queues work at each node while a large one is refused

	fullMemory   = 512 << 10 // maxmemory of each node
	fullBodyMin  = fullMemory / 128
	fullBodyMax  = fullMemory / 32
	fullTasksMax = nodesMax * fullMemory / fullBodyMin // more cannot fit
	fullNewsTime = 300                                 // until the nodes know which peers are full
	fullStall    = 20 * second                         // the workers must make progress in this time

	followUpKeySeconds = 5
)

// fullCluster has the cluster of these checks.
type fullCluster struct {
	*side
	counter *sim // counts the checks
	draws   *rand.Rand
}

// incident is one queue that fills the cluster, and is drained. A task is a job, an element or a member.
type incident struct {
	*fullCluster
	workload
	queue    string
	padding  string          // of each body, after the name of its task
	tasks    int             // names so far
	open     map[string]bool // the accepted tasks that no worker has finished, by name
	tried    map[string]bool // the tasks whose first try has ended
	progress int             // first tries and finished tasks
	over     bool            // the workers stop
	log      []string
	refusal  string // the latest one that a worker has got
}

func (s *sim) fillAndDrain() {
	r := rand.New(rand.NewPCG(s.o.Seed, 85))
	f := &fullCluster{side: newSide(s.o, r, drawFrom(r, []int{1, 2, 3, 3, 4, 5, 5, 5})), counter: s, draws: r}
	defer f.reportTo(s)
	f.profile.disque = r.IntN(100) < disquePercent
	f.startNodes()
	f.advance(firstRound)
	for i, load := range drawWorkloads(r) {
		in := &incident{fullCluster: f, workload: load, queue: fmt.Sprint("full", i), open: map[string]bool{}, tried: map[string]bool{}}
		in.padding = strings.Repeat("x", fullBodyMin+r.IntN(fullBodyMax-fullBodyMin))
		in.run()
	}
}

func (in *incident) run() {
	in.note("%d nodes; %q with the settings %q and bodies of %d bytes", len(in.procs), in.add, in.settings, len(in.padding))
	setMaxMemory(in.procs, fullMemory)
	if in.settings != "" {
		in.drawNode().askAndWait("QSET " + in.queue + " " + in.settings)
	}
	in.advance(in.now + fullNewsTime)
	in.fill()
	in.checkSmallQueues()
	at := in.drawNode()
	lowered := in.draws.IntN(3) == 0
	if lowered {
		in.lowerMaxMemory(drawFrom(in.draws, [][]*proc{in.procs, in.procs, {at}, {in.drawNode()}}))
	}
	in.startWorkers(at)
	if lowered && in.style.grows { // the reserve is gone, so the tasks need only survive until there is memory
		in.advance(in.now + 3*second)
		in.note("maxmemory is raised")
		setMaxMemory(in.procs, nodesMax*fullMemory)
	}
	in.awaitDrain()
	if lowered {
		in.awaitKeys()
	}
	for _, p := range in.procs {
		reply := in.produce(p)
		in.require(reopensCheck, !isRefusal(reply), "the queue is empty, but node %d replies %s", p.num, reply)
		in.awaitTasks()
	}
	in.over = true
	in.advance(in.now + second)
}

func (f *fullCluster) drawNode() *proc { return drawFrom(f.draws, f.procs) }

func setMaxMemory(procs []*proc, bytes int64) {
	for _, p := range procs {
		p.maxMemory = bytes
		p.node.Shards.SetMaxMemory(bytes)
	}
}

// lowerMaxMemory leaves full nodes just below their limit, or far above it.
func (in *incident) lowerMaxMemory(procs []*proc) {
	percent := drawFrom(in.draws, []int64{40, 60, 70, 78})
	in.note("%d nodes get %d%% of their maxmemory", len(procs), percent)
	setMaxMemory(procs, fullMemory*percent/100)
}

// fill adds tasks until each node has refused one.
func (in *incident) fill() {
	for willing := slices.Clone(in.procs); len(willing) > 0 && len(in.open) <= fullTasksMax; {
		p := drawFrom(in.draws, willing)
		if reply := in.produce(p); isRefusal(reply) {
			code := strings.Fields(reply)[0]
			in.require(refusesCheck, slices.Contains([]string{"-OOM", "-NOREPL", "OUT_OF_MEMORY"}, code), "node %d replies %s", p.num, reply)
			willing = without(willing, p)
		}
	}
	in.note("%d tasks are accepted", len(in.open))
	const inTransit = 3 * fullBodyMax // a leader admits jobs while earlier ones are on their way back to it
	var most int64
	for _, p := range in.procs {
		used, _ := p.node.Shards.Memory()
		most = max(most, used)
	}
	in.require(refusesCheck, most > fullMemory/2 && most <= fullMemory+inTransit, "refusals begin when the fullest node uses %d bytes", most)
	in.advance(in.now + fullNewsTime)
}

// produce tries to add a task, and returns the reply.
func (in *incident) produce(p *proc) (reply string) {
	in.tasks++
	name := fmt.Sprintf("t%04d", in.tasks)
	body := name + ":" + in.padding
	in.open[name] = true // a worker may get it before the reply arrives
	c := in.connect(p)
	c.body = body
	command := strings.ReplaceAll(in.add, "$size", fmt.Sprint(len(body)))
	command = strings.ReplaceAll(command, "$n", fmt.Sprint(1+in.draws.IntN(3)))
	c.try(func(r string) { reply = r }, command)
	in.require(refusesCheck, in.waitUntil(clientTimeout, func() bool { return reply != "" }), "node %d does not answer a producer", p.num)
	c.conn.hangUp()
	if isRefusal(reply) {
		delete(in.open, name)
	}
	return reply
}

// checkSmallQueues checks that each node still takes work for other queues.
func (in *incident) checkSmallQueues() {
	for _, p := range in.procs {
		c := p.connect()
		commands := []string{"ADDJOB small hello 0", "LPUSH small-list hello", "RPOP small-list", "ZADD small-set 1 hello", "ZPOPMIN small-set"}
		c.send(commands...)
		works := in.waitUntil(clientTimeout, func() bool { return len(c.replies) == len(commands) }) && !slices.ContainsFunc(c.replies, isError)
		in.require(fairShareCheck, works, "node %d answers %q with %q", p.num, commands, c.replies)
		c.hangUp()
		p.askAndWait("ACKJOB " + c.replies[0])
	}
}

// awaitTasks waits until the workers have finished all accepted tasks.
func (in *incident) awaitTasks() {
	for len(in.open) > 0 {
		before := in.progress
		if !in.waitUntil(fullStall, func() bool { return in.progress > before }) {
			break
		}
	}
	in.require(drainsCheck, len(in.open) == 0, "the workers do not finish %d tasks; their last refusal: %s", len(in.open), in.refusal)
}

// awaitDrain also waits until all copies of the tasks are gone.
func (in *incident) awaitDrain() {
	in.awaitTasks()
	hasJobs := func(p *proc) bool { return p.node.Shards.Jobs() > 0 }
	in.require(drainsCheck, in.waitUntil(fullStall, func() bool { return !slices.ContainsFunc(in.procs, hasJobs) }), "all tasks are finished, but jobs remain")
	in.advance(in.now + fullNewsTime)
}

// awaitKeys waits for the end of the keys that FOR keeps for follow-ups. Those of an earlier incident can fill a lowered maxmemory.
func (in *incident) awaitKeys() {
	hasKeys := func(p *proc) bool { return p.node.Shards.MemoryParts().Keys > 0 }
	if slices.ContainsFunc(in.procs, hasKeys) {
		in.advance(in.now + (followUpKeySeconds+1)*second)
	}
	in.require(drainsCheck, !slices.ContainsFunc(in.procs, hasKeys), "keys remain after their time")
}

func (in *incident) require(check string, holds bool, format string, a ...any) {
	if !in.counter.violates(check, nil, !holds) {
		return
	}
	for _, p := range in.procs {
		in.note("node %d has %d jobs, and uses %d of %d bytes: %+v", p.num, p.node.Shards.Jobs(), p.node.Shards.Used(), p.maxMemory, p.node.Shards.MemoryParts())
	}
	in.fail(check, nil, "%s; %safter:\n%s", fmt.Sprintf(format, a...), in.describeLeaders(), strings.Join(in.log, "\n"))
}

func (in *incident) note(format string, a ...any) {
	in.writeAll("full cluster: "+format, a...)
	in.log = append(in.log, fmt.Sprintf(format, a...))
}
