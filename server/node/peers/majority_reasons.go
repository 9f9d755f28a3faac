package peers

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file tells users why a node has no majority, or why the rule does not protect their cluster.

// NoMajority explains LacksMajority without naming any node.
const NoMajority = "it does not reach a majority of the nodes"

// nodesShown is how many nodes a text names.
const nodesShown = 8

// lack says why a node cannot expect a majority.
type lack struct {
	details string
	from    unit.Millis // until then, the node may still make its links; ms
}

// MissesMajority reports whether the node has no majority, and is not about to get one.
func (p *Peers) MissesMajority() bool {
	l := p.majority.lack.Load()
	return l != nil && p.clock.Now() >= l.from
}

// MissingNodes says which nodes this one misses for a majority, and what an operator can do. It returns "" if it reaches enough nodes.
func (p *Peers) MissingNodes() string {
	if l := p.majority.lack.Load(); l != nil {
		return l.details
	}
	return ""
}

// WithMissingNodes adds MissingNodes to a text.
func (p *Peers) WithMissingNodes(text string) string {
	if details := p.MissingNodes(); details != "" {
		return text + ": " + details
	}
	return text
}

// AwaitsMajority reports whether the node lacks a majority only because a vote is under way. Commands wait for its result.
func (p *Peers) AwaitsMajority() bool { return p.LacksMajority() && !p.MissesMajority() }

// findLack is called for a node without a majority. It returns nil if enough peers are about to back the node. The caller holds Peers.mu.
func (p *Peers) findLack(members []*member) *lack {
	l := &lack{from: p.readiness.expectsFrom + verdict.AbsentAfter}
	if p.seeksCluster(members) {
		if unheard := unheardMembers(members); len(unheard) > 0 {
			l.details = "it is new, and has not yet heard from " + p.describeNodes(unheard) + "; start the missing nodes or repair the network, " +
				"or send CLUSTER FORGET for each one that is gone for good"
			return l
		}
		l.details = "it is new, and has not found the nodes that it shall join (" + strings.Join(p.Bus.Seeds, ", ") + "); " +
			"start them or repair the network, or start this node without the directive join to make it a cluster of its own"
		return l
	}
	var willing []nodeset.ID
	for _, m := range members {
		l.from = max(l.from, p.awakeSince+verdict.AbsentAfter)
		if slices.Contains(p.majority.voters.New, m.id) { // it may be new
			l.from = max(l.from, m.timeoutFrom+LinkWait)
		}
		if m.contact == wire.ContactLinked && m.backsFrom != 0 {
			willing = append(willing, m.id)
		}
	}
	if p.isMajority(willing) {
		return nil
	}
	willing = p.withSelf(willing)
	missing := quorum.Of(slices.Concat(p.majority.voters.Old, p.majority.voters.New)).New
	missing = slices.DeleteFunc(slices.Compact(missing), func(id nodeset.ID) bool { return slices.Contains(willing, id) })
	l.details = "it misses " + p.describeNodes(missing) + "; start the missing nodes or repair the network; " +
		"if they are lost for good, send CLUSTER RECOVER to one surviving node"
	return l
}

// findRuleGap returns why the rule does not protect the cluster although it should, or else the zero value. The caller holds Peers.mu.
func (p *Peers) findRuleGap(members []*member) Impairment {
	mj := &p.majority
	if mj.rule == quorum.Never {
		return Impairment{}
	}
	staying := 1
	var exempt, missing []nodeset.ID
	for _, m := range members {
		if m.Replaced || m.status != nil && m.status.Fitness == wire.Leaving {
			continue
		}
		staying++
		if m.status == nil || m.contact != wire.ContactLinked {
			missing = append(missing, m.id)
		} else if m.status.LacksRule() {
			exempt = append(exempt, m.id)
		}
	}
	switch pending := !mj.inForce() && staying >= quorum.Fewest && !p.Self.Leaving(); {
	case len(exempt) > 0 && (pending || mj.inForce()):
		return Impairment{partialRule, "the majority rule does not protect the cluster while some nodes run without it: " + p.describeNodes(exempt) +
			"; upgrade those nodes from 0.7, or give all nodes the same cluster-require-majority"}
	case len(missing) > 0 && pending:
		return Impairment{pendingRule, "the majority rule takes effect only when at least three nodes run, and more than half of the members; " +
			"this node misses " + p.describeNodes(missing) + "; start the missing nodes, or send CLUSTER FORGET for each one that is gone for good"}
	case pending:
		return Impairment{pendingRule, "the majority rule takes effect only when a leader has links to and from the other nodes; repair the network"}
	}
	return Impairment{}
}

// describeNodes lists the IDs of some nodes, and the addresses of those that are members. The caller holds Peers.mu.
func (p *Peers) describeNodes(ids []nodeset.ID) string {
	var names []string
	for _, id := range ids[:min(len(ids), nodesShown)] {
		name := "node " + hex.EncodeToString(id[:])
		if m := p.members[id]; m != nil && m.Address != "" {
			name += " at " + m.Address
		}
		names = append(names, name)
	}
	if more := len(ids) - nodesShown; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
