package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A node gets a copy of a job for which it has an orphan ack, but cannot take the copy. It keeps the orphan ack.
func TestOrphanAckIsKeptIfCopyIsRefused(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[2]
	m.Partition([]int{2}, []int{0, 1})
	id, _ := m.Nodes[0].Add(m.Spec("other", "b", 1, 1, 300))
	n.Ack(id)
	n.S.Table.Limits().Queues = noQuota{}
	job := m.Nodes[0].Get(id)
	n.Apply(func(s *protocol.Shard) {
		require.Error(t, s.Receive(m.Now, 1, wire.Wrap(&wire.ReplJob{ID: id, Holders: nodeset.Of(0, 1), Job: job.ToWire(m.Now)}), &n.Fx))
	})
	_, ok := n.S.OrphanAck(&id)
	require.True(t, ok)
}

type noQuota struct{}

func (noQuota) Take() bool { return false }

func (noQuota) Give() {}

// A job is acknowledged while its producer waits for copies. The producer gets its answer at once, and no copy is left.
func TestAckWhileCopiesAreMade(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Partition([]int{0}, []int{1, 2})
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 5))
	m.Nodes[0].Ack(id)
	require.NoError(t, m.Nodes[0].Added[id])
	require.Contains(t, m.Nodes[0].Added, id)
	m.Heal()
	m.Pass(5000)
	require.Zero(t, m.JobCount())
}

// A job is acknowledged at a node that does not know it. That node first tells the node that made the job.
func TestOrphanAck(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 5)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(5)
	stranger := 0
	for i, st := range m.States(id) {
		if st == "" {
			stranger = i
		}
	}
	clear(m.Sent)
	require.False(t, m.Nodes[stranger].Ack(id))
	m.Pass(20)
	require.Zero(t, m.JobCount())
	require.Equal(t, map[wire.Kind]int{wire.KindSetAck: 2, wire.KindGotAck: 2, wire.KindDelJob: 1}, m.Sent)

	gone, _ := m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 300))
	m.Nodes[0].Start()
	m.UpdateViews()
	m.Nodes[2].Ack(gone)
	m.Pass(20)
	require.Zero(t, m.JobCount(), "all nodes were asked, and none knows the job")
}

// An acknowledgement reaches a holder that was down, also if that is the node that made the job.
func TestAckReachesAllHolders(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 5)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 4, 4, 300))
	m.Pass(5)
	m.Nodes[0].Alive = false
	other := 1
	for ; m.States(id)[other] != "active"; other++ {
	}
	m.Nodes[other].Ack(id)
	m.Pass(2000)
	require.Equal(t, 3, m.CountInState(id, "acked"))
	m.Nodes[0].Alive = true
	m.Pass(10_000)
	require.Zero(t, m.JobCount())
}

// A copy is on its way to a node when the job is acknowledged at another one, and the other holders forget the job. The
// copy does not bring the job back: the next message of its sender tells the node about the acknowledgement.
func TestAckReachesCopyInFlight(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 2}: 40, {0, 3}: 400}
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 4, 2, 30))
	m.Pass(5)
	require.True(t, m.Nodes[1].Ack(id))
	m.Pass(300)
	require.Equal(t, "", m.States(id)[3])
	m.Pass(10_000)
	require.Equal(t, []string{"", "", "", ""}, m.States(id))
	require.Zero(t, m.JobCount())
}

// The acknowledgement overtakes a copy whose sender has left the job to the others.
func TestAckOvertakesCopyOfNodeThatLeft(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 2}: 4000}
	sp := m.Spec("q", "b", 2, 1, 30)
	sp.External = true
	id, _ := m.Nodes[0].Add(sp)
	m.Pass(10)
	m.Nodes[0].Apply(func(s *protocol.Shard) { s.GiveUp(m.Now, &id, &m.Nodes[0].Fx) })
	m.Pass(100)
	require.Equal(t, []string{"", "queued", ""}, m.States(id))
	require.True(t, m.Nodes[1].Ack(id))
	m.Pass(10_000)
	require.Equal(t, []string{"", "", ""}, m.States(id))
}

// A node is given a job that it knows to be acknowledged. It does not queue the job.
func TestYourJobOfAckedJobIsNotQueued(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(5)
	m.Partition([]int{0}, []int{1, 2})
	m.Nodes[1].Ack(id)
	m.Pass(20)
	require.Equal(t, []string{"queued", "acked", "acked"}, m.States(id))
	m.Heal()
	require.Empty(t, m.Nodes[1].Fetch("q", 1))
	m.Pass(5000)
	require.Empty(t, m.Nodes[1].Fetch("q", 1))
	require.Zero(t, m.JobCount())
}

// A node was down when a job was acknowledged, and was then removed from the cluster. The acknowledgement does not wait
// for it.
func TestForgottenNodeNeedsNoAck(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(5)
	m.Nodes[2].Alive = false
	m.Nodes[0].Ack(id)
	m.Pass(100)
	require.Equal(t, []string{"acked", "acked", "down"}, m.States(id))
	for _, n := range m.Nodes[:2] {
		n.Apply(func(s *protocol.Shard) {
			num, _ := s.Table.Limits().Nodes.Number(m.Nodes[2].ID)
			s.Forget(m.Now, num, model.WholeWalk(), &n.Fx)
		})
	}
	m.Pass(10_000)
	require.Zero(t, m.JobCount())
}

func TestFastAckOfUnknownJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(5)
	stranger := 0
	for i, st := range m.States(id) {
		if st == "" {
			stranger = i
		}
	}
	n := m.Nodes[stranger]
	n.Apply(func(s *protocol.Shard) { require.False(t, s.FastAck(m.Now, &id, &n.Fx)) })
	m.Pass(5)
	require.Zero(t, m.JobCount())
}

// A job is on its way to a node when it is acknowledged there and at a third node. It does not come back. The node that
// gave it away must not forget the acknowledgement because the other two are done.
func TestAckReachesGivenJobInFlight(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 2}: 0}
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 30))
	m.Pass(5)
	m.ExtraDelay[[2]int{0, 2}] = 400
	require.NoError(t, m.Nodes[0].S.Receive(m.Now, 2, wire.Wrap(&wire.NeedJobs{Queue: []byte("q"), Count: 1}), &m.Nodes[0].Fx))
	m.Nodes[0].ApplyEffects()
	require.True(t, m.Nodes[2].Ack(id))
	require.True(t, m.Nodes[1].Ack(id))
	m.Pass(10_000)
	require.Equal(t, []string{"", "", ""}, m.States(id))
	require.Zero(t, m.JobCount())
}

// A node without its data says that it holds no copy. A new one is already on its way. Then the job is acknowledged,
// and does not come back.
func TestAckReachesNodeThatGetsItsCopy(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	id, _ := a.Add(m.Spec("q", "b", 2, 2, 5))
	m.Pass(5)
	m.Nodes[1].Start()
	m.UpdateViews()
	a.Apply(func(s *protocol.Shard) { protocol.SendCheck(s, s.Table.Handle(&id), nodeset.Of(1), &a.Fx) })
	m.Pass(1)
	a.Apply(func(s *protocol.Shard) { protocol.SendCopy(s, m.Now, s.Table.Handle(&id), nodeset.Of(1), &a.Fx) })
	m.Pass(1)
	require.Equal(t, []string{"queued", "active"}, m.States(id))
	require.True(t, a.Ack(id))
	m.Pass(10)
	require.Zero(t, m.JobCount())
}

// A node is forgotten that had not heard of many acknowledgements. All jobs are removed, and their memory is given
// back.
func TestForgetEndsManyAcknowledgements(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	var ids []jobid.ID
	for range 2*table.SlabSlots + 1 {
		id, _ := a.Add(m.Spec("q", "b", 2, 2, 300))
		ids = append(ids, id)
	}
	m.Pass(100)
	m.Fail(1)
	for _, id := range ids {
		require.True(t, a.Ack(id))
	}
	require.Equal(t, len(ids), m.JobCount())
	a.Apply(func(s *protocol.Shard) { s.Forget(m.Now, 1, model.WholeWalk(), &a.Fx) })
	require.Zero(t, m.JobCount())
}

// An acknowledgement without a token stays valid for every delivery, whatever tokens come before or after it.
func TestOrphanAckWithoutTokenStaysUnconditional(t *testing.T) {
	t.Parallel()
	for _, tokens := range [][]int64{{0, 1}, {1, 0}, {1, 0, 2}} {
		m := storetest.NewMesh(t, 2)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 300))
		require.Greater(t, m.Nodes[0].Take("q"), int64(2))
		m.Partition([]int{0}, []int{1})
		for _, token := range tokens {
			m.Nodes[1].AckDelivery(id, token)
		}
		m.Heal()
		m.Pass(10_000)
		require.Zero(t, m.JobCount(), tokens)
	}
}

// A node that cannot keep another orphan ack tells the client. It still keeps those of a node that stops.
func TestOrphanAckBeyondTheQuota(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 300))
	m.Fail(0)
	full := m.Nodes[2]
	full.S.Table.Limits().OrphanAcks = noQuota{}
	require.ErrorIs(t, storetest.ErrorOf(full.S.AckDelivery(m.Now, &id, 0, &full.Fx)), model.ErrTooManyAcks)
	m.Nodes[1].Ack(id)
	m.Nodes[1].Retire(true)
	m.Connect(0)
	m.Pass(5000)
	require.Zero(t, m.JobCount())
}

// A holder returns shortly after the TTL has ended elsewhere. Its own copy lives longer, because it came late.
func TestAckOutlastsTheTTL(t *testing.T) {
	t.Parallel()
	for _, returns := range []bool{true, false} {
		m := storetest.NewMesh(t, 2)
		m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 5000}
		sp := m.Spec("q", "b", 2, 1, 1)
		sp.TTL = 20
		id, _ := m.Nodes[0].Add(sp)
		m.Pass(6000)
		m.ExtraDelay = nil
		m.Pass(6000)
		m.Fail(1)
		require.True(t, m.Nodes[0].Ack(id))
		m.Pass(9000)
		if returns {
			m.Connect(1)
			m.Run(3000)
		} else {
			m.Pass(protocol.AckGrace)
		}
		require.Zero(t, m.JobCount(), "%v", m.States(id))
	}
}

// All holders delete a finished job while one of them sends it to another that has started empty.
func TestDeletedFinishedJobDoesNotComeBack(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	sp := m.Spec("q", "x", 2, 2, 60)
	sp.Attributes = &wire.Attributes{Keep: 600}
	id, _ := a.Add(sp)
	m.Pass(10)
	require.True(t, a.Ack(id))
	m.Pass(10)
	require.Equal(t, 1, b.S.Table.FinishedJobs())
	other := nodeset.Of(a.NumberOf(1))
	a.Apply(func(s *protocol.Shard) {
		s.SendKeys(m.Now, &protocol.KeyRound{Nodes: other.With(nodeset.Self), Empty: other}, 10, &a.Fx)
	})
	require.Equal(t, 1, m.Sent[wire.KindFinished])
	for _, n := range m.Nodes {
		n.Apply(func(s *protocol.Shard) { require.True(t, s.Discard(m.Now, &id, &n.Fx)) })
	}
	m.Pass(10)
	require.Zero(t, a.S.Table.FinishedJobs()+b.S.Table.FinishedJobs())
}

// The node that acknowledges a job does not know all holders. It forgets the job as soon as another holder has told the rest.
func TestAckThatAnotherHolderCompletes(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(5)
	n := m.Nodes[1]
	n.Apply(func(s *protocol.Shard) { protocol.RemoveHolder(s, m.Now, s.Table.Handle(&id), n.NumberOf(2), &n.Fx) })
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 2}
	require.True(t, n.Ack(id))
	m.Pass(50)
	require.Zero(t, m.JobCount())
}

// FASTACK of a dead job runs at any of its holders. That one answers for the job until the others know, or they would run commands for it.
func TestFastAckOfDeadJobIsRemembered(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "b", 3, 3, 300))
	m.Pass(5)
	require.True(t, n.Bury(id))
	m.Pass(5)
	n.Apply(func(s *protocol.Shard) {
		require.True(t, s.FastAck(m.Now, &id, &n.Fx))
		r, _, err := s.Run(m.Now, &wire.Request{Op: wire.OpLook}, &wire.Target{ID: id}, nil, &n.Fx)
		require.NoError(t, err)
		require.Equal(t, wire.Result{Role: wire.Owner}, r)
	})
	m.Pass(5)
	require.Zero(t, m.JobCount())
}

// A node without the job gets an ACKJOB with an old token, and stops before it can ask the holder. The node that keeps the
// acknowledgement for it must know the token.
func TestOldTokenAtANodeThatStops(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 60))
	first := m.Nodes[0].Take("q")
	require.True(t, m.Nodes[0].Nack(id, nil))
	require.Greater(t, m.Nodes[0].Take("q"), first)
	m.Fail(0)
	m.Nodes[1].AckDelivery(id, first)
	m.Pass(10)
	m.Nodes[1].Retire(true)
	m.Pass(10)
	m.Fail(1)
	require.Equal(t, 1, m.Nodes[2].S.Sizes().OrphanAcks)
	m.Connect(0)
	m.Pass(5000)
	require.Equal(t, 1, m.CountInState(id, "active"), "%v", m.States(id))
}

// A node that keeps the result of a job takes no live copy of it, unless the job was imported again.
func TestLateCopyMeetsKeptResult(t *testing.T) {
	t.Parallel()
	for _, imported := range []bool{false, true} {
		m := storetest.NewMesh(t, 2)
		owner := m.Nodes[0]
		holder := m.Nodes[1]
		sp := m.Spec("q", "body", 2, 2, 60)
		sp.Attributes = &wire.Attributes{Keep: 100}
		id, _ := owner.Add(sp)
		m.Pass(10)
		job := owner.Get(id)
		late := wire.Copy{ID: id, Holders: nodeset.Of(0, 1), Job: job.ToWire(m.Now), Attributes: &wire.Attributes{Keep: 100}}
		if imported {
			late.Job.Imported = true
			late.Job.HeadStart = 20e6
		}
		owner.Ack(id)
		m.Pass(10)
		require.Zero(t, holder.S.Table.Handle(&id))
		holder.Apply(func(s *protocol.Shard) {
			require.NoError(t, s.Receive(m.Now, 1, wire.Wrap(&wire.ReplJob{Copy: late}), &holder.Fx))
		})
		m.Pass(10)
		require.Equal(t, imported, holder.S.Table.Handle(&id) != 0)
		require.NotNil(t, holder.S.Table.Finished().Find(&id))
	}
}
