package leader

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/cluster/verdict"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// voting is what the majority rule adds to the state under Leader.mu.
type voting struct {
	proposed    []nodeset.ID // the voters that the leader wanted when it last asked who is alive; see stepVoters
	survivorsBy unit.Millis  // when awaitsSurvivors ends, ms
}

// lives reports whether a peer works with this leader, and backs it.
func (m *member) lives(now unit.Millis) bool {
	return m.served && m.answers && now < m.BacksUntil && m.status.Fitness < wire.Ending
}

// isLinkedWithFollowers reports whether a peer has links to and from all followers.
func (m *member) isLinkedWithFollowers(members []*member) bool {
	linked := func(from, to *member) bool {
		contact, known := from.status.Contacts.With(to.ID)
		return known && contact == wire.ContactLinked
	}
	unlinked := func(o *member) bool { return o != m && o.answers && !(linked(m, o) && linked(o, m)) }
	return m.status != nil && !slices.ContainsFunc(members, unlinked)
}

// backsFollowers reports whether a peer has been linked with all followers for long enough to back them. If it became a voter earlier,
// they could lose their majority.
func (m *member) backsFollowers(now unit.Millis, members []*member) bool {
	if !m.isLinkedWithFollowers(members) {
		m.linkedFrom = 0
		return false
	}
	m.linkedFrom = cmp.Or(m.linkedFrom, now)
	return now-m.linkedFrom >= peers.BackingLasts
}

// foundVoters puts the rule in force as soon as enough nodes work with this leader, and no running node lacks the rule. Members that are
// down get no vote, or the next restart could cost the majority.
func (l *Leader) foundVoters(now unit.Millis, d *peers.Draft) {
	lacksRule := func(m *member) bool { return m.status.LacksRule() }
	if d.Rule != quorum.FromThree || !l.serving || d.View.IsLeaving() || slices.ContainsFunc(l.members, lacksRule) {
		return
	}
	stays := func(m *member) bool { return d.View.Members().Has(m.Number) && !m.leaves }
	founders := idsOf(l.members, func(m *member) bool { return stays(m) && m.lives(now) && m.isLinkedWithFollowers(l.members) })
	if next, ok := d.Voters.Found(append(founders, l.term.leader), 1+len(idsOf(l.members, stays)), l.term.since); ok {
		d.SetVoters(next)
	}
}

// leadByMajority lets the leader serve only while a majority follows it, and has offered its elements.
func (l *Leader) leadByMajority(now unit.Millis, d *peers.Draft) {
	served := func(m *member) bool { return m.served && now < m.BacksUntil }
	if l.serving && !d.IsMajority(idsOf(l.members, served)) {
		l.serving = false
		l.gather.endTerm(now, l.members)
	}
	if !l.serving {
		answering := idsOf(l.members, func(m *member) bool { return m.answers && now < m.BacksUntil })
		l.gather.expected = l.gather.expected || !d.IsMajority(answering)
		return
	}
	informed := idsOf(l.members, func(m *member) bool { return served(m) && m.status.Voters == d.VotersText })
	l.stepVoters(d, l.planVoters(now, d), append(informed, l.term.leader))
}

// planVoters says what each node wants. A voter that is forgotten or replaced, or has left and stopped, is in no list.
func (l *Leader) planVoters(now unit.Millis, d *peers.Draft) quorum.Plan {
	self := l.term.leader
	plan := quorum.Plan{Living: []nodeset.ID{self}}
	if slices.Contains(d.Voters.New, self) {
		plan.Staying = append(plan.Staying, self)
	} else {
		plan.Joining = append(plan.Joining, self)
	}
	for _, m := range l.members {
		lives := m.lives(now)
		if lives {
			plan.Living = append(plan.Living, m.ID)
		}
		switch {
		case !slices.Contains(d.Voters.New, m.ID):
			if m.backsFollowers(now, l.members) && lives && !m.leaves {
				plan.Joining = append(plan.Joining, m.ID)
			}
		case m.gone && m.leaves, m.gone && d.IsReplaced(m.ID), m.gone && planted.Is(planted.LostVote):
		case m.leaves:
			plan.Leaving = append(plan.Leaving, m.ID)
		case m.Verdict >= verdict.Absent:
			plan.Absent = append(plan.Absent, m.ID)
		default:
			plan.Staying = append(plan.Staying, m.ID)
		}
	}
	return plan
}

// stepVoters takes the next step of a plan, if one is due. informed are the nodes that have the present voters.
//
// Invariant: the voters change only when a majority of the next ones has answered since that was planned. A node that has just failed or
// been cut off still seems to live.
func (l *Leader) stepVoters(d *peers.Draft, plan quorum.Plan, informed []nodeset.ID) {
	wanted := plan.Voters()
	endsRule := d.Rule == quorum.FromThree && len(wanted) < quorum.Fewest
	if endsRule && len(wanted)+l.countNewcomers(wanted) >= quorum.Fewest {
		wanted = d.Voters.New // a replacement must not interrupt the rule
		endsRule = false
	}
	if slices.Equal(wanted, d.Voters.New) {
		l.proposed = nil
	} else if next, ok := d.Voters.Repeat(informed, l.term.since); ok && !slices.Equal(wanted, l.proposed) {
		l.proposed = wanted
		d.SetVoters(next)
		return
	}
	next, ok := d.Voters.Step(wanted, informed, l.term.since)
	if !ok && endsRule {
		next, ok = d.Voters.Lift(informed, l.term.since)
	}
	if ok {
		d.SetVoters(next)
	}
}

// countNewcomers returns how many peers will probably get a vote soon.
func (l *Leader) countNewcomers(voters []nodeset.ID) int {
	return len(idsOf(l.members, func(m *member) bool { return !m.gone && !m.leaves && !m.Leaving && !slices.Contains(voters, m.ID) }))
}

// awaitsSurvivors reports whether this node has just regained its majority, and a peer is about to. That peer may have the only copies
// of some elements.
func (l *Leader) awaitsSurvivors(now unit.Millis) bool {
	sick := func(m *member) bool { return m.isInTouch() && m.status.Fitness == wire.Sick }
	return now < l.survivorsBy && slices.ContainsFunc(l.members, sick)
}

func idsOf(members []*member, wanted func(*member) bool) (ids []nodeset.ID) {
	for _, m := range members {
		if wanted(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
