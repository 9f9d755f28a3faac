package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// One node is the model. A single node and a cluster without faults get the same random commands, the cluster each at a random node.
// Their replies must be the same, apart from the differences that docs/operate/cluster.md lists.
//
// A timer of the cluster begins a few milliseconds after that of the model. So commands come in short rounds, and all times in
// model_commands.go are chosen to end between two rounds.

const (
	modelCheck = "one node" // a cluster without faults replies to random commands as a single node does

	modelRounds   = 10
	roundPeriod   = 20 * second
	roundCommands = 60
	roundLength   = 1200        // no further command begins after it
	firstRound    = 10 * second // so that full minutes, when schedules run, are between two rounds
	answerTime    = 3 * second  // for any command
	peerPurgeTime = 130         // until the upkeep of each node has run a purge
	resumeTime    = 1000        // until the holders of jobs that fell due during a pause have agreed who queues them
	expiryTime    = 3900        // lists expire in the second before it, when no timer with jitter does
	spreadTime    = 15          // until all nodes have what one has sent them
)

// comparison has the two systems and their clients.
type comparison struct {
	s             *sim   // counts the checks
	check         string // the name under which it counts replies
	rng           *rand.Rand
	one, cluster  *side
	clients       []*twin
	jobs, values  []string         // that commands have added, the latest last
	delivered     []string         // jobs, the latest last
	consumers     map[string]*twin // of the latest delivery of each job
	wereLists     map[string]bool  // only the leader knows from which end their consumers took
	besidePushes  []argv           // each ADDJOB of a transaction that adds other jobs too
	words         int              // bodies and values so far
	handovers     int              // that nodes of the cluster have received, or got back
	totalsAreLate bool             // a command of this round may have changed the statistics
	noRetry       bool             // a queue may have the default RETRY 0
	unrestricted  bool             // commands need not have a certain reply
	ledger        ledger           // of the unrestricted commands
	log           []string         // the commands and their replies
}

// twin is a client of both systems.
type twin struct {
	one, cluster *conn
	user         string
	got          map[string]int // how often it has got each job
	taken        []string       // the jobs that it has got, the latest last
}

// runComparison runs only those parts of a seed that have their own nodes.
func runComparison(o Options) *Result {
	return runParts(o, (*sim).compareWithOneNode, (*sim).compareTubes, (*sim).probeTenant, (*sim).operate, (*sim).compareProduction,
		(*sim).compareWithNodeDown, (*sim).fillAndDrain, (*sim).probeReplace, (*sim).checkAnswers, (*sim).probeCalm, (*sim).probeSingleCopy,
		(*sim).probeOutdated, (*sim).probeResize)
}

// runParts runs some of those parts, until one fails.
func runParts(o Options, parts ...func(*sim)) *Result {
	s := newSim(Options{Seed: o.Seed, Time: time.Millisecond, Job: o.Job, History: o.History, ExplicitRule: o.ExplicitRule})
	for _, part := range parts {
		if s.failure == nil {
			s.recoverPanics(func() { part(s) })
		}
	}
	s.result.Failure = s.failure
	return &s.result
}

// runAndCompare simulates a seed. If that passes and all checks are wanted, it also compares a cluster with a single node.
func runAndCompare(o Options) *Result {
	r := Run(o)
	if r.Failure == nil && o.Check == "" {
		compared := runComparison(o)
		r.Checks.add(compared.Checks)
		r.Failure = compared.Failure
	}
	return r
}

// compareWithOneNode runs the comparison of the seed. It has its own nodes.
func (s *sim) compareWithOneNode() {
	m := newComparison(s, rand.New(rand.NewPCG(s.o.Seed, 11)))
	defer m.end()
	m.drawDefaults()
	m.start()
	at := unit.Millis(firstRound)
	for range modelRounds {
		at = m.awaitExpiries(at)
		m.runRound(at)
		at += roundPeriod
	}
	m.runUnrestricted()
}

func newComparison(s *sim, rng *rand.Rand) *comparison {
	m := &comparison{s: s, check: modelCheck, rng: rng, consumers: map[string]*twin{}, wereLists: map[string]bool{}}
	m.one = m.newSide(1)
	m.cluster = m.newSide(2 + rng.IntN(6))
	return m
}

// drawDefaults is called before start. The default back-off gets times that end between two rounds; production.go has its real ones.
func (m *comparison) drawDefaults() {
	for _, s := range []*side{m.one, m.cluster} {
		s.profile.disque = chance(disquePercent, s.o.Seed, 12)
		s.sessionConfig().Get().DefaultBackoff = config.Backoff{First: 5, Max: 6}
	}
}

func (m *comparison) start() {
	m.one.startNodes()
	m.cluster.startNodes()
	for _, p := range m.cluster.procs {
		receive := p.links.options.Receive
		p.links.options.Receive = func(from nodeset.ID, session uint64, kind byte, payloads ...[]byte) {
			if wire.Kind(kind) == wire.KindYourJob || wire.Kind(kind) == wire.KindRefused {
				m.handovers += len(payloads)
			}
			receive(from, session, kind, payloads...)
		}
	}
}

// end passes a failure of either system on.
func (m *comparison) end() {
	m.one.reportTo(m.s)
	m.cluster.reportTo(m.s)
}

// reportTo ends a system, and passes its failure on.
func (s *side) reportTo(parent *sim) {
	s.endCoroutines()
	parent.hash.add(s.hash.sum)
	parent.failure = cmp.Or(parent.failure, s.failure)
}

func (m *comparison) newSide(nodes int) *side { return newSide(m.s.o, m.rng, nodes) }

// newSide returns a system without faults, whose clocks agree.
func newSide(o Options, rng *rand.Rand, nodes int) *side {
	s := newSim(Options{Seed: o.Seed, Nodes: nodes, Time: time.Millisecond, Check: o.Check, Job: min(o.Job, 0), History: o.History, ExplicitRule: o.ExplicitRule})
	s.chooseRule(false)
	s.profile = profile{latency: 1 + rng.Int64N(3), outbox: 64 << 20, segment: 64 << 10, logs: drawFrom(rng, []logging{noLogs, syncedLogs, defaultLogs, defaultLogs})}
	s.plan = nil
	s.clients.limited = nil
	s.clients.directives = nil
	s.wholeBrokers = true
	s.addUser(tenant, "+@all", "~a:*", "~db1:a:*")
	return &side{sim: s, names: map[string]string{}, ids: map[string]string{}, tokens: map[string][]string{}}
}

// tenant is a user who may access half of the queues.
const tenant = "tenant"

func (m *comparison) runRound(at unit.Millis) {
	for len(m.clients) < 2*len(m.cluster.procs) {
		m.clients = append(m.clients, m.connect(len(m.clients) > 0 && m.rng.IntN(4) == 0))
	}
	if at == firstRound {
		for _, queue := range limitedQueues {
			m.compare(m.clients[0], m.fill(m.clients[0], "QSET", queue+" $limits"))
		}
	}
	if slices.ContainsFunc(allQueues, func(queue string) bool { return m.pausedIn(queue) || m.pausedIn("db1:"+queue) }) {
		m.one.resumed = true
		m.cluster.resumed = true
	}
	m.totalsAreLate = at == firstRound
	m.compareAllJobs()
	m.totalsAreLate = true
	for i := 0; i < roundCommands && m.cluster.now < at+roundLength; i++ {
		m.step()
	}
	m.compareAllJobs()
}

// awaitExpiries moves the time to the first round, from at on, during which no job expires, and returns that time. KICK renews a TTL
// by whole minutes, so no choice of times avoids such rounds.
func (m *comparison) awaitExpiries(at unit.Millis) unit.Millis {
	one := m.one.procs[0]
	for ; ; at += roundPeriod {
		m.advance(at)
		expires := false
		one.node.Shards.ScanJobs(0, -1, nil, func(j *model.Job) bool {
			expires = expires || j.Expires < one.clock()+answerTime
			return true
		})
		if !expires {
			return at
		}
	}
}

func (m *comparison) advance(to unit.Millis) {
	m.one.advance(to)
	m.cluster.advance(to)
}

func (m *comparison) connect(limited bool) *twin {
	p := m.cluster.procs[m.rng.IntN(len(m.cluster.procs))]
	if limited {
		return m.connectTo(p, tenant)
	}
	return m.connectTo(p, "default")
}

func (m *comparison) connectTo(p *proc, user string) *twin {
	one := m.one.procs[0]
	if user == tenant {
		return &twin{one: one.connectAs(tenant), cluster: p.connectAs(tenant), user: tenant, got: map[string]int{}}
	}
	return &twin{one: one.connect(), cluster: p.connect(), user: "default", got: map[string]int{}}
}

// step lets a random client do one thing.
func (m *comparison) step() {
	i := m.rng.IntN(len(m.clients))
	c := m.clients[i]
	switch dice := m.rng.IntN(100); {
	case dice < 4 && i > 0: // the first client has all permissions, and stays in database 0
		m.hangUp(c)
		m.clients[i] = m.connect(m.rng.IntN(4) == 0)
	case dice < 12:
		m.compare(c, m.drawTransaction(c)...)
		m.advance(m.cluster.now + spreadTime) // removals may have waited for additions
	default:
		switch cmd := m.draw(c, anywhere); {
		case cmd.is("GETJOB"):
			before := len(m.delivered)
			m.compareGet(c, cmd)
			m.noteConsumer(c, m.delivered[before:])
		case !cmd.is("SELECT") || i > 0:
			m.compare(c, cmd)
		}
	}
}

func (m *comparison) noteConsumer(c *twin, jobs []string) {
	for _, job := range jobs {
		c.got[job]++
		m.consumers[job] = c
	}
	c.taken = append(c.taken, jobs...)
}

func (m *comparison) hangUp(c *twin) {
	m.note(c, "hangs up")
	m.advance(m.cluster.now + spreadTime) // a reply that has not arrived would return its jobs
	c.one.hangUp()
	c.cluster.hangUp()
	m.advance(m.cluster.now + spreadTime)
}

// compareAllJobs compares each job, and the totals of each queue.
func (m *comparison) compareAllJobs() {
	m.compare(m.clients[0], strings.Fields("JSCAN 0 BUSYLOOP REPLY FULL "+liveStates+" CLUSTER"))
	if !m.totalsAreLate {
		for _, queue := range allQueues {
			m.compare(m.clients[0], argv{"QSTAT", queue, "CLUSTER"})
		}
	}
}

// compare sends a pipeline to both systems.
func (m *comparison) compare(c *twin, commands ...argv) {
	first := commands[0]
	if first.seesTransit() {
		m.advance(m.cluster.now + spreadTime)
	}
	mayResume := first.is("PAUSE") && m.pausedIn(string(c.fullName(first[1])))
	handovers := m.handovers
	want := m.exchange(m.one, c.one, commands)
	got := m.exchange(m.cluster, c.cluster, commands)
	var again []argv
	if slices.ContainsFunc(commands, argv.readsAllNodes) && !slices.EqualFunc(want, got, reply.agrees) {
		m.advance(m.cluster.now + spreadTime)
		switch {
		case m.handovers == handovers: // no job has moved during the read
		case len(commands) == 1:
			m.s.violates(modelCheck, nil, true, readInTransit)
			got = m.exchange(m.cluster, c.cluster, commands)
		default:
			again = m.cutReads(commands, &want[len(want)-1], &got[len(got)-1])
		}
	}
	m.require(c, commands, reply{parts: want}, reply{parts: got})
	if mayResume {
		m.advance(m.cluster.now + resumeTime)
	}
	for _, read := range again {
		m.compare(c, read)
	}
}

const readInTransit excuse = "a job has moved, so the read is repeated"

// cutReads removes the reads that differ from both replies to an EXEC, which cannot be repeated as a whole. It returns their commands.
func (m *comparison) cutReads(commands []argv, want, got *reply) (reads []argv) {
	last := len(commands) - 1
	if !commands[last].is("EXEC") || len(got.parts) != len(want.parts) || slices.ContainsFunc(commands, argv.flushes) {
		return nil
	}
	for k, cmd := range slices.Backward(commands[last-len(got.parts) : last]) {
		if cmd.readsAllNodes() && !want.parts[k].agrees(got.parts[k]) {
			m.s.violates(modelCheck, nil, true, readInTransit)
			want.parts = slices.Delete(want.parts, k, k+1)
			got.parts = slices.Delete(got.parts, k, k+1)
			reads = append(reads, cmd)
		}
	}
	return reads
}

// compareGet checks that GETJOB delivers the same in a cluster as at a single node. If another node has jobs of a plain queue, the
// order is open. So is the turn of groups and schedules whose timers have ended together. Then the client takes all jobs, and must
// get the same ones.
func (m *comparison) compareGet(c *twin, get argv) {
	from := slices.Index(get, "FROM")
	orderIsOpen := slices.ContainsFunc(get[from+1:], func(queue string) bool {
		name := c.fullName(queue)
		one := m.one.procs[0].node
		mayDiffer := m.wereLists[queue] || c.cluster.p.node.Shards.QueueLen(name) != one.Shards.QueueLen(name)
		spread := mayDiffer && !m.leaderServes(name)
		return spread || queue == scheduledQueue || one.Rules.Book().For(name).HasGroups()
	})
	if !orderIsOpen {
		m.compare(c, get)
		return
	}
	all := slices.Concat(get[:from].without("NOHANG", 0).without("TIMEOUT", 1).without("COUNT", 1), argv{"COUNT", "1000"}, get[from:])
	first := slices.Insert(slices.Clone(all), 1, "NOHANG")
	want := m.exchange(m.one, c.one, []argv{first})[0]
	got := m.exchange(m.cluster, c.cluster, []argv{first})[0]
	for len(got.parts) < len(want.parts) {
		more := m.exchange(m.cluster, c.cluster, []argv{slices.Insert(slices.Clone(all), 1, "TIMEOUT", "2000")})[0]
		if len(more.parts) == 0 {
			break
		}
		got.parts = append(got.parts, more.parts...)
	}
	m.require(c, []argv{all}, want.sorted(), got.sorted())
}

// leaderServes reports whether a queue is a list or has limits. Then a local command covers all its jobs.
func (m *comparison) leaderServes(queue []byte) bool {
	return !slices.ContainsFunc(m.cluster.procs, func(p *proc) bool { return !p.node.Leader.IsList(queue) })
}

func (m *comparison) pausedIn(queue string) bool {
	return m.one.procs[0].node.Shards.PauseState([]byte(queue))&model.PauseIn != 0
}

func (c *twin) fullName(queue string) []byte { return c.cluster.s.Access.FullName([]byte(queue)) }

// requireEqual fails if the cluster's reply is not that of the model.
func (m *comparison) requireEqual(c *twin, commands []argv, want, got reply) {
	m.note(c, fmt.Sprint(commands, ": ", want))
	if m.s.violates(m.check, nil, !want.agrees(got)) {
		want, got = firstDifference(want, got)
		m.s.fail(m.check, nil, "node %d of %d replies to %v\n\t%v\nbut a single node replies\n\t%v\nThe commands, with the replies of that node:\n%s",
			c.cluster.p.num, len(m.cluster.procs), commands, got, want, strings.Join(m.log, "\n"))
	}
}

// require is requireEqual, and then waits until all nodes have applied the commands.
func (m *comparison) require(c *twin, commands []argv, want, got reply) {
	m.requireEqual(c, commands, want, got)
	pause := unit.Millis(1) // so that the next job is younger
	for _, cmd := range commands {
		pause = max(pause, cmd.lag())
	}
	m.advance(max(m.one.now, m.cluster.now) + pause)
}

func (m *comparison) note(c *twin, what string) {
	m.log = append(m.log, fmt.Sprintf("%9.3f s  %s at node %d, database %d: %.300s",
		float64(m.cluster.now)/second, c.user, c.cluster.p.num, c.cluster.client.Database.Load(), what))
}

// send sends commands to one system, and returns their replies.
func (m *comparison) send(to *side, c *conn, commands ...argv) (replies []reply) {
	c.onBytes = func(b []byte) {
		r, _ := parseReply(b)
		replies = append(replies, r)
	}
	for _, cmd := range commands {
		c.sendWords(to.spell(cmd)...)
	}
	if !to.waitUntil(answerTime, func() bool { return len(replies) == len(commands) }) {
		m.s.fail(m.check, nil, "node %d of %d does not answer %v\n%s", c.p.num, len(to.procs), commands, strings.Join(m.log, "\n"))
	}
	c.replies = nil
	return replies
}

// exchange is send, but returns only the part of the replies that must be the same in both systems.
func (m *comparison) exchange(to *side, c *conn, commands []argv) []reply {
	replies := m.send(to, c, commands...)
	for i, cmd := range commands {
		if r := &replies[i]; cmd.is("EXEC") && r.parts != nil {
			for k := range r.parts {
				r.parts[k] = m.essence(to, commands[i-len(r.parts)+k], r.parts[k])
			}
		} else if r.text != "QUEUED" {
			*r = m.essence(to, cmd, *r)
		}
	}
	return replies
}
