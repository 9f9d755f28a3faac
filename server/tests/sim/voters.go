package sim

import (
	"slices"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// This file follows the voters that nodes save, and checks that no node drops out of the majority rule without a reason.

// staysCheck says that the rule ends at a node only when a leader lifts it, after the operator has taken away all voters but one or two.
const staysCheck = "rule stays"

// votersFile has the voters in the nodes.conf of a process, and what it had there before.
type votersFile struct {
	text     string
	step     voterStep // that has led to these voters
	named    quorum.Voters
	obeyed   bool        // the node has run under the rule with named voters, and no leader has lifted it since
	liftedAt unit.Millis // when a leader took the step that has last ended the rule at this node

	enough      []nodeset.ID // the latest voters that were at least three
	enoughSince unit.Millis
}

// voterStep says when a leader has named some voters, and when one named the first voters from which they descend.
type voterStep struct {
	at, foundedAt unit.Millis
	founder       *proc
}

// saveVoters implements peers.Bus.SaveVoters.
func (p *proc) saveVoters(text string) {
	s := p.s
	f := &p.voters
	if s.rule == quorum.Never {
		*f = votersFile{text: text}
		return
	}
	named, _ := quorum.Parse(text) // checkRuleStays finds a node that has lost its voters
	if _, taken := s.voterSteps[text]; !taken {
		s.voterSteps[text] = p.noteStep(named)
	}
	f.step = s.voterSteps[text]
	f.text = text
	f.named = named
	if isLift(named) {
		f.obeyed = false
		f.liftedAt = f.step.at
	}
	if len(named.New) >= quorum.Fewest && !slices.Equal(named.New, f.enough) {
		f.enough = named.New
		f.enoughSince = s.now
	}
	s.writeAll("node %d has the voters %d: from %v to %v", p.num, named.Version, s.numbersOf(named.Old), s.numbersOf(named.New))
}

func isLift(v quorum.Voters) bool { return v.Version > 0 && !v.Exist() }

// noteStep is called when a node is the first to have some voters.
func (p *proc) noteStep(next quorum.Voters) voterStep {
	s := p.s
	step := p.voters.step
	step.at = s.now
	switch {
	case isLift(next):
		s.liftedAt = s.now
		p.checkLift()
	case next.Exist() && !p.voters.named.Exist():
		s.foundedAt = s.now
		step.foundedAt = s.now
		step.founder = p
	}
	return step
}

// checkLift is called when a leader lifts the rule.
func (p *proc) checkLift() {
	s := p.s
	hasGone := func(id nodeset.ID) bool { return s.wasTakenAway(id, p.voters.enoughSince) }
	stay := slices.DeleteFunc(slices.Clone(p.voters.enough), hasGone)
	if s.violates(staysCheck, nil, s.rule == quorum.Always || len(stay) >= quorum.Fewest) {
		s.failAfterEvent(staysCheck, nil, "node %d lifts the majority rule, although the voters %v stay", p.num, s.numbersOf(stay))
	}
}

// wasTakenAway reports whether a node is replaced or forgotten, or has been leaving or forgotten since a time.
func (s *sim) wasTakenAway(id nodeset.ID, since unit.Millis) bool {
	o := s.procByID(id)
	if o == nil || o.faults.since(leaving|forgotten, since) != "" {
		return true
	}
	return slices.ContainsFunc(s.procs, func(p *proc) bool { return p.standingOf(o) > isMember })
}

// checkRuleStays is called after each event of a process, also after its start.
func (p *proc) checkRuleStays() {
	f := &p.voters
	if f.obeyed && p.s.violates(staysCheck, nil, !p.needsMajority()) {
		p.s.fail(staysCheck, nil, "node %d needs no majority any more, although no leader has lifted the rule", p.num)
	}
	f.obeyed = f.named.Exist() && p.needsMajority()
}

// missesFounding reports whether a node has been without the rule since before a leader last put it in force.
func (p *proc) missesFounding() bool { return !p.needsMajority() && p.voters.liftedAt <= p.s.foundedAt }

// areRivals reports whether two groups of nodes without the rule have each named first voters, as they can in a partition.
func (s *sim) areRivals(a, b *proc) bool {
	first := min(a.voters.step.foundedAt, b.voters.step.foundedAt)
	return s.rule == quorum.FromThree && first > s.liftedAt && a.voters.step.founder != b.voters.step.founder
}

// numbersOf returns the numbers of those nodes that still exist, in ascending order.
func (s *sim) numbersOf(ids []nodeset.ID) (numbers []int) {
	for _, p := range s.procs {
		if slices.Contains(ids, p.id) {
			numbers = append(numbers, p.num)
		}
	}
	return numbers
}
