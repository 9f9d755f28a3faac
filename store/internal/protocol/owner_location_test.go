package protocol_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job moves from node 2 to node 1 and back. While it is on its way back, node 0 asks node 1 where it is, and hears
// that node 2 has it. Node 0 accepts that, although it already knew an older announcement of node 2 itself.
func TestMoveThereAndBack(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[2].Add(m.Spec("q", "b", 3, 3, 2))
	m.Pass(100)
	m.AskLocation(id, 0, 2)
	m.MoveJob("q", 2, 1)
	m.Pass(600)
	m.ExtraDelay = map[[2]int]unit.Millis{{1, 2}: 200}
	m.MoveJob("q", 1, 2)
	back := m.Now
	m.AskLocation(id, 0, 1)
	m.Pass(2)
	require.Equal(t, []string{"active", "active", "active"}, m.States(id))
	c := m.CopiesAt(id, 0)
	who, _ := storetest.MeshIndex{Mesh: m, Self: 0}.Number(m.Nodes[2].ID)
	require.Equal(t, who, c.Owner())
	require.Greater(t, c.Until(), back+1700)
	m.AskLocation(id, 0, 2) // node 2 does not know yet that it gets the job back
	m.Pass(2)
	require.Equal(t, who, c.Owner())
	m.Pass(300)
	require.Equal(t, []string{"active", "active", "queued"}, m.States(id))
}

// A node says that it has a job, and then gives it away. This message reaches another node late, when that one has the
// job already. It keeps the job, also if the first node would win a draw.
func TestStaleAnnouncementOfGiverIsIgnored(t *testing.T) {
	t.Parallel()
	for giver := range 3 {
		for _, nacked := range []bool{false, true} {
			between := (giver + 1) % 3
			taker := (giver + 2) % 3
			m := storetest.NewMesh(t, 3)
			n := m.Nodes[giver]
			id, _ := n.Add(m.Spec("q", "b", 3, 3, 2))
			m.Pass(100)
			m.ExtraDelay = map[[2]int]unit.Millis{{giver, taker}: 200}
			if nacked {
				require.Equal(t, []string{"b"}, n.Fetch("q", 1))
				n.Apply(func(s *protocol.Shard) { require.True(t, s.Nack(m.Now, &id, nil, &n.Fx)) })
			} else {
				m.AskLocation(id, between, giver)
			}
			m.MoveJob("q", giver, between)
			m.Pass(2)
			m.MoveJob("q", between, taker)
			m.Pass(500)
			require.Equal(t, "queued", m.States(id)[taker])
			require.Equal(t, 1, m.CountInState(id, "queued"))
			require.Equal(t, []string{"b"}, m.Nodes[taker].Fetch("q", 1))
			m.Pass(1500)
			require.Zero(t, m.CountInState(id, "queued"), "its consumer has it for two seconds")
		}
	}
}

// Two nodes have the same job in their queues, and the holders know different ones of them. Sometimes holders ask all
// others. So in the end the job is in one queue.
func TestJobInTwoQueuesLeavesOne(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 10))
	m.Pass(100)
	holder := 1
	taker := 2
	if m.States(id)[2] != "" {
		holder = 2
		taker = 1
	}
	m.MoveJob("q", 0, taker)
	m.Pass(1000)
	n := m.Nodes[holder]
	n.Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &n.Fx)) })
	for end := m.Now + 600_000; m.Now < end && m.CountInState(id, "queued") != 1; {
		m.Pass(1000)
	}
	require.Equal(t, 1, m.CountInState(id, "queued"), m.States(id))
}

// forgetLocations takes a job out of all queues. No holder knows where it is, and each will queue it after a second.
func forgetLocations(m *storetest.Mesh, id jobid.ID) {
	for _, n := range m.Nodes {
		n.Apply(func(s *protocol.Shard) {
			h := s.Table.Handle(&id)
			j := s.Table.Slot(h)
			c := s.Table.Copies(h)
			if j.State() == jobstate.Queued {
				s.Queues.Dequeue(m.Now, &id, &n.Fx)
			}
			s.Table.StopTimer(s.Table.Slot(h))
			c.OnSetAside()
			j.Retime(m.Now + 1000)
			s.Table.StartTimer(h, s.Table.Slot(h))
		})
	}
}

// If two holders ask each other at the same time, only one of them queues the job.
func TestTwoHoldersAskAtOnce(t *testing.T) {
	t.Parallel()
	for range 20 {
		m := storetest.NewMesh(t, 2)
		m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 30, {1, 0}: 30}
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 2))
		m.Pass(200)
		forgetLocations(m, id)
		for range 2000 {
			m.Pass(1)
			require.LessOrEqual(t, m.CountInState(id, "queued"), 1)
		}
		require.Equal(t, 1, m.CountInState(id, "queued"))
	}
}

// The node of a job is lost. Holders whose queue is paused ask again and again, because they cannot queue the job. That
// does not keep another holder from queueing it.
func TestPausedHoldersDoNotBlockOthers(t *testing.T) {
	t.Parallel()
	for open := 1; open < 5; open++ {
		m := storetest.NewMesh(t, 5)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 5, 5, 1))
		m.Pass(100)
		require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
		m.Pass(200)
		m.Fail(0)
		n := m.Nodes[open]
		for range 70 { // each of them asks every 60 ms
			m.Pass(60)
			for i := 1; i < 5; i++ {
				if i != open {
					num, _ := storetest.MeshIndex{Mesh: m, Self: open}.Number(m.Nodes[i].ID)
					n.Apply(func(s *protocol.Shard) { _ = s.Receive(m.Now, num, wire.Wrap(&wire.WillQueue{ID: id}), &n.Fx) })
					m.Nodes[i].Apply(func(s *protocol.Shard) { _ = s.SetPause(m.Now, []byte("q"), model.PauseIn, false, &m.Nodes[i].Fx) })
				}
			}
		}
		require.Equal(t, "queued", m.States(id)[open])
	}
}

// If two holders ask each other at the same time, one of them defers. It waits until the message of the other one can
// have arrived.
func TestDefersLongEnough(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 2))
	m.Pass(200)
	first := 0
	second := 1
	if !model.GreaterFor(m.Nodes[0].ID, m.Nodes[1].ID, &id) {
		first = 1
		second = 0
	}
	forgetLocations(m, id)
	m.Pass(700)
	m.ExtraDelay = map[[2]int]unit.Millis{{first, second}: 20}
	for range 1000 {
		m.Pass(1)
		require.LessOrEqual(t, m.CountInState(id, "queued"), 1)
	}
}

// The node that has some jobs is lost, and what it has said about them is still valid. The holders ask each other, and
// one waits for the other.
func TestHoldersOfLostNodeAskEachOther(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 5)
	m.ExtraDelay = map[[2]int]unit.Millis{}
	for from := range m.Nodes {
		for to := range m.Nodes {
			m.ExtraDelay[[2]int{from, to}] = 20
		}
	}
	var ids []jobid.ID
	for i := range 60 {
		id, _ := m.Nodes[0].Add(m.Spec(fmt.Sprint("q", i), "b", 4, 4, 5))
		ids = append(ids, id)
	}
	m.Pass(7000) // all have heard that node 0 has the jobs
	m.Partition([]int{0}, []int{1, 2, 3, 4})
	for range 1600 {
		m.Pass(5)
		for _, id := range ids {
			require.LessOrEqual(t, m.CountInState(id, "queued"), 2, "at node 0 and at one other: %v", m.States(id))
		}
	}
	for _, id := range ids {
		require.Equal(t, 2, m.CountInState(id, "queued"))
	}
}

// Two holders do not know where a job is, and ask at the same time. The first asks only the second one, and defers to
// it. But a third node answers only the second. So the first must ask all holders before it queues the job.
func TestDeferringHolderStillAsksAll(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	var ids []jobid.ID
	var takers []int
	for i := range 100 {
		queue := fmt.Sprint("q", i)
		id, _ := m.Nodes[0].Add(m.Spec(queue, "b", 3, 3, 5))
		m.Pass(20)
		var holders []int
		to := 0
		for n, st := range m.States(id) {
			switch {
			case n > 0 && st == "active":
				holders = append(holders, n)
			case n > 0:
				to = n
			}
		}
		if i%2 == 0 {
			slices.Reverse(holders)
		}
		first := holders[0]
		second := holders[1]
		knows := func(node, of int) {
			c := m.CopiesAt(id, node)
			owner, _ := m.Nodes[node].S.Table.Limits().Nodes.Number(m.Nodes[of].ID)
			presumeOwner(c, owner)
			c.OnSetAside()
		}
		knows(first, second)
		knows(second, to)
		ids = append(ids, id)
		takers = append(takers, to)
	}
	for i := range ids {
		m.MoveJob(fmt.Sprint("q", i), 0, takers[i])
	}
	for range 800 {
		m.Pass(10)
		for _, id := range ids {
			require.Equal(t, 1, m.CountInState(id, "queued"), "%v", m.States(id))
		}
	}
}

// Two holders do not know each other. A third one introduces them when it is asked, so that only one queues the job.
func TestQuestionOfAnUnknownHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 5))
	m.Pass(50)
	number := func(at, of int) nodeset.Node {
		n, _ := (storetest.MeshIndex{Mesh: m, Self: at}).Number(m.Nodes[of].ID)
		return n
	}
	for at, of := range []int{2, 2, 1} {
		n := m.Nodes[at]
		n.Apply(func(s *protocol.Shard) { protocol.RemoveHolder(s, m.Now, s.Table.Handle(&id), number(at, of), &n.Fx) })
	}
	asked := m.Nodes[0]
	asked.Apply(func(s *protocol.Shard) {
		require.NoError(t, s.Receive(m.Now, number(0, 2), wire.Wrap(&wire.WillQueue{ID: id}), &asked.Fx))
	})
	m.Pass(50)
	for _, n := range m.Nodes {
		j, _ := n.S.Queues.Get(&id)
		require.Equal(t, 3, j.Holders.Len(), "node %d", n.Num)
	}
}

// Two holders wait for a third one that is about to queue a job. It never does. Only one of the two does instead.
func TestHoldersThatWaitedTakeTurns(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 4, 4, 5))
	m.Pass(5)
	holders := []int{1, 2, 3}
	winner := slices.MaxFunc(holders, func(a, b int) int {
		if model.GreaterFor(m.Nodes[a].ID, m.Nodes[b].ID, &id) {
			return 1
		}
		return -1
	})
	m.Fail(0, winner)
	for _, i := range slices.DeleteFunc(holders, func(i int) bool { return i == winner }) {
		s := m.Nodes[i].S
		h := s.Table.Handle(&id)
		s.Queues.Reschedule(h, func() {
			setAsked(s.Table.Copies(h), ownership.AskedAll)
			s.Table.Slot(h).Retime(m.Now + ownership.AskAllBefore)
		})
		m.AskLocation(id, winner, i)
		m.Nodes[i].Block("q")
	}
	m.Pass(ownership.YieldMax + 100)
	delivered := 0
	for _, n := range m.Nodes {
		if n.S.Table.Slot(n.S.Table.Handle(&id)).WasDelivered() {
			delivered++
		}
	}
	require.Equal(t, 1, delivered)
}

// A client has ended a back-off while its node was down. That node announces it after its start, which must not delay a later takeover.
func TestHolderIgnoresALeaseThatAClientHasEnded(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := m.AddWithMaxTries(0, 5, 50)
	old := m.Nodes[0]
	owner := m.Nodes[1]
	require.Len(t, old.Fetch("q", 1), 1)
	require.True(t, old.Nack(id, nil))
	m.Pass(100)
	log := storetest.LogSnapshot(old)
	m.Kill(0)
	owner.Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &owner.Fx)) })
	m.Pass(100)
	storetest.RestartFromLog(old, model.Trust{Complete: true, Peers: true}, log...)
	m.Connect(0)
	old.Apply(func(s *protocol.Shard) {
		protocol.Announce(s, m.Now, s.Table.Others(s.Table.Handle(&id)), s.Table.Handle(&id), &old.Fx)
	})
	m.Pass(100)
	m.Kill(0, 1)
	m.Pass(3000)
	require.Equal(t, "queued", m.States(id)[2])
}

// backingOff returns a job that backs off for ten seconds at node 0.
func backingOff(t *testing.T) (*storetest.Mesh, jobid.ID) {
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "a", 3, 3, 1000))
	m.Pass(10)
	require.Len(t, m.Nodes[0].Fetch("q", 1), 1)
	require.True(t, m.Nodes[0].Nack(id, &protocol.Refusal{Delay: 10}))
	m.Pass(10)
	return m, id
}

// The owner has lost the number of a NACK in a restart. Its next announcements must not seem older than that NACK.
func TestHoldersRemindTheOwnerOfItsNumber(t *testing.T) {
	t.Parallel()
	m, id := backingOff(t)
	owner := m.Nodes[0]
	setNumber(m.CopiesAt(id, 0), 0)
	owner.Apply(func(s *protocol.Shard) {
		protocol.Announce(s, m.Now, s.Table.View().Known, s.Table.Handle(&id), &owner.Fx)
	})
	m.Pass(10)
	require.Equal(t, m.CopiesAt(id, 1).Number(), m.CopiesAt(id, 0).Number())
}

// A node returns with a lease that a client has ended long ago, just when the back-off after it ends.
func TestOldLeaseDoesNotProlongABackOff(t *testing.T) {
	t.Parallel()
	m, id := backingOff(t)
	owner := m.Nodes[0]
	m.Pass(9900)
	old := &wire.Leased{ID: id, Node: owner.NumberOf(1), Left: 900_000}
	owner.Apply(func(s *protocol.Shard) { require.NoError(t, s.Receive(m.Now, old.Node, wire.Wrap(old), &owner.Fx)) })
	m.Pass(200)
	require.Equal(t, "queued", m.States(id)[0])
}

// A consumer's lease has run out at another node, and nobody has got the job since. If its first WORKING counts, so does the next.
func TestLateConsumerKeepsWorking(t *testing.T) {
	t.Parallel()
	m, id := backingOff(t)
	owner := m.Nodes[0]
	m.Pass(10_100)
	for range 2 {
		owner.Apply(func(s *protocol.Shard) {
			r, _, err := s.Run(m.Now, &wire.Request{Op: wire.OpWorking}, &wire.Target{ID: id, Lapsed: true}, nil, &owner.Fx)
			require.NoError(t, err)
			require.EqualValues(t, 1000, r.Value)
		})
	}
}

// A restarted owner takes its own job over. The holders know higher numbers, and must still take the job when it moves on.
func TestOwnerThatTakesOverCountsOnFromItsOldNumber(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	owner := m.Nodes[0]
	id, _ := owner.Add(m.Spec("q", "x", 3, 3, 9000))
	m.Pass(10)
	for range 6 { // each answer has a higher number
		m.AskLocation(id, 2, 0)
		m.Pass(10)
	}
	known := m.CopiesAt(id, 2).Number()
	require.Greater(t, known, uint32(4))
	setNumber(m.CopiesAt(id, 0), 0)
	holder := m.Nodes[2]
	holder.Apply(func(s *protocol.Shard) {
		require.NoError(t, s.Receive(m.Now, holder.NumberOf(0), wire.Wrap(&wire.WillQueue{ID: id, Takeover: true}), &holder.Fx))
	})
	m.Pass(10)
	require.Equal(t, known, m.CopiesAt(id, 0).Number())
}
