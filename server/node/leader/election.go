package leader

import (
	"cmp"
	"encoding/hex"
	"slices"

	"github.com/disqo/disqo/cluster/election"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// One node, the leader, serves all lists. Package election decides which. This file gives it the facts, tells the peers, and
// turns the result into the role of this node.

// Times in milliseconds.
const (
	askStatusEvery = 500 // a peer is asked for its status if it has not sent one
	joinWait       = 500 // after a start, ADDJOB waits this long at most to hear of a leader, and then to be noticed by it
)

// term identifies the time in which a node leads.
type term struct {
	leader nodeset.ID
	since  unit.Millis
}

// ID returns the id of the node that serves lists. ok is false if there is none at the moment.
func (l *Leader) ID() (id string, ok bool) {
	if leader := l.leader.Load(); leader != nil {
		return *leader, true
	}
	return "", false
}

// SetSick says whether the node cannot work. Such a node neither leads nor follows.
func (l *Leader) SetSick(sick bool) {
	l.sick.Store(sick)
	l.node.UpdateView()
}

func (l *Leader) fitness(now unit.Millis, v *model.View) wire.Fitness {
	switch {
	case l.sick.Load() || v.Minority || now < l.boundUntil:
		return wire.Sick
	case l.resigns.Load() || l.peers.Self.Ending():
		return wire.Ending
	case l.peers.Self.Leaving():
		return wire.Leaving
	case l.shortage.isRecent(now):
		return wire.Full
	}
	return wire.Fit
}

// elect runs the election, and completes a draft with its result. It reports whether clients must look at the leader
// again. The caller holds Leader.mu.
func (l *Leader) elect(now unit.Millis, old *model.View, d *peers.Draft) (changed bool) {
	v := d.View
	l.shortage.note(now, l.gate.IsShort())
	facts := l.electionFacts(now, v)
	l.election.Update(&facts)
	own := l.election.Status()
	if next := (term{own.Leader, own.Term}); next != l.term {
		l.term = next
		l.serving = false
		changed = true
		l.since.Store(int64(next.since))
		l.epoch.Add(1)
		l.gather.endTerm(now, l.members)
	}
	l.followed = cmp.Or(own.Leader, l.followed)
	l.takeRole(&facts, d)
	l.reviewStandIn(now, v)
	v.Starting = l.isStarting(&facts, v.Role)
	hastened := l.reviewRulesWait(now, v)
	v.TookOverAt = old.TookOverAt
	if changed || v.Role != old.Role {
		v.TookOverAt = now
	}
	limitsReachable := forwards(v) && !forwards(old) && l.rules.Book().HasLimits()
	changed = l.aimStreams(v) || changed || v.Role != old.Role || v.Deferred != old.Deferred || limitsReachable
	if changed {
		l.noteLeader(now, v)
	}
	return changed || hastened
}

// electionFacts brings what is known about the peers up to date, and returns it. The result is valid until the next call.
func (l *Leader) electionFacts(now unit.Millis, v *model.View) election.Facts {
	f := election.Facts{Now: now, ID: l.peers.Self.NodeID(), Zone: l.peers.Bus.Zone, Fitness: l.fitness(now, v), Slow: l.stalls.Slow(now), Members: len(l.members)}
	l.candidates = slices.Grow(l.candidates, len(l.members))
	f.Peers = l.candidates
	f.Alone = l.peers.JoinsOnlyItself()
	f.Busy = l.shards.HasLongWork() || l.shards.IsRemoving()
	if l.peers.Links != nil {
		f.Timeout = unit.Millis(l.peers.Bus.Timeout().Milliseconds())
	}
	for _, m := range l.members {
		l.reviewPeer(m)
		if m.Up {
			v.Connected = v.Connected.With(m.Number)
		}
		switch m.Verdict {
		case verdict.Absent:
			f.Absent++
		case verdict.Gone:
			f.Gone++
		}
	}
	leads := func(m *member) bool { return m.isInTouch() && m.status.Leader == m.ID }
	roomier := l.roomierPeers()
	for _, m := range l.members {
		// A link may only be slow. So the node stays with its leader unless it meets another one.
		staysLeader := m.ID == l.term.leader && m.status != nil && !slices.ContainsFunc(l.members, leads)
		if m.isInTouch() || staysLeader {
			f.Peers = append(f.Peers, l.candidate(m, f.Slow, roomier.Has(m.Number)))
		}
	}
	if m := l.byID[l.followed]; m != nil {
		f.LeaderLives = m.Verdict < verdict.Absent && !m.isInTouch()
		if !f.LeaderLives {
			l.followed = nodeset.ID{}
		}
	}
	return f
}

// takeRole says in a view what the node does in the present term. A node that has lost its last peer first gathers like any new
// leader, because it has only copies of the elements.
func (l *Leader) takeRole(f *election.Facts, d *peers.Draft) {
	v := d.View
	leads := l.term.leader == f.ID
	alone := len(l.members) == 0
	if v.Minority {
		l.survivorsBy = f.Now + followerWait
	}
	if !alone || v.Minority {
		l.mustGather = true
	} else if l.mustGather {
		l.mustGather = !l.servesAll() && l.HasLists()
	}
	switch {
	case leads && alone && v.Minority:
		v.Role = model.Undecided
		l.serving = false
		l.gather.endTerm(f.Now, l.members)
	case leads && !l.mustGather:
		v.Role = model.Standalone
		l.serving = false
		l.gather.endTerm(f.Now, l.members)
		l.gather.began = 0
	case leads:
		if l.gather.review(f.Now, l.term, l.servesAll(), l.members, v) || alone { // without peers, Upkeep does not run
			l.workSoon()
		}
		l.gather.expected = l.gather.expected || l.awaitsSurvivors(f.Now)
		if v.ByMajority {
			l.leadByMajority(f.Now, d)
		} else {
			l.foundVoters(f.Now, d)
		}
		v.Role = model.Elect
		if l.serving || planted.Is(planted.EagerLeader) {
			v.Role = model.Leader
			v.Deferred = l.gather.deferred
		}
		v.Successors = l.election.Successors(f.Peers)
	case l.term.leader == nodeset.ID{}:
		v.Role = model.Undecided
	default:
		leader := l.byID[l.term.leader]
		v.Role = model.Joining
		v.Leader = leader.Number
		if leader.status.Serves {
			v.Role = model.Follower
			v.Deferred = leader.status.Deferred
		}
		v.LeaderEnds = leader.status.Fitness == wire.Ending
	}
}

// isStarting reports whether the node has just heard of its first leader, which does not serve it yet.
func (l *Leader) isStarting(f *election.Facts, role model.Role) bool {
	hasLeader := func(p election.Node) bool { return p.Status.Leader != nodeset.ID{} }
	switch {
	case role >= model.Follower:
		l.joinBy = f.Now
	case l.joinBy == 0 && slices.ContainsFunc(f.Peers, hasLeader):
		l.joinBy = f.Now + joinWait
	}
	return f.Now < l.joinBy
}

// aimStreams lets new streams go to the leader, and reports whether that has changed anything. The streams to an earlier
// leader stay open if it has resigned, because it says which commands it has not run.
func (l *Leader) aimStreams(v *model.View) (changed bool) {
	target := nodeset.Node(0)
	if v.Role == model.Follower && v.Connected.Has(v.Leader) {
		target = v.Leader
	}
	if target == l.target {
		return false
	}
	if id := l.peers.Index.ID(l.target); l.target != 0 {
		if m := l.byID[id]; m == nil || m.status == nil || m.status.Serves {
			l.streams.Break(l.target)
		}
	}
	l.target = target
	l.streams.SetTarget(target)
	return true
}

// noteLeader sets the results of Leader and VacantSince.
func (l *Leader) noteLeader(now unit.Millis, v *model.View) {
	id := l.peers.Self.ID()
	if l.target != 0 || v.Role == model.Leader || v.Role == model.Standalone {
		l.vacantAt.Store(0)
	} else {
		l.vacantAt.CompareAndSwap(0, int64(now))
	}
	if v.Role == model.Follower || v.Role == model.Joining {
		id = hex.EncodeToString(l.term.leader[:])
	}
	switch {
	case v.Role == model.Standalone, v.Role.Leads():
		l.unsettled.Store(true)
	case v.Role == model.Follower && v.Deferred == "":
		l.unsettled.Store(false)
	}
	if v.Role == model.Undecided {
		l.leader.Store(nil)
	} else {
		l.leader.Store(&id)
	}
}
