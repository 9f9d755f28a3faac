package election

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

const timeout = 15_000

// group is some nodes that tell each other their status once in each step.
type group struct {
	now   unit.Millis
	nodes []*testNode
	cut   map[[2]int]bool
	early bool // nodes that cannot be reached are absent, and not gone yet
}

type testNode struct {
	*Election
	busy       bool
	zone       string
	fitness    wire.Fitness
	down, slow bool
	roomy      bool // it has room for the queues of a full leader
}

func idOf(i int) nodeset.ID { return nodeset.ID{byte(100 - i)} }

// newGroup starts nodes one after the other, and lets them agree.
func newGroup(n int) *group {
	g := &group{now: 1000, cut: map[[2]int]bool{}}
	for i := range n {
		g.nodes = append(g.nodes, &testNode{Election: New(g.now+unit.Millis(i), true)})
	}
	g.run(100)
	return g
}

func (g *group) run(ms unit.Millis) {
	for end := g.now + ms; g.now < end; g.now += 10 {
		facts := make([]Facts, len(g.nodes))
		for i, n := range g.nodes {
			facts[i] = Facts{Now: g.now, Timeout: timeout, ID: idOf(i), Zone: n.zone, Fitness: n.fitness, Slow: n.slow, Busy: n.busy, Members: len(g.nodes) - 1}
			for k, p := range g.nodes {
				if k != i && !p.down && !g.cut[[2]int{min(i, k), max(i, k)}] {
					facts[i].Peers = append(facts[i].Peers, Node{ID: idOf(k), Number: nodeset.Node(k), Zone: p.zone, Status: p.Status(), ReachesAll: true,
						Roomier: p.roomy && n.fitness == wire.Full})
				} else if k != i && g.early {
					facts[i].Absent++
				} else if k != i {
					facts[i].Gone++
				}
			}
		}
		for i, n := range g.nodes {
			if !n.down {
				n.Update(&facts[i])
			}
		}
	}
}

// leaders returns whom each running node follows; -1: nobody.
func (g *group) leaders() (list []int) {
	for _, n := range g.nodes {
		if id := n.Status().Leader; !n.down && id == (nodeset.ID{}) {
			list = append(list, -1)
		} else if !n.down {
			list = append(list, 100-int(id[0]))
		}
	}
	return list
}

func TestOldestNodeLeadsAndStays(t *testing.T) {
	t.Parallel()
	g := newGroup(3)
	require.Equal(t, []int{0, 0, 0}, g.leaders())
	g.nodes[0].down = true
	g.run(50)
	require.Equal(t, []int{1, 1}, g.leaders())
	g.nodes[0] = &testNode{Election: New(0, true)} // even with a clock that is behind
	g.run(5000)
	require.Equal(t, []int{1, 1, 1}, g.leaders())
}

func TestSuccessorIsFitAndInAnotherZone(t *testing.T) {
	t.Parallel()
	g := newGroup(4)
	g.nodes[0].zone = "a"
	g.nodes[1].zone = "a"
	g.nodes[2].fitness = wire.Full
	g.run(50)
	var peers []Node
	for i, p := range g.nodes[1:] {
		peers = append(peers, Node{ID: idOf(i + 1), Number: nodeset.Node(i + 1), Zone: p.zone, Status: p.Status()})
	}
	require.Equal(t, []nodeset.Node{3, 1, 2}, g.nodes[0].Successors(peers))
	g.nodes[0].down = true
	g.run(50)
	require.Equal(t, []int{3, 3, 3}, g.leaders())
}

func TestLeaderWithMoreFollowersStays(t *testing.T) {
	t.Parallel()
	g := newGroup(3)
	g.cut[[2]int{0, 1}] = true
	g.cut[[2]int{0, 2}] = true
	g.run(100)
	require.Equal(t, []int{0, 1, 1}, g.leaders())
	clear(g.cut)
	g.run(100)
	require.Equal(t, []int{1, 1, 1}, g.leaders())
}

func TestOlderLeaderStaysInATie(t *testing.T) {
	t.Parallel()
	g := newGroup(2)
	g.cut[[2]int{0, 1}] = true
	g.run(100)
	require.Equal(t, []int{0, 1}, g.leaders())
	clear(g.cut)
	g.run(100)
	require.Equal(t, []int{0, 0}, g.leaders())
}

func TestOneCutLinkMakesNoSecondLeader(t *testing.T) {
	t.Parallel()
	g := newGroup(3)
	g.cut[[2]int{0, 1}] = true
	g.run(10_000)
	require.Equal(t, []int{0, -1, 0}, g.leaders())
}

func TestNodeSearchesForItsPeers(t *testing.T) {
	t.Parallel()
	g := newGroup(2)
	g.nodes[1].down = true
	g.nodes[0] = &testNode{Election: New(g.now, true)}
	g.run(timeout - 100)
	require.Equal(t, []int{-1}, g.leaders())
	g.run(200)
	require.Equal(t, []int{0}, g.leaders())

	alone := &group{nodes: []*testNode{{Election: New(0, false)}}}
	alone.run(10)
	require.Equal(t, []int{0}, alone.leaders())
}

func TestLeaderResignsOnlyForANodeThatStays(t *testing.T) {
	t.Parallel()
	g := newGroup(3)
	g.nodes[0].fitness = wire.Ending
	g.nodes[1].fitness = wire.Ending
	g.run(100)
	require.Equal(t, []int{2, 2, 2}, g.leaders())
	g.nodes[2].fitness = wire.Ending
	g.run(100)
	require.Equal(t, []int{2, 2, 2}, g.leaders())
	g.nodes[2].fitness = wire.Sick
	g.run(100)
	require.Equal(t, []int{0, 0, -1}, g.leaders())
}

func TestLeaderThatStoodStillFollows(t *testing.T) {
	t.Parallel()
	g := newGroup(2)
	g.nodes[0].down = true
	g.run(100)
	g.nodes[0].down = false
	g.nodes[0].Forget(g.now)
	g.run(100)
	require.Equal(t, []int{1, 1}, g.leaders())
}

func TestOnlyTheLargerSideLeadsAtFirst(t *testing.T) {
	t.Parallel()
	g := newGroup(3)
	g.cut[[2]int{0, 1}] = true
	g.cut[[2]int{0, 2}] = true
	g.early = true
	g.run(5000)
	require.Equal(t, []int{-1, 1, 1}, g.leaders())
	g.early = false
	g.run(100)
	require.Equal(t, []int{0, 1, 1}, g.leaders())
	delete(g.cut, [2]int{0, 2})
	g.run(100)
	require.Equal(t, []int{-1, 1, 1}, g.leaders(), "the two leaders need not meet")
}

func TestSlowLeaderResignsForAHealthyNode(t *testing.T) {
	t.Parallel()
	g := newGroup(3)
	g.nodes[0].slow = true
	g.nodes[1].slow = true
	g.run(100)
	require.Equal(t, []int{2, 2, 2}, g.leaders())
	g.nodes[2].slow = true
	g.run(100)
	require.Equal(t, []int{2, 2, 2}, g.leaders())
}

func TestFullLeaderResignsOnlyForANodeWithRoom(t *testing.T) {
	t.Parallel()
	g := newGroup(3)
	g.nodes[0].fitness = wire.Full
	g.nodes[1].fitness = wire.Full
	g.run(100)
	require.Equal(t, []int{0, 0, 0}, g.leaders(), "the others are nearly as full")
	g.nodes[1].roomy = true
	g.run(100)
	require.Equal(t, []int{0, 0, 0}, g.leaders(), "that node was full a moment ago")
	g.nodes[2].roomy = true
	g.run(100)
	require.Equal(t, []int{2, 2, 2}, g.leaders())
	g.nodes[0].fitness = wire.Fit
	g.run(100)
	require.Equal(t, []int{2, 2, 2}, g.leaders())
}

func TestLeaderResignsAfterItsLongCommand(t *testing.T) {
	t.Parallel()
	g := newGroup(2)
	g.nodes[0].slow = true
	g.nodes[0].busy = true
	g.run(100)
	require.Equal(t, []int{0, 0}, g.leaders())
	g.nodes[0].busy = false
	g.run(100)
	require.Equal(t, []int{1, 1}, g.leaders())
}

func TestOnlyFrequentStallsMakeANodeSlow(t *testing.T) {
	t.Parallel()
	var rare, frequent Stalls
	for i := range unit.Millis(10) {
		rare.Note(i*30_000, 10_000)
		require.False(t, rare.Slow(i*30_000))
		frequent.Note(i*2000, 1000)
	}
	require.True(t, frequent.Slow(20_000))
	require.False(t, frequent.Slow(100_000))
}
