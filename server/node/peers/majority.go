package peers

import (
	"cmp"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Under the majority rule, a node works only while a majority backs it. A peer backs it for BackingLasts after each ping that
// the peer answers, and calls it absent only after verdict.AbsentAfter. Any two majorities share a node. So a node has stopped before a
// majority can agree to replace it.

// BackingLasts is in milliseconds. The shards notice its end one upkeep later, so the node stops within two seconds.
const BackingLasts = 1900

// majority is the state of the majority rule.
type majority struct {
	until  atomic.Int64         // when the backing ends, ms; 0 while the rule is not in force
	voting atomic.Int32         // the number of voters; 0 while the rule is not in force
	lack   atomic.Pointer[lack] // nil if the node has a majority, or is about to

	// Under Peers.mu.
	rule    quorum.Rule
	named   quorum.Voters // by a leader
	text    string        // of named; "" without the rule
	voters  quorum.Voters // those that count: named, or else the founders; none while the rule is not in force
	resets  int           // how often an operator has replaced the voters
	granted unit.Millis   // when the backing ends that the node had before it adopted these voters, ms

	removals map[nodeset.ID]removal // see AnnounceRemoval

	// An operator switches the rule off and on at all nodes to discard the voters. A status with those may still be on its way.
	discarded      string
	discardedUntil unit.Millis // ms
}

func (mj *majority) inForce() bool { return mj.voters.Exist() }

// vote says when a peer backs this node, in milliseconds.
type vote struct {
	backsFrom, backsUntil unit.Millis
}

func (v vote) backs(now unit.Millis) bool { return v.backsFrom != 0 && now >= v.backsFrom }

// LacksMajority reports whether the majority rule forbids the node to work now.
func (p *Peers) LacksMajority() bool {
	until := unit.Millis(p.majority.until.Load())
	return until != 0 && p.clock.Now() >= until
}

// Voters returns of how many nodes this one needs a majority. It returns 0 while the majority rule is not in force.
func (p *Peers) Voters() int { return int(p.majority.voting.Load()) }

// IsMajority reports whether this node and some peers are a majority of the voters.
func (d *Draft) IsMajority(peers []nodeset.ID) bool {
	return d.Voters.IsMajority(d.peers.withSelf(peers)) || planted.Is(planted.WorkingMinority)
}

// The functions below run under Peers.mu.

func idsOf(members []*member) []nodeset.ID {
	ids := make([]nodeset.ID, 0, len(members))
	for _, m := range members {
		ids = append(ids, m.id)
	}
	return ids
}

func (p *Peers) withSelf(peers []nodeset.ID) []nodeset.ID {
	return append(slices.Clip(peers), p.Index.ID(nodeset.Self))
}

// isMajority reports whether this node and some peers are a majority.
func (p *Peers) isMajority(peers []nodeset.ID) bool {
	return p.majority.voters.IsMajority(p.withSelf(peers)) || planted.Is(planted.WorkingMinority)
}

// countVotes finds out until when a majority backs this node, and reports whether it lacks one now.
func (p *Peers) countVotes(now unit.Millis, members []*member) (minority bool) {
	mj := &p.majority
	self := p.Index.ID(nodeset.Self)
	for _, m := range members {
		m.renewVote(now, &self)
	}
	isUndisputed := !mj.named.Exist() || p.isUndisputed(now, members, &self) // nobody relies on the rule before there are named voters
	for _, m := range members {
		if isUndisputed {
			m.backsFrom = min(m.backsFrom, now)
		}
		if m.backs(now) {
			m.backsUntil = m.link.Pong - unit.Millis(m.link.RTT.Milliseconds()) + BackingLasts
		}
	}
	p.reviewOwnVote(now)
	mj.voting.Store(int32(len(mj.voters.New)))
	if len(members) == 0 { // it would serve the lists by itself
		mj.granted = 0
	}
	var until unit.Millis
	switch {
	case p.seeksCluster(members):
		until = 1
	case mj.inForce():
		until = max(p.backedUntil(members), mj.granted)
	}
	minority = until != 0 && now >= until
	if minority {
		mj.lack.Store(p.findLack(members))
	} else {
		mj.lack.Store(nil)
	}
	mj.until.Store(int64(until))
	return minority
}

// renewVote notes from when a peer backs this node. A peer that may have called this node absent does so only when that report
// no longer counts anywhere. The peer may have counted a longer silence than this node, and its pong may overtake its report.
func (m *member) renewVote(now unit.Millis, self *nodeset.ID) {
	denies := m.status == nil || m.contact >= wire.ContactAbsent || now-m.link.Pong+SilenceMargin > verdict.AbsentAfter
	if !denies {
		contact, _ := m.contactWith(nodeset.Self, self)
		denies = contact >= wire.ContactAbsent
	}
	switch {
	case denies:
		m.vote = vote{}
	case m.backsFrom == 0:
		m.backsFrom = now + verdict.QuietAfter
	}
}

// isUndisputed reports whether new votes can count at once, as after a restart. An outdated report matters only to a node that calls this
// one absent itself. There is none if all peers but one back this node, or if all have said since its recent start that they reach it.
func (p *Peers) isUndisputed(now unit.Millis, members []*member, self *nodeset.ID) bool {
	doubtful := 0
	allReach := now < p.readiness.expectsFrom+verdict.AbsentAfter-SilenceMargin
	for _, m := range members {
		if m.backs(now) && now < m.backsUntil {
			continue
		}
		doubtful++
		if m.backsFrom == 0 {
			allReach = false
		} else if contact, known := m.contactWith(nodeset.Self, self); !known || contact != wire.ContactLinked {
			allReach = false
		}
	}
	return allReach || doubtful == 1 && len(members) > 1
}

// backedUntil returns when the votes that this node has are no majority any more. The result is above 0.
func (p *Peers) backedUntil(members []*member) unit.Millis {
	if p.isMajority(nil) {
		return clock.Never
	}
	backers := slices.Clone(members)
	slices.SortFunc(backers, func(a, b *member) int { return cmp.Compare(b.backsUntil, a.backsUntil) })
	ids := idsOf(backers)
	if last := sort.Search(len(ids), func(i int) bool { return p.isMajority(ids[:i+1]) }); last < len(ids) {
		return max(1, backers[last].backsUntil)
	}
	return 1
}
