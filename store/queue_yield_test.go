package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

func TestYieldGoesBehindItsPriority(t *testing.T) {
	t.Parallel()
	for _, r := range []*testShard{newTestShard(t), limitedShard(t, Rules{Groups: GroupRules{Fair: true}})} {
		first := r.add(r.specWithPriority("q", "a", 1))
		r.add(r.specWithPriority("q", "b", 1))
		r.add(r.spec("q", "usual"))
		created := r.get(first).Created
		r.fetch("q", 1)
		require.True(t, r.nack(first, &Refusal{Delay: -1, Yield: true}))
		r.add(r.specWithPriority("q", "c", 1))
		require.False(t, r.nack(first, &Refusal{Delay: -1, Yield: true}), "it is queued")
		require.Equal(t, []string{"b", "a", "c", "usual"}, r.fetch("q", 9))
		require.Equal(t, created, r.get(first).Created)
	}
}

func TestYieldBlocksNoOrderedGroup(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Groups: GroupRules{Fair: true, Ordered: true}})
	poll := r.addTo("ann", "poll")
	r.takeAll()
	r.nack(poll, &Refusal{Delay: 5, Free: true, Yield: true})
	later, last := r.addTo("ann", "later"), r.addTo("ann", "last")
	require.Equal(t, []jobid.ID{later}, r.takeAll())
	r.pass(5)
	require.Empty(t, r.takeAll(), "one job at a time")
	r.s.Ack(r.now, &later, &r.fx)
	require.Equal(t, []jobid.ID{poll}, r.takeAll())
	r.nack(poll, &Refusal{Delay: 5})
	require.Empty(t, r.takeAll(), "a retry keeps its place")
	r.nack(poll, &Refusal{Delay: 5, Free: true, Yield: true})
	require.Equal(t, []jobid.ID{last}, r.takeAll())
}

func TestYieldInAList(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.pushTo("q", Right, "a", "b")
	r.nack(r.takeUpTo(1)[0], &Refusal{Yield: true})
	r.pushTo("q", Right, "c")
	r.insertAt("q", Gap{1, Left}, "left")
	r.insertAt("q", Gap{2, Right}, "right")
	require.Equal(t, []string{"b", "left", "a", "right", "c"}, r.fromLeft("q"))
}

func TestYieldOutlastsItsOwner(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	id, _ := a.add(m.spec("q", "first", 2, 2, 5))
	a.add(m.spec("q", "second", 2, 2, 5))
	m.pass(4000) // the distance needs more than 32 bits
	a.fetch("q", 1)
	require.True(t, a.nack(id, &Refusal{Free: true, Yield: true}))
	m.pass(5)
	require.Equal(t, m.attributes(id, 0).Yield, m.attributes(id, 1).Yield)
	m.fail(0)
	restartFromLog(b, Trust{Complete: true}, logSnapshot(b)...)
	m.pass(20_000)
	require.Equal(t, []string{"second", "first"}, b.fetch("q", 2))
}

// A former leader still owns a lease. It lacks a later job of the group, and its clock is behind.
func TestYieldAtAFollowerGoesBehindTheJobsOfTheLeader(t *testing.T) {
	t.Parallel()
	yieldAtFormerLeader(t, 1000, func(*mesh) {})
}

// During an election, no leader corrects the place.
func TestYieldWithoutALeaderAllowsForItsClock(t *testing.T) {
	t.Parallel()
	yieldAtFormerLeader(t, 2*wire.ClockTolerance, func(m *mesh) {
		for _, n := range m.nodes {
			v := *n.s.view
			v.Role = Undecided
			n.s.SetView(&v)
		}
	})
}

// yieldAtFormerLeader requires that a job yields to one that a leader has added, whose clock is so many milliseconds ahead.
func yieldAtFormerLeader(t *testing.T, ahead int64, beforeYield func(*mesh)) {
	m := newMesh(t, 2)
	m.lead(0)
	former, leader := m.nodes[0], m.nodes[1]
	add := func(n *meshNode, body string, copies int) jobid.ID {
		sp := m.spec("q", body, copies, copies, 10)
		sp.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Group: []byte("g")}
		id, _ := n.add(sp)
		m.pass(200)
		return id
	}
	for _, n := range m.nodes {
		n.setRules(&Rules{Groups: GroupRules{Fair: true, Ordered: true}})
	}
	first := add(former, "first", 2)
	require.Equal(t, []string{"first"}, former.fetch("q", 1))
	m.pass(200)
	m.lead(1)
	leader.s.lastCtime = (m.now + ahead) * 1e6
	add(leader, "second", 1)
	beforeYield(m)
	require.True(t, former.nack(first, &Refusal{Free: true, Yield: true}))
	m.pass(200)
	m.lead(1)
	m.pass(200)
	require.Equal(t, []string{"second"}, leader.fetch("q", 1))
}

// A new leader may get the jobs of one group from several holders.
func TestRestartWithAnotherClockKeepsPlaces(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "x", 2, 2, 5))
	m.pass(200)
	n := m.nodes[1]
	before := *n.s.slots.get(n.s.index.Find(&id))
	for _, shift := range []int64{3000, -2000} {
		restartFromLog(n, Trust{Complete: true, Peers: true, Shift: shift}, logSnapshot(n)...)
		j := n.s.slots.get(n.s.index.Find(&id))
		require.Equal(t, before.ctime, j.ctime)
		require.Equal(t, before.etime+shift, j.etime)
	}
}
