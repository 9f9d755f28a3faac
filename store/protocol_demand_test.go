package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// block lets a consumer wait for a job of a queue.
func (n *meshNode) block(queue string) *testWaiter {
	w := &testWaiter{}
	n.apply(func(s *Shard) {
		_, err := s.Block(n.mesh.now, []byte(queue), Taking{}, w, &n.fx)
		require.NoError(n.t, err)
	})
	return w
}

// A node that is given a job becomes a holder. When the job is acknowledged there, the node that gave it hears of that.
func TestReceiverBecomesHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	for i := range 10 {
		m.nodes[0].add(m.spec("q", fmt.Sprint(i), 1, 1, 5))
	}
	require.Empty(t, m.nodes[1].fetch("q", 1))
	m.pass(5)
	got := m.nodes[1].fetch("q", 10)
	require.Equal(t, []string{"0"}, got)
	var id jobid.ID
	m.nodes[1].s.ScanJobs(0, 1000, func(j *Job) bool { id = j.ID; return false })
	require.True(t, m.nodes[1].ack(id))
	m.pass(10)
	require.Equal(t, []string{"", "", ""}, m.states(id))
	m.pass(20_000)
	require.Equal(t, []string{"", "", ""}, m.states(id), "the job does not come back")
}

// If an at-most-once job is given away, this node keeps no copy that it could deliver. So the job is never delivered
// twice.
func TestGiveAtMostOnceJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "once", 1, 1, 0))
	require.Empty(t, m.nodes[1].fetch("q", 1))
	m.pass(5)
	require.Equal(t, []string{"", "queued"}, m.states(id))
	require.Equal(t, []string{"once"}, m.nodes[1].fetch("q", 1))

	// If the other node refuses the job, it comes back.
	id, _ = m.nodes[0].add(m.spec("p", "once", 1, 1, 0))
	require.Empty(t, m.nodes[1].fetch("p", 1))
	m.nodes[1].apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("p"), PauseIn, false, &m.nodes[1].fx)) })
	m.pass(5)
	require.Equal(t, []string{"queued", ""}, m.states(id))

	// If the job is lost on its way, it is not delivered here either.
	m.nodes[1].apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("p"), 0, false, &m.nodes[1].fx)) })
	m.pass(5000)
	m.nodes[1].fetch("p", 1)
	m.pass(1)
	m.partition([]int{0}, []int{1})
	m.pass(10_000)
	require.Empty(t, m.nodes[0].fetch("p", 1))
	m.pass(60_000)
	require.Equal(t, 1, m.jobCount(), "the lost job is forgotten; the other one was delivered")
}

// A paused queue does not ask other nodes for jobs.
func TestPausedQueueRequestsNothing(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.nodes[0].add(m.spec("q", "b", 1, 1, 300))
	m.nodes[1].apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), PauseOut, false, &m.nodes[1].fx)) })
	require.Empty(t, m.nodes[1].fetch("q", 1))
	require.Zero(t, m.sent[wire.KindNeedJobs])
}

// A consumer waits for jobs of a queue that is not live at the other node, because its only job is delayed. It gets the
// job when the delay ends.
func TestDemandForADelayedJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	w := m.nodes[1].block("q")
	m.pass(5)
	spec := m.spec("q", "late", 1, 1, 60)
	spec.Delay = 2
	id, _ := m.nodes[0].add(spec)
	m.pass(100)
	require.Equal(t, []string{"active", ""}, m.states(id))
	m.pass(1890)
	require.False(t, w.claimed)
	m.pass(15)
	require.Equal(t, id, w.id)
}

// A node may refuse a job because the queue is paused there, and still hold a copy. So it must hear of the
// acknowledgement.
func TestRefusedByAHolder(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 30))
	m.pass(5)
	m.nodes[1].apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), PauseOut, false, &m.nodes[1].fx)) })
	require.NoError(t, m.nodes[0].s.Receive(m.now, 1, wire.Wrap(&wire.NeedJobs{Queue: []byte("q"), Count: 1}), &m.nodes[0].fx))
	m.nodes[0].applyEffects()
	m.pass(5)
	require.Equal(t, 1, m.sent[wire.KindRefused])
	require.Equal(t, []string{"queued", "active"}, m.states(id))
	require.True(t, m.nodes[0].ack(id))
	m.pass(5)
	require.Equal(t, []string{"", ""}, m.states(id))
}

// An at-most-once job is given away as soon as it is added, and the answer is lost. After a while this node forgets the
// job.
func TestGivenAtMostOnceJobIsForgotten(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.nodes[1].block("q")
	m.pass(5)
	m.nodes[0].add(m.spec("q", "b", 2, 2, 0))
	m.pass(2)
	m.cutLinks = map[[2]int]bool{{1, 0}: true} // its answer is lost
	m.pass(movedLasts + 10)
	require.Zero(t, m.nodes[0].s.Jobs())
}

// A consumer has waited for a long time. When a job is added at another node, the consumer gets it at once, not when
// its node asks next.
func TestDemandOfAnotherNodeIsServed(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n := m.nodes[1]
	w := n.block("q")
	for range 1000 {
		m.pass(100)
		n.apply(func(s *Shard) { s.RequestForWaiters(m.now, &n.fx) })
	}
	require.False(t, w.claimed)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
	m.pass(5)
	require.Equal(t, id, w.id)
	id, _ = m.nodes[2].add(m.spec("q", "c", 1, 1, 300))
	m.pass(1000)
	require.Equal(t, "queued", m.states(id)[1], "node 1 had asked there too")
}

// A queue needs jobs as long as consumers come, and takes them while one waits or has just polled. After that, other
// nodes keep their jobs. A long name makes no difference.
func TestDemandEndsWithTheConsumers(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"q", strings.Repeat("long", 1000)} {
		m := newMesh(t, 3)
		sweep := func() { m.nodes[1].apply(func(s *Shard) { s.Sweep(m.now, 300_000, 10, &m.nodes[1].fx) }) }
		for range 10 { // a consumer that polls
			require.Empty(t, m.nodes[1].fetch(queue, 1))
			m.pass(needLasts - 100)
			sweep()
		}
		require.Equal(t, map[wire.Kind]int{wire.KindNeedJobs: 2}, m.sent)
		id, _ := m.nodes[0].add(m.spec(queue, "first", 1, 1, 300))
		m.pass(5)
		require.Equal(t, []string{"queued", "", ""}, m.states(id), "the consumer may not come back")
		m.pass(refusedPause)
		require.Empty(t, m.nodes[1].fetch(queue, 1))
		m.pass(5)
		require.Equal(t, "queued", m.states(id)[1], "it is there before the consumer polls again")
		m.nodes[1].fetch(queue, 1)
		m.pass(needLasts + 1)
		sweep()
		m.pass(5)
		id, _ = m.nodes[2].add(m.spec(queue, "later", 1, 1, 300))
		m.pass(5)
		require.Equal(t, []string{"", "", "queued"}, m.states(id))
		require.Empty(t, m.nodes[0].s.demand)
	}
}

// Consumers poll at two nodes in turn. Each poll would take the job away from the node of the next one.
func TestPollsInTurn(t *testing.T) {
	t.Parallel()
	for _, pause := range []int64{10, 400, 1000, 7000, 25_000} {
		m := newMesh(t, 3)
		m.nodes[0].add(m.spec("q", "b", 1, 1, 300))
		for poll := 0; len(m.nodes[1+poll%2].fetch("q", 1)) == 0; poll++ {
			require.Less(t, poll, 6, "a poll every %d ms", pause)
			m.passSweeping(pause)
		}
	}
}

// A node keeps a job for a consumer that polls. It gives it to one that waits at once, and to one that polls when its own
// does not come back.
func TestKeptJobIsGivenLater(t *testing.T) {
	t.Parallel()
	for _, waits := range []bool{true, false} {
		m := newMesh(t, 3)
		id, _ := m.nodes[0].add(m.spec("q", "b", 1, 1, 300))
		for _, n := range []int{1, 2, 1, 2} {
			require.Empty(t, m.nodes[n].fetch("q", 1))
			m.passSweeping(1000)
		}
		require.Equal(t, "queued", m.states(id)[1])
		if waits {
			w := m.nodes[2].block("q")
			m.pass(5)
			require.Equal(t, id, w.id)
			continue
		}
		for poll := 0; len(m.nodes[2].fetch("q", 1)) == 0; poll++ {
			require.Less(t, poll, 4)
			m.passSweeping(1000)
		}
	}
}

// passSweeping lets time pass, in which all nodes check their queues.
func (m *mesh) passSweeping(ms int64) {
	for ; ms > 0; ms -= 100 {
		m.pass(min(ms, 100))
		for _, n := range m.nodes {
			n.apply(func(s *Shard) { s.Sweep(m.now, 300_000, 10, &n.fx) })
		}
	}
}

// Node 0 forgets what node 1 needs, because it is started again. It hears of that again over the new link.
func TestDemandOverANewLink(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[1]
	w := n.block("q")
	m.pass(5)
	m.nodes[0].start()
	m.updateViews()
	n.apply(func(s *Shard) {
		s.Relink(m.now, nodeset.Of(1))
		s.RequestForWaiters(m.now, &n.fx)
	})
	m.pass(5)
	id, _ := m.nodes[0].add(m.spec("q", "b", 1, 1, 300))
	m.pass(5)
	require.Equal(t, id, w.id)
}

// A node that needs a job cannot be reached when the job comes. It gets the job when it can be reached again.
func TestDemandWhileUnreachable(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	require.Empty(t, m.nodes[1].fetch("q", 1))
	m.pass(5)
	n := m.nodes[0]
	linked := n.s.view
	n.s.SetView(&View{Known: linked.Known})
	id, _ := n.add(m.spec("q", "b", 1, 1, 300))
	m.pass(5)
	require.Equal(t, []string{"queued", ""}, m.states(id))
	n.s.SetView(linked)
	n.apply(func(s *Shard) { require.False(t, s.ServeNodes(m.now, 100, &n.fx)) })
	m.pass(5)
	require.Equal(t, "queued", m.states(id)[1])
	n.apply(func(s *Shard) { s.NewLink(1) })
	require.Empty(t, n.s.demand)
}

// A node whose own new job is about to serve its consumer does not ask again at once. It does if the copies of that job are late.
func TestDemandWaitsForOwnJobs(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	giver, taker := m.nodes[0], m.nodes[1]
	giver.add(m.spec("q", "first", 1, 1, 60))
	second, _ := giver.add(m.spec("q", "second", 1, 1, 60))
	m.partition([]int{1}, []int{2})
	_, waits := taker.add(m.spec("q", "own", 3, 3, 60))
	require.True(t, waits)
	require.Empty(t, taker.fetch("q", 1))
	m.pass(5)
	require.Equal(t, []string{"first"}, taker.fetch("q", 1))

	taker.block("q")
	m.pass(5)
	require.Equal(t, []string{"queued", "", ""}, m.states(second))
	m.pass(askPause)
	taker.apply(func(s *Shard) { s.RequestForWaiters(m.now, &taker.fx) })
	m.pass(5)
	require.Equal(t, []string{"active", "active", ""}, m.states(second))
}

func TestFetchKeepsJobsOnlyWhileItRuns(t *testing.T) {
	t.Parallel()
	for _, ends := range []bool{true, false} {
		m := newMesh(t, 2)
		n, queue := m.nodes[0], []byte("q")
		n.fetch("q", 1)
		m.nodes[1].fetch("q", 1)
		m.pass(5)
		id, _ := n.add(m.spec("q", "b", 1, 1, 300))
		poll := func() {
			n.s.BeginFetch(m.now, queue)
			require.Empty(t, m.nodes[1].fetch("q", 1))
			m.passSweeping(300)
		}
		m.passSweeping(400)
		poll()
		require.Equal(t, "queued", m.states(id)[0])
		if ends {
			n.apply(func(s *Shard) { s.EndFetch(m.now, queue, &n.fx) })
		} else {
			poll()
		}
		m.pass(5)
		require.Equal(t, "queued", m.states(id)[1])
	}
}
