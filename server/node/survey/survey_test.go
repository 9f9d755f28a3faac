package survey_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/node/survey"
	"github.com/disqo/disqo/store"
)

func beginSurvey(m *nodetest.Node, read survey.Read) *survey.Survey {
	return m.Surveys.Begin(survey.Options{Reads: []survey.Read{read}, Limit: 1 << 20, Patience: 10_000, Wake: func() {}})
}

// finish runs a survey to its end, and returns for how many ticks it has waited. Each calls meanwhile.
func finish(c *nodetest.Cluster, sv *survey.Survey, meanwhile func()) (state survey.State, ticks int) {
	for state = sv.Advance(); state == survey.Waits; state, ticks = sv.Advance(), ticks+1 {
		c.Run(50 * time.Millisecond)
		meanwhile()
	}
	return state, ticks
}

// length returns the result of a survey of the queue q.
func length(m *nodetest.Node, sv *survey.Survey) int {
	state, _ := finish(m.Cluster, sv, func() {})
	require.Equal(m.Cluster.T, survey.Done, state)
	sv.BeginCommand()
	return m.Node.Surveys.Len(sv, []byte("q"))
}

// fillInRuns adds the jobs 0 to n-1 to the queue q. Each node gets a run of them in turn.
func fillInRuns(c *nodetest.Cluster, n, run int) {
	for i := range n {
		if i%run == 0 {
			c.Now++
		}
		_, _, err := c.Nodes[i/run%len(c.Nodes)].Queues.Add(&store.Spec{Queue: []byte("q"), Body: fmt.Append(nil, i), Retry: 300, TTL: 3600, Repl: 1}, false, &shards.AOFPos{})
		require.NoError(c.T, err)
	}
}

func TestSurveySkipsFarInFewSteps(t *testing.T) {
	t.Parallel()
	for _, run := range []int{50, 20_000} {
		c, _, followers := nodetest.ElectedCluster(t)
		fillInRuns(c, 60_000, run)
		for _, at := range []int64{1, 511, 513, 41_234, 59_999, -41_234} {
			read := survey.Read{Queue: "q", Kind: survey.ReadRange, First: at, Last: at}
			sv := beginSurvey(followers[0], read)
			_, ticks := finish(c, sv, func() {})
			require.Equal(t, [][]byte{fmt.Append(nil, (at+60_000)%60_000)}, sv.Found(read).Bodies)
			require.LessOrEqual(t, ticks, 2*4, "two ticks are a round trip")
		}
	}
}

func TestSurveyRepeatsNoJobWhileConsumersWork(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	fillInRuns(c, 30_000, 100)
	read := survey.Read{Queue: "q", Kind: survey.ReadRange, First: 0, Last: -1}
	sv := beginSurvey(leader, read)
	finish(c, sv, func() { followers[0].Fetch("q", 10) })
	bodies := sv.Found(read).Bodies
	for i := 1000; i < 30_000; i++ {
		require.Equal(t, fmt.Sprint(i), string(bodies[len(bodies)-30_000+i]))
	}
}

func TestSurveyCountsTheJobsOfANodeThatHasDied(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	for range 20 {
		followers[0].Add("q", 0)
	}
	c.Run(time.Second)
	followers[0].Stopped, followers[0].Refuses = true, true
	for leader.Peers.View().Gone.Empty() {
		c.Run(50 * time.Millisecond)
	}
	require.Equal(t, 20, length(leader, beginSurvey(leader, survey.Read{Queue: "q"})))
}

func TestSurveyRepeatsALostQuestion(t *testing.T) {
	t.Parallel()
	c, leader, _ := nodetest.ElectedCluster(t)
	fillInRuns(c, 3, 1)
	sv := beginSurvey(leader, survey.Read{Queue: "q"})
	c.Wire = nil
	require.Equal(t, 3, length(leader, sv))
}

// A follower may have no mark of a list. It must not answer for that, with the leader or without.
func TestFollowerLeavesListsToTheLeader(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	_, _, err := leader.Queues.Push(&queueing.Push{Spec: store.Spec{Queue: []byte("q"), Side: store.Left, Retry: 300, Repl: 1}, Bodies: [][]byte{nil}}, &shards.AOFPos{})
	require.NoError(t, err)
	for _, leader.Cut = range []bool{false, true} {
		state, _ := finish(c, beginSurvey(followers[0], survey.Read{Queue: "q"}), func() {})
		require.Equal(t, survey.Elsewhere, state)
	}
}
