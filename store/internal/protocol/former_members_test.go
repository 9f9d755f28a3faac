package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A leaving node keeps an acknowledgement for a holder that is down, but not for one that is replaced.
func TestDrainDoesNotWaitForAReplacedHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(10)
	n.S.Table.View().Departure = model.Leaves
	m.Fail(2)
	n.Ack(id)
	drain := func() []string {
		m.Pass(10)
		n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
		m.Pass(10)
		return m.States(id)[:2]
	}
	require.Equal(t, []string{"acked", "acked"}, drain())
	n.S.Table.View().Replaced = nodeset.Of(n.NumberOf(2))
	require.Equal(t, []string{"", "acked"}, drain())
}

// A node that was asked for a copy and never got it does not keep a thawed job hidden.
func TestLocatingEndsWithoutAMuteHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(10)
	_, stranger := m.HolderAndStranger(id)
	stranger.S.Table.View().Complete = false
	n.Apply(func(s *protocol.Shard) {
		h := s.Table.Handle(&id)
		mute := nodeset.Of(n.NumberOf(stranger.Num))
		s.Queues.AddHolders(h, mute, &n.Fx)
		s.Queues.SetPending(h, mute)
		s.Thaw(m.Now, model.AnyRetry)
	})
	m.Run(1000)
	require.Zero(t, m.CountInState(id, "queued"))
	m.Run(3 * ownership.RejoinTime)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

// A job that was added in a partition lacks its copies until they arrive, and not only until the links are back.
func TestLoneCopyCountsAfterAPartition(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	m.Partition([]int{0}, []int{1, 2})
	n.Add(m.Spec("q", "b", 3, 1, 300))
	m.Pass(10_000)
	m.UpdateViews()
	f := protocol.Shortfall{Alive: n.S.Table.View().Known, MaxCopies: 3, Now: m.Now}
	n.S.CountMissing(&f, model.WholeWalk())
	require.Equal(t, 1, f.Jobs)
}

// A holder has restarted empty while the owner was frozen. The third one knows that nobody has got the job.
func TestThawBesideAnEmptiedHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	emptied := m.Nodes[2]
	id, _ := n.Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(10)
	emptied.S.Table.View().Complete = false
	emptied.Apply(func(s *protocol.Shard) { protocol.Drop(s, m.Now, s.Table.Handle(&id), &emptied.Fx) })
	n.Apply(func(s *protocol.Shard) {
		s.Thaw(m.Now, model.AnyRetry)
		protocol.SendCheck(s, s.Table.Handle(&id), nodeset.Of(n.NumberOf(2)), &n.Fx)
	})
	m.Run(3 * ownership.RejoinTime)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

// The acknowledgement of an unknown job waits for all members. A leaving node passes it on if only a replaced one has not answered.
func TestDrainPassesOnOrphanAcks(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	n.S.Table.View().Departure = model.Leaves
	m.Fail(2)
	n.Ack(n.NewID("q", false))
	drain := func() []int {
		m.Pass(10)
		n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
		m.Pass(10)
		return []int{n.S.Jobs(), m.Nodes[1].S.Jobs()}
	}
	require.Equal(t, []int{1, 0}, drain())
	n.S.Table.View().Replaced = nodeset.Of(n.NumberOf(2))
	require.Equal(t, []int{0, 1}, drain())
}

// A holder takes the job to be at a node that has since given way to the one that locates it.
func TestLocatingEndsDespiteAnOutdatedHolder(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Queued)
	n := m.Nodes[0]
	m.Nodes[1].Apply(func(s *protocol.Shard) {
		third := m.Nodes[1].NumberOf(2)
		outdated := wire.Location{ID: id, Node: third, Number: m.CopiesAt(id, 1).Number(), Left: 60_000}
		m.CopiesAt(id, 1).OnSetAside()
		protocol.OnQueued(s, m.Now, third, &wire.Queued{Location: outdated}, &m.Nodes[1].Fx)
	})
	n.Apply(func(s *protocol.Shard) { s.Thaw(m.Now, model.AnyRetry) })
	m.Run(3 * ownership.RejoinTime)
	m.RequireOneOwner(t, id, jobstate.Queued)
}

// The last holder has got its copy from a node that is not the owner, and that leaves after the owner's end.
func TestTakeoverAfterTheSenderOfACopyLeaves(t *testing.T) {
	t.Parallel()
	m, id := jobInState(t, jobstate.Queued)
	for i := 1; i <= 2; i++ {
		c := m.CopiesAt(id, i)
		c.OnSetAside()
		presumeOwner(c, m.Nodes[i].NumberOf(3-i))
	}
	m.Kill(0)
	m.Run(500)
	require.False(t, m.Nodes[2].S.Table.Is(&id, jobstate.Queued))
	n := m.Nodes[1]
	n.Apply(func(s *protocol.Shard) { protocol.DropCopy(s, m.Now, s.Table.Handle(&id), &n.Fx) })
	m.Run(2000)
	require.True(t, m.Nodes[2].S.Table.Is(&id, jobstate.Queued))
}
