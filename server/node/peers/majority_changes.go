package peers

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file checks what an operator's commands would do to the majority, and recovers one that is lost for good.

// KeepsMajorityWithout reports whether the other living nodes are a majority if this node or a peer stops. It is true while the
// majority rule is not in force.
func (p *Peers) KeepsMajorityWithout(id nodeset.ID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.majority.inForce() || p.majority.voters.IsMajority(without(p.livingNodes(), id))
}

// SurvivesAnyStop reports whether KeepsMajorityWithout holds for this node and for each peer.
func (p *Peers) SurvivesAnyStop() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	living := p.livingNodes()
	isNeeded := func(id nodeset.ID) bool { return !p.majority.voters.IsMajority(without(living, id)) }
	return !p.majority.inForce() || !slices.ContainsFunc(living, isNeeded)
}

// VotersAre reports whether these nodes have the voters that they should have, and no change is under way. They are the members.
func (p *Peers) VotersAre(ids []string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	mj := &p.majority
	isExempt := func(m *member) bool { return m.status.LacksRule() }
	switch {
	case mj.rule == quorum.Never, slices.ContainsFunc(p.ordered, isExempt): // such a peer may lead, or be needed for a step
		return true
	case mj.rule == quorum.FromThree && len(ids) < quorum.Fewest:
		return !mj.inForce()
	}
	lacksVote := func(id string) bool { return !mj.voters.Has(ParseID(id)) }
	return len(mj.voters.Old) == len(ids) && len(mj.voters.New) == len(ids) && !slices.ContainsFunc(ids, lacksVote)
}

// ChangeTime is how long a change of the voters may take, including the election of a new leader.
const ChangeTime = 5 * time.Second

// ShedsVoters reports whether the leader is about to take away the vote of a node that has left, or to lift the rule.
func (p *Peers) ShedsVoters() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	mj := &p.majority
	if !mj.named.Exist() || p.LacksMajority() {
		return false
	}
	living := p.livingNodes()
	hasLeft := func(id nodeset.ID) bool {
		return !slices.Contains(living, id) && (p.members[id] == nil || p.members[id].isLeaving())
	}
	tooFew := mj.rule == quorum.FromThree && len(mj.named.New) < quorum.Fewest
	return tooFew || mj.named.AreChanging() || slices.ContainsFunc(mj.named.New, hasLeft)
}

// IsNeededToVote reports whether this node has a majority, but the living peers that stay in the cluster are none.
func (p *Peers) IsNeededToVote() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	leaves := func(id nodeset.ID) bool { return p.members[id] == nil || p.members[id].isLeaving() }
	staying := slices.DeleteFunc(p.livingNodes(), leaves)
	return len(staying) > 0 && p.majority.inForce() && !p.LacksMajority() && !p.majority.voters.IsMajority(staying)
}

// CheckRemoval returns an error if the removal of this node or a peer would cost the other living nodes their majority. A removed node
// stops voting at once, so they could not even agree on fewer voters.
func (p *Peers) CheckRemoval(id string) error {
	p.node.UpdateView()
	p.mu.Lock()
	defer p.mu.Unlock()
	voters := p.majority.named
	living := p.livingNodes()
	others := without(living, ParseID(id))
	if !voters.Exist() || len(others) == 0 || len(others) == len(living) || !voters.IsMajority(living) {
		return nil
	}
	if !voters.IsMajority(others) {
		return fmt.Errorf("without node %s, the living nodes are no majority of the %d voters: "+
			"first start or forget the nodes that are down, and send that node CLUSTER LEAVING yes", id, len(voters.New))
	}
	p.expireRemovals()
	isAnnounced := func(other nodeset.ID) bool { return p.majority.removals[other].commands > 0 }
	if !voters.IsMajority(slices.DeleteFunc(others, isAnnounced)) {
		return fmt.Errorf("without node %s and the nodes that are being removed now, the others are no majority: "+
			"try again in a few seconds, with one node at a time", id)
	}
	return nil
}

// removalLasts is how long an announced removal counts, in milliseconds. By then the node is no member, or has fallen silent.
const removalLasts = 8000

// removal says that commands are about to remove a living node.
type removal struct {
	commands int
	until    unit.Millis // ms
}

// MayVote reports whether the majority rule is in force, and a node is this one or a living peer.
func (p *Peers) MayVote(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.majority.inForce() && slices.Contains(p.livingNodes(), ParseID(id))
}

// AnnounceRemoval keeps CheckRemoval from relying on a living node, for removalLasts or until WithdrawRemoval.
func (p *Peers) AnnounceRemoval(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	mj := &p.majority
	node := ParseID(id)
	if !slices.Contains(p.livingNodes(), node) {
		return
	}
	if mj.removals == nil {
		mj.removals = map[nodeset.ID]removal{}
	}
	p.expireRemovals()
	mj.removals[node] = removal{commands: mj.removals[node].commands + 1, until: p.clock.Now() + removalLasts}
}

// WithdrawRemoval undoes one AnnounceRemoval.
func (p *Peers) WithdrawRemoval(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	node := ParseID(id)
	if r := p.majority.removals[node]; r.commands > 0 {
		r.commands--
		p.majority.removals[node] = r
	}
}

// expireRemovals runs under Peers.mu.
func (p *Peers) expireRemovals() {
	now := p.clock.Now()
	maps.DeleteFunc(p.majority.removals, func(_ nodeset.ID, r removal) bool { return now >= r.until })
}

// livingNodes returns this node, and the peers that are alive and not about to stop. The caller holds Peers.mu.
func (p *Peers) livingNodes() []nodeset.ID {
	living := p.withSelf(nil)
	for _, m := range p.ordered {
		if m.verdict == verdict.Alive && !m.ending {
			living = append(living, m.id)
		}
	}
	return living
}

func without(nodes []nodeset.ID, id nodeset.ID) []nodeset.ID {
	return slices.DeleteFunc(slices.Clone(nodes), func(other nodeset.ID) bool { return other == id })
}

// RecoverMajority makes this node and the peers that it reaches the only voters. Those peers adopt the voters from its status. It returns
// the other members, which the caller must remove from the cluster. After an error, nothing has changed.
//
// Only the operator can know that the others are lost. If they still run, there are two majorities afterwards.
func (p *Peers) RecoverMajority() (lost []string, err error) {
	p.node.UpdateView()
	defer p.node.UpdateView()
	p.mu.Lock()
	defer p.mu.Unlock()
	mj := &p.majority
	switch {
	case mj.rule == quorum.Never:
		return nil, errors.New("there is nothing to recover: cluster-require-majority is off")
	case !mj.inForce():
		return nil, errors.New("there is nothing to recover: this node needs no majority at the moment")
	case !p.LacksMajority():
		return nil, errors.New("there is nothing to recover: this node has a majority")
	case p.seeksCluster(p.ordered):
		return nil, errors.New("this node has not joined a cluster yet: send the command to a node that was a member")
	}
	survivors, lost, err := p.findSurvivors()
	if err != nil {
		return nil, err
	}
	if p.isMajority(survivors) {
		return nil, errors.New("there is nothing to recover: this node reaches a majority, and waits for its votes")
	}
	p.setVoters(mj.voters.Override(p.withSelf(survivors)))
	mj.resets++
	return lost, nil
}

// findSurvivors divides the peers. It fails if one is neither linked nor clearly out of every survivor's reach. The caller holds Peers.mu.
func (p *Peers) findSurvivors() (survivors []nodeset.ID, lost []string, err error) {
	for _, m := range p.ordered {
		switch {
		case m.contact == wire.ContactLinked && m.status != nil:
			survivors = append(survivors, m.id)
		case m.isDistant():
			return nil, nil, fmt.Errorf("node %s is alive, but this node has no link to it: repair the network, or stop that node", m.ID)
		case m.contact < wire.ContactAbsent:
			return nil, nil, fmt.Errorf("node %s may still be alive: try again in a few seconds", m.ID)
		default:
			lost = append(lost, m.ID)
		}
	}
	for _, id := range p.majority.voters.New {
		if p.members[id] == nil && id != p.Self.NodeID() { // a new node knows a lost one only as a voter
			lost = append(lost, hex.EncodeToString(id[:]))
		}
	}
	slices.Sort(lost)
	return survivors, lost, nil
}
