package store

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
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
	rnd, m := rand.New(rand.NewPCG(seed, 2)), newMesh(t, nodes)
	m.extraDelay = map[[2]int]int64{}
	for from := range nodes {
		for to := range nodes {
			m.extraDelay[[2]int{from, to}] = []int64{0, 0, 2, 30}[rnd.IntN(4)]
		}
	}
	copies := 1
	if c.retry > 0 {
		copies += rnd.IntN(2)
	}
	id, _ := m.nodes[0].add(m.spec("q", "b", copies, copies, c.retry))
	queuedAt := func() int { // -1 if the job does not arrive anywhere
		for wait := 0; wait < 100 && m.countInState(id, "queued") == 0; wait++ {
			m.pass(1)
		}
		return slices.Index(m.states(id), "queued")
	}
	handOver := func(times int) {
		for range times {
			if from := queuedAt(); from >= 0 {
				m.moveJob("q", from, (from+1+rnd.IntN(nodes-1))%nodes)
			}
		}
	}
	handOver(1 + rnd.IntN(4))
	if c.delivered {
		n := m.nodes[queuedAt()]
		n.apply(func(s *Shard) {
			require.NoError(t, errorOf(s.Fetch(m.now, []byte("q"), Taking{Token: c.token}, 1, &n.fx, func(*Job) bool { return true })))
		})
	}
	m.pass(rnd.Int64N(5))
	if n := m.nodes[rnd.IntN(nodes)]; c.fast {
		n.apply(func(s *Shard) { s.FastAck(m.now, &id, &n.fx) })
	} else {
		n.ack(id)
	}
	handOver(rnd.IntN(3))
	m.pass(5000)
	require.Zero(t, m.jobCount(), "seed %d: %q", seed, m.states(id))
}

// The node that got an at-most-once job has passed it on, and is lost before it has answered. The acknowledgement still
// reaches the node that has the job.
func TestAckPassesALostNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a := m.nodes[0]
	id, _ := a.add(m.spec("q", "b", 1, 1, 0))
	m.cutLinks[[2]int{1, 0}] = true
	m.moveJob("q", 0, 1)
	m.pass(2)
	m.moveJob("q", 1, 2)
	m.pass(2)
	m.fail(1)
	require.Len(t, m.nodes[2].fetch("q", 1), 1)
	require.True(t, a.ack(id))
	a.apply(func(s *Shard) { s.Forget(m.now, 1, 0, 10, &a.fx) })
	m.pass(10)
	require.Zero(t, m.jobCount())
}

// A job is acknowledged while a YOURJOB is on its way, whose sender has heard of another location since.
func TestLateHandoverDoesNotRevive(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	b, c := m.nodes[1], m.nodes[2]
	id, _ := m.nodes[0].add(m.spec("q", "x", 3, 3, 60))
	m.pass(10)
	m.extraDelay = map[[2]int]int64{{0, 1}: 200}
	m.partition([]int{1}, []int{2}) // only the first node hears the request
	b.block("q")
	m.pass(5)
	m.heal()
	require.Equal(t, []string{"active", "active", "active"}, m.states(id))
	c.apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &c.fx)) })
	m.pass(5)
	require.True(t, c.ack(id))
	m.pass(5000)
	require.Zero(t, m.jobCount(), "%v", m.states(id))
}

// A job reaches the consumer of a third node while a YOURJOB is on its way. The receiver does not deliver it again.
func TestLateHandoverDoesNotDuplicate(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	b, c := m.nodes[1], m.nodes[2]
	id, _ := m.nodes[0].add(m.spec("q", "x", 3, 3, 60))
	m.pass(10)
	m.extraDelay = map[[2]int]int64{{0, 1}: 200}
	m.partition([]int{1}, []int{2}) // only the first node hears the request
	waiter := b.block("q")
	m.pass(5)
	m.heal()
	c.apply(func(s *Shard) { require.True(t, s.Enqueue(m.now, &id, &c.fx)) })
	require.Equal(t, []string{"x"}, c.fetch("q", 1))
	m.pass(5000)
	require.Empty(t, waiter.body)
	require.Equal(t, []string{"active", "active", "active"}, m.states(id))
}

// The acknowledgement from a third node overtakes a handover to a node without a copy.
func TestAckOvertakesHandover(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	taker := m.nodes[1]
	id, _ := m.nodes[0].add(m.spec("q", "x", 1, 1, 60))
	taker.apply(func(s *Shard) { s.onSetAck(m.now, 1, &wire.SetAck{ID: id}, jobid.ID{}, &taker.fx) })
	m.moveJob("q", 0, 1)
	m.pass(10)
	require.Equal(t, []string{"queued", ""}, m.states(id))

	m.pass(2000)
	m.moveJob("q", 0, 1)
	m.pass(10)
	require.Equal(t, []string{"x"}, taker.fetch("q", 1), "its sender never hears of the acknowledgement")
}

// holderAndStranger returns which of the nodes 1 and 2 has a copy of a job, and which has none.
func (m *mesh) holderAndStranger(id jobid.ID) (holder, stranger *meshNode) {
	if m.states(id)[1] == "" {
		return m.nodes[2], m.nodes[1]
	}
	return m.nodes[1], m.nodes[2]
}

// A job moves to a new holder, and its giver stops. The acknowledgement at another holder still reaches the job.
func TestNewHolderIntroducesItself(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	id, _ := m.nodes[0].add(m.spec("q", "x", 2, 2, 60))
	m.pass(10)
	holder, stranger := m.holderAndStranger(id)
	require.Empty(t, stranger.fetch("q", 1))
	m.pass(200)
	m.fail(0)
	require.True(t, holder.ack(id))
	m.pass(10)
	require.Empty(t, stranger.fetch("q", 1))
}

// A node adds a job without keeping a copy, and gets it back at once for its own consumer. Its DROPPED crosses the
// handover, and must not make the giver forget where the job is.
func TestHandoverCrossesDropped(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a := m.nodes[0]
	require.Empty(t, a.fetch("q", 1))
	m.pass(10)
	sp := m.spec("q", "x", 1, 1, 2)
	sp.External = true
	id, _ := a.add(sp)
	m.run(10_000)
	require.Equal(t, []string{"queued", "active"}, m.states(id))
}

// A node begins to leave while an at-most-once job is on its way from it. If the job is refused, it is not lost.
func TestLeavingNodeWaitsForARefusal(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a := m.nodes[0]
	id, _ := a.add(m.spec("q", "x", 1, 1, 0))
	a.apply(func(s *Shard) {
		s.handOverFirst(m.now, s.lookup([]byte("q")), 1, &a.fx)
		s.Drain(m.now, 0, 10, &a.fx)
	})
	m.pass(10)
	require.Equal(t, []string{"queued", ""}, m.states(id))
}

// Two nodes have a job in their queues and do not know each other as holders. When one sends the other a copy, they find out.
func TestCopyMeetsAQueuedJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	id, _ := a.add(m.spec("q", "x", 2, 2, 2))
	m.pass(10)
	b.apply(func(s *Shard) { s.removeHolder(m.now, s.index.Find(&id), 1, &b.fx) })
	m.pass(3000)
	require.Equal(t, 2, m.countInState(id, "queued"))
	b.s.CheckCopies(m.now, nodeset.Set{}, nodeset.Set{})
	m.run(1000)
	require.Equal(t, 1, m.countInState(id, "queued"))
}

// A node refuses a job, and its giver has queued the job again by then. The giver does not count that node as a copy.
func TestLateRefusalIsNoCopy(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a := m.nodes[0]
	id, _ := a.add(m.spec("q", "x", 1, 1, 60))
	a.apply(func(s *Shard) {
		s.handOverFirst(m.now, s.lookup([]byte("q")), 1, &a.fx)
		require.True(t, s.Enqueue(m.now, &id, &a.fx))
	})
	m.pass(10)
	require.Equal(t, []string{"queued", ""}, m.states(id))
	require.Equal(t, nodeset.Of(nodeset.Self), a.s.confirmed(a.s.index.Find(&id)))
}
