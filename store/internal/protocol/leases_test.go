package protocol_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// While a consumer has a job, no other holder queues it. When the lease ends, the job is queued at one node only.
func TestLeaseIsRespected(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(25_000) // the job waits in its queue, and the other holders do not queue it
	require.Equal(t, 1, m.CountInState(id, "queued"))
	require.Equal(t, 2, m.CountInState(id, "active"))
	m.Pass(4000)
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	m.Pass(9900)
	require.Equal(t, 3, m.CountInState(id, "active"), m.States(id))
	m.Pass(200)
	require.Equal(t, 1, m.CountInState(id, "queued"))
	require.Equal(t, "queued", m.States(id)[0], "by the node that delivered it")
	m.Pass(30_000)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

func TestJobIsQueuedAfterItsNodeDies(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(10)
	m.Nodes[0].Fetch("q", 1)
	m.Pass(200)
	m.Kill(0)
	m.Pass(9800)
	require.Zero(t, m.CountInState(id, "queued"), "the consumer has it")
	m.Pass(1500)
	require.Equal(t, 1, m.CountInState(id, "queued"), m.States(id))
	for _, n := range m.Nodes[1:] {
		if j, ok := n.S.Queues.Get(&id); ok && j.State == model.Queued {
			require.EqualValues(t, 1, j.Redeliveries)
		}
	}
}

// Holders tell each other what they have heard about a lease. If the node of the lease is lost, the lease still ends.
func TestForwardedLeaseEnds(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 4, 4, 20))
	m.Pass(5)
	m.Nodes[0].Fetch("q", 1)
	m.Pass(19_800) // the other holders have asked, and know of the lease
	m.Nodes[0].Alive = false
	m.Pass(25_000)
	require.Equal(t, 1, m.CountInState(id, "queued"), m.States(id))
}

// If a holder cannot hear the node that delivered the job, another holder tells it about the lease.
func TestLeaseIsForwarded(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(6000)
	m.Nodes[0].Fetch("q", 1) // the lease ends after 16 s
	m.Pass(1000)
	m.Nodes[0].Apply(func(s *protocol.Shard) { // node 1 hears of the lease
		protocol.SendLeased(s, m.Now, s.Table.Handle(&id), nodeset.Of(1), false, &m.Nodes[0].Fx)
	})
	m.Partition([]int{0}, []int{2})
	m.Pass(7500)
	require.Zero(t, m.CountInState(id, "queued"), m.States(id))
}

// If the queue is paused at the node whose lease ends, that node cannot queue the job. The other holders wait no longer
// than their own RETRY.
func TestPauseDoesNotExtendLease(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(5)
	m.Nodes[0].Fetch("q", 1)
	m.Nodes[0].Apply(func(s *protocol.Shard) {
		require.NoError(t, s.SetPause(m.Now, []byte("q"), model.PauseIn, false, &m.Nodes[0].Fx))
	})
	m.Pass(9000)
	require.Zero(t, m.CountInState(id, "queued"))
	m.Pass(3000) // the lease has ended; node 0 cannot queue the job, the others can
	require.Equal(t, 1, m.CountInState(id, "queued"), m.States(id))
}

// If a node has lost a lease in a restart, it does not answer that a consumer has the job. So another holder queues it.
func TestLeaseLostInRestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(5)
	m.Nodes[0].Fetch("q", 1)
	m.Nodes[0].Start()
	m.UpdateViews()
	m.Pass(11_500)
	require.Equal(t, 1, m.CountInState(id, "queued"), m.States(id))
}

// A node that had a job in its queue is lost. The others still tell each other that the job is queued there, but only
// for one RETRY.
func TestQueuedIsForwardedForOneRetry(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 5)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 5, 5, 10))
	m.Pass(10_200) // the other holders have just asked
	m.Nodes[0].Alive = false
	m.Pass(12_000)
	require.Equal(t, 1, m.CountInState(id, "queued"), m.States(id))
}

func TestWorkingAndNack(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 4))
	m.Pass(5)
	for range 8 { // meanwhile no node queues the job
		m.Nodes[1].Apply(func(s *protocol.Shard) {
			_, err := s.WorkingOn(m.Now, &id, 0, &m.Nodes[1].Fx)
			require.NoError(t, err)
		})
		m.Pass(1000)
		require.Zero(t, m.CountInState(id, "queued"), m.States(id))
	}
	m.Nodes[2].Apply(func(s *protocol.Shard) { require.True(t, s.Nack(m.Now, &id, nil, &m.Nodes[2].Fx)) })
	m.Pass(10)
	require.Equal(t, []string{"active", "active", "queued"}, m.States(id))
	for _, n := range m.Nodes {
		j, _ := n.S.Queues.Get(&id)
		require.EqualValues(t, 1, j.Nacks)
	}
}

// A client says WORKING at a holder that did not deliver the job. The delivering node hears of that before the lease
// ends: at the latest when it asks the others.
func TestWorkingAtAnotherNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(100)
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	m.Pass(9000)
	n := m.Nodes[1]
	n.Apply(func(s *protocol.Shard) { _, _ = s.WorkingOn(m.Now, &id, 0, &n.Fx) })
	m.RequireNotQueued(id, 9900)
}

// A NACK at one node ends the lease at another one. But if the job is delivered again before a node hears of the NACK,
// the new lease stays.
func TestStaleNackIsIgnored(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 2))
	m.Pass(100)
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	m.Nack(id, 1)
	m.Pass(5)
	require.Equal(t, []string{"active", "queued", "active"}, m.States(id))

	require.Len(t, m.Nodes[1].Fetch("q", 1), 1)
	m.ExtraDelay = map[[2]int]unit.Millis{{1, 2}: 200}
	m.Nack(id, 1)
	m.MoveJob("q", 1, 0)
	m.Pass(2)
	m.MoveJob("q", 0, 2)
	m.Pass(180)
	require.Len(t, m.Nodes[2].Fetch("q", 1), 1)
	m.RequireNotQueued(id, 1950)
}

// A message about a lease arrives after the lease has ended and the job has moved on. It does not take the job out of
// the queue where it is now.
func TestStaleLeaseIsIgnored(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 2))
	m.Pass(100)
	n := m.Nodes[0]
	n.Fetch("q", 1)
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 200}
	n.Apply(func(s *protocol.Shard) { _, _ = s.WorkingOn(m.Now, &id, 0, &n.Fx) })
	m.ExtraDelay = nil
	n.Apply(func(s *protocol.Shard) { require.True(t, s.Nack(m.Now, &id, nil, &n.Fx)) })
	m.MoveJob("q", 0, 2)
	m.Pass(2)
	m.MoveJob("q", 2, 1)
	m.Pass(500)
	require.Equal(t, []string{"active", "queued", "active"}, m.States(id))
}

// A node hands a job over to one whose consumer has that job. The job is not queued.
func TestEnqueueRespectsLease(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[1]
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 10))
	m.Pass(5)
	n.Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &n.Fx)) })
	require.Equal(t, []string{"b"}, n.Fetch("q", 1))
	n.Apply(func(s *protocol.Shard) { _ = s.Receive(m.Now, 1, wire.Wrap(&wire.Enqueue{ID: id}), &n.Fx) })
	require.Empty(t, n.Fetch("q", 1))
}

// With the token of the latest delivery, a consumer keeps its job beyond half of the TTL, at each holder.
func TestWorkingWithATokenIsNeverTooLate(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	sp := m.Spec("q", "long", 2, 1, 1000)
	sp.TTL = 100
	id, _ := m.Nodes[0].Add(sp)
	m.Pass(60_000)
	working := func(n *storetest.Node, token int64) (err error) {
		n.Apply(func(s *protocol.Shard) { _, err = s.WorkingOn(m.Now, &id, token, &n.Fx) })
		return err
	}
	require.ErrorIs(t, working(m.Nodes[0], int64(m.Now)), model.ErrTooLate, "no delivery has this token")
	token := m.Nodes[0].TakeAs("q", model.FetchOptions{Token: true}).Token
	m.Pass(39_000)
	for _, n := range m.Nodes {
		require.NoError(t, working(n, token))
		require.ErrorIs(t, working(n, 0), model.ErrTooLate)
	}
	m.Pass(2000)
	require.ErrorIs(t, working(m.Nodes[0], token), model.ErrNoJob)
}

// Only a delivery that has failed is a try, and the other holders know of it.
func TestTriesCountFailedDeliveries(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "job", 3, 1, 10))
	tries := func() (*storetest.Node, uint16) {
		i := slices.IndexFunc(m.Nodes, func(n *storetest.Node) bool { return n.Alive && n.S.Queues.Len([]byte("q")) > 0 })
		require.GreaterOrEqual(t, i, 0)
		return m.Nodes[i], m.Nodes[i].TakeAs("q", model.FetchOptions{Token: true, Tries: true}).Attributes.Tries
	}
	m.Pass(100)
	m.Fail(0)
	m.Pass(15_000)
	n, failed := tries()
	require.Zero(t, failed, "the takeover is no try")
	for want, end := range []func(s *protocol.Shard){
		func(s *protocol.Shard) { s.Nack(m.Now, &id, &protocol.Refusal{Delay: -1, Free: true}, &n.Fx) },
		func(s *protocol.Shard) { s.Nack(m.Now, &id, nil, &n.Fx) },
		func(*protocol.Shard) {}, // the lease runs out
	} {
		n.Apply(end)
		m.Pass(15_000)
		n, failed = tries()
		require.EqualValues(t, want, failed)
	}
	m.Pass(15_000)
	m.Fail(slices.Index(m.Nodes, n))
	m.Pass(15_000)
	_, failed = tries()
	require.EqualValues(t, 3, failed)
}

// The numbers of deliveries repeat: after 16 deliveries, and with a new copy of the job. A consumer whose lease is intact
// is not taken for the earlier one with the same number, whose lease ran out.
func TestDeliveryWithTheNumberOfAnExpiredOne(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	id, _ := a.Add(m.Spec("q", "x", 2, 1, 2))
	deliver := func() uint8 {
		require.Len(t, a.Fetch("q", 1), 1)
		return a.Get(id).DeliverySeq
	}
	workingElsewhere := func() {
		b.Apply(func(s *protocol.Shard) {
			_, err := s.WorkingOn(m.Now, &id, 0, &b.Fx)
			require.NoError(t, err)
		})
		m.Pass(10)
	}
	first := deliver()
	m.Pass(2500)
	for range table.SeqMask {
		deliver()
		require.True(t, a.S.Table.Superseded(&id, first))
		a.Apply(func(s *protocol.Shard) { require.True(t, s.Nack(m.Now, &id, nil, &a.Fx)) })
		m.Pass(10)
	}
	require.Equal(t, first, deliver())
	workingElsewhere()
	require.False(t, a.S.Table.Superseded(&id, first))
	require.False(t, a.S.Table.DeliveredAgain(a.S.Table.Handle(&id), table.LapsedHere))
}

// takeOnlySlot makes the first node deliver one of two jobs of a queue with ACTIVE 1. It returns that node and that job.
func takeOnlySlot(m *storetest.Mesh) (*storetest.Node, jobid.ID) {
	leader := m.Nodes[0]
	leader.SetRules(&model.Rules{Active: 1})
	sp := m.Spec("q", "first", 2, 2, 10)
	sp.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 5}
	id, _ := leader.Add(sp)
	leader.Add(m.Spec("q", "second", 2, 2, 10))
	m.Pass(10)
	require.Equal(m.T, []string{"first"}, leader.Fetch("q", 1))
	return leader, id
}

// A holder that was frozen still believes that the job backs off there, and says so when it is asked at the end of the lease.
func TestOldBackOffFreesNoSlot(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	leader, id := takeOnlySlot(m)
	m.Pass(9900)
	other := leader.NumberOf(1)
	leader.Apply(func(s *protocol.Shard) {
		at := wire.Location{ID: id, Node: other, Number: s.Table.Copies(s.Table.Handle(&id)).Number() + 1, Left: 1000}
		protocol.OnLeased(s, m.Now, other, &wire.Leased{Location: at, BackingOff: true}, &leader.Fx)
	})
	require.Empty(t, leader.Fetch("q", 1))
}

// The leader of the other side of a partition has delivered the job too, and its workers have given it back. Its numbers are
// far ahead then, but they are not about the lease here.
func TestAnotherLeadersNackFreesNoSlot(t *testing.T) {
	t.Parallel()
	for _, backsOff := range []bool{true, false} {
		m := storetest.NewMesh(t, 2)
		m.Lead(0)
		leader, id := takeOnlySlot(m)
		other := leader.NumberOf(1)
		leader.Apply(func(s *protocol.Shard) {
			at := wire.Location{ID: id, Node: other, Number: s.Table.Copies(s.Table.Handle(&id)).Number() + 2*ownership.ClientWeight, Left: 1000}
			at.Counts.Nacks = 2
			if backsOff {
				protocol.OnLeased(s, m.Now, other, &wire.Leased{Location: at, BackingOff: true}, &leader.Fx)
			} else {
				protocol.OnQueued(s, m.Now, other, &wire.Queued{Location: at}, &leader.Fx)
			}
		})
		require.Empty(t, leader.Fetch("q", 1), "backs off: %t", backsOff)
	}
}

// A holder has taken a NACK in a partition. Its message arrives after the leader has delivered the job again.
func TestNackOfAnEarlierDeliveryFreesNoSlot(t *testing.T) {
	t.Parallel()
	for redeliveries, free := range map[uint16]int{0: 0, 1: 1} {
		m := storetest.NewMesh(t, 2)
		m.Lead(0)
		leader, id := takeOnlySlot(m)
		m.Pass(11_000)
		require.Len(t, leader.Fetch("q", 1), 1)
		other := leader.NumberOf(1)
		leader.Apply(func(s *protocol.Shard) {
			at := wire.Location{ID: id, Node: other, Number: s.Table.Copies(s.Table.Handle(&id)).Number() + ownership.ClientWeight, Left: 1000}
			at.Counts.Nacks = 1
			at.Counts.Redeliveries = redeliveries
			protocol.OnLeased(s, m.Now, other, &wire.Leased{Location: at, BackingOff: true, ByClient: true}, &leader.Fx)
		})
		require.Len(t, leader.Fetch("q", 1), free, "the holder knows of %d redeliveries", redeliveries)
	}
}

// The leader's answer to a NACK was late, so a holder has run that NACK too. The leader hears of it from a third node while the job is
// queued, and from the holder itself after the next delivery.
func TestNackThatIsAnnouncedTwiceFreesNoSlot(t *testing.T) {
	t.Parallel()
	for _, byClient := range []bool{true, false} { // the third node forwards the announcement, or answers a question
		m := storetest.NewMesh(t, 3)
		m.Lead(0)
		leader := m.Nodes[0]
		leader.SetRules(&model.Rules{Active: 1})
		id, _ := leader.Add(m.Spec("q", "job", 3, 3, 10))
		m.Pass(10)
		require.Len(t, leader.Fetch("q", 1), 1)
		require.True(t, leader.Nack(id, &protocol.Refusal{}))
		m.Pass(10)

		number := m.CopiesAt(id, 0).Number() + ownership.ClientWeight + 1
		at := wire.Location{ID: id, Node: leader.NumberOf(1), Number: number, Left: 10_000, Counts: wire.Counts{Nacks: 2}}
		receiveFrom(leader, 2, &wire.Queued{Location: at, ByClient: byClient})
		require.Len(t, leader.Fetch("q", 1), 1)
		receiveFrom(leader, 1, &wire.Queued{Location: at, ByClient: true})
		m.Pass(10)
		require.Zero(t, m.RequireOneOwner(t, id, jobstate.Leased))
		leader.Add(m.Spec("q", "next", 3, 3, 10))
		m.Pass(10)
		require.Empty(t, leader.Fetch("q", 1))
	}
}

// The leader counts the leases of its predecessor by its copies. So if there is a copy too many, another node drops one.
func TestSurplusCopyFreesNoSlot(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Lead(0)
	for _, n := range m.Nodes {
		n.SetRules(&model.Rules{Active: 1})
	}
	id, _ := m.Nodes[0].Add(m.Spec("q", "first", 3, 3, 300))
	m.Pass(10)
	require.Equal(t, []string{"first"}, m.Nodes[0].Fetch("q", 1))
	m.Run(1000)
	m.Lead(1)
	m.Nodes[1].Add(m.Spec("q", "second", 3, 3, 300))
	m.Run(1000)
	for _, n := range m.Nodes {
		n.S.Table.SetRepl(n.S.Table.Handle(&id), 2)
	}
	n := m.Nodes[2]
	n.Apply(func(s *protocol.Shard) {
		protocol.Send(s, nodeset.Of(n.NumberOf(1)), &wire.Surplus{ID: id, Holders: nodeset.Of(nodeset.Self, n.NumberOf(0))}, &n.Fx)
	})
	m.Run(1000)
	require.Empty(t, m.Nodes[1].Fetch("q", 1))
	m.RequireCopies([]jobid.ID{id}, 2)
}

// A holder without news of the owner has let the job back off too. Its announcement is late, and must not end the next lease.
func TestLateBackOffLeavesTheNextLease(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "b", 2, 2, 10))
	m.Pass(5)
	n.Fetch("q", 1)
	m.Pass(10_500)
	require.Len(t, n.Fetch("q", 1), 1)
	m.Pass(200)
	late := &wire.Leased{ByClient: true, BackingOff: true}
	late.Location = wire.Location{ID: id, Node: 1, Number: 3, Left: 1000, Counts: wire.Counts{Redeliveries: 1}}
	n.Apply(func(s *protocol.Shard) { require.NoError(t, s.Receive(m.Now, 1, wire.Wrap(late), &n.Fx)) })
	m.Kill(1)
	m.Pass(9700)
	require.Equal(t, "active", m.States(id)[0])
}

// The owner is silent, so another holder runs a NACK. If the command reaches the owner after all, it must not end the next lease.
func TestLateCommandAfterItHasRunElsewhere(t *testing.T) {
	t.Parallel()
	for _, delay := range []int64{0, 1} {
		m := storetest.NewMesh(t, 2)
		owner := m.Nodes[0]
		other := m.Nodes[1]
		id, _ := owner.Add(m.Spec("q", "x", 2, 1, 300))
		require.Len(t, owner.Fetch("q", 1), 1)
		first := wire.Target{ID: id, Seq: owner.Get(id).DeliverySeq, HasSeq: true}
		nack := func(n *storetest.Node, target wire.Target) (r wire.Result) {
			order := &wire.Request{Op: wire.OpNack, Delay: delay, TakeOver: n == other}
			n.Apply(func(s *protocol.Shard) { r, _, _ = s.Run(m.Now, order, &target, nil, &n.Fx) })
			return r
		}
		m.Pass(200)
		require.EqualValues(t, 1, nack(other, wire.Target{ID: id}).Value)
		m.Pass(1500)
		require.Empty(t, owner.Fetch("q", 1))
		m.Pass(10)
		require.Len(t, owner.Fetch("q", 1), 1)
		require.Zero(t, nack(owner, first).Value, "DELAY %d", delay)
	}
}

func TestWorkingAfterAllClocksWereSetForward(t *testing.T) {
	t.Parallel()
	const hour = 3_600_000
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	spec := m.Spec("q", "x", 2, 2, 5)
	spec.TTL = 86_400
	id, _ := n.Add(spec)
	m.Pass(200)
	records := storetest.LogSnapshot(n)
	m.Now += 100 * hour
	storetest.RestartFromLog(n, model.Trust{Complete: true, Peers: true, Shift: 100 * hour}, records...)
	_, err := n.S.WorkingOn(m.Now+11*hour, &id, 0, &n.Fx)
	require.NoError(t, err)
	_, err = n.S.WorkingOn(m.Now+13*hour, &id, 0, &n.Fx)
	require.ErrorIs(t, err, model.ErrTooLate)
}

// A step of the clocks never shortens the time in which WORKING is accepted. Later jobs have exactly half of their TTL.
func TestClockStepLeavesWorkingHalfOfTheTTL(t *testing.T) {
	t.Parallel()
	for _, ttl := range []unit.Millis{30, 130, 600, 100 * 86_400} {
		for _, step := range []unit.Millis{20_000, 100_000, 360_000_000} {
			m := storetest.NewMesh(t, 2)
			n := m.Nodes[0]
			add := func() jobid.ID {
				spec := m.Spec("q", "x", 2, 2, 5)
				spec.TTL = uint32(ttl)
				spec.ID = jobid.New(spec.ID.Hash(), [2]uint64{spec.ID.Rank(), uint64(m.Now)}, [4]byte{}, spec.TTL, false)
				id, _ := n.Add(spec)
				return id
			}
			earlier := add()
			m.Pass(200)
			records := storetest.LogSnapshot(n)
			m.Now += step
			storetest.RestartFromLog(n, model.Trust{Complete: true, Peers: true, Shift: step}, records...)
			later := add()
			half := m.Now + ttl*500
			_, err := n.S.WorkingOn(half-1000, &earlier, 0, &n.Fx)
			require.NoError(t, err, "TTL %d, step %d", ttl, step)
			_, err = n.S.WorkingOn(half+1000, &later, 0, &n.Fx)
			require.ErrorIs(t, err, model.ErrTooLate, "TTL %d, step %d", ttl, step)
		}
	}
}
