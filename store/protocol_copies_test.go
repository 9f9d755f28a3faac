package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

func TestSynchronousReplication(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	id, waits := m.nodes[0].add(m.spec("q", "b", 3, 3, 5))
	require.True(t, waits)
	require.Equal(t, "wait-repl", m.states(id)[0])
	m.pass(2)
	require.NoError(t, m.nodes[0].added[id])
	require.Contains(t, m.nodes[0].added, id)
	require.Equal(t, "queued", m.states(id)[0])
	require.Equal(t, 2, m.countInState(id, "active"))
	require.Equal(t, 2, m.sent[wire.KindReplJob])
	require.Equal(t, 2, m.sent[wire.KindGotJob])

	require.Equal(t, []string{"b"}, m.nodes[0].fetch("q", 1))
	clear(m.sent)
	require.True(t, m.nodes[0].ack(id))
	m.pass(10)
	require.Zero(t, m.jobCount())
	require.Equal(t, map[wire.Kind]int{wire.KindSetAck: 2, wire.KindGotAck: 2, wire.KindDelJob: 2}, m.sent, "an ACK costs 3(R-1) messages and no broadcast")
}

func TestSilentNodeIsReplaced(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	m.nodes[1].alive = false // the others do not know that yet
	for range 20 {
		id, waits := m.nodes[0].add(m.spec("q", "b", 3, 3, 5))
		require.True(t, waits)
		m.pass(80)
		require.Contains(t, m.nodes[0].added, id)
	}
}

func TestMissingCopiesAreMadeLater(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.nodes[2].alive = false
	m.updateViews()
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 2, 300))
	m.pass(2)
	require.Contains(t, m.nodes[0].added, id)
	m.pass(60_000)
	require.Equal(t, []string{"queued", "active", "down"}, m.states(id))
	require.Less(t, m.sent[wire.KindReplJob], 5, "a node that is down is not asked")
	m.nodes[2].alive = true
	m.updateViews()
	m.pass(5000)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(id))
	clear(m.sent)
	m.pass(100_000)
	require.Empty(t, m.sent, "there are enough copies")
}

func TestGiveUp(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.partition([]int{0}, []int{2})
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 5))
	m.pass(500)
	require.Equal(t, "active", m.states(id)[1])
	m.nodes[0].apply(func(s *Shard) {
		n, silent, ok := s.GiveUp(m.now, &id, &m.nodes[0].fx)
		require.True(t, ok)
		require.Equal(t, 2, n)
		require.Equal(t, nodeset.Of(2), silent)
		_, _, ok = s.GiveUp(m.now, &id, &m.nodes[0].fx)
		require.False(t, ok, "the wait is over")
		_, _, ok = s.GiveUp(m.now, &jobid.ID{}, &m.nodes[0].fx)
		require.False(t, ok, "there is no such job")
	})
	m.pass(10)
	require.Equal(t, []string{"acked", "acked", ""}, m.states(id), "node 2 will be told when it can be reached")
	m.heal()
	m.pass(5000)
	require.Zero(t, m.jobCount())
}

// A node that keeps no copy itself lets one of the other holders queue the job, after its DELAY. At-most-once jobs must
// not be lost either.
func TestAddWithoutOwnCopy(t *testing.T) {
	t.Parallel()
	for _, retry := range []int{0, 5} {
		for _, delay := range []uint32{0, 3} {
			m := newMesh(t, 4)
			sp := m.spec("q", "b", 1, 1, retry)
			sp.External, sp.Delay = true, delay
			id, waits := m.nodes[0].add(sp)
			require.True(t, waits)
			m.pass(2)
			require.Contains(t, m.nodes[0].added, id)
			m.pass(2)
			require.Equal(t, "", m.states(id)[0])
			if delay > 0 {
				require.Zero(t, m.countInState(id, "queued"))
				m.pass(3000)
			}
			require.Equal(t, 1, m.countInState(id, "queued"), "retry %d, delay %d: %v", retry, delay, m.states(id))
		}
	}
}

// A node that keeps no copy sends two, and one of them is slow. It must not bring the job back after that is done.
func TestLateCopyOfNodeWithoutOwnCopy(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.extraDelay = map[[2]int]int64{{0, 2}: 200}
	sp := m.spec("q", "b", 2, 1, 5)
	sp.External = true
	id, _ := m.nodes[0].add(sp)
	delivered := 0
	for range 1000 {
		m.pass(10)
		for _, n := range m.nodes[1:] {
			if len(n.fetch("q", 1)) > 0 {
				delivered++
				n.ack(id)
			}
		}
	}
	require.Equal(t, 1, delivered)
	require.Zero(t, m.jobCount())
}

// If that copy never arrives, the job is added all the same, at the latest when the producer's time is up.
func TestLostCopyOfNodeWithoutOwnCopy(t *testing.T) {
	t.Parallel()
	for _, timesOut := range []bool{false, true} {
		m := newMesh(t, 3)
		m.partition([]int{0}, []int{2})
		sp := m.spec("q", "b", 2, 1, 5)
		sp.External = true
		n := m.nodes[0]
		id, _ := n.add(sp)
		m.pass(10)
		if timesOut {
			n.apply(func(s *Shard) {
				_, _, failed := s.GiveUp(m.now, &id, &n.fx)
				require.False(t, failed)
			})
			m.pass(10)
		} else {
			m.pass(2000)
		}
		require.Equal(t, map[jobid.ID]error{id: nil}, n.added)
		require.Equal(t, []string{"", "queued", ""}, m.states(id))
	}
}

// A node that keeps no copy reads a confirmation when its sender is gone. It must not leave the job to that node.
func TestConfirmationOfANodeThatIsGone(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	sp := m.spec("q", "b", 1, 1, 5)
	sp.External = true
	id, _ := m.nodes[0].add(sp)
	m.pass(1)
	m.fail(1)
	m.pass(100)
	require.Empty(t, m.nodes[0].added)
	m.nodes[1].start()
	m.connect(1)
	m.pass(2000)
	require.Equal(t, map[jobid.ID]error{id: nil}, m.nodes[0].added)
	require.Equal(t, []string{"", "queued"}, m.states(id))
}

// The same if that node goes while a slow copy is on its way to another one.
func TestConfirmedNodeGoesBeforeTheAnswer(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.partition([]int{0}, []int{2})
	sp := m.spec("q", "b", 2, 1, 60)
	sp.External = true
	id, _ := m.nodes[0].add(sp)
	m.pass(10)
	m.fail(1)
	m.pass(3000)
	require.Empty(t, m.nodes[0].added)
	m.heal()
	m.pass(3000)
	require.Equal(t, map[jobid.ID]error{id: nil}, m.nodes[0].added)
	require.Equal(t, "queued", m.states(id)[2])
}

// A node keeps no copy, and still waits for others. A holder that leaves must not hand its copy to it.
func TestHandOverToNodeWithoutOwnCopy(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.fail(2)
	sp := m.spec("q", "b", 3, 3, 60)
	sp.External = true
	id, _ := m.nodes[0].add(sp)
	m.pass(10)
	leaver := m.nodes[1]
	leaver.s.view.Leaving = true
	m.updateViews()
	leaver.apply(func(s *Shard) { s.Drain(m.now, 0, 1000, &leaver.fx) })
	m.pass(10)
	require.Equal(t, []string{"wait-repl", "active", "down"}, m.states(id))
}

// If a producer waits for more copies than can be made, no other holder queues the job.
func TestHolderWaitsWhileProducerWaits(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.partition([]int{0, 1}, []int{2})
	id, waits := m.nodes[0].add(m.spec("q", "b", 3, 3, 2))
	require.True(t, waits)
	m.pass(10_000)
	require.Equal(t, []string{"wait-repl", "active", ""}, m.states(id))
	m.heal()
	m.pass(1200)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(id))
}

// A node may refuse copies for a long time, for example because the queue is paused there. Then other nodes get them.
func TestRefusedCopyGoesElsewhere(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	for _, n := range m.nodes[1:3] {
		n.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), PauseIn, false, &n.fx)) })
	}
	for range 10 {
		id, _ := m.nodes[0].add(m.spec("q", "b", 2, 1, 300))
		m.pass(60_000)
		require.Equal(t, "active", m.states(id)[3])
	}
}

// Nodes stop and start again one after the other. A node that refused a copy because it stopped takes one after its
// start, when the next one refuses.
func TestRefusedWhileRestarting(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	refuse := func(node int, pause Pause) {
		m.nodes[node].apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), pause, false, &m.nodes[node].fx)) })
	}
	add := func() {
		id, waits := m.nodes[0].add(m.spec("q", "b", 3, 3, 30))
		require.True(t, waits)
		m.pass(10)
		require.Contains(t, m.nodes[0].added, id)
		require.NoError(t, m.nodes[0].added[id])
	}
	refuse(1, PauseIn)
	for m.nodes[0].s.refusers.Empty() {
		add()
	}
	refuse(1, 0)
	m.nodes[0].apply(func(s *Shard) { s.Relink(m.now, nodeset.Of(1)) })
	refuse(2, PauseIn)
	add()
}

// If a node refuses a copy, another one is asked at once. If none is left, the producer hears of it.
func TestRefusedCopy(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 4)
	refuse := func(node int) {
		m.nodes[node].apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), PauseIn, false, &m.nodes[node].fx)) })
	}
	refuse(1)
	refuse(2)
	for range 20 {
		id, waits := m.nodes[0].add(m.spec("q", "b", 2, 2, 30))
		require.True(t, waits)
		m.pass(10)
		require.NoError(t, m.nodes[0].added[id])
		require.Equal(t, []string{"queued", "", "", "active"}, m.states(id))
	}
	refuse(3)
	m.pass(refusedPause)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 30))
	m.pass(10)
	require.Equal(t, ErrRefused, m.nodes[0].added[id])
	m.pass(10_000)
	require.Equal(t, []string{"", "", "", ""}, m.states(id))
}

// A node that keeps no copy forgets the job. So the holders must know each other, also if one has replaced a node that
// refused. Otherwise one of them would miss the acknowledgement.
func TestReplacementOfRefusedCopyIsKnown(t *testing.T) {
	t.Parallel()
	for refuser := 1; refuser <= 3; refuser++ {
		m := newMesh(t, 4)
		n := m.nodes[refuser]
		n.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), PauseIn, false, &n.fx)) })
		m.extraDelay = map[[2]int]int64{{1, 0}: 5, {2, 0}: 5, {3, 0}: 5}
		delete(m.extraDelay, [2]int{refuser, 0}) // the refusal comes first
		sp := m.spec("q", "b", 2, 2, 30)
		sp.External = true
		id, _ := m.nodes[0].add(sp)
		m.pass(40)
		for _, holder := range m.nodes[1:] {
			if j, ok := holder.s.Get(&id); holder != n {
				require.True(t, ok)
				other, _ := meshIndex{m, holder.num}.Number(m.nodes[6-refuser-holder.num].id)
				require.True(t, j.Holders.Has(other), "node %d, after node %d has refused", holder.num, refuser)
			}
		}
	}
}

// A flush ends the wait of a push with success, so other nodes keep their copies. Those of an ADDJOB, which fails, are withdrawn.
func TestFlushKeepsCopiesOfAPush(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a := m.nodes[0]
	a.push("list")
	a.add(m.spec("q", "job", 3, 2, 300))
	a.apply(func(s *Shard) { s.Flush(m.now, 0, 1<<16-1, &a.fx) })
	m.pass(10)
	require.Equal(t, 2, m.jobCount(), "the copies of the element")
}

// A node fails while a push waits for three copies. The push waits for the node that is left, and under the majority rule for both.
func TestPushWaitsForTheCopiesThatANewOneWould(t *testing.T) {
	t.Parallel()
	for _, byMajority := range []bool{false, true} {
		m := newMesh(t, 3)
		n, sp := m.nodes[0], m.spec("q", "element", 3, 3, 300)
		sp.Side, sp.TTL = Left, Forever
		m.extraDelay = map[[2]int]int64{{1, 0}: 500}
		id, _ := n.add(sp)
		m.fail(2)
		n.s.view.ByMajority = byMajority
		m.pass(400)
		require.NotContains(t, n.added, id)
		m.pass(5000)
		_, answered := n.added[id]
		require.Equal(t, !byMajority, answered)
		m.connect(2)
		m.pass(2000)
		require.Contains(t, n.added, id)
	}
}
