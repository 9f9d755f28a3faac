package store

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// While a consumer has a job, no other holder queues it. When the lease ends, the job is queued at one node only.
func TestLeaseIsRespected(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(25_000) // the job waits in its queue, and the other holders do not queue it
	require.Equal(t, 1, m.countInState(id, "queued"))
	require.Equal(t, 2, m.countInState(id, "active"))
	m.pass(4000)
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	m.pass(9900)
	require.Equal(t, 3, m.countInState(id, "active"), m.states(id))
	m.pass(200)
	require.Equal(t, 1, m.countInState(id, "queued"))
	require.Equal(t, "queued", m.states(id)[0], "by the node that delivered it")
	m.pass(30_000)
	require.Equal(t, 1, m.countInState(id, "queued"))
}

func TestJobIsQueuedAfterItsNodeDies(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(10)
	m.nodes[0].fetch("q", 1)
	m.pass(200)
	m.kill(0)
	m.pass(9800)
	require.Zero(t, m.countInState(id, "queued"), "the consumer has it")
	m.pass(1500)
	require.Equal(t, 1, m.countInState(id, "queued"), m.states(id))
	for _, n := range m.nodes[1:] {
		if j, ok := n.s.Get(&id); ok && j.State == Queued {
			require.EqualValues(t, 1, j.Redeliveries)
		}
	}
}

// Holders tell each other what they have heard about a lease. If the node of the lease is lost, the lease still ends.
func TestForwardedLeaseEnds(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	id, _ := m.nodes[0].add(m.spec("q", "b", 4, 4, 20))
	m.pass(5)
	m.nodes[0].fetch("q", 1)
	m.pass(19_800) // the other holders have asked, and know of the lease
	m.nodes[0].alive = false
	m.pass(25_000)
	require.Equal(t, 1, m.countInState(id, "queued"), m.states(id))
}

// If a holder cannot hear the node that delivered the job, another holder tells it about the lease.
func TestLeaseIsForwarded(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(6000)
	m.nodes[0].fetch("q", 1) // the lease ends after 16 s
	m.pass(1000)
	m.nodes[0].apply(func(s *Shard) { // node 1 hears of the lease
		s.sendLeased(m.now, s.index.Find(&id), nodeset.Of(1), false, &m.nodes[0].fx)
	})
	m.partition([]int{0}, []int{2})
	m.pass(7500)
	require.Zero(t, m.countInState(id, "queued"), m.states(id))
}

// If the queue is paused at the node whose lease ends, that node cannot queue the job. The other holders wait no longer
// than their own RETRY.
func TestPauseDoesNotExtendLease(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(5)
	m.nodes[0].fetch("q", 1)
	m.nodes[0].apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), PauseIn, false, &m.nodes[0].fx)) })
	m.pass(9000)
	require.Zero(t, m.countInState(id, "queued"))
	m.pass(3000) // the lease has ended; node 0 cannot queue the job, the others can
	require.Equal(t, 1, m.countInState(id, "queued"), m.states(id))
}

// If a node has lost a lease in a restart, it does not answer that a consumer has the job. So another holder queues it.
func TestLeaseLostInRestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(5)
	m.nodes[0].fetch("q", 1)
	m.nodes[0].start()
	m.updateViews()
	m.pass(11_500)
	require.Equal(t, 1, m.countInState(id, "queued"), m.states(id))
}

// A node that had a job in its queue is lost. The others still tell each other that the job is queued there, but only
// for one RETRY.
func TestQueuedIsForwardedForOneRetry(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	id, _ := m.nodes[0].add(m.spec("q", "b", 5, 5, 10))
	m.pass(10_200) // the other holders have just asked
	m.nodes[0].alive = false
	m.pass(12_000)
	require.Equal(t, 1, m.countInState(id, "queued"), m.states(id))
}

func TestWorkingAndNack(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 4))
	m.pass(5)
	for range 8 { // meanwhile no node queues the job
		m.nodes[1].apply(func(s *Shard) {
			_, err := s.WorkingOn(m.now, &id, 0, &m.nodes[1].fx)
			require.NoError(t, err)
		})
		m.pass(1000)
		require.Zero(t, m.countInState(id, "queued"), m.states(id))
	}
	m.nodes[2].apply(func(s *Shard) { require.True(t, s.Nack(m.now, &id, nil, &m.nodes[2].fx)) })
	m.pass(10)
	require.Equal(t, []string{"active", "active", "queued"}, m.states(id))
	for _, n := range m.nodes {
		j, _ := n.s.Get(&id)
		require.EqualValues(t, 1, j.Nacks)
	}
}

// A client says WORKING at a holder that did not deliver the job. The delivering node hears of that before the lease
// ends: at the latest when it asks the others.
func TestWorkingAtAnotherNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 10))
	m.pass(100)
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	m.pass(9000)
	n := m.nodes[1]
	n.apply(func(s *Shard) { _, _ = s.WorkingOn(m.now, &id, 0, &n.fx) })
	m.requireNotQueued(id, 9900)
}

// A NACK at one node ends the lease at another one. But if the job is delivered again before a node hears of the NACK,
// the new lease stays.
func TestStaleNackIsIgnored(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 2))
	m.pass(100)
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	m.nack(id, 1)
	m.pass(5)
	require.Equal(t, []string{"active", "queued", "active"}, m.states(id))

	require.Len(t, m.nodes[1].fetch("q", 1), 1)
	m.extraDelay = map[[2]int]int64{{1, 2}: 200}
	m.nack(id, 1)
	m.moveJob("q", 1, 0)
	m.pass(2)
	m.moveJob("q", 0, 2)
	m.pass(180)
	require.Len(t, m.nodes[2].fetch("q", 1), 1)
	m.requireNotQueued(id, 1950)
}

// A message about a lease arrives after the lease has ended and the job has moved on. It does not take the job out of
// the queue where it is now.
func TestStaleLeaseIsIgnored(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 2))
	m.pass(100)
	n := m.nodes[0]
	n.fetch("q", 1)
	m.extraDelay = map[[2]int]int64{{0, 1}: 200}
	n.apply(func(s *Shard) { _, _ = s.WorkingOn(m.now, &id, 0, &n.fx) })
	m.extraDelay = nil
	n.apply(func(s *Shard) { require.True(t, s.Nack(m.now, &id, nil, &n.fx)) })
	m.moveJob("q", 0, 2)
	m.pass(2)
	m.moveJob("q", 2, 1)
	m.pass(500)
	require.Equal(t, []string{"active", "queued", "active"}, m.states(id))
}

// A node hands a job over to one whose consumer has that job. The job is not queued.
func TestEnqueueRespectsLease(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[1]
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 10))
	m.pass(5)
	n.apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &n.fx)) })
	require.Equal(t, []string{"b"}, n.fetch("q", 1))
	n.apply(func(s *Shard) { _ = s.Receive(m.now, 1, wire.Wrap(&wire.Enqueue{ID: id}), &n.fx) })
	require.Empty(t, n.fetch("q", 1))
}

// With the token of the latest delivery, a consumer keeps its job beyond half of the TTL, at each holder.
func TestWorkingWithATokenIsNeverTooLate(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	sp := m.spec("q", "long", 2, 1, 1000)
	sp.TTL = 100
	id, _ := m.nodes[0].add(sp)
	m.pass(60_000)
	working := func(n *meshNode, token int64) (err error) {
		n.apply(func(s *Shard) { _, err = s.WorkingOn(m.now, &id, token, &n.fx) })
		return err
	}
	require.ErrorIs(t, working(m.nodes[0], m.now), ErrTooLate, "no delivery has this token")
	token := m.nodes[0].takeAs("q", Taking{Token: true}).Token
	m.pass(39_000)
	for _, n := range m.nodes {
		require.NoError(t, working(n, token))
		require.ErrorIs(t, working(n, 0), ErrTooLate)
	}
	m.pass(2000)
	require.ErrorIs(t, working(m.nodes[0], token), ErrNoJob)
}

// takeAs delivers the next job of a queue.
func (n *meshNode) takeAs(queue string, how Taking) (job Job) {
	n.apply(func(s *Shard) {
		got, err := s.Fetch(n.mesh.now, []byte(queue), how, 1, &n.fx, func(j *Job) bool {
			job = *j
			return true
		})
		require.NoError(n.t, err)
		require.Equal(n.t, 1, got)
	})
	return job
}

// Only a delivery that has failed is a try, and the other holders know of it.
func TestTriesCountFailedDeliveries(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "job", 3, 1, 10))
	tries := func() (*meshNode, uint16) {
		i := slices.IndexFunc(m.nodes, func(n *meshNode) bool { return n.alive && n.s.Len([]byte("q")) > 0 })
		require.GreaterOrEqual(t, i, 0)
		return m.nodes[i], m.nodes[i].takeAs("q", Taking{Token: true, Tries: true}).Attributes.Tries
	}
	m.pass(100)
	m.fail(0)
	m.pass(15_000)
	n, failed := tries()
	require.Zero(t, failed, "the takeover is no try")
	for want, end := range []func(s *Shard){
		func(s *Shard) { s.Nack(m.now, &id, &Refusal{Delay: -1, Free: true}, &n.fx) },
		func(s *Shard) { s.Nack(m.now, &id, nil, &n.fx) },
		func(*Shard) {}, // the lease runs out
	} {
		n.apply(end)
		m.pass(15_000)
		n, failed = tries()
		require.EqualValues(t, want, failed)
	}
	m.pass(15_000)
	m.fail(slices.Index(m.nodes, n))
	m.pass(15_000)
	_, failed = tries()
	require.EqualValues(t, 3, failed)
}

// The numbers of deliveries repeat: after 16 deliveries, and with a new copy of the job. A consumer whose lease is intact
// is not taken for the earlier one with the same number, whose lease ran out.
func TestDeliveryWithTheNumberOfAnExpiredOne(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	id, _ := a.add(m.spec("q", "x", 2, 1, 2))
	deliver := func() uint8 {
		require.Len(t, a.fetch("q", 1), 1)
		return a.get(id).DeliverySeq
	}
	workingElsewhere := func() {
		b.apply(func(s *Shard) {
			_, err := s.WorkingOn(m.now, &id, 0, &b.fx)
			require.NoError(t, err)
		})
		m.pass(10)
	}
	first := deliver()
	m.pass(2500)
	for range seqMask {
		deliver()
		require.True(t, a.s.Superseded(&id, first))
		a.apply(func(s *Shard) { require.True(t, s.Nack(m.now, &id, nil, &a.fx)) })
		m.pass(10)
	}
	require.Equal(t, first, deliver())
	workingElsewhere()
	require.False(t, a.s.Superseded(&id, first))
	require.False(t, a.s.deliveredAgain(a.s.index.Find(&id), true))
}

// takeOnlySlot makes the first node deliver one of two jobs of a queue with ACTIVE 1. It returns that node and that job.
func (m *mesh) takeOnlySlot() (*meshNode, jobid.ID) {
	leader := m.nodes[0]
	leader.setRules(&Rules{Active: 1})
	sp := m.spec("q", "first", 2, 2, 10)
	sp.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 5}
	id, _ := leader.add(sp)
	leader.add(m.spec("q", "second", 2, 2, 10))
	m.pass(10)
	require.Equal(m.t, []string{"first"}, leader.fetch("q", 1))
	return leader, id
}

// A holder that was frozen still believes that the job backs off there, and says so when it is asked at the end of the lease.
func TestOldBackOffFreesNoSlot(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	leader, id := m.takeOnlySlot()
	m.pass(9900)
	other := leader.numberOf(1)
	leader.apply(func(s *Shard) {
		at := wire.Location{ID: id, Node: other, Number: s.slots.copies(s.index.Find(&id)).number + 1, Left: 1000}
		s.onLeased(m.now, other, &wire.Leased{Location: at, BackingOff: true}, &leader.fx)
	})
	require.Empty(t, leader.fetch("q", 1))
}

// The leader of the other side of a partition has delivered the job too, and its workers have given it back. Its numbers are
// far ahead then, but they are not about the lease here.
func TestAnotherLeadersNackFreesNoSlot(t *testing.T) {
	t.Parallel()
	for _, backsOff := range []bool{true, false} {
		m := newMesh(t, 2)
		m.lead(0)
		leader, id := m.takeOnlySlot()
		other := leader.numberOf(1)
		leader.apply(func(s *Shard) {
			at := wire.Location{ID: id, Node: other, Number: s.slots.copies(s.index.Find(&id)).number + 2*clientWeight, Left: 1000}
			if at.Counts.Nacks = 2; backsOff {
				s.onLeased(m.now, other, &wire.Leased{Location: at, BackingOff: true}, &leader.fx)
			} else {
				s.onQueued(m.now, other, &wire.Queued{Location: at}, &leader.fx)
			}
		})
		require.Empty(t, leader.fetch("q", 1), "backs off: %t", backsOff)
	}
}

// The leader counts the leases of its predecessor by its copies. So if there is a copy too many, another node drops one.
func TestSurplusCopyFreesNoSlot(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.lead(0)
	for _, n := range m.nodes {
		n.setRules(&Rules{Active: 1})
	}
	id, _ := m.nodes[0].add(m.spec("q", "first", 3, 3, 300))
	m.pass(10)
	require.Equal(t, []string{"first"}, m.nodes[0].fetch("q", 1))
	m.run(1000)
	m.lead(1)
	m.nodes[1].add(m.spec("q", "second", 3, 3, 300))
	m.run(1000)
	for _, n := range m.nodes {
		n.s.slots.get(n.s.index.Find(&id)).repl = 2
	}
	n := m.nodes[2]
	n.apply(func(s *Shard) {
		s.send(nodeset.Of(n.numberOf(1)), &wire.Surplus{ID: id, Holders: nodeset.Of(nodeset.Self, n.numberOf(0))}, &n.fx)
	})
	m.run(1000)
	require.Empty(t, m.nodes[1].fetch("q", 1))
	m.requireCopies([]jobid.ID{id}, 2)
}

// A holder without news of the owner has let the job back off too. Its announcement is late, and must not end the next lease.
func TestLateBackOffLeavesTheNextLease(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "b", 2, 2, 10))
	m.pass(5)
	n.fetch("q", 1)
	m.pass(10_500)
	require.Len(t, n.fetch("q", 1), 1)
	m.pass(200)
	late := &wire.Leased{ByClient: true, BackingOff: true}
	late.Location = wire.Location{ID: id, Node: 1, Number: 3, Left: 1000, Counts: wire.Counts{Redeliveries: 1}}
	n.apply(func(s *Shard) { require.NoError(t, s.Receive(m.now, 1, wire.Wrap(late), &n.fx)) })
	m.kill(1)
	m.pass(9700)
	require.Equal(t, "active", m.states(id)[0])
}

// The owner is silent, so another holder runs a NACK. If the command reaches the owner after all, it must not end the next lease.
func TestLateCommandAfterItHasRunElsewhere(t *testing.T) {
	t.Parallel()
	for _, delay := range []int64{0, 1} {
		m := newMesh(t, 2)
		owner, other := m.nodes[0], m.nodes[1]
		id, _ := owner.add(m.spec("q", "x", 2, 1, 300))
		require.Len(t, owner.fetch("q", 1), 1)
		first := wire.Target{ID: id, Seq: owner.get(id).DeliverySeq, HasSeq: true}
		nack := func(n *meshNode, target wire.Target) (r wire.Receipt) {
			order := &wire.Order{Command: wire.Command{Op: wire.OpNack, Delay: delay}, TakeOver: n == other}
			n.apply(func(s *Shard) { r, _, _ = s.Run(m.now, order, &target, nil, &n.fx) })
			return r
		}
		m.pass(200)
		require.EqualValues(t, 1, nack(other, wire.Target{ID: id}).Value)
		m.pass(1500)
		require.Empty(t, owner.fetch("q", 1))
		m.pass(10)
		require.Len(t, owner.fetch("q", 1), 1)
		require.Zero(t, nack(owner, first).Value, "DELAY %d", delay)
	}
}

func TestWorkingAfterAllClocksWereSetForward(t *testing.T) {
	t.Parallel()
	const hour = 3_600_000
	m := newMesh(t, 2)
	n, spec := m.nodes[0], m.spec("q", "x", 2, 2, 5)
	spec.TTL = 86_400
	id, _ := n.add(spec)
	m.pass(200)
	records := logSnapshot(n)
	m.now += 100 * hour
	restartFromLog(n, Trust{Complete: true, Peers: true, Shift: 100 * hour}, records...)
	_, err := n.s.WorkingOn(m.now+11*hour, &id, 0, &n.fx)
	require.NoError(t, err)
	_, err = n.s.WorkingOn(m.now+13*hour, &id, 0, &n.fx)
	require.ErrorIs(t, err, ErrTooLate)
}

// A step of the clocks never shortens the time in which WORKING is accepted. Later jobs have exactly half of their TTL.
func TestClockStepLeavesWorkingHalfOfTheTTL(t *testing.T) {
	t.Parallel()
	for _, ttl := range []int64{30, 130, 600, 100 * 86_400} {
		for _, step := range []int64{20_000, 100_000, 360_000_000} {
			m := newMesh(t, 2)
			n := m.nodes[0]
			add := func() jobid.ID {
				spec := m.spec("q", "x", 2, 2, 5)
				spec.TTL = uint32(ttl)
				spec.ID = jobid.New(spec.ID.Hash(), [2]uint64{spec.ID.Rank(), uint64(m.now)}, [4]byte{}, spec.TTL, false)
				id, _ := n.add(spec)
				return id
			}
			earlier := add()
			m.pass(200)
			records := logSnapshot(n)
			m.now += step
			restartFromLog(n, Trust{Complete: true, Peers: true, Shift: step}, records...)
			later, half := add(), m.now+ttl*500
			_, err := n.s.WorkingOn(half-1000, &earlier, 0, &n.fx)
			require.NoError(t, err, "TTL %d, step %d", ttl, step)
			_, err = n.s.WorkingOn(half+1000, &later, 0, &n.fx)
			require.ErrorIs(t, err, ErrTooLate, "TTL %d, step %d", ttl, step)
		}
	}
}
