package peers

import (
	"slices"
	"sync/atomic"

	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Times in milliseconds.
const (
	aloneWait    = 15_000 // after its start, a node that reaches none of its peers is unready for this time
	cutOffWait   = 2000   // a node is unready if it has not reached a living leader for this time
	voteWait     = 15_000 // a new member is unready for at most this time while it has no vote
	unlinkedWait = 15_000 // a missing link to a living member shows in the health after this time
	ruleGapWait  = 2000   // the same for a majority rule that is not in force
)

// readiness has the reasons for which clients should use other nodes. Times are in milliseconds; 0 means that a reason does not apply.
type readiness struct {
	aloneUntil  atomic.Int64
	cutOffSince atomic.Int64
	voteDueBy   atomic.Int64
	onlyItself  atomic.Bool // see NoteAlone

	// Only for Impairment.
	unlinkedSince atomic.Int64
	ruleGap       atomic.Pointer[ruleGap]

	// Under Peers.mu.
	expectsPeers bool        // it was started with peers or join, and has not found its cluster yet
	expectsFrom  unit.Millis // since when it looks for them
	mayBeFirst   bool        // see NoteAlone
}

// ruleGap says why the majority rule does not protect the cluster.
type ruleGap struct {
	Impairment
	since unit.Millis
}

// Unready returns why the node cannot serve clients for lack of other nodes, or "" if it can.
func (p *Peers) Unready() string {
	r := &p.readiness
	now := p.clock.Now()
	switch cutOff := unit.Millis(r.cutOffSince.Load()); {
	case p.LacksMajority():
		return NoMajority
	case now < unit.Millis(r.aloneUntil.Load()) && p.Size() > 1:
		return "it has not reached any other node since its start"
	case cutOff != 0 && now-cutOff >= cutOffWait:
		return "it cannot reach the leader, which is alive"
	}
	return ""
}

// AwaitsVote reports whether this node is about to become a voter. Until then, stopping another node may cost the majority. The wait
// is bounded, because a node may get no vote for as long as a voter is down.
func (p *Peers) AwaitsVote() bool { return p.clock.Now() < unit.Millis(p.readiness.voteDueBy.Load()) }

// Impairment is a state in which a node refuses no command, but the cluster may not survive the next failure.
type Impairment struct {
	Name   string // one word, for INFO; "" if there is none
	Reason string // for people
}

// The names of the impairments that the majority rule causes.
const (
	voting      = "voting"
	partialRule = "majority-rule-partial"
	pendingRule = "majority-rule-pending"
)

// Impairment returns the most serious impairment of this node, if it has one.
func (p *Peers) Impairment() Impairment {
	now := p.clock.Now()
	r := &p.readiness
	unlinked := unit.Millis(r.unlinkedSince.Load())
	switch voteDue := unit.Millis(r.voteDueBy.Load()); {
	case p.AwaitsMajority():
		return Impairment{voting, p.WithMissingNodes("it waits until a majority of the nodes backs it, and so do its commands")}
	case unlinked != 0 && now-unlinked >= unlinkedWait:
		return Impairment{"unlinked", "it has no link to a living member; repair the network"}
	case voteDue != 0 && now >= voteDue && !p.Self.Leaving():
		return Impairment{"no-vote", "it has no vote under the majority rule; repair missing links, and start or forget the nodes that are down"}
	}
	lasting := p.RuleGap()
	if gap := r.ruleGap.Load(); lasting.Name == "" && gap != nil && gap.Name == pendingRule {
		return Impairment{voting, "the nodes are about to put the majority rule in force"}
	}
	return lasting
}

// RuleGap returns why the majority rule has not protected the cluster for some time although it should, or else the zero value.
func (p *Peers) RuleGap() Impairment {
	gap := p.readiness.ruleGap.Load()
	if gap == nil || p.clock.Now()-gap.since < ruleGapWait {
		return Impairment{}
	}
	return gap.Impairment
}

// noteRuleGap is called with each new view, under Peers.mu.
func (r *readiness) noteRuleGap(now unit.Millis, gap Impairment) {
	switch old := r.ruleGap.Load(); {
	case gap.Name == "":
		r.ruleGap.Store(nil)
	case old == nil:
		r.ruleGap.Store(&ruleGap{gap, now})
	case old.Impairment != gap:
		r.ruleGap.Store(&ruleGap{gap, old.since})
	}
}

// reviewOwnVote is called with each new view, under Peers.mu.
func (p *Peers) reviewOwnVote(now unit.Millis) {
	voters := p.majority.named
	self := p.Self.NodeID()
	if !voters.Exist() || voters.Has(self) {
		p.readiness.voteDueBy.Store(0)
	} else {
		p.readiness.voteDueBy.CompareAndSwap(0, int64(now+voteWait))
	}
}

// ExpectPeers is called when the node begins to look for its peers.
func (p *Peers) ExpectPeers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readiness.expectsPeers = p.Bus.Joins
	p.readiness.expectsFrom = p.clock.Now()
	if p.Bus.Joins {
		p.readiness.aloneUntil.Store(int64(p.clock.Now() + aloneWait))
	}
}

// review is called with each new view, under Peers.mu.
func (r *readiness) review(now unit.Millis, members []*member, v *model.View) {
	if slices.ContainsFunc(members, func(m *member) bool { return m.contact == wire.ContactLinked }) {
		r.aloneUntil.Store(0)
	}
	hidesLeader := func(m *member) bool {
		mayLead := v.Role == model.Undecided || m.number == v.Leader
		return mayLead && m.isDistant()
	}
	if slices.ContainsFunc(members, hidesLeader) {
		r.cutOffSince.CompareAndSwap(0, int64(now))
	} else {
		r.cutOffSince.Store(0)
	}
	if slices.ContainsFunc(members, (*member).lacksLink) {
		r.unlinkedSince.CompareAndSwap(0, int64(now))
	} else {
		r.unlinkedSince.Store(0)
	}
}

// lacksLink reports whether a living peer has no working link. A sick peer does not count, because it reports the fault itself.
func (m *member) lacksLink() bool {
	sick := m.status != nil && m.status.Fitness == wire.Sick
	return m.isDistant() && !sick
}

// AloneUntil returns until when the node is unready if it reaches no peer, in milliseconds; 0 if it has reached one.
func (p *Peers) AloneUntil() unit.Millis { return unit.Millis(p.readiness.aloneUntil.Load()) }
