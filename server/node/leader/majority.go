package leader

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// backsFollowers reports whether a peer has been linked with all followers for long enough to back them. If it became a voter earlier,
// they could lose their majority.
func (m *member) backsFollowers(now int64, members []*member) bool {
	linked := func(from, to *member) bool {
		contact, known := from.status.Contacts.With(to.ID)
		return known && contact == wire.ContactLinked
	}
	unlinked := func(o *member) bool { return o != m && o.answers && !(linked(m, o) && linked(o, m)) }
	if m.status == nil || slices.ContainsFunc(members, unlinked) {
		m.linkedFrom = 0
		return false
	}
	m.linkedFrom = cmp.Or(m.linkedFrom, now)
	return now-m.linkedFrom >= peers.BackingLasts
}

// leadByMajority lets the leader serve only while a majority follows it, and has offered its elements.
func (l *Leader) leadByMajority(now int64, d *peers.Draft) {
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
	wanted := idsOf(l.members, func(m *member) bool {
		if slices.Contains(d.Voters.New, m.ID) {
			return m.status == nil || m.status.Fitness != wire.Leaving
		}
		return m.backsFollowers(now, l.members) && served(m) && m.status.Fitness < wire.Leaving
	})
	informed := idsOf(l.members, func(m *member) bool { return served(m) && m.status.Voters == d.VotersText })
	d.StepVoters(wanted, informed, l.term.since)
}

func idsOf(members []*member, wanted func(*member) bool) (ids []nodeset.ID) {
	for _, m := range members {
		if wanted(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
