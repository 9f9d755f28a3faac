package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A node gets a copy of a job for which it has an orphan ack, but cannot take the copy. It keeps the orphan ack.
func TestOrphanAckIsKeptIfCopyIsRefused(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n := m.nodes[2]
	m.partition([]int{2}, []int{0, 1})
	id, _ := m.nodes[0].add(m.spec("other", "b", 1, 1, 300))
	n.ack(id)
	n.s.limits.Queues = noQuota{}
	job := m.nodes[0].get(id)
	n.apply(func(s *Shard) {
		require.Error(t, s.Receive(m.now, 1, wire.Wrap(&wire.ReplJob{Copy: wire.Copy{ID: id, Holders: nodeset.Of(0, 1), Job: job.toWire(m.now)}}), &n.fx))
	})
	_, ok := n.s.OrphanAck(&id)
	require.True(t, ok)
}

type noQuota struct{}

func (noQuota) Take() bool { return false }

func (noQuota) Give() {}

// A job is acknowledged while its producer waits for copies. The producer gets its answer at once, and no copy is left.
func TestAckWhileCopiesAreMade(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.partition([]int{0}, []int{1, 2})
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 5))
	m.nodes[0].ack(id)
	require.NoError(t, m.nodes[0].added[id])
	require.Contains(t, m.nodes[0].added, id)
	m.heal()
	m.pass(5000)
	require.Zero(t, m.jobCount())
}

// A job is acknowledged at a node that does not know it. That node first tells the node that made the job.
func TestOrphanAck(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
	m.pass(5)
	stranger := 0
	for i, st := range m.states(id) {
		if st == "" {
			stranger = i
		}
	}
	clear(m.sent)
	require.False(t, m.nodes[stranger].ack(id))
	m.pass(20)
	require.Zero(t, m.jobCount())
	require.Equal(t, map[wire.Kind]int{wire.KindSetAck: 2, wire.KindGotAck: 2, wire.KindDelJob: 1}, m.sent)

	gone, _ := m.nodes[0].add(m.spec("q", "b", 1, 1, 300))
	m.nodes[0].start()
	m.updateViews()
	m.nodes[2].ack(gone)
	m.pass(20)
	require.Zero(t, m.jobCount(), "all nodes were asked, and none knows the job")
}

// An acknowledgement reaches a holder that was down, also if that is the node that made the job.
func TestAckReachesAllHolders(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	id, _ := m.nodes[0].add(m.spec("q", "b", 4, 4, 300))
	m.pass(5)
	m.nodes[0].alive = false
	other := 1
	for ; m.states(id)[other] != "active"; other++ {
	}
	m.nodes[other].ack(id)
	m.pass(2000)
	require.Equal(t, 3, m.countInState(id, "acked"))
	m.nodes[0].alive = true
	m.pass(10_000)
	require.Zero(t, m.jobCount())
}

// A copy is on its way to a node when the job is acknowledged at another one, and the other holders forget the job. The
// copy does not bring the job back: the next message of its sender tells the node about the acknowledgement.
func TestAckReachesCopyInFlight(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	m.extraDelay = map[[2]int]int64{{0, 2}: 40, {0, 3}: 400}
	id, _ := m.nodes[0].add(m.spec("q", "b", 4, 2, 30))
	m.pass(5)
	require.True(t, m.nodes[1].ack(id))
	m.pass(300)
	require.Equal(t, "", m.states(id)[3])
	m.pass(10_000)
	require.Equal(t, []string{"", "", "", ""}, m.states(id))
	require.Zero(t, m.jobCount())
}

// The acknowledgement overtakes a copy whose sender has left the job to the others.
func TestAckOvertakesCopyOfNodeThatLeft(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.extraDelay = map[[2]int]int64{{0, 2}: 4000}
	sp := m.spec("q", "b", 2, 1, 30)
	sp.External = true
	id, _ := m.nodes[0].add(sp)
	m.pass(10)
	m.nodes[0].apply(func(s *Shard) { s.GiveUp(m.now, &id, &m.nodes[0].fx) })
	m.pass(100)
	require.Equal(t, []string{"", "queued", ""}, m.states(id))
	require.True(t, m.nodes[1].ack(id))
	m.pass(10_000)
	require.Equal(t, []string{"", "", ""}, m.states(id))
}

// A node is given a job that it knows to be acknowledged. It does not queue the job.
func TestYourJobOfAckedJobIsNotQueued(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
	m.pass(5)
	m.partition([]int{0}, []int{1, 2})
	m.nodes[1].ack(id)
	m.pass(20)
	require.Equal(t, []string{"queued", "acked", "acked"}, m.states(id))
	m.heal()
	require.Empty(t, m.nodes[1].fetch("q", 1))
	m.pass(5000)
	require.Empty(t, m.nodes[1].fetch("q", 1))
	require.Zero(t, m.jobCount())
}

// A node was down when a job was acknowledged, and was then removed from the cluster. The acknowledgement does not wait
// for it.
func TestForgottenNodeNeedsNoAck(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
	m.pass(5)
	m.nodes[2].alive = false
	m.nodes[0].ack(id)
	m.pass(100)
	require.Equal(t, []string{"acked", "acked", "down"}, m.states(id))
	for _, n := range m.nodes[:2] {
		n.apply(func(s *Shard) {
			num, _ := s.limits.Nodes.Number(m.nodes[2].id)
			require.EqualValues(t, -1, s.Forget(m.now, num, 0, 1000, &n.fx))
		})
	}
	m.pass(10_000)
	require.Zero(t, m.jobCount())
}

func TestFastAckOfUnknownJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
	m.pass(5)
	stranger := 0
	for i, st := range m.states(id) {
		if st == "" {
			stranger = i
		}
	}
	n := m.nodes[stranger]
	n.apply(func(s *Shard) { require.False(t, s.FastAck(m.now, &id, &n.fx)) })
	m.pass(5)
	require.Zero(t, m.jobCount())
}

// A job is on its way to a node when it is acknowledged there and at a third node. It does not come back. The node that
// gave it away must not forget the acknowledgement because the other two are done.
func TestAckReachesGivenJobInFlight(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.extraDelay = map[[2]int]int64{{0, 2}: 0}
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 30))
	m.pass(5)
	m.extraDelay[[2]int{0, 2}] = 400
	require.NoError(t, m.nodes[0].s.Receive(m.now, 2, wire.Wrap(&wire.NeedJobs{Queue: []byte("q"), Count: 1}), &m.nodes[0].fx))
	m.nodes[0].applyEffects()
	require.True(t, m.nodes[2].ack(id))
	require.True(t, m.nodes[1].ack(id))
	m.pass(10_000)
	require.Equal(t, []string{"", "", ""}, m.states(id))
	require.Zero(t, m.jobCount())
}

// A node without its data says that it holds no copy. A new one is already on its way. Then the job is acknowledged,
// and does not come back.
func TestAckReachesNodeThatGetsItsCopy(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a := m.nodes[0]
	id, _ := a.add(m.spec("q", "b", 2, 2, 5))
	m.pass(5)
	m.nodes[1].start()
	m.updateViews()
	a.apply(func(s *Shard) { s.sendCheck(s.index.Find(&id), nodeset.Of(1), &a.fx) })
	m.pass(1)
	a.apply(func(s *Shard) { s.sendCopy(m.now, s.index.Find(&id), nodeset.Of(1), &a.fx) })
	m.pass(1)
	require.Equal(t, []string{"queued", "active"}, m.states(id))
	require.True(t, a.ack(id))
	m.pass(10)
	require.Zero(t, m.jobCount())
}

// A node is forgotten that had not heard of many acknowledgements. All jobs are removed, and their memory is given
// back.
func TestForgetEndsManyAcknowledgements(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a := m.nodes[0]
	var ids []jobid.ID
	for range 2*slabSlots + 1 {
		id, _ := a.add(m.spec("q", "b", 2, 2, 300))
		ids = append(ids, id)
	}
	m.pass(100)
	m.fail(1)
	for _, id := range ids {
		require.True(t, a.ack(id))
	}
	require.Equal(t, len(ids), m.jobCount())
	a.apply(func(s *Shard) { require.Negative(t, s.Forget(m.now, 1, 0, len(ids), &a.fx)) })
	require.Zero(t, m.jobCount())
}

// An acknowledgement without a token stays valid for every delivery, whatever tokens come before or after it.
func TestOrphanAckWithoutTokenStaysUnconditional(t *testing.T) {
	t.Parallel()
	for _, tokens := range [][]int64{{0, 1}, {1, 0}, {1, 0, 2}} {
		m := newMesh(t, 2)
		id, _ := m.nodes[0].add(m.spec("q", "b", 1, 1, 300))
		require.Greater(t, m.nodes[0].take("q"), int64(2))
		m.partition([]int{0}, []int{1})
		for _, token := range tokens {
			m.nodes[1].ackDelivery(id, token)
		}
		m.heal()
		m.pass(10_000)
		require.Zero(t, m.jobCount(), tokens)
	}
}

// A node that cannot keep another orphan ack tells the client. It still keeps those of a node that stops.
func TestOrphanAckBeyondTheQuota(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 1, 1, 300))
	m.fail(0)
	full := m.nodes[2]
	full.s.limits.OrphanAcks = noQuota{}
	require.ErrorIs(t, errorOf(full.s.AckDelivery(m.now, &id, 0, &full.fx)), ErrTooManyAcks)
	m.nodes[1].ack(id)
	m.nodes[1].retire(true)
	m.connect(0)
	m.pass(5000)
	require.Zero(t, m.jobCount())
}

// A holder returns shortly after the TTL has ended elsewhere. Its own copy lives longer, because it came late.
func TestAckOutlastsTheTTL(t *testing.T) {
	t.Parallel()
	for _, returns := range []bool{true, false} {
		m := newMesh(t, 2)
		m.extraDelay = map[[2]int]int64{{0, 1}: 5000}
		sp := m.spec("q", "b", 2, 1, 1)
		sp.TTL = 20
		id, _ := m.nodes[0].add(sp)
		m.pass(6000)
		m.extraDelay = nil
		m.pass(6000)
		m.fail(1)
		require.True(t, m.nodes[0].ack(id))
		m.pass(9000)
		if returns {
			m.connect(1)
			m.run(3000)
		} else {
			m.pass(ackGrace)
		}
		require.Zero(t, m.jobCount(), "%v", m.states(id))
	}
}

// All holders delete a finished job while one of them sends it to another that has started empty.
func TestDeletedFinishedJobDoesNotComeBack(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	sp := m.spec("q", "x", 2, 2, 60)
	sp.Attributes = &wire.Attributes{Keep: 600}
	id, _ := a.add(sp)
	m.pass(10)
	require.True(t, a.ack(id))
	m.pass(10)
	require.Equal(t, 1, b.s.FinishedJobs())
	other := nodeset.Of(a.numberOf(1))
	a.apply(func(s *Shard) { s.SendKeys(m.now, &KeyRound{Nodes: other.With(nodeset.Self), Empty: other}, 10, &a.fx) })
	require.Equal(t, 1, m.sent[wire.KindFinished])
	for _, n := range m.nodes {
		n.apply(func(s *Shard) { require.True(t, s.Discard(m.now, &id, &n.fx)) })
	}
	m.pass(10)
	require.Zero(t, a.s.FinishedJobs()+b.s.FinishedJobs())
}

// The node that acknowledges a job does not know all holders. It forgets the job as soon as another holder has told the rest.
func TestAckThatAnotherHolderCompletes(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
	m.pass(5)
	n := m.nodes[1]
	n.apply(func(s *Shard) { s.removeHolder(m.now, s.index.Find(&id), n.numberOf(2), &n.fx) })
	m.extraDelay = map[[2]int]int64{{0, 1}: 2}
	require.True(t, n.ack(id))
	m.pass(50)
	require.Zero(t, m.jobCount())
}

// FASTACK of a dead job runs at any of its holders. That one answers for the job until the others know, or they would run commands for it.
func TestFastAckOfDeadJobIsRemembered(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "b", 3, 3, 300))
	m.pass(5)
	require.True(t, n.bury(id))
	m.pass(5)
	n.apply(func(s *Shard) {
		require.True(t, s.FastAck(m.now, &id, &n.fx))
		r, _, err := s.Run(m.now, &wire.Order{Command: wire.Command{Op: wire.OpLook}}, &wire.Target{ID: id}, nil, &n.fx)
		require.NoError(t, err)
		require.Equal(t, wire.Receipt{Role: wire.Owner}, r)
	})
	m.pass(5)
	require.Zero(t, m.jobCount())
}
