package leader

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/cluster/election"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// member is what the node knows about a peer's part in the election. It is under Leader.mu.
type member struct {
	peers.Member
	status      *wire.Lead // nil: not known
	wasUp       bool       // Up in the last election
	lastSession uint64     // the same for Session
	gone        bool       // it takes no part: it is absent or gone, or its link has timed out
	leaves      bool       // it leaves the cluster; a status that says Ending or Sick hides that

	sent        wire.Lead // the last status of this node that it got
	sentSession uint64
	askedAt     unit.Millis

	// Only at the leader.
	follows    bool
	answers    bool          // it follows, and its link works
	gathered   bool          // it has offered all its elements
	served     bool          // it may forward commands
	deferred   wire.QueueSet // but not yet for these queues
	linkedFrom unit.Millis   // since when it and all followers are linked, ms; 0: they are not
}

// SyncMembers is called when nodes have joined or left the cluster.
func (l *Leader) SyncMembers() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setMembers(l.peers.Members())
}

// setMembers takes over what package peers knows. The caller holds Leader.mu.
func (l *Leader) setMembers(list []peers.Member) {
	if !slices.EqualFunc(l.members, list, func(m *member, p peers.Member) bool { return m.ID == p.ID }) {
		l.replaceMembers(list)
	}
	for i, m := range l.members {
		m.Member = list[i]
	}
}

func (l *Leader) replaceMembers(list []peers.Member) {
	members := make([]*member, len(list))
	byID := make(map[nodeset.ID]*member, len(list))
	for i, p := range list {
		members[i] = cmp.Or(l.byID[p.ID], &member{})
		byID[p.ID] = members[i]
	}
	for _, m := range l.members {
		if byID[m.ID] == nil { // it has left the cluster
			l.streams.Break(m.Number)
			l.gather.leaveOut(m.Number)
			l.gather.again = true
			if m.ID == l.term.leader && l.peers.View().ByMajority {
				l.boundUntil = l.clock.Now() + peers.BackingLasts
			}
		}
	}
	l.members = members
	l.byID = byID
}

// statusOf returns the last status of a peer, or nil. The caller holds Leader.mu.
func (l *Leader) statusOf(id nodeset.ID) *wire.Lead {
	if m := l.byID[id]; m != nil {
		return m.status
	}
	return nil
}

// withMember calls do under Leader.mu, unless a node is no member.
func (l *Leader) withMember(id nodeset.ID, do func(*member)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byID[id] == nil { // SyncMembers may be about to run
		l.setMembers(l.peers.Members())
	}
	if m := l.byID[id]; m != nil {
		do(m)
	}
}

// ReceiveLead notes the status of a peer.
//
// Invariant: the view follows the status before the peer's next message is handled.
func (l *Leader) ReceiveLead(from nodeset.ID, payload []byte) error {
	status, err := wire.DecodeLead(payload)
	if err != nil {
		return err
	}
	l.withMember(from, func(m *member) {
		l.peers.NoteEnding(from, status.Fitness == wire.Ending)
		if status.Fitness <= wire.Leaving {
			m.leaves = status.Fitness == wire.Leaving
		}
		m.status = &status
		if status.Asks {
			m.sentSession = 0
		}
	})
	l.Refresh()
	return nil
}

// ReceiveResend handles RESEND, by which a peer says that it had no space for a message.
//
// Invariant: the next pass asks the peer for all its elements.
func (l *Leader) ReceiveResend(from nodeset.Node) {
	l.withMember(l.peers.Index.ID(from), func(m *member) {
		m.gathered = false
		l.gather.again = true
	})
}

// NoteLink is called when a peer has opened a link to this node, before its first message.
func (l *Leader) NoteLink(id nodeset.ID, restarted bool) {
	l.withMember(id, func(m *member) { l.noteNewLink(m, restarted) })
	l.Refresh()
}

// Followers returns the peers that follow this node, and whose links work.
func (l *Leader) Followers() nodeset.Set {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gather.answering
}

// doubtAfterStall makes the node forget what its peers have said, if it has stood still for so long that they may have replaced it.
// The caller holds Leader.mu.
func (l *Leader) doubtAfterStall(now unit.Millis, old *model.View) {
	stoodStill := l.thawed.Swap(false) || l.peers.MayBeTakenOver(now-unit.Millis(l.checkedAt.Load()))
	if stoodStill && l.VacantSince() != 0 { // nobody could be elected meanwhile, so commands wait anew
		l.vacantAt.Store(int64(now))
	}
	if stoodStill && !old.Known.Empty() {
		l.election.Forget(now)
		for _, m := range l.members {
			m.status = nil
			m.sentSession = 0
			l.streams.Break(m.Number)
		}
	}
}

// isInTouch reports whether this node has the present status of a peer.
func (m *member) isInTouch() bool { return m.status != nil && !m.Stale }

// reviewPeer notes what has become of a peer and its link since the last view.
func (l *Leader) reviewPeer(m *member) {
	timedOut := m.Suspect && m.Stale
	gone := m.Verdict >= verdict.Absent || timedOut
	lostLink := m.wasUp && !m.Up
	hasGone := gone && !m.gone
	if lostLink || hasGone {
		l.streams.Break(m.Number)
	}
	if m.Denies {
		m.linkedFrom = 0
	}
	if m.Session != m.lastSession {
		m.lastSession = m.Session
		l.noteNewLink(m, sameProcess)
	}
	if m.Verdict == verdict.Gone && !l.peers.View().Gone.Has(m.Number) {
		l.gather.again = true // it may have had elements for its consumers
	}
	m.wasUp = m.Up
	m.gone = gone
	if gone {
		m.status = nil
	}
}

// candidate describes a peer that has a status for the election.
func (l *Leader) candidate(m *member, slow, roomier bool) election.Node {
	c := election.Node{ID: m.ID, Number: m.Number, Zone: m.Zone, Status: *m.status, Roomier: roomier}
	leader := l.byID[c.Status.Leader]
	if resigned := leader != nil && leader.isInTouch() && leader.status.Leader != leader.ID; resigned && !m.isLinkedTo(leader.ID) {
		c.Status.Leader = nodeset.ID{} // it cannot hear of that
	}
	mayTakeOver := slow || roomier
	c.ReachesAll = mayTakeOver && !slices.ContainsFunc(l.members, func(o *member) bool { return o.Contact == wire.ContactLinked && !m.isLinkedTo(o.ID) })
	return c
}

// sendStatus sends the node's status to the peers that do not have it. The caller holds Leader.mu.
func (l *Leader) sendStatus(now unit.Millis, d *peers.Draft) {
	own := l.election.Status()
	own.Contacts = d.Contacts
	own.Voters = d.VotersText
	own.KnowsStages = true
	own.DiskFull = l.shards.DiskIsFull()
	own.HasBacklog = l.hasBacklog.Load()
	for _, m := range l.members {
		status := own
		if m.served {
			status.Serves = true
			status.Deferred = m.deferred
		}
		ask := m.status == nil && !m.gone && now-m.askedAt >= askStatusEvery
		upToDate := !ask && status == m.sent && m.sentSession == m.Session
		if !m.Up || upToDate {
			continue
		}
		m.sent = status
		m.sentSession = m.Session
		status.Asks = m.status == nil && !m.gone
		if status.Asks {
			m.askedAt = now
		}
		l.peers.Send(nodeset.Of(m.Number), wire.KindLead, status.Append, nil)
	}
}

// sameProcess is a value of the argument restarted.
const sameProcess = false

// noteNewLink is called when a link to or from a peer has begun or ended, so messages may be lost. The caller holds
// Leader.mu.
func (l *Leader) noteNewLink(m *member, restarted bool) {
	if restarted {
		m.status = nil
		l.streams.Break(m.Number)
	}
	l.streams.Probe(m.Number)
	l.gather.disturb(m)
}

// isLinkedTo reports whether a peer's link to another node works, as far as this node knows. The peer must have a status.
func (m *member) isLinkedTo(id nodeset.ID) bool {
	contact, known := m.status.Contacts.With(id)
	return !known || contact == wire.ContactLinked
}
