package absence

import (
	"encoding/hex"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A peer is *excused* when all nodes have taken its jobs over, and until it works again. A restart of C looks like this at A:
//
//	C                                  A                                        commands at A
//	hands its jobs over                                                         ask C
//	COVERAGE: stopped  ------------->                                           wait
//	ends                               C is gone; finds the jobs that it had
//	                                   COVERAGE of B: has found them too        go on without C
//	starts, and loads its AOF                                                   go on without C
//	opens its link to B                COVERAGE of B: C is back                 wait
//	COVERAGE  ---------------------->                                           ask C

// transitionWait is how long commands wait for a peer to become excused or to answer, in milliseconds since that became likely.
const transitionWait = 2000

// LongestTransition returns that time for a peer whose process has ended. Under the majority rule, it is gone only after a silence.
func (a *Absence) LongestTransition() unit.Millis {
	if v := a.peers.View(); v.ByMajority && !v.Minority {
		return verdict.AbsentAfter + transitionWait
	}
	return transitionWait
}

// Node is what the package needs from the rest of the node.
type Node interface {
	// MayFindJobs reports whether the node looks for the jobs of peers that are gone, or is about to.
	MayFindJobs() bool
	// PromisedCopies returns how many nodes hold a job with the default copies when it is confirmed.
	PromisedCopies() int
	// AskForReceipt sends a peer an empty question, whose answer goes to a round. It reports whether the link has taken it.
	AskForReceipt(round uint64, to nodeset.Node) bool
}

// Absence has what a node knows about the absence of its peers. It is safe for concurrent use.
type Absence struct {
	node   Node
	clock  clock.Clock
	waits  *clock.Waits
	peers  *peers.Peers
	rounds *round.Table
	shards *shards.Shards

	excuses      atomic.Pointer[Excuses]
	inTransition atomic.Bool
	reviewed     atomic.Pointer[model.View] // at the last review; stored after inTransition
	transitions  atomic.Uint64

	mu      sync.Mutex
	byNode  map[nodeset.ID]*peer
	own     ownReport
	notices map[wire.Scarce]*notice
}

// peer is what this node knows about a member.
type peer struct {
	report *wire.Coverage // the last one; nil: there is none

	isDown    bool        // its process has ended or was silent for too long, and it has not worked since
	takenOver bool        // this node has found its jobs since then
	excused   bool        // all nodes have
	holds     bool        // see lastReport
	returns   bool        // it was down, and has just been heard again
	waitUntil unit.Millis // the end of a transition

	told  told
	debts debts
}

// New returns the Absence of a node.
func New(n Node, c clock.Clock, w *clock.Waits, p *peers.Peers, rounds *round.Table, ss *shards.Shards) *Absence {
	return &Absence{node: n, clock: c, waits: w, peers: p, rounds: rounds, shards: ss, byNode: map[nodeset.ID]*peer{}, notices: map[wire.Scarce]*notice{}}
}

// Excuses returns the present excuses. It does not block.
func (a *Absence) Excuses() *Excuses { return a.excuses.Load() }

// IsInTransition reports whether a peer that does not work will probably be excused or work in a moment.
func (a *Absence) IsInTransition() bool {
	return !a.endedSinceReview(a.peers.View()).Empty() || a.inTransition.Load()
}

// endedSinceReview returns the peers whose process has ended since the last review.
func (a *Absence) endedSinceReview(v *model.View) nodeset.Set {
	if reviewed := a.reviewed.Load(); reviewed != nil {
		return v.Ended.Minus(reviewed.Ended)
	}
	return nodeset.Set{}
}

// Transitions returns how many transitions have begun. A quick restart can begin and end during one command.
func (a *Absence) Transitions() uint64 { return a.transitions.Load() }

// Await returns the excuses after a transition. It must not be called in a TxLock.
func (a *Absence) Await() *Excuses {
	if a.IsInTransition() {
		a.waits.DeadlineIn(time.Duration(a.LongestTransition()) * time.Millisecond).Poll(func() bool { return !a.IsInTransition() })
	}
	return a.Excuses()
}

// peerOf returns the state of a member. The caller holds a.mu.
func (a *Absence) peerOf(id nodeset.ID) *peer {
	p := a.byNode[id]
	if p == nil {
		p = new(peer)
		a.byNode[id] = p
	}
	return p
}

// NoteLink is called when a peer has opened a link, before its first message. A node does that only after it has loaded its jobs.
//
// Invariant: the other peers hear that this node no longer stands in for that one, before any answer that shows a change by it.
func (a *Absence) NoteLink(id nodeset.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	p := a.byNode[id]
	if p == nil {
		return
	}
	p.told = told{}
	a.noteAlive(p)
	a.review()
	if a.own.version > 0 {
		a.report(setOf(&a.own.Coverage))
	}
}

// noteAlive ends the absence of a peer. The view may take a moment to show that. The caller holds a.mu.
func (a *Absence) noteAlive(p *peer) {
	p.returns = p.returns || p.isDown
	p.isDown = false
	p.waitUntil = a.clock.Now() + transitionWait
}

// noteDown begins the absence of a peer, unless it has begun. The caller holds a.mu.
func (a *Absence) noteDown(p *peer) {
	if !p.isDown {
		p.isDown = true
		p.waitUntil = a.clock.Now() + transitionWait
	}
}

// Receive handles a COVERAGE.
//
// Invariant: a report that another node passes on is ignored while this node hears from its author.
func (a *Absence) Receive(from nodeset.ID, payload []byte) error {
	report, err := wire.DecodeCoverage(payload)
	if err != nil || a.peers.Sender(report.Node) == nil {
		return err
	}
	if report.Node == from && report.Stopped {
		a.peers.NoteStopped(from)
	}
	number, _ := a.peers.Index.Find(report.Node)
	a.mu.Lock()
	defer a.mu.Unlock()
	switch p := a.peerOf(report.Node); {
	case report.Node == from:
		p.report = report
		a.noteAlive(p)
	case p.report == nil:
		p.report = report
	case !p.returns && !round.Answering(a.peers.View()).Has(number):
		p.report = merged(p.report, report)
	}
	a.review()
	return nil
}

// Upkeep follows the view, and tells the peers what has changed. A node calls it only after it has loaded its jobs.
func (a *Absence) Upkeep() {
	if a.peers.Size() == 1 {
		a.forgetAll()
		return
	}
	scarce := a.findScarce(everyQueue)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.review()
	a.addNotices(scarce)
	a.report(scarce)
}

func (a *Absence) forgetAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.byNode)
	clear(a.notices)
	a.own = ownReport{}
	a.excuses.Store(nil)
	a.inTransition.Store(false)
	a.reviewed.Store(nil)
}

// review brings the states of the peers and the excuses up to date. The caller holds a.mu.
func (a *Absence) review() {
	now := a.clock.Now()
	v := a.peers.View()
	hasLeader := v.Role == model.Follower || v.Role.Decides() // it has gathered the lists of a former one
	hasFoundAll := hasLeader && !a.node.MayFindJobs()
	ended := a.endedSinceReview(v)
	var working nodeset.Set
	for number := range v.Members().Each {
		p := a.peerOf(a.peers.Index.ID(number))
		p.returns = p.returns && now < p.waitUntil
		switch {
		case v.Gone.Has(number) && !p.returns:
			a.noteDown(p)
		case a.works(v, number, p):
			p.isDown = false
			p.returns = false
			p.waitUntil = 0
			working = working.With(number)
			a.sendErasures(number, &p.debts)
		case ended.Has(number): // it will be gone in a moment
			p.waitUntil = now + a.LongestTransition()
		}
		p.takenOver = p.isDown && (p.takenOver || hasFoundAll)
	}
	a.forgetFormerMembers(v)

	reports := map[string]lastReport{}
	inTransition := false
	down := 0
	for number := range v.Members().Each {
		id := a.peers.Index.ID(number)
		p := a.byNode[id]
		if p.isDown {
			down++
		}
		wasExcused := p.excused
		p.excused = p.takenOver && p.report != nil && a.allHaveTakenOver(v, id)
		held := p.holds
		p.holds = p.excused && a.reportHolds(v, number, p.report)
		if p.excused {
			reports[hex.EncodeToString(id[:])] = lastReport{p.report, p.holds}
		}
		switch {
		case p.holds, working.Has(number), p.report == nil:
		case held, wasExcused && !p.excused:
			p.waitUntil = now + transitionWait
			inTransition = true
		default:
			inTransition = inTransition || now < p.waitUntil && !v.Minority
		}
	}
	if len(reports) == 0 || v.Minority {
		a.excuses.Store(nil)
	} else {
		a.excuses.Store(&Excuses{reports: reports, down: down, deferred: v.Deferred})
	}
	if was := a.inTransition.Swap(inTransition); inTransition && !was {
		a.transitions.Add(1)
	}
	a.reviewed.Store(v)
}

// works reports whether the process that has made the last report of a peer answers.
func (a *Absence) works(v *model.View, number nodeset.Node, p *peer) bool {
	if !round.Answering(v).Has(number) {
		return false
	}
	return p.report != nil && !p.report.Stopped && p.report.StartID == a.peers.Link(number).Boot
}

// allHaveTakenOver reports whether each peer that is not down itself answers for the jobs of a node.
func (a *Absence) allHaveTakenOver(v *model.View, node nodeset.ID) bool {
	for number := range v.Members().Each {
		p := a.byNode[a.peers.Index.ID(number)]
		if !p.isDown && (p.report == nil || !slices.Contains(p.report.TakenOver, node)) {
			return false
		}
	}
	return true
}

// reportHolds reports whether the last report of a node that is down is still true: no holder of its copies has left the cluster, and it
// cannot have confirmed a job alone.
func (a *Absence) reportHolds(v *model.View, number nodeset.Node, report *wire.Coverage) bool {
	hasLeft := func(id nodeset.ID) bool { return a.byNode[id] == nil && id != a.peers.Self.NodeID() }
	if slices.ContainsFunc(report.Counted, hasLeft) {
		return false
	}
	needsMajority := report.ByMajority || report.Stopped && v.ByMajority
	if needsMajority || v.Ended.Has(number) || planted.Is(planted.TrustedSilence) {
		return true
	}
	for _, witness := range a.byNode {
		if !witness.isDown && witness.report != nil && slices.Contains(witness.report.Ended, report.Node) {
			return true
		}
	}
	return false
}

// promised returns how many nodes have a confirmed job, unless a report names its queue.
func (a *Absence) promised() int { return min(a.node.PromisedCopies(), model.ScarceCopies+1) }

func (a *Absence) forgetFormerMembers(v *model.View) {
	if len(a.byNode) == v.Members().Len() {
		return
	}
	for id := range a.byNode {
		if number, known := a.peers.Index.Find(id); !known || !v.Members().Has(number) {
			delete(a.byNode, id)
		}
	}
}

// MayMiss reports whether a node that does not answer now may have one of some jobs, although no other node knows it.
func (a *Absence) MayMiss(ids ...jobid.ID) bool {
	v := a.peers.View()
	return !a.Excuses().Cover(a.peers.Names(v.Members().Minus(round.Answering(v))), Jobs(ids...))
}
