package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/model"
)

// withAOF gives a node an AOF. After a call of stall, that AOF has no space for any change until resume is called.
func withAOF(t *testing.T, n *nodetest.Node) (stall func() (resume func())) {
	const segment = 1 << 20
	_, err := n.AOF.Open(t.Context(), persistence.Options{FS: memfs.New(), Dir: nodetest.AOFDir, Policy: aof.No, SegmentSize: segment})
	require.NoError(t, err)
	return func() func() {
		log := n.Shards.Journal().Log
		log.Tick()
		require.NoError(t, log.Reserve(segment/4, aof.Urgent, 0)) // more than its buffer
		return func() { log.Unreserve(segment / 4) }
	}
}

// deliver fetches the only job of the queue q, or returns nil.
func deliver(t *testing.T, n *nodetest.Node) (job *model.Job) {
	_, err := n.Queues.Fetch([][]byte{[]byte("q")}, model.FetchOptions{}, 1, &shards.AOFPos{}, func(j *model.Job) bool {
		job = &model.Job{ID: j.ID, NextQueue: j.NextQueue, DeliverySeq: j.DeliverySeq}
		return true
	})
	require.NoError(t, err)
	return job
}

func TestUndeliveredJobReturnsWhenTheAOFHasSpace(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name                       string
		atFollower, followerStalls bool
	}{
		{name: "the node of the job and of the client stalls"},
		{name: "the leader stalls", atFollower: true},
		{name: "the follower of the client stalls", atFollower: true, followerStalls: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c, leader, followers := nodetest.ElectedCluster(t)
			stalled := leader
			if test.followerStalls {
				stalled = followers[0]
			}
			stall := withAOF(t, stalled)
			id := leader.Add("q", 0)
			c.Run(time.Second)
			job := deliver(t, leader)
			c.Run(time.Second)

			resume := stall()
			if test.atFollower {
				followers[0].Leader.GiveBack(&job.ID, job.NextQueue, job.DeliverySeq)
			} else {
				leader.Queues.Return(job.ID, job.NextQueue, job.DeliverySeq)
			}
			c.Run(time.Second)
			require.True(t, stalled.Shards.HasPostponed())
			resume()
			c.Run(time.Second)

			require.False(t, stalled.Shards.HasPostponed())
			again := deliver(t, leader)
			require.NotNil(t, again, "the job waits for the end of its lease")
			require.Equal(t, id, again.ID)
			c.Run(time.Second)
			require.Nil(t, deliver(t, leader), "the job has returned twice")
		})
	}
}
