package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

const fullLink = 4 << 20 // a value of nodetest.Node.Unread

// addLarge adds a job with so many copies, of which the producer waits for two. Its body begins with the name of its queue.
func addLarge(m *nodetest.Node, queue string, copies uint16) jobid.ID {
	spec := nodetest.Spec(queue, queue+strings.Repeat("x", nodetest.LargeBody))
	spec.Repl = copies
	spec.Sync = 2
	return nodetest.Add(m.Cluster.T, m.Node, spec)
}

func TestLargeJobsWaitForTheLinkInOrderAndSmallOnesPass(t *testing.T) {
	t.Parallel()
	c, origin, peers := nodetest.ElectedCluster(t)
	peers[0].Unread = fullLink
	peers[1].Unread = fullLink
	const jobs = 20
	queue := func(i int) string { return fmt.Sprintf("queue %02d", i) }
	for i := range jobs {
		addLarge(origin, queue(i), 3)
	}
	origin.Add("small", 0)
	c.Run(10 * time.Second)
	require.Equal(t, 1, peers[0].Shards.Jobs())
	require.Zero(t, origin.Shards.QueueLen([]byte(queue(0))), "the producer waits")

	copies := peers[0].Record(wire.KindReplJob)
	peers[0].Unread = 0
	c.Run(300 * time.Millisecond)
	require.Len(t, *copies, jobs)
	for i, payload := range *copies {
		require.True(t, strings.Contains(payload, queue(i)+"x"), "copy %d", i)
		require.Equal(t, 1, origin.Shards.QueueLen([]byte(queue(i))), "the slow peer holds up no producer")
	}
	require.Equal(t, 1, peers[1].Shards.Jobs())

	c.Bytes = 0
	peers[1].Unread = 0
	c.Run(10 * time.Second)
	require.Equal(t, jobs+1, peers[1].Shards.Jobs())
	require.Equal(t, jobs, c.Bytes/nodetest.LargeBody, "each body is sent once")
}

func TestLargeJobGetsItsCopyAfterItsLinkWasDown(t *testing.T) {
	t.Parallel()
	c, origin, peers := nodetest.ElectedCluster(t)
	peers[0].Unread = fullLink
	addLarge(origin, "q", 3)
	peers[0].Cut = true
	c.Run(2 * time.Second)
	require.Zero(t, peers[0].Shards.Jobs())
	peers[0].Cut = false
	peers[0].Unread = 0
	peers[0].Resets++
	c.RunUntil(func() bool { return peers[0].Shards.Jobs() == 1 })
}

func TestLargeJobsAvoidABusyLinkIfAnotherIsClear(t *testing.T) {
	t.Parallel()
	c, origin, peers := nodetest.ElectedCluster(t)
	peers[0].Unread = fullLink
	for range 20 {
		addLarge(origin, "q", 2)
	}
	c.Run(3 * time.Second)
	require.Equal(t, 20, origin.Shards.QueueLen([]byte("q")))
	require.Equal(t, 20, peers[1].Shards.Jobs())
}

// The repair, for example, keeps the window of a link full.
func TestOtherBulkDoesNotStarveLargeJobs(t *testing.T) {
	t.Parallel()
	c, origin, peers := nodetest.ElectedCluster(t)
	peers[0].Unread = 1<<20 + 1
	addLarge(origin, "q", 3)
	c.Run(300 * time.Millisecond)
	require.Zero(t, peers[0].Shards.Jobs())
	c.Run(time.Second)
	require.Equal(t, 1, peers[0].Shards.Jobs())
}

func TestLargeResultWaitsForTheLink(t *testing.T) {
	t.Parallel()
	c, origin, peers := nodetest.ElectedCluster(t)
	spec := nodetest.Spec("q", "b")
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Keep: 3600}
	id := nodetest.Add(t, origin.Node, spec)
	c.Run(time.Second)
	peers[0].Unread = fullLink
	result := slices.Repeat([]byte("r"), nodetest.LargeBody)
	acks := peers[0].Record(wire.KindSetAck)
	require.NoError(t, origin.Shards.OnJob(&id, &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
		_, err := s.AckWithResult(now, &id, 0, result, fx)
		require.NoError(t, err)
	}))
	c.Run(10 * time.Second)
	require.Empty(t, *acks)
	peers[0].Unread = 0
	c.Run(300 * time.Millisecond)
	peers[0].Shards.ByHash(id.Hash()).Read(func(s *store.Shard) { require.Len(t, s.Result(&id), len(result)) })
}
