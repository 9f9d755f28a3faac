package protocol_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A node that is given a job becomes a holder. When the job is acknowledged there, the node that gave it hears of that.
func TestReceiverBecomesHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	for i := range 10 {
		m.Nodes[0].Add(m.Spec("q", fmt.Sprint(i), 1, 1, 5))
	}
	require.Empty(t, m.Nodes[1].Fetch("q", 1))
	m.Pass(5)
	got := m.Nodes[1].Fetch("q", 10)
	require.Equal(t, []string{"0"}, got)
	var id jobid.ID
	m.Nodes[1].S.Queues.ScanJobs(0, 1000, func(j *model.Job) bool { id = j.ID; return false })
	require.True(t, m.Nodes[1].Ack(id))
	m.Pass(10)
	require.Equal(t, []string{"", "", ""}, m.States(id))
	m.Pass(20_000)
	require.Equal(t, []string{"", "", ""}, m.States(id), "the job does not come back")
}

// The consumers of other nodes must not get the jobs that a long command is about to delete.
func TestLockedQueueGivesNoJobAway(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	owner := m.Nodes[0]
	name := []byte("q")
	id, _ := owner.Add(m.Spec("q", "job", 1, 1, 5))
	owner.Apply(func(s *protocol.Shard) { s.Queues.LockQueue(name) })
	require.Empty(t, m.Nodes[1].Fetch("q", 1))
	m.Pass(5)
	require.Equal(t, []string{"queued", ""}, m.States(id))

	owner.Apply(func(s *protocol.Shard) {
		s.Queues.UnlockQueue(name, &owner.Fx)
		s.Serve(m.Now, name, &owner.Fx)
	})
	m.Pass(5)
	require.Equal(t, []string{"job"}, m.Nodes[1].Fetch("q", 1))
}

// If an at-most-once job is given away, this node keeps no copy that it could deliver. So the job is never delivered
// twice.
func TestGiveAtMostOnceJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "once", 1, 1, 0))
	require.Empty(t, m.Nodes[1].Fetch("q", 1))
	m.Pass(5)
	require.Equal(t, []string{"", "queued"}, m.States(id))
	require.Equal(t, []string{"once"}, m.Nodes[1].Fetch("q", 1))

	// If the other node refuses the job, it comes back.
	id, _ = m.Nodes[0].Add(m.Spec("p", "once", 1, 1, 0))
	require.Empty(t, m.Nodes[1].Fetch("p", 1))
	m.Nodes[1].Apply(func(s *protocol.Shard) {
		require.NoError(t, s.SetPause(m.Now, []byte("p"), model.PauseIn, false, &m.Nodes[1].Fx))
	})
	m.Pass(5)
	require.Equal(t, []string{"queued", ""}, m.States(id))

	// If the job is lost on its way, it is not delivered here either.
	m.Nodes[1].Apply(func(s *protocol.Shard) { require.NoError(t, s.SetPause(m.Now, []byte("p"), 0, false, &m.Nodes[1].Fx)) })
	m.Pass(5000)
	m.Nodes[1].Fetch("p", 1)
	m.Pass(1)
	m.Partition([]int{0}, []int{1})
	m.Pass(10_000)
	require.Empty(t, m.Nodes[0].Fetch("p", 1))
	m.Pass(60_000)
	require.Equal(t, 1, m.JobCount(), "the lost job is forgotten; the other one was delivered")
}

// A paused queue does not ask other nodes for jobs.
func TestPausedQueueRequestsNothing(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 300))
	m.Nodes[1].Apply(func(s *protocol.Shard) {
		require.NoError(t, s.SetPause(m.Now, []byte("q"), model.PauseOut, false, &m.Nodes[1].Fx))
	})
	require.Empty(t, m.Nodes[1].Fetch("q", 1))
	require.Zero(t, m.Sent[wire.KindNeedJobs])
}

// A consumer waits for jobs of a queue that is not live at the other node, because its only job is delayed. It gets the
// job when the delay ends.
func TestDemandForADelayedJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	w := m.Nodes[1].Block("q")
	m.Pass(5)
	spec := m.Spec("q", "late", 1, 1, 60)
	spec.Delay = 2
	id, _ := m.Nodes[0].Add(spec)
	m.Pass(100)
	require.Equal(t, []string{"active", ""}, m.States(id))
	m.Pass(1890)
	require.False(t, w.Claimed)
	m.Pass(15)
	require.Equal(t, id, w.ID)
}

// A node may refuse a job because the queue is paused there, and still hold a copy. So it must hear of the
// acknowledgement.
func TestRefusedByAHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 30))
	m.Pass(5)
	m.Nodes[1].Apply(func(s *protocol.Shard) {
		require.NoError(t, s.SetPause(m.Now, []byte("q"), model.PauseOut, false, &m.Nodes[1].Fx))
	})
	require.NoError(t, m.Nodes[0].S.Receive(m.Now, 1, wire.Wrap(&wire.NeedJobs{Queue: []byte("q"), Count: 1}), &m.Nodes[0].Fx))
	m.Nodes[0].ApplyEffects()
	m.Pass(5)
	require.Equal(t, 1, m.Sent[wire.KindRefused])
	require.Equal(t, []string{"queued", "active"}, m.States(id))
	require.True(t, m.Nodes[0].Ack(id))
	m.Pass(5)
	require.Equal(t, []string{"", ""}, m.States(id))
}

// An at-most-once job is given away as soon as it is added, and the answer is lost. After a while this node forgets the
// job.
func TestGivenAtMostOnceJobIsForgotten(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Nodes[1].Block("q")
	m.Pass(5)
	m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 0))
	m.Pass(2)
	m.CutLinks = map[[2]int]bool{{1, 0}: true} // its answer is lost
	m.Pass(table.MovedLasts + 10)
	require.Zero(t, m.Nodes[0].S.Jobs())
}

// A consumer has waited for a long time. When a job is added at another node, the consumer gets it at once, not when
// its node asks next.
func TestDemandOfAnotherNodeIsServed(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[1]
	w := n.Block("q")
	for range 1000 {
		m.Pass(100)
		n.Apply(func(s *protocol.Shard) { s.RequestForWaiters(m.Now, &n.Fx) })
	}
	require.False(t, w.Claimed)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(5)
	require.Equal(t, id, w.ID)
	id, _ = m.Nodes[2].Add(m.Spec("q", "c", 1, 1, 300))
	m.Pass(1000)
	require.Equal(t, 1, m.Sent[wire.KindRefused], "node 1 had asked there too, but its consumer is busy now")
	require.Equal(t, "queued", m.States(id)[2])
	w = n.Block("q")
	m.Pass(5)
	require.Equal(t, id, w.ID)
}

// A queue needs jobs as long as consumers come, and takes them while one waits or has just polled. After that, other
// nodes keep their jobs. A long name makes no difference.
func TestDemandEndsWithTheConsumers(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"q", strings.Repeat("long", 1000)} {
		m := storetest.NewMesh(t, 3)
		sweep := func() { m.Nodes[1].Apply(func(s *protocol.Shard) { s.Sweep(m.Now, 300_000, 10, &m.Nodes[1].Fx) }) }
		for range 10 { // a consumer that polls
			require.Empty(t, m.Nodes[1].Fetch(queue, 1))
			m.Pass(queues.NeedLasts - 100)
			sweep()
		}
		require.Equal(t, map[wire.Kind]int{wire.KindNeedJobs: 2}, m.Sent)
		id, _ := m.Nodes[0].Add(m.Spec(queue, "first", 1, 1, 300))
		m.Pass(5)
		require.Equal(t, []string{"queued", "", ""}, m.States(id), "the consumer may not come back")
		m.Pass(queues.RefusedPause)
		require.Empty(t, m.Nodes[1].Fetch(queue, 1))
		m.Pass(5)
		require.Equal(t, "queued", m.States(id)[1], "it is there before the consumer polls again")
		m.Nodes[1].Fetch(queue, 1)
		m.Pass(queues.NeedLasts + 1)
		sweep()
		m.Pass(5)
		id, _ = m.Nodes[2].Add(m.Spec(queue, "later", 1, 1, 300))
		m.Pass(5)
		require.Equal(t, []string{"", "", "queued"}, m.States(id))
		require.Zero(t, m.Nodes[0].S.Sizes().Demand)
	}
}

// Consumers poll at two nodes in turn. Each poll would take the job away from the node of the next one.
func TestPollsInTurn(t *testing.T) {
	t.Parallel()
	for _, pause := range []unit.Millis{10, 400, 1000, 7000, 25_000} {
		m := storetest.NewMesh(t, 3)
		m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 300))
		for poll := 0; len(m.Nodes[1+poll%2].Fetch("q", 1)) == 0; poll++ {
			require.Less(t, poll, 6, "a poll every %d ms", pause)
			passSweeping(m, pause)
		}
	}
}

// A node keeps a job for a consumer that polls. It gives it to one that waits at once, and to one that polls when its own
// does not come back.
func TestKeptJobIsGivenLater(t *testing.T) {
	t.Parallel()
	for _, waits := range []bool{true, false} {
		m := storetest.NewMesh(t, 3)
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 300))
		for _, n := range []int{1, 2, 1, 2} {
			require.Empty(t, m.Nodes[n].Fetch("q", 1))
			passSweeping(m, 1000)
		}
		require.Equal(t, "queued", m.States(id)[1])
		if waits {
			w := m.Nodes[2].Block("q")
			m.Pass(5)
			require.Equal(t, id, w.ID)
			continue
		}
		for poll := 0; len(m.Nodes[2].Fetch("q", 1)) == 0; poll++ {
			require.Less(t, poll, 4)
			passSweeping(m, 1000)
		}
	}
}

// passSweeping lets time pass, in which all nodes check their queues.
func passSweeping(m *storetest.Mesh, ms unit.Millis) {
	for ; ms > 0; ms -= 100 {
		m.Pass(min(ms, 100))
		for _, n := range m.Nodes {
			n.Apply(func(s *protocol.Shard) { s.Sweep(m.Now, 300_000, 10, &n.Fx) })
		}
	}
}

// Node 0 forgets what node 1 needs, because it is started again. It hears of that again over the new link.
func TestDemandOverANewLink(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[1]
	w := n.Block("q")
	m.Pass(5)
	m.Nodes[0].Start()
	m.UpdateViews()
	n.Apply(func(s *protocol.Shard) {
		s.Relink(m.Now, nodeset.Of(1))
		s.RequestForWaiters(m.Now, &n.Fx)
	})
	m.Pass(5)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 1, 1, 300))
	m.Pass(5)
	require.Equal(t, id, w.ID)
}

// A node that needs a job cannot be reached when the job comes. It gets the job when it can be reached again.
func TestDemandWhileUnreachable(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	require.Empty(t, m.Nodes[1].Fetch("q", 1))
	m.Pass(5)
	n := m.Nodes[0]
	linked := n.S.Table.View()
	n.S.SetView(&model.View{Known: linked.Known})
	id, _ := n.Add(m.Spec("q", "b", 1, 1, 300))
	m.Pass(5)
	require.Equal(t, []string{"queued", ""}, m.States(id))
	n.S.SetView(linked)
	n.Apply(func(s *protocol.Shard) { require.False(t, s.ServeNodes(m.Now, 100, &n.Fx)) })
	m.Pass(5)
	require.Equal(t, "queued", m.States(id)[1])
	n.Apply(func(s *protocol.Shard) { s.NewLink(1) })
	require.Zero(t, n.S.Sizes().Demand)
}

// A node whose own new job is about to serve its consumer does not ask again at once. It does if the copies of that job are late.
func TestDemandWaitsForOwnJobs(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	giver := m.Nodes[0]
	taker := m.Nodes[1]
	giver.Add(m.Spec("q", "first", 1, 1, 60))
	second, _ := giver.Add(m.Spec("q", "second", 1, 1, 60))
	m.Partition([]int{1}, []int{2})
	_, waits := taker.Add(m.Spec("q", "own", 3, 3, 60))
	require.True(t, waits)
	require.Empty(t, taker.Fetch("q", 1))
	m.Pass(5)
	require.Equal(t, []string{"first"}, taker.Fetch("q", 1))

	taker.Block("q")
	m.Pass(5)
	require.Equal(t, []string{"queued", "", ""}, m.States(second))
	m.Pass(queues.AskPause)
	taker.Apply(func(s *protocol.Shard) { s.RequestForWaiters(m.Now, &taker.Fx) })
	m.Pass(5)
	require.Equal(t, []string{"active", "active", ""}, m.States(second))
}

func TestFetchKeepsJobsOnlyWhileItRuns(t *testing.T) {
	t.Parallel()
	for _, ends := range []bool{true, false} {
		m := storetest.NewMesh(t, 2)
		n := m.Nodes[0]
		queue := []byte("q")
		n.Fetch("q", 1)
		m.Nodes[1].Fetch("q", 1)
		m.Pass(5)
		id, _ := n.Add(m.Spec("q", "b", 1, 1, 300))
		poll := func() {
			n.S.Queues.BeginFetch(m.Now, queue)
			require.Empty(t, m.Nodes[1].Fetch("q", 1))
			passSweeping(m, 300)
		}
		passSweeping(m, 400)
		poll()
		require.Equal(t, "queued", m.States(id)[0])
		if ends {
			n.Apply(func(s *protocol.Shard) { s.EndFetch(m.Now, queue, &n.Fx) })
		} else {
			poll()
		}
		m.Pass(5)
		require.Equal(t, "queued", m.States(id)[1])
	}
}
