package sim

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Options configures a simulation. A field that is zero has its default.
type Options struct {
	Seed    uint64
	Nodes   int           // default: 2 to 7 for every second seed, else 5 or 9
	Time    time.Duration // of load and faults, default 10 minutes
	Only    []int         // run only these steps of the plan, in ascending order; nil: all
	Job     int           // the job whose history is written, counted from 1; 0: none; -1: all messages and replies
	Check   string        // only this check can fail; "": all
	History io.Writer     // where the history is written

	ExplicitRule bool // cluster-require-majority is yes or no, also if the seed would keep the default
}

const (
	defaultNodes = 5
	largeNodes   = 9
	defaultTime  = 10 * time.Minute

	// In this package, all times without a type are milliseconds.
	second = 1000
	minute = 60 * second

	// startTime is what the clocks of the nodes show when the simulation starts.
	startTime = 1_700_000_000_000

	fullCheck  = 1000 // a full check of a node's invariants every 1000 checks
	maxAtOnce  = 1e6  // more events per node in one millisecond mean an endless loop
	shardCount = 4    // per node
)

// Failure is a broken promise or invariant.
type Failure struct {
	Kind string // the name of the broken rule, search for it in double quotes to find the check
	Text string
	At   time.Duration // simulated time
	Job  int           // the job that the failure is about, counted from 1; 0: none
}

// Error returns the failure as one line.
func (f *Failure) Error() string { return fmt.Sprintf("%s after %v: %s", f.Kind, f.At, f.Text) }

// Result has the outcome and the counts of a simulation.
type Result struct {
	Seed       uint64
	Nodes      int
	Simulated  time.Duration // until no job was left, or until the failure
	Hash       uint64        // of all events: equal options give equal hashes
	Events     int
	Steps      int
	Added      int // ADDJOBs that returned an ID
	Refused    int // ADDJOBs that returned an error, so that the job was not added
	Unknown    int // ADDJOBs without a reply, or with the error NOREPL
	Delivered  int // jobs that clients received
	Duplicates int // deliveries of a job that had been delivered before
	Acked      int // acknowledged jobs
	Drain      time.Duration
	Checks     Checks
	Failure    *Failure // nil if there was none
}

// Run simulates one cluster.
func Run(o Options) *Result {
	s := newSim(o)
	s.recoverPanics(s.run)
	s.endCoroutines()
	s.result.Failure = s.failure
	s.result.Hash = s.hash.sum
	return &s.result
}

// sim is a simulated cluster and its clients.
type sim struct {
	o       Options
	profile profile
	plan    []Step
	rng     *rand.Rand // for the network, the disks and the nodes
	now     unit.Millis
	atOnce  int // events at the current time
	events  eventQueue
	hash    eventHash

	procs   []*proc
	made    int // processes so far
	net     network
	clients clients
	faults  faultInjector

	config     *config.Set // of all sessions
	coroutines coroutines

	rule       quorum.Rule          // cluster-require-majority
	voterSteps map[string]voterStep // by the text of the voters
	foundedAt  unit.Millis          // when a leader last put the majority rule in force
	liftedAt   unit.Millis          // when one last lifted it

	joinsItself  bool // a single node has the directive join too
	wholeBrokers bool // the brokers get all callbacks of the nodes, and clients does not follow the jobs
	logsRest     bool // the logs do no periodic work, such as their sync

	verify  bool // check the invariants of the nodes
	checks  int
	failure *Failure
	result  Result
}

// span returns the simulated time of load and faults.
func (o *Options) span() time.Duration {
	if o.Time == 0 {
		return defaultTime
	}
	return o.Time
}

func newSim(o Options) *sim {
	if o.Nodes == 0 {
		o.Nodes = defaultNodes
		if mix(o.Seed)%2 == 0 {
			o.Nodes = 2 + int(mix(o.Seed, 1)%6)
		} else if mix(o.Seed, 2)%4 == 0 {
			o.Nodes = largeNodes
		}
	}
	o.Time = o.span()
	s := &sim{o: o, rng: rand.New(rand.NewPCG(o.Seed, 1)), verify: o.Check == "", rule: quorum.FromThree, voterSteps: map[string]voterStep{}}
	s.profile = drawProfile(rand.New(rand.NewPCG(o.Seed, 2)))
	if o.Check == "promise" && s.profile.logs == defaultLogs { // only the policy always makes that promise
		s.profile.logs = syncedLogs
	}
	s.plan = makePlan(rand.New(rand.NewPCG(o.Seed, 3)), &s.profile, o.Nodes, unit.Millis(o.Time.Milliseconds()))
	s.plan = planBandwidth(rand.New(rand.NewPCG(o.Seed, 10)), &s.profile, s.plan, o.Nodes, o.Time.Milliseconds())
	s.plan = planPartialFaults(rand.New(rand.NewPCG(o.Seed, 20)), &s.profile, s.plan, o.Nodes, o.Time.Milliseconds())
	s.net.init(s)
	s.clients.init(s)
	s.faults.init(s)
	s.clients.planLimits()
	s.clients.planSettings()
	s.planTubes()
	s.result = Result{Seed: o.Seed, Nodes: o.Nodes, Steps: len(s.plan), Checks: Checks{}}
	return s
}

// stop is the panic value that ends a simulation.
type stop struct{}

// recoverPanics calls do. It reports a panic of the tested code as a failure.
func (s *sim) recoverPanics(do func()) {
	defer func() {
		switch r := recover(); r.(type) {
		case nil, stop:
		default:
			s.failure = &Failure{Kind: "panic", Text: fmt.Sprint(r, "\n", stack()), At: s.elapsed()}
		}
	}()
	do()
}

func (s *sim) elapsed() time.Duration { return time.Duration(s.now) * time.Millisecond }

// fail ends the simulation.
func (s *sim) fail(kind string, j *job, format string, a ...any) {
	s.failAfterEvent(kind, j, format, a...)
	panic(stop{})
}

// failAfterEvent ends the simulation after the current event. Use it where the tested code holds locks.
func (s *sim) failAfterEvent(kind string, j *job, format string, a ...any) {
	if s.failure != nil {
		return
	}
	s.failure = &Failure{Kind: kind, Text: fmt.Sprintf(format, a...), At: s.elapsed()}
	if j != nil {
		s.failure.Job = j.number
	}
	s.result.Simulated = s.elapsed()
}

// run runs the whole simulation: the plan, then the checks that need a cluster without faults.
func (s *sim) run() {
	switch s.o.Check { // these have their own nodes
	case modelCheck, lossCheck:
		s.compareWithOneNode()
		return
	case productionCheck, jobDefaultsCheck, silentNodeCheck:
		s.compareProduction()
		return
	case nodeDownCheck:
		s.compareWithNodeDown()
		return
	case latestCheck, predecessorCheck:
		s.probeReplace()
		return
	case exportCheck, lengthCheck, needlessCheck:
		s.checkAnswers()
		return
	case singleCopyCheck:
		s.probeSingleCopy()
		return
	case outdatedCheck:
		s.probeOutdated()
		return
	case movesCheck, idleCheck:
		s.probeCalm()
		return
	case countsCheck:
		s.probeTenant()
		return
	case keptCheck, safeCheck, progressCheck, workCheck, replyCheck:
		s.operate()
		return
	case followCheck, acceptedCheck, secondCheck, secedeCheck:
		s.probeResize()
		return
	case drainsCheck, refusesCheck, reopensCheck, fairShareCheck:
		s.fillAndDrain()
		return
	case tubeCheck, tubeFailoverCheck:
		s.compareTubes()
		return
	}
	s.chooseRule(s.profile.majority)
	s.startNodes()
	s.watchAcked()
	s.watchWaits()
	s.watchRepairs()
	s.watchMemory()
	s.watchVerdicts()
	s.watchJobWaiters()
	s.watchTies()
	s.in(settleTime, s.publish)
	s.in(settleTime, s.clients.declareSchedule)
	next := 0
	only := s.o.Only
	for i, step := range s.plan {
		if s.o.Only != nil {
			if next == len(only) {
				break
			}
			if only[next] != i {
				continue
			}
			next++
		}
		s.advance(step.At)
		s.doStep(&step)
	}
	s.advance(unit.Millis(s.o.Time.Milliseconds()))
	s.faults.heal()
	s.checkQueued()
	s.checkConnectionsEnd()
	s.checkElements()
	s.emptyTubes()
	if q := s.clients.limited; q != nil {
		q.finish()
	}
	s.awaitAcks()
	rule := s.rule
	if rule == quorum.Always { // the probes leave too few nodes
		s.setRule(quorum.Never)
	}
	s.restartAll()
	s.waitForCopies()
	s.loseZone()
	s.drain()
	s.result.Simulated = s.elapsed()
	s.checkLost()
	s.checkStarvation()
	s.runProbes()
	s.checkTakeover()
	s.checkPause()
	s.probeLivingNode()
	s.probeLists()
	s.probeLimits()
	s.checkMemory()
	s.checkNobodyWaits()
	if rule == quorum.Always || rule == quorum.FromThree && chance(50, s.o.Seed, 142) { // either probe must be the last one
		s.probeMajority(rule)
	} else {
		s.probeWrongClock()
	}
}

// advance moves the time forward to at, and handles all events until then.
func (s *sim) advance(at unit.Millis) {
	for {
		e, ok := s.events.nextBefore(at)
		if !ok {
			break
		}
		s.result.Events++
		if e.at > s.now {
			s.now = e.at
			s.atOnce = 0
		}
		s.atOnce++
		if s.atOnce > maxAtOnce*s.o.Nodes {
			s.fail("endless", nil, "%d events in the same millisecond", s.atOnce)
		}
		e.do()
	}
	s.now = max(s.now, at)
}

// waitUntil moves the time forward until done is true, but by ms milliseconds at most. It reports whether done is true.
func (s *sim) waitUntil(ms unit.Millis, done func() bool) bool {
	for until := s.now + ms; !done(); s.advance(s.now + 1) {
		if s.now >= until {
			return false
		}
	}
	return true
}

// in calls do after ms milliseconds.
func (s *sim) in(ms unit.Millis, do func()) { s.events.add(s.now+max(0, ms), do) }

// startNodes starts the cluster.
func (s *sim) startNodes() {
	s.applyProfile()
	for range s.o.Nodes {
		s.addNode()
	}
	s.gossip()
}

// addNode starts a new node, which joins the cluster.
func (s *sim) addNode() *proc {
	p := &proc{s: s, num: s.made}
	s.made++
	for i := range p.id {
		p.id[i] = byte(s.rng.Uint32())
	}
	s.procs = append(s.procs, p)
	p.configure()
	p.start()
	s.net.changed = true
	return p
}

// procByID returns the process that runs the node with this ID.
func (s *sim) procByID(id nodeset.ID) *proc {
	for _, p := range s.procs {
		if p.id == id {
			return p
		}
	}
	return nil
}
