package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// electedCluster returns a cluster of three nodes, its leader and its followers.
func electedCluster(t *testing.T) (c *testCluster, leader *testNode, followers []*testNode) {
	c = newTestCluster(t, 3)
	c.run(8 * time.Second)
	leader = c.nodes[slices.IndexFunc(c.nodes, (*testNode).Leads)]
	return c, leader, slices.DeleteFunc(slices.Clone(c.nodes), (*testNode).Leads)
}

func (m *testNode) beginSurvey(read Read) *Survey {
	return m.Survey(SurveyOptions{Reads: []Read{read}, Limit: 1 << 20, Patience: 10_000, Wake: func() {}})
}

// finish runs a survey to its end, and returns for how many ticks it has waited. Each calls meanwhile.
func (c *testCluster) finish(sv *Survey, meanwhile func()) (state SurveyState, ticks int) {
	for state = sv.Advance(); state == SurveyWaits; state, ticks = sv.Advance(), ticks+1 {
		c.run(50 * time.Millisecond)
		meanwhile()
	}
	return state, ticks
}

// length returns the result of a survey of the queue q.
func (m *testNode) length(sv *Survey) int {
	state, _ := m.c.finish(sv, func() {})
	require.Equal(m.c.t, SurveyDone, state)
	sv.BeginCommand()
	return sv.Len(m.Node, []byte("q"))
}

// fillInRuns adds the jobs 0 to n-1 to the queue q. Each node gets a run of them in turn.
func (c *testCluster) fillInRuns(n, run int) {
	for i := range n {
		if i%run == 0 {
			c.now++
		}
		_, _, err := c.nodes[i/run%len(c.nodes)].Add(&store.Spec{Queue: []byte("q"), Body: fmt.Append(nil, i), Retry: 300, TTL: 3600, Repl: 1}, false, &LogPos{})
		require.NoError(c.t, err)
	}
}

func TestSurveySkipsFarInFewSteps(t *testing.T) {
	t.Parallel()
	for _, run := range []int{50, 20_000} {
		c, _, followers := electedCluster(t)
		c.fillInRuns(60_000, run)
		for _, at := range []int64{1, 511, 513, 41_234, 59_999, -41_234} {
			read := Read{Queue: "q", Kind: ReadRange, First: at, Last: at}
			sv := followers[0].beginSurvey(read)
			_, ticks := c.finish(sv, func() {})
			require.Equal(t, [][]byte{fmt.Append(nil, (at+60_000)%60_000)}, sv.Found(read).Bodies)
			require.LessOrEqual(t, ticks, 2*4, "two ticks are a round trip")
		}
	}
}

func TestSurveyRepeatsNoJobWhileConsumersWork(t *testing.T) {
	t.Parallel()
	c, leader, followers := electedCluster(t)
	c.fillInRuns(30_000, 100)
	read := Read{Queue: "q", Kind: ReadRange, First: 0, Last: -1}
	sv := leader.beginSurvey(read)
	c.finish(sv, func() { followers[0].fetch("q", 10) })
	bodies := sv.Found(read).Bodies
	for i := 1000; i < 30_000; i++ {
		require.Equal(t, fmt.Sprint(i), string(bodies[len(bodies)-30_000+i]))
	}
}

func TestSurveyCountsTheJobsOfANodeThatHasDied(t *testing.T) {
	t.Parallel()
	c, leader, followers := electedCluster(t)
	for range 20 {
		followers[0].add("q", 0)
	}
	c.run(time.Second)
	followers[0].stopped, followers[0].refuses = true, true
	for leader.peers.view.Load().Gone.Empty() {
		c.run(50 * time.Millisecond)
	}
	require.Equal(t, 20, leader.length(leader.beginSurvey(Read{Queue: "q"})))
}

func TestSurveyRepeatsALostQuestion(t *testing.T) {
	t.Parallel()
	c, leader, _ := electedCluster(t)
	c.fillInRuns(3, 1)
	sv := leader.beginSurvey(Read{Queue: "q"})
	c.wire = nil
	require.Equal(t, 3, leader.length(sv))
}

// A follower may have no mark of a list. It must not answer for that, with the leader or without.
func TestFollowerLeavesListsToTheLeader(t *testing.T) {
	t.Parallel()
	c, leader, followers := electedCluster(t)
	_, _, err := leader.Push(&Push{Spec: store.Spec{Queue: []byte("q"), Side: Left, Retry: 300, Repl: 1}, Bodies: [][]byte{nil}}, &LogPos{})
	require.NoError(t, err)
	for _, leader.cut = range []bool{false, true} {
		state, _ := c.finish(followers[0].beginSurvey(Read{Queue: "q"}), func() {})
		require.Equal(t, SurveyMisplaced, state)
	}
}

func TestPeerOfThePreviousReleaseIsNotSurveyed(t *testing.T) {
	t.Parallel()
	c, leader, followers := electedCluster(t)
	for _, old := range []bool{false, true} {
		if old {
			followers[1].kinds = uint8(wire.CommonKinds)
			c.run(time.Second)
		}
		_, gather := leader.ReadsAsList([]byte("q"))
		require.Equal(t, old, gather)
		require.Equal(t, !old, followers[0].SurveysAsFollower())
	}
}
