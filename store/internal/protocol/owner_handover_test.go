package protocol_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job is handed from node to node, and acknowledged at any node while the answers are still on their way. No node or
// link fails. Afterwards no node has the job.
func TestAckAfterHandovers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]handovers{
		"at most once":                  {retry: 0, delivered: true},
		"at most once, FASTACK":         {retry: 0, delivered: true, fast: true},
		"at most once, still queued":    {retry: 0},
		"at least once":                 {retry: 300, delivered: true},
		"at least once, FASTACK":        {retry: 300, delivered: true, fast: true},
		"at least once, still queued":   {retry: 300},
		"at least once, token, FASTACK": {retry: 300, delivered: true, fast: true, token: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range *randomSeeds {
				c.run(t, seed)
			}
		})
	}
}

// handovers is a case of TestAckAfterHandovers.
type handovers struct {
	retry     int
	delivered bool // a consumer has the job; otherwise the job goes on moving after the acknowledgement
	token     bool
	fast      bool
}

func (c handovers) run(t *testing.T, seed uint64) {
	const nodes = 5
	rnd := rand.New(rand.NewPCG(seed, 2))
	m := storetest.NewMesh(t, nodes)
	m.ExtraDelay = map[[2]int]unit.Millis{}
	for from := range nodes {
		for to := range nodes {
			m.ExtraDelay[[2]int{from, to}] = []unit.Millis{0, 0, 2, 30}[rnd.IntN(4)]
		}
	}
	copies := 1
	if c.retry > 0 {
		copies += rnd.IntN(2)
	}
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", copies, copies, c.retry))
	queuedAt := func() int { // -1 if the job does not arrive anywhere
		for wait := 0; wait < 100 && m.CountInState(id, "queued") == 0; wait++ {
			m.Pass(1)
		}
		return slices.Index(m.States(id), "queued")
	}
	handOver := func(times int) {
		for range times {
			if from := queuedAt(); from >= 0 {
				m.MoveJob("q", from, (from+1+rnd.IntN(nodes-1))%nodes)
			}
		}
	}
	handOver(1 + rnd.IntN(4))
	if c.delivered {
		n := m.Nodes[queuedAt()]
		n.Apply(func(s *protocol.Shard) {
			require.NoError(t, storetest.ErrorOf(s.Fetch(m.Now, []byte("q"), model.FetchOptions{Token: c.token}, 1, &n.Fx, func(*model.Job) bool { return true })))
		})
	}
	m.Pass(unit.Millis(rnd.Int64N(5)))
	if n := m.Nodes[rnd.IntN(nodes)]; c.fast {
		n.Apply(func(s *protocol.Shard) { s.FastAck(m.Now, &id, &n.Fx) })
	} else {
		n.Ack(id)
	}
	handOver(rnd.IntN(3))
	m.Pass(5000)
	require.Zero(t, m.JobCount(), "seed %d: %q", seed, m.States(id))
}

// The node that got an at-most-once job has passed it on, and is lost before it has answered. The acknowledgement still
// reaches the node that has the job.
func TestAckPassesALostNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	id, _ := a.Add(m.Spec("q", "b", 1, 1, 0))
	m.CutLinks[[2]int{1, 0}] = true
	m.MoveJob("q", 0, 1)
	m.Pass(2)
	m.MoveJob("q", 1, 2)
	m.Pass(2)
	m.Fail(1)
	require.Len(t, m.Nodes[2].Fetch("q", 1), 1)
	require.True(t, a.Ack(id))
	a.Apply(func(s *protocol.Shard) { s.Forget(m.Now, 1, model.WholeWalk(), &a.Fx) })
	m.Pass(10)
	require.Zero(t, m.JobCount())
}

// A job is acknowledged while a YOURJOB is on its way, whose sender has heard of another location since.
func TestLateHandoverDoesNotRevive(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	b := m.Nodes[1]
	c := m.Nodes[2]
	id, _ := m.Nodes[0].Add(m.Spec("q", "x", 3, 3, 60))
	m.Pass(10)
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 200}
	m.Partition([]int{1}, []int{2}) // only the first node hears the request
	b.Block("q")
	m.Pass(5)
	m.Heal()
	require.Equal(t, []string{"active", "active", "active"}, m.States(id))
	c.Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &c.Fx)) })
	m.Pass(5)
	require.True(t, c.Ack(id))
	m.Pass(5000)
	require.Zero(t, m.JobCount(), "%v", m.States(id))
}

// A job reaches the consumer of a third node while a YOURJOB is on its way. The receiver does not deliver it again.
func TestLateHandoverDoesNotDuplicate(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	b := m.Nodes[1]
	c := m.Nodes[2]
	id, _ := m.Nodes[0].Add(m.Spec("q", "x", 3, 3, 60))
	m.Pass(10)
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 200}
	m.Partition([]int{1}, []int{2}) // only the first node hears the request
	waiter := b.Block("q")
	m.Pass(5)
	m.Heal()
	c.Apply(func(s *protocol.Shard) { require.True(t, s.Enqueue(m.Now, &id, &c.Fx)) })
	require.Equal(t, []string{"x"}, c.Fetch("q", 1))
	m.Pass(5000)
	require.Empty(t, waiter.Body)
	require.Equal(t, []string{"active", "active", "active"}, m.States(id))
}

// The acknowledgement from a third node overtakes a handover to a node without a copy.
func TestAckOvertakesHandover(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	taker := m.Nodes[1]
	id, _ := m.Nodes[0].Add(m.Spec("q", "x", 1, 1, 60))
	taker.Apply(func(s *protocol.Shard) { protocol.OnSetAck(s, m.Now, 1, &wire.SetAck{ID: id}, jobid.ID{}, &taker.Fx) })
	m.MoveJob("q", 0, 1)
	m.Pass(10)
	require.Equal(t, []string{"queued", ""}, m.States(id))

	m.Pass(2000)
	m.MoveJob("q", 0, 1)
	m.Pass(10)
	require.Equal(t, []string{"x"}, taker.Fetch("q", 1), "its sender never hears of the acknowledgement")
}

// A job moves to a new holder, and its giver stops. The acknowledgement at another holder still reaches the job.
func TestNewHolderIntroducesItself(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id, _ := m.Nodes[0].Add(m.Spec("q", "x", 2, 2, 60))
	m.Pass(10)
	holder, stranger := m.HolderAndStranger(id)
	require.Empty(t, stranger.Fetch("q", 1))
	m.Pass(200)
	m.Fail(0)
	require.True(t, holder.Ack(id))
	m.Pass(10)
	require.Empty(t, stranger.Fetch("q", 1))
}

// A node adds a job without keeping a copy, and gets it back at once for its own consumer. Its DROPPED crosses the
// handover, and must not make the giver forget where the job is.
func TestHandoverCrossesDropped(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	require.Empty(t, a.Fetch("q", 1))
	m.Pass(10)
	sp := m.Spec("q", "x", 1, 1, 2)
	sp.External = true
	id, _ := a.Add(sp)
	m.Run(10_000)
	require.Equal(t, []string{"queued", "active"}, m.States(id))
}

// A node begins to leave while an at-most-once job is on its way from it. If the job is refused, it is not lost.
func TestLeavingNodeWaitsForARefusal(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	id, _ := a.Add(m.Spec("q", "x", 1, 1, 0))
	a.Apply(func(s *protocol.Shard) {
		protocol.HandOverFirst(s, m.Now, s.Queues.Lookup([]byte("q")), 1, &a.Fx)
		s.Leaving.Drain(m.Now, model.WholeWalk(), &a.Fx)
	})
	m.Pass(10)
	require.Equal(t, []string{"queued", ""}, m.States(id))
}

// Two nodes have a job in their queues and do not know each other as holders. When one sends the other a copy, they find out.
func TestCopyMeetsAQueuedJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	id, _ := a.Add(m.Spec("q", "x", 2, 2, 2))
	m.Pass(10)
	b.Apply(func(s *protocol.Shard) { protocol.RemoveHolder(s, m.Now, s.Table.Handle(&id), 1, &b.Fx) })
	m.Pass(3000)
	require.Equal(t, 2, m.CountInState(id, "queued"))
	b.S.Repair.Check(m.Now, nodeset.Set{}, nodeset.Set{})
	m.Run(1000)
	require.Equal(t, 1, m.CountInState(id, "queued"))
}

// A node refuses a job, and its giver has queued the job again by then. The giver does not count that node as a copy.
func TestLateRefusalIsNoCopy(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	id, _ := a.Add(m.Spec("q", "x", 1, 1, 60))
	a.Apply(func(s *protocol.Shard) {
		protocol.HandOverFirst(s, m.Now, s.Queues.Lookup([]byte("q")), 1, &a.Fx)
		require.True(t, s.Enqueue(m.Now, &id, &a.Fx))
	})
	m.Pass(10)
	require.Equal(t, []string{"queued", ""}, m.States(id))
	require.Equal(t, nodeset.Of(nodeset.Self), a.S.Table.Confirmed(a.S.Table.Handle(&id)))
}

// A third node passes on what a client did before the job came here. The giver must still believe the refusal.
func TestOldAnnouncementDoesNotEndAHandover(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 4)
	a := m.Nodes[0]
	id, _ := a.Add(m.Spec("q", "x", 4, 4, 60))
	m.Pass(10)
	old := wire.Location{ID: id, Node: a.NumberOf(3), Left: 60_000}
	a.Apply(func(s *protocol.Shard) {
		protocol.HandOverFirst(s, m.Now, s.Queues.Lookup([]byte("q")), 1, &a.Fx)
		require.NoError(t, s.Receive(m.Now, a.NumberOf(2), wire.Wrap(&wire.Queued{Location: old, ByClient: true}), &a.Fx))
	})
	m.Pass(10)
	require.Equal(t, "queued", m.States(id)[0])
}

// A refusal arrives when the holders have begun to ask for the job. They must hear at once that it is back, or one of them queues it too.
func TestOverdueRefusalIsAnnouncedAtOnce(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	id, _ := a.Add(m.Spec("q", "x", 3, 3, 2))
	m.Pass(10)
	m.Partition([]int{0, 2}, []int{1})
	a.Apply(func(s *protocol.Shard) { protocol.HandOverFirst(s, m.Now, s.Queues.Lookup([]byte("q")), 1, &a.Fx) })
	for deadline := m.Now + 3000; !a.S.Table.Copies(a.S.Table.Handle(&id)).WaitsForAnswer(); m.Pass(1) {
		require.Less(t, m.Now, deadline)
	}
	before := m.Sent[wire.KindQueued]
	a.Apply(func(s *protocol.Shard) {
		require.NoError(t, s.Receive(m.Now, 1, wire.Wrap(&wire.Refused{ID: id, Handover: 1, Number: m.CopiesAt(id, 0).Number()}), &a.Fx))
	})
	require.Equal(t, "queued", m.States(id)[0])
	require.Greater(t, m.Sent[wire.KindQueued], before)
}

// A full node has refused the first job of a queue. It is offered the second one next, of which it has a copy.
func TestFullNodeGetsAJobThatItHolds(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	a.Add(m.Spec("q", "only here", 1, 1, 300))
	m.Pass(10)
	a.Add(m.Spec("q", "at both", 2, 2, 300))
	m.Pass(10)
	m.Nodes[1].Full = true
	offered := func() (body string) {
		a.Apply(func(s *protocol.Shard) {
			s.Table.View().Full = nodeset.Of(a.NumberOf(1))
			require.NoError(t, s.Receive(m.Now, a.NumberOf(1), wire.Wrap(&wire.NeedJobs{Queue: []byte("q"), Count: 1}), &a.Fx))
			if left := s.Queues.Lookup([]byte("q")).Queued(0); s.Table.Slot(left).Repl() == 1 {
				body = "at both"
			} else {
				body = "only here"
			}
		})
		m.Pass(10) // it is refused
		return body
	}
	require.Equal(t, "only here", offered())
	require.Equal(t, "at both", offered())
}
