package peers

import (
	"slices"
	"unique"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file decides whose majority the node needs, if any. Only a leader names voters (package leader), and the other nodes adopt them
// from the status of any peer.

// noVoters is the text of a node that has the rule, and has never had voters.
var noVoters = quorum.Voters{}.String()

// SetRule changes when the node needs a majority. If that switches the rule on or off, the node forgets the voters that it had.
func (p *Peers) SetRule(rule quorum.Rule) {
	p.mu.Lock()
	old := p.majority.rule
	p.majority.rule = rule
	if (old == quorum.Never) != (rule == quorum.Never) {
		p.forgetVoters()
	}
	p.mu.Unlock()
	if old != rule {
		p.node.UpdateView()
	}
}

// NoteAlone is called when the directive join has found no node, and suggests a cluster of at most two. onlyItself says that it names
// no other node.
func (p *Peers) NoteAlone(onlyItself bool) {
	p.mu.Lock()
	p.readiness.mayBeFirst = true
	p.mu.Unlock()
	p.readiness.onlyItself.CompareAndSwap(false, onlyItself)
	p.node.UpdateView()
}

// JoinsOnlyItself reports whether the directive join has once named no other node.
func (p *Peers) JoinsOnlyItself() bool { return p.readiness.onlyItself.Load() }

// loadVoters is called at the start. If the saved voters are damaged, the node has none until a peer sends them.
func (p *Peers) loadVoters() {
	mj := &p.majority
	mj.rule = p.Bus.Rule
	named, _ := quorum.Parse(p.Bus.Voters)
	if mj.rule == quorum.Never {
		named = quorum.Voters{}
	}
	p.Bus.IsNew = p.Bus.IsNew || p.Bus.Voters == noVoters // see saveVoters
	if p.Bus.Joins && (mj.rule == quorum.Always || named.Exist() || p.seeksCluster(nil)) {
		mj.until.Store(1)
	}
	p.setVoters(named)
	mj.granted = 0
}

// IsReplaced reports whether another node answers at the address of a peer, and a majority agrees that the peer is absent.
func (d *Draft) IsReplaced(id nodeset.ID) bool {
	p := d.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.members[id]
	return m != nil && m.Replaced && m.verdict >= verdict.Absent
}

// SetVoters lets the leader take a step from the draft's voters, unless an operator has replaced those meanwhile.
func (d *Draft) SetVoters(next quorum.Voters) {
	p := d.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.majority.resets == d.resets {
		p.setVoters(next)
		d.Voters = next
		d.VotersText = p.majority.text
	}
}

// The functions below run under Peers.mu.

// setVoters adopts and saves named voters. A node with the rule sends its peers a text even before there are any, so they know that it
// has the rule.
func (p *Peers) setVoters(named quorum.Voters) {
	mj := &p.majority
	mj.named = named
	p.countOn(named)
	mj.text = ""
	if mj.rule != quorum.Never {
		mj.text = named.String()
	}
	p.saveVoters()
}

// saveVoters keeps the named voters for the next start. A new node that still seeks its cluster saves the empty ones, so it goes on seeking
// after a restart.
func (p *Peers) saveVoters() {
	mj := &p.majority
	saved := ""
	if mj.named.Version > 0 || mj.rule == quorum.FromThree && p.seeksCluster(nil) {
		saved = mj.text
	}
	if saved != p.Bus.Voters {
		p.Bus.Voters = saved
		p.Bus.SaveVoters(saved)
	}
}

// countOn makes some voters count. A node that works keeps the backing that it has, as it would if it were cut off now. One that has
// worked without the rule has none, unless it is among the voters: it may have heard of them from a minority.
func (p *Peers) countOn(voters quorum.Voters) {
	mj := &p.majority
	if !slices.Equal(voters.Old, mj.voters.Old) || !slices.Equal(voters.New, mj.voters.New) {
		until := unit.Millis(mj.until.Load())
		if until == 0 && voters.Has(p.Self.NodeID()) {
			until = clock.Never
		}
		mj.granted = min(until, p.clock.Now()+BackingLasts)
	}
	mj.voters = voters
}

// forgetVoters lets the node begin again with the members that it has.
func (p *Peers) forgetVoters() {
	mj := &p.majority
	if mj.rule == quorum.Never && p.LacksMajority() {
		mj.discarded = mj.text
		mj.discardedUntil = p.clock.Now() + verdict.QuietAfter
	}
	p.setVoters(quorum.Voters{})
	mj.resets++
	mj.granted = 0
	p.readiness.expectsPeers = false
}

// learnVoters adopts the latest voters that a peer has. If the node needs a majority although none are named, the founders count.
//
// A peer that returns from a partition may bring a step that only its own side has heard of. That must not stop the side that works. So a
// node that is backed learns only from its backers, of which one knows each completed step.
func (p *Peers) learnVoters(now unit.Millis, members []*member) {
	mj := &p.majority
	if mj.rule == quorum.Never {
		return
	}
	until := unit.Millis(mj.until.Load())
	backed := mj.named.Exist() && now < until && until != clock.Never
	seen := []unique.Handle[string]{unique.Make(mj.text)} // most peers have the same
	if now < mj.discardedUntil {
		seen = append(seen, unique.Make(mj.discarded))
	}
	for _, m := range members {
		if m.status == nil || backed && !m.backs(now) || slices.Contains(seen, m.voters) {
			continue
		}
		seen = append(seen, m.voters)
		if voters, err := quorum.Parse(m.status.Voters); err == nil && voters.Replaces(mj.named) {
			p.setVoters(voters)
		}
	}
	if p.readiness.expectsPeers && hasFoundCluster(members) {
		p.readiness.expectsPeers = false
	}
	if mj.rule == quorum.FromThree && len(members) == 0 { // a node without peers takes no steps as a leader
		if lifted, ok := mj.named.Lift(p.withSelf(nil), mj.named.Term); ok {
			p.setVoters(lifted)
		}
	}
	voters := mj.named
	if !voters.Exist() && (mj.rule == quorum.Always || p.seeksCluster(members)) {
		voters = quorum.Of(p.withSelf(idsOf(founders(members))))
		voters.Version = mj.named.Version
	}
	p.countOn(voters)
	p.saveVoters()
}

// hasFoundCluster reports whether a node that has started knows if its cluster has voters. A peer that does not work and has never had
// any may be just as new, so it says nothing about the members that are out of reach.
func hasFoundCluster(members []*member) bool {
	heard := func(m *member) bool { return m.status != nil }
	knows := func(m *member) bool {
		return heard(m) && (m.status.Fitness != wire.Sick || m.status.Voters != noVoters)
	}
	return slices.ContainsFunc(members, knows) || slices.ContainsFunc(members, heard) && len(unheardMembers(members)) == 0
}

// unheardMembers returns the peers that may be running, but have sent no status.
func unheardMembers(members []*member) []nodeset.ID {
	isSettled := func(m *member) bool { return m.status != nil || m.Replaced || m.link.Refused }
	return idsOf(slices.DeleteFunc(slices.Clone(members), isSettled))
}

// seeksCluster reports whether the node must hear from its peers before it works. It may have lost its disk, and be cut off from a cluster
// that has voters.
func (p *Peers) seeksCluster(members []*member) bool {
	r := &p.readiness
	if !r.expectsPeers || p.majority.named.Version > 0 {
		return false
	}
	switch p.majority.rule {
	case quorum.Always:
		return len(members) == 0 && !p.JoinsOnlyItself()
	case quorum.FromThree:
		return p.Bus.IsNew && !r.mayBeFirst
	}
	return false
}

// founders returns the peers that count while no leader has named voters. Replaced ones count until all others have said that they know
// no voters either. Otherwise empty replacements could outvote the member that does.
func founders(members []*member) []*member {
	present := slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return m.Replaced })
	if slices.ContainsFunc(present, func(m *member) bool { return m.status == nil }) {
		return members
	}
	return present
}
