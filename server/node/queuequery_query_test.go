package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/queuequery"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/model"
)

func beginQuery(m *nodetest.Node, read queuequery.Read) *queuequery.Query {
	return m.Queries.Begin(queuequery.Options{Reads: []queuequery.Read{read}, Limit: 1 << 20, Timeout: 10_000, Wake: func() {}})
}

// finish runs a query to its end, and returns for how many ticks it has waited. Each calls meanwhile.
func finish(c *nodetest.Cluster, query *queuequery.Query, meanwhile func()) (state queuequery.State, ticks int) {
	for state = query.Advance(); state == queuequery.Waits; state, ticks = query.Advance(), ticks+1 {
		c.Run(50 * time.Millisecond)
		meanwhile()
	}
	return state, ticks
}

// length returns the result of a query of the queue q.
func length(m *nodetest.Node, query *queuequery.Query) int {
	state, _ := finish(m.Cluster, query, func() {})
	require.Equal(m.Cluster.T, queuequery.Done, state)
	query.BeginCommand()
	return m.Node.Queries.Len(query, []byte("q"))
}

// fillInRuns adds the jobs 0 to n-1 to the queue q. Each node gets a run of them in turn.
func fillInRuns(c *nodetest.Cluster, n, run int) {
	for i := range n {
		if i%run == 0 {
			c.Now++
		}
		_, _, err := c.Nodes[i/run%len(c.Nodes)].Queues.Add(&model.Spec{Queue: []byte("q"), Body: fmt.Append(nil, i), Retry: 300, TTL: 3600, Repl: 1}, queueing.AwaitsCopies, &shards.AOFPos{})
		require.NoError(c.T, err)
	}
}

func TestQuerySkipsFarInFewSteps(t *testing.T) {
	t.Parallel()
	for _, run := range []int{50, 20_000} {
		c, _, followers := nodetest.ElectedCluster(t)
		fillInRuns(c, 60_000, run)
		for _, at := range []int64{1, 511, 513, 41_234, 59_999, -41_234} {
			read := queuequery.Read{Queue: "q", Kind: queuequery.ReadRange, First: at, Last: at}
			query := beginQuery(followers[0], read)
			_, ticks := finish(c, query, func() {})
			require.Equal(t, [][]byte{fmt.Append(nil, (at+60_000)%60_000)}, query.Found(read).Bodies)
			require.LessOrEqual(t, ticks, 2*4, "two ticks are a round trip")
		}
	}
}

func TestQueryRepeatsNoJobWhileConsumersWork(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	fillInRuns(c, 30_000, 100)
	read := queuequery.Read{Queue: "q", Kind: queuequery.ReadRange, First: 0, Last: -1}
	query := beginQuery(leader, read)
	finish(c, query, func() { followers[0].Fetch("q", 10) })
	bodies := query.Found(read).Bodies
	for i := 1000; i < 30_000; i++ {
		require.Equal(t, fmt.Sprint(i), string(bodies[len(bodies)-30_000+i]))
	}
}

func TestQueryCountsTheJobsOfANodeThatHasDied(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	for range 20 {
		followers[0].Add("q", 0)
	}
	c.Run(time.Second)
	followers[0].Stopped = true
	followers[0].Refuses = true
	for leader.Peers.View().Gone.Empty() {
		c.Run(50 * time.Millisecond)
	}
	require.Equal(t, 20, length(leader, beginQuery(leader, queuequery.Read{Queue: "q"})))
}

func TestQueryRepeatsALostQuestion(t *testing.T) {
	t.Parallel()
	c, leader, _ := nodetest.ElectedCluster(t)
	fillInRuns(c, 3, 1)
	query := beginQuery(leader, queuequery.Read{Queue: "q"})
	c.Wire = nil
	require.Equal(t, 3, length(leader, query))
}

// A follower may have no mark of a list. It must not answer for that, with the leader or without.
func TestFollowerLeavesListsToTheLeader(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	_, _, err := leader.Queues.Push(&queueing.Push{Queue: []byte("q"), Side: model.Left, Retry: 300, Repl: 1, Bodies: [][]byte{nil}}, &shards.AOFPos{})
	require.NoError(t, err)
	for _, leader.Cut = range []bool{false, true} {
		state, _ := finish(c, beginQuery(followers[0], queuequery.Read{Queue: "q"}), func() {})
		require.Equal(t, queuequery.Elsewhere, state)
	}
}

// The jobs of a node whose link works must not be left out of a result.
func TestQueryFailsIfALinkedNodeNeverAnswers(t *testing.T) {
	t.Parallel()
	c, leader, _ := nodetest.ElectedCluster(t)
	query := beginQuery(leader, queuequery.Read{Queue: "q"})
	state, _ := finish(c, query, func() { c.Wire = nil })
	require.Equal(t, queuequery.Failed, state)
}

func TestQueryStopsWaitingForReplacedAndForgottenNodes(t *testing.T) {
	t.Parallel()
	c, leader, followers := nodetest.ElectedCluster(t)
	woken := false
	query := leader.Queries.Begin(queuequery.Options{Reads: []queuequery.Read{{Queue: "q"}}, Timeout: 10_000, Wake: func() { woken = true }})
	c.Wire = nil
	followers[0].Stopped = true
	leader.SetPeers([]peers.Peer{{ID: followers[0].Self.ID(), Failed: true, Replaced: true}})
	leader.RunDue()
	require.True(t, woken)
	require.Equal(t, queuequery.Done, query.Advance())
}
