package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// addExpiringElement adds an element with two copies, and lets its list expire in a second.
func addExpiringElement(m *storetest.Mesh, leader *storetest.Node) jobid.ID {
	sp := m.Spec("q", "element", 2, 2, 300)
	sp.TTL = model.Forever
	id, _ := leader.Add(sp)
	m.Pass(10)
	leader.Apply(func(s *protocol.Shard) { s.SetExpiry(m.Now, storetest.ListName, m.Now+1000, &leader.Fx) })
	return id
}

// The leader's time of a list passes while it cannot hear the other holder.
func TestExpiryWhileAHolderIsAway(t *testing.T) {
	t.Parallel()
	for _, renewed := range []bool{true, false} {
		m := storetest.NewMesh(t, 2)
		m.Lead(0)
		leader, away := m.Nodes[0], m.Nodes[1]
		id := addExpiringElement(m, leader)
		m.Pass(10)
		m.Partition([]int{0}, []int{1})
		leader.S.View().Gathered = nodeset.Set{}
		if renewed {
			away.Apply(func(s *protocol.Shard) { protocol.ChangeExpiry(s, m.Now, s.Lookup(storetest.ListName), 0, &away.Fx) })
		}
		m.Pass(2000)
		require.Zero(t, leader.S.Len(storetest.ListName))

		m.Heal()
		m.Run(10_000)
		require.True(t, away.S.Lives(&id), "the leader has not heard what it knows")
		var offered, wanted []jobid.ID
		away.Apply(func(s *protocol.Shard) {
			_, offered = s.Offer(m.Now, 0, 100, &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &away.Fx)
		})
		m.Pass(10)
		leader.Apply(func(s *protocol.Shard) { wanted = s.Wanted(m.Now, leader.NumberOf(1), offered, nil, &leader.Fx) })
		away.Apply(func(s *protocol.Shard) { s.SendWanted(m.Now, wanted, &away.Fx) })
		m.Pass(10)
		leader.Apply(func(s *protocol.Shard) { s.Claim(m.Now, 0, 100, wire.Stage{}, &leader.Fx) })
		require.Equal(t, renewed, leader.S.Len(storetest.ListName) == 1)
		m.Lead(0)
		for range 2 {
			leader.Apply(func(s *protocol.Shard) { s.TellExpired(m.Now, &leader.Fx) })
			m.Pass(protocol.ExpiredLasts + 1)
		}
		require.Equal(t, renewed, leader.S.Len(storetest.ListName) == 1)
		require.Equal(t, renewed, away.S.Lives(&id))
		require.False(t, leader.S.HasExpired())
	}
}

// A queue of plain jobs can expire too, although its holder has no list to offer.
func TestMissedPersistOfPlainJobs(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	leader, away := m.Nodes[0], m.Nodes[1]
	id, _ := leader.Add(m.Spec("q", "job", 2, 2, 300))
	m.Pass(10)
	leader.Apply(func(s *protocol.Shard) { s.SetExpiry(m.Now, storetest.ListName, m.Now+1000, &leader.Fx) })
	m.Pass(10)
	m.Partition([]int{0}, []int{1})
	leader.S.View().Gathered = nodeset.Set{}
	away.Apply(func(s *protocol.Shard) { protocol.ChangeExpiry(s, m.Now, s.Lookup(storetest.ListName), 0, &away.Fx) })
	m.Pass(2000)
	require.True(t, leader.S.HasExpired())
	require.False(t, away.S.HasLists())

	m.Heal()
	away.Apply(func(s *protocol.Shard) {
		s.Offer(m.Now, 0, 100, &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &away.Fx)
	})
	m.Pass(10)
	m.Lead(0)
	leader.Apply(func(s *protocol.Shard) { s.TellExpired(m.Now, &leader.Fx) })
	m.Run(400_000)
	require.True(t, away.S.Lives(&id))
	require.Equal(t, 1, leader.S.Len(storetest.ListName)+away.S.Len(storetest.ListName))
}

// A node that the leader does not know as a holder reports a later change of the time.
func TestRenewalByAnUnknownHolder(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ otherElement, gathered, renews bool }{
		"it got the element in a partition":       {renews: true},
		"it has a later life of the list":         {otherElement: true},
		"it has heard the change from the leader": {gathered: true},
	} {
		m := storetest.NewMesh(t, 3)
		m.Lead(0)
		leader := m.Nodes[0]
		id := addExpiringElement(m, leader)
		unknown := leader.S.View().Available().Minus(leader.S.Holders(leader.S.Handle(&id)))
		leader.S.View().Gathered = (nodeset.Set{})
		if c.gathered {
			leader.S.View().Gathered = unknown
		}
		m.Pass(2000)
		require.True(t, leader.S.HasExpired(), name)

		report := &wire.List{Queue: storetest.ListName, Stamp: m.Now, Element: id}
		if c.otherElement {
			report.Element = jobid.ID{1}
		}
		leader.Apply(func(s *protocol.Shard) { protocol.OnList(s, m.Now, unknown.At(0), report, &leader.Fx) })
		require.Equal(t, c.renews, !leader.S.HasExpired(), name)
	}
}

// A holder's copy crosses the news that its list has expired.
func TestLateCopyOfAnExpiredElement(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	leader, holder := m.Nodes[0], m.Nodes[1]
	id := addExpiringElement(m, leader)
	leader.S.View().Gathered = nodeset.Set{}
	m.Pass(2000)
	m.Lead(0)

	holder.Apply(func(s *protocol.Shard) {
		protocol.SendCopy(s, m.Now, s.Handle(&id), s.View().Available(), &holder.Fx)
	})
	for _, arrived := range []bool{true, false} {
		leader.Apply(func(s *protocol.Shard) { s.TellExpired(m.Now, &leader.Fx) })
		m.Pass(10)
		require.Equal(t, arrived, leader.S.Lives(&id))
	}
	require.Zero(t, m.JobCount())
}

// The holder returns while the leader is still deleting a long list.
func TestHolderReturnsDuringALongExpiry(t *testing.T) {
	t.Parallel()
	for _, left := range []int{0, 50} {
		m := storetest.NewMesh(t, 2)
		m.Lead(0)
		leader, away := m.Nodes[0], m.Nodes[1]
		leader.S.SetJobsPerStep(1)
		for range 50 {
			addExpiringElement(m, leader)
		}
		m.Pass(10)
		m.Partition([]int{0}, []int{1})
		leader.S.View().Gathered = nodeset.Set{}
		if left > 0 {
			away.Apply(func(s *protocol.Shard) { protocol.ChangeExpiry(s, m.Now, s.Lookup(storetest.ListName), 0, &away.Fx) })
		}
		m.Pass(1000)
		require.Zero(t, leader.S.Len(storetest.ListName))

		m.Heal()
		var offered, wanted []jobid.ID
		away.Apply(func(s *protocol.Shard) {
			_, offered = s.Offer(m.Now, 0, 100, &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &away.Fx)
		})
		m.Pass(10)
		require.True(t, leader.S.HasRemovals())
		leader.Apply(func(s *protocol.Shard) { wanted = s.Wanted(m.Now, leader.NumberOf(1), offered, nil, &leader.Fx) })
		away.Apply(func(s *protocol.Shard) { s.SendWanted(m.Now, wanted, &away.Fx) })
		m.Pass(10)
		leader.Apply(func(s *protocol.Shard) { s.Claim(m.Now, 0, 100, wire.Stage{}, &leader.Fx) })
		m.Lead(0)
		leader.Apply(func(s *protocol.Shard) { s.TellExpired(m.Now, &leader.Fx) })
		m.Pass(1000)
		require.Equal(t, left, leader.S.Len(storetest.ListName))
		require.Equal(t, left, away.S.Jobs())
	}
}
