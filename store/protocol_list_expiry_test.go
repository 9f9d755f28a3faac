package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// addExpiringElement adds an element with two copies, and lets its list expire in a second.
func (m *mesh) addExpiringElement(leader *meshNode) jobid.ID {
	sp := m.spec("q", "element", 2, 2, 300)
	sp.TTL = Forever
	id, _ := leader.add(sp)
	m.pass(10)
	leader.apply(func(s *Shard) { s.SetExpiry(m.now, listName, m.now+1000, &leader.fx) })
	return id
}

// The leader's time of a list passes while it cannot hear the other holder.
func TestExpiryWhileAHolderIsAway(t *testing.T) {
	t.Parallel()
	for _, renewed := range []bool{true, false} {
		m := newMesh(t, 2)
		m.lead(0)
		leader, away := m.nodes[0], m.nodes[1]
		id := m.addExpiringElement(leader)
		m.pass(10)
		m.partition([]int{0}, []int{1})
		leader.s.view.Gathered = nodeset.Set{}
		if renewed {
			away.apply(func(s *Shard) { s.changeExpiry(m.now, s.lookup(listName), 0, &away.fx) })
		}
		m.pass(2000)
		require.Zero(t, leader.s.Len(listName))

		m.heal()
		m.run(10_000)
		require.True(t, away.s.lives(&id), "the leader has not heard what it knows")
		var offered, wanted []jobid.ID
		away.apply(func(s *Shard) {
			_, offered = s.Offer(m.now, 0, 100, &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &away.fx)
		})
		m.pass(10)
		leader.apply(func(s *Shard) { wanted = s.Wanted(m.now, leader.numberOf(1), offered, nil, &leader.fx) })
		away.apply(func(s *Shard) { s.SendWanted(m.now, wanted, &away.fx) })
		m.pass(10)
		leader.apply(func(s *Shard) { s.Claim(m.now, 0, 100, &leader.fx) })
		require.Equal(t, renewed, leader.s.Len(listName) == 1)
		m.lead(0)
		for range 2 {
			leader.apply(func(s *Shard) { s.TellExpired(m.now, &leader.fx) })
			m.pass(expiredLasts + 1)
		}
		require.Equal(t, renewed, leader.s.Len(listName) == 1)
		require.Equal(t, renewed, away.s.lives(&id))
		require.False(t, leader.s.HasExpired())
	}
}

// A node that the leader does not know as a holder reports a later change of the time.
func TestRenewalByAnUnknownHolder(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ otherElement, gathered, renews bool }{
		"it got the element in a partition":       {renews: true},
		"it has a later life of the list":         {otherElement: true},
		"it has heard the change from the leader": {gathered: true},
	} {
		m := newMesh(t, 3)
		m.lead(0)
		leader := m.nodes[0]
		id := m.addExpiringElement(leader)
		unknown := leader.s.view.Linked.Minus(leader.s.holders(leader.s.index.Find(&id)))
		if leader.s.view.Gathered = (nodeset.Set{}); c.gathered {
			leader.s.view.Gathered = unknown
		}
		m.pass(2000)
		require.True(t, leader.s.HasExpired(), name)

		report := &wire.List{Queue: listName, Stamp: m.now, Element: id}
		if c.otherElement {
			report.Element = jobid.ID{1}
		}
		leader.apply(func(s *Shard) { s.onList(m.now, unknown.At(0), report, &leader.fx) })
		require.Equal(t, c.renews, !leader.s.HasExpired(), name)
	}
}

// A holder's copy crosses the news that its list has expired.
func TestLateCopyOfAnExpiredElement(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	leader, holder := m.nodes[0], m.nodes[1]
	id := m.addExpiringElement(leader)
	leader.s.view.Gathered = nodeset.Set{}
	m.pass(2000)
	m.lead(0)

	holder.apply(func(s *Shard) { s.sendCopy(m.now, s.index.Find(&id), s.view.Linked, &holder.fx) })
	for _, arrived := range []bool{true, false} {
		leader.apply(func(s *Shard) { s.TellExpired(m.now, &leader.fx) })
		m.pass(10)
		require.Equal(t, arrived, leader.s.lives(&id))
	}
	require.Zero(t, m.jobCount())
}
