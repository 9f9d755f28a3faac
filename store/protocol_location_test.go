package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// moveJob lets a node give the first job of a queue to another one.
func (m *mesh) moveJob(queue string, from, to int) { m.requestJob(queue, from, to) }

// requestJob lets node to ask node from for a job of a queue. A consumer needs it there. No other node is asked.
func (m *mesh) requestJob(queue string, from, to int) {
	taker := m.nodes[to].s
	q, err := taker.intern([]byte(queue))
	require.NoError(m.t, err)
	taker.makeLive(q, m.now)
	q.imports = &imports{needed: m.now, notBefore: maxTime}
	n := m.nodes[from]
	num, _ := meshIndex{m, from}.Number(m.nodes[to].id)
	n.apply(func(s *Shard) {
		require.NoError(m.t, s.Receive(m.now, num, wire.Wrap(&wire.NeedJobs{Queue: []byte(queue), Count: 1}), &n.fx))
	})
}

// askLocation lets node from ask node to where a job is.
func (m *mesh) askLocation(id jobid.ID, from, to int) {
	n := m.nodes[to]
	num, _ := meshIndex{m, to}.Number(m.nodes[from].id)
	n.apply(func(s *Shard) { _ = s.Receive(m.now, num, wire.Wrap(&wire.WillQueue{ID: id}), &n.fx) })
}

// copiesAt returns what a node knows about the other holders of a job.
func (m *mesh) copiesAt(id jobid.ID, node int) *copies {
	s := m.nodes[node].s
	return s.slots.copies(s.index.Find(&id))
}

// A job moves from node 2 to node 1 and back. While it is on its way back, node 0 asks node 1 where it is, and hears
// that node 2 has it. Node 0 accepts that, although it already knew an older announcement of node 2 itself.
func TestMoveThereAndBack(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[2].add(m.spec("q", "b", 3, 3, 2))
	m.pass(100)
	m.askLocation(id, 0, 2)
	m.moveJob("q", 2, 1)
	m.pass(600)
	m.extraDelay = map[[2]int]int64{{1, 2}: 200}
	m.moveJob("q", 1, 2)
	back := m.now
	m.askLocation(id, 0, 1)
	m.pass(2)
	require.Equal(t, []string{"active", "active", "active"}, m.states(id))
	c := m.copiesAt(id, 0)
	who, _ := meshIndex{m, 0}.Number(m.nodes[2].id)
	require.Equal(t, who, c.node)
	require.Greater(t, c.until, back+1700)
	m.askLocation(id, 0, 2) // node 2 does not know yet that it gets the job back
	m.pass(2)
	require.Equal(t, who, c.node)
	m.pass(300)
	require.Equal(t, []string{"active", "active", "queued"}, m.states(id))
}

// A node says that it has a job, and then gives it away. This message reaches another node late, when that one has the
// job already. It keeps the job, also if the first node would win a tie.
func TestStaleAnnouncementOfGiverIsIgnored(t *testing.T) {
	t.Parallel()
	for giver := range 3 {
		for _, nacked := range []bool{false, true} {
			between, taker := (giver+1)%3, (giver+2)%3
			m := newMesh(t, 3)
			n := m.nodes[giver]
			id, _ := n.add(m.spec("q", "b", 3, 3, 2))
			m.pass(100)
			m.extraDelay = map[[2]int]int64{{giver, taker}: 200}
			if nacked {
				require.Equal(t, []string{"b"}, n.fetch("q", 1))
				n.apply(func(s *Shard) { require.True(t, s.Nack(m.now, &id, nil, &n.fx)) })
			} else {
				m.askLocation(id, between, giver)
			}
			m.moveJob("q", giver, between)
			m.pass(2)
			m.moveJob("q", between, taker)
			m.pass(500)
			require.Equal(t, "queued", m.states(id)[taker])
			require.Equal(t, 1, m.countInState(id, "queued"))
			require.Equal(t, []string{"b"}, m.nodes[taker].fetch("q", 1))
			m.pass(1500)
			require.Zero(t, m.countInState(id, "queued"), "its consumer has it for two seconds")
		}
	}
}

// requireNotQueued lets time pass, and checks every millisecond that the job is in no queue.
func (m *mesh) requireNotQueued(id jobid.ID, ms int64) {
	m.t.Helper()
	for end := m.now + ms; m.now < end; {
		m.pass(1)
		require.Zero(m.t, m.countInState(id, "queued"), "%d ms before its time: %v", end-m.now, m.states(id))
	}
}

// nack gives a job back at a node, whichever node delivered it.
func (m *mesh) nack(id jobid.ID, node int) {
	n := m.nodes[node]
	n.apply(func(s *Shard) { require.True(m.t, s.Nack(m.now, &id, nil, &n.fx)) })
}

// Two nodes have the same job in their queues, and the holders know different ones of them. Sometimes holders ask all
// others. So in the end the job is in one queue.
func TestJobInTwoQueuesLeavesOne(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 10))
	m.pass(100)
	holder, taker := 1, 2
	if m.states(id)[2] != "" {
		holder, taker = 2, 1
	}
	m.moveJob("q", 0, taker)
	m.pass(1000)
	n := m.nodes[holder]
	n.apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &n.fx)) })
	for end := m.now + 600_000; m.now < end && m.countInState(id, "queued") != 1; {
		m.pass(1000)
	}
	require.Equal(t, 1, m.countInState(id, "queued"), m.states(id))
}

// forgetLocations takes a job out of all queues. No holder knows where it is, and each will queue it after a second.
func (m *mesh) forgetLocations(id jobid.ID) {
	for _, n := range m.nodes {
		n.apply(func(s *Shard) {
			h := s.index.Find(&id)
			j, c := s.slots.get(h), s.slots.copies(h)
			if j.state == stateQueued {
				s.Dequeue(m.now, &id, &n.fx)
			}
			s.wheel.stop(h)
			c.location, c.asked, j.qtime = locationUnknown, askedNobody, m.now+1000
			s.wheel.start(h)
		})
	}
}

// If two holders ask each other at the same time, only one of them queues the job.
func TestTwoHoldersAskAtOnce(t *testing.T) {
	t.Parallel()
	for range 20 {
		m := newMesh(t, 2)
		m.extraDelay = map[[2]int]int64{{0, 1}: 30, {1, 0}: 30}
		id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 2))
		m.pass(200)
		m.forgetLocations(id)
		for range 2000 {
			m.pass(1)
			require.LessOrEqual(t, m.countInState(id, "queued"), 1)
		}
		require.Equal(t, 1, m.countInState(id, "queued"))
	}
}

// The node of a job is lost. Holders whose queue is paused ask again and again, because they cannot queue the job. That
// does not keep another holder from queueing it.
func TestPausedHoldersDoNotBlockOthers(t *testing.T) {
	t.Parallel()
	for open := 1; open < 5; open++ {
		m := newMesh(t, 5)
		id, _ := m.nodes[0].add(m.spec("q", "b", 5, 5, 1))
		m.pass(100)
		require.Len(t, m.nodes[0].fetch("q", 1), 1)
		m.pass(200)
		m.fail(0)
		n := m.nodes[open]
		for range 70 { // each of them asks every 60 ms
			m.pass(60)
			for i := 1; i < 5; i++ {
				if i != open {
					num, _ := meshIndex{m, open}.Number(m.nodes[i].id)
					n.apply(func(s *Shard) { _ = s.Receive(m.now, num, wire.Wrap(&wire.WillQueue{ID: id}), &n.fx) })
					m.nodes[i].apply(func(s *Shard) { _ = s.SetPause(m.now, []byte("q"), PauseIn, false, &m.nodes[i].fx) })
				}
			}
		}
		require.Equal(t, "queued", m.states(id)[open])
	}
}

// If two holders ask each other at the same time, one of them defers. It waits until the message of the other one can
// have arrived.
func TestDefersLongEnough(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 2))
	m.pass(200)
	first, second := 0, 1
	if !greaterFor(m.nodes[0].id, m.nodes[1].id, &id) {
		first, second = 1, 0
	}
	m.forgetLocations(id)
	m.pass(700)
	m.extraDelay = map[[2]int]int64{{first, second}: 20}
	for range 1000 {
		m.pass(1)
		require.LessOrEqual(t, m.countInState(id, "queued"), 1)
	}
}

// The node that has some jobs is lost, and what it has said about them is still valid. The holders ask each other, and
// one waits for the other.
func TestHoldersOfLostNodeAskEachOther(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	m.extraDelay = map[[2]int]int64{}
	for from := range m.nodes {
		for to := range m.nodes {
			m.extraDelay[[2]int{from, to}] = 20
		}
	}
	var ids []jobid.ID
	for i := range 60 {
		id, _ := m.nodes[0].add(m.spec(fmt.Sprint("q", i), "b", 4, 4, 5))
		ids = append(ids, id)
	}
	m.pass(7000) // all have heard that node 0 has the jobs
	m.partition([]int{0}, []int{1, 2, 3, 4})
	for range 1600 {
		m.pass(5)
		for _, id := range ids {
			require.LessOrEqual(t, m.countInState(id, "queued"), 2, "at node 0 and at one other: %v", m.states(id))
		}
	}
	for _, id := range ids {
		require.Equal(t, 2, m.countInState(id, "queued"))
	}
}

// Two holders do not know where a job is, and ask at the same time. The first asks only the second one, and defers to
// it. But a third node answers only the second. So the first must ask all holders before it queues the job.
func TestDeferringHolderStillAsksAll(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	var ids []jobid.ID
	var takers []int
	for i := range 100 {
		queue := fmt.Sprint("q", i)
		id, _ := m.nodes[0].add(m.spec(queue, "b", 3, 3, 5))
		m.pass(20)
		var holders []int
		to := 0
		for n, st := range m.states(id) {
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
		first, second := holders[0], holders[1]
		knows := func(node, of int) {
			c := m.copiesAt(id, node)
			c.node, _ = m.nodes[node].s.limits.Nodes.Number(m.nodes[of].id)
			c.location = locationUnknown
		}
		knows(first, second)
		knows(second, to)
		ids, takers = append(ids, id), append(takers, to)
	}
	for i := range ids {
		m.moveJob(fmt.Sprint("q", i), 0, takers[i])
	}
	for range 800 {
		m.pass(10)
		for _, id := range ids {
			require.Equal(t, 1, m.countInState(id, "queued"), "%v", m.states(id))
		}
	}
}

// Two holders do not know each other. A third one introduces them when it is asked, so that only one queues the job.
func TestQuestionOfAnUnknownHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 5))
	m.pass(50)
	number := func(at, of int) uint16 {
		n, _ := (meshIndex{m, at}).Number(m.nodes[of].id)
		return n
	}
	for at, of := range []int{2, 2, 1} {
		n := m.nodes[at]
		n.apply(func(s *Shard) { s.removeHolder(m.now, s.index.Find(&id), number(at, of), &n.fx) })
	}
	asked := m.nodes[0]
	asked.apply(func(s *Shard) {
		require.NoError(t, s.Receive(m.now, number(0, 2), wire.Wrap(&wire.WillQueue{ID: id}), &asked.fx))
	})
	m.pass(50)
	for _, n := range m.nodes {
		j, _ := n.s.Get(&id)
		require.Equal(t, 3, j.Holders.Len(), "node %d", n.num)
	}
}

// Two holders wait for a third one that is about to queue a job. It never does. Only one of the two does instead.
func TestHoldersThatWaitedTakeTurns(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	id, _ := m.nodes[0].add(m.spec("q", "b", 4, 4, 5))
	m.pass(5)
	holders := []int{1, 2, 3}
	winner := slices.MaxFunc(holders, func(a, b int) int {
		if greaterFor(m.nodes[a].id, m.nodes[b].id, &id) {
			return 1
		}
		return -1
	})
	m.fail(0, winner)
	for _, i := range slices.DeleteFunc(holders, func(i int) bool { return i == winner }) {
		s := m.nodes[i].s
		h := s.index.Find(&id)
		s.reschedule(h, func() { s.slots.copies(h).asked, s.slots.get(h).qtime = askedAll, m.now+askAllBefore })
		m.askLocation(id, winner, i)
		m.nodes[i].block("q")
	}
	m.pass(deferMax + 100)
	delivered := 0
	for _, n := range m.nodes {
		if n.s.slots.get(n.s.index.Find(&id)).flags&flagDelivered != 0 {
			delivered++
		}
	}
	require.Equal(t, 1, delivered)
}

// A client has ended a back-off while its node was down. That node announces it after its start, which must not delay a later takeover.
func TestHolderIgnoresALeaseThatAClientHasEnded(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, old, owner := m.addWithMaxTries(0, 5, 50), m.nodes[0], m.nodes[1]
	require.Len(t, old.fetch("q", 1), 1)
	require.True(t, old.nack(id, nil))
	m.pass(100)
	log := logSnapshot(old)
	m.kill(0)
	owner.apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &owner.fx)) })
	m.pass(100)
	restartFromLog(old, Trust{Complete: true, Peers: true}, log...)
	m.connect(0)
	old.apply(func(s *Shard) { s.announce(m.now, s.others(s.index.Find(&id)), s.index.Find(&id), &old.fx) })
	m.pass(100)
	m.kill(0, 1)
	m.pass(3000)
	require.Equal(t, "queued", m.states(id)[2])
}

// backingOff returns a job that backs off for ten seconds at node 0.
func backingOff(t *testing.T) (*mesh, jobid.ID) {
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "a", 3, 3, 1000))
	m.pass(10)
	require.Len(t, m.nodes[0].fetch("q", 1), 1)
	require.True(t, m.nodes[0].nack(id, &Refusal{Delay: 10}))
	m.pass(10)
	return m, id
}

// The owner has lost the number of a NACK in a restart. Its next announcements must not seem older than that NACK.
func TestHoldersRemindTheOwnerOfItsNumber(t *testing.T) {
	t.Parallel()
	m, id := backingOff(t)
	owner := m.nodes[0]
	m.copiesAt(id, 0).number = 0
	owner.apply(func(s *Shard) { s.announce(m.now, s.view.Known, s.index.Find(&id), &owner.fx) })
	m.pass(10)
	require.Equal(t, m.copiesAt(id, 1).number, m.copiesAt(id, 0).number)
}

// A node returns with a lease that a client has ended long ago, just when the back-off after it ends.
func TestOldLeaseDoesNotProlongABackOff(t *testing.T) {
	t.Parallel()
	m, id := backingOff(t)
	owner := m.nodes[0]
	m.pass(9900)
	old := &wire.Leased{Location: wire.Location{ID: id, Node: owner.numberOf(1), Left: 900_000}}
	owner.apply(func(s *Shard) { require.NoError(t, s.Receive(m.now, old.Node, wire.Wrap(old), &owner.fx)) })
	m.pass(200)
	require.Equal(t, "queued", m.states(id)[0])
}

// A consumer's lease has run out at another node, and nobody has got the job since. If its first WORKING counts, so does the next.
func TestLateConsumerKeepsWorking(t *testing.T) {
	t.Parallel()
	m, id := backingOff(t)
	owner := m.nodes[0]
	m.pass(10_100)
	for range 2 {
		owner.apply(func(s *Shard) {
			r, _, err := s.Run(m.now, &wire.Order{Command: wire.Command{Op: wire.OpWorking}}, &wire.Target{ID: id, Lapsed: true}, nil, &owner.fx)
			require.NoError(t, err)
			require.EqualValues(t, 1000, r.Value)
		})
	}
}
