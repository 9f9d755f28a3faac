package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

const (
	maxMemory = 16 << 20
	jobSize   = 32_000
)

func newCluster(t *testing.T, size int) *nodetest.Cluster {
	c := nodetest.NewCluster(t, size)
	for _, n := range c.Nodes {
		n.Shards.SetMaxMemory(maxMemory)
	}
	c.Run(5 * time.Second)
	return c
}

func job(queue string, size int) model.Spec {
	return model.Spec{Queue: []byte(queue), Body: make([]byte, size), Retry: 300, TTL: 86400}
}

func followUp(queue string, size int) model.Spec {
	spec := job(queue, size)
	spec.FollowUp = true
	spec.ByConsumer = true
	return spec
}

// answers is a model.Adder that collects its calls.
type answers []error

func (a *answers) Added(err error) { *a = append(*a, err) }

// add returns what the producer of a job is told.
func add(n *nodetest.Node, spec model.Spec) (jobid.ID, error) {
	var got answers
	spec.Adder = &got
	id, waits, err := n.Queues.Add(&spec, queueing.AwaitsCopies, &shards.AOFPos{})
	if !waits {
		return id, err
	}
	for i := 0; i < 1000 && len(got) == 0; i++ {
		n.Cluster.Run(10 * time.Millisecond)
	}
	require.Len(n.Cluster.T, got, 1)
	return id, got[0]
}

func mustAdd(n *nodetest.Node, spec model.Spec) jobid.ID {
	n.Cluster.T.Helper()
	id, err := add(n, spec)
	require.NoError(n.Cluster.T, err)
	return id
}

// fill adds a job until it is refused, and returns how often it was accepted.
func fill(n *nodetest.Node, spec model.Spec) (accepted int) {
	for ; accepted < 10_000; accepted++ {
		if _, err := add(n, spec); err != nil {
			n.Cluster.Run(2 * time.Second)
			return accepted
		}
	}
	n.Cluster.T.Fatal("the job is never refused")
	return 0
}

func percentUsed(n *nodetest.Node) float64 { return 100 * float64(n.Shards.Used()) / maxMemory }

func holders(c *nodetest.Cluster, id jobid.ID) (count int) {
	c.Run(time.Second)
	for _, n := range c.Nodes {
		n.Shards.Get(&id, func(*model.Job) { count++ })
	}
	return count
}

func TestFollowUpsUseABoundedReserve(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3, 5} {
		c := newCluster(t, size)
		for _, n := range c.Nodes {
			n.Shards.SetMaxMemory(0) // a queue gets this large only without a limit
			alone := job("backlog", jobSize)
			alone.Repl = 1
			for percentUsed(n) <= 75 {
				mustAdd(n, alone)
			}
			n.Shards.SetMaxMemory(maxMemory)
		}
		c.Run(2 * time.Second)
		n := c.Nodes[0]
		require.Equal(t, admission.State{Cause: admission.Memory, Used: n.Shards.Used(), Limit: n.Admission.LimitFor(maxMemory)}, n.Admission.State())

		ofProducer := followUp("q", 10)
		before := n.Admission.Refusals(admission.Memory)
		ofProducer.ByConsumer = false
		_, err := add(n, ofProducer)
		require.ErrorAs(t, err, new(*replication.Shortage))
		require.Equal(t, before+1, n.Admission.Refusals(admission.Memory))

		unique := followUp("q", 10)
		unique.Unique = []byte("key")
		require.LessOrEqual(t, min(3, size), holders(c, mustAdd(n, unique)))
		for i := 0; fill(n, followUp(fmt.Sprint("next", i), jobSize)) > 0; i++ { // each queue has a part of the reserve
		}
		require.InDelta(t, 90, percentUsed(n), 2)
	}
}

func TestFullPeersTakeOnlyAcceptedWork(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	n := c.Nodes[0]
	mustAdd(n, job("q", 1<<20))
	limitPeers := func(percent int64) {
		for _, peer := range c.Nodes[1:] {
			peer.Shards.SetMaxMemory(peer.Shards.Used() * 100 / percent)
		}
		c.Run(time.Second)
	}
	limitPeers(80)
	require.Zero(t, fill(n, job("q", 10)))
	require.Equal(t, admission.Peers, n.Admission.State().Cause)
	require.EqualValues(t, 1, n.Admission.Refusals(admission.Peers))
	require.Equal(t, 3, holders(c, mustAdd(n, followUp("q", 10))))

	limitPeers(200)
	require.Zero(t, fill(n, followUp("q", 10)))
	replacement := job("q", 1<<20)
	replacement.Replaces = true
	require.Equal(t, 4, fill(n, replacement))
}

func TestNodeBeyondItsReservePassesFollowUpsOn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	n := c.Nodes[0]
	fill(n, job("q", jobSize))
	n.Shards.SetMaxMemory(maxMemory / 2)
	require.Zero(t, fill(n, job("q", 10)))
	require.Equal(t, 2, holders(c, mustAdd(n, followUp("q", 10))))
}

func TestFollowUpsOnFullDisks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	for _, n := range c.Nodes {
		disk := memfs.New()
		disk.SetCapacity(4 * 64 << 10)
		_, err := n.AOF.Open(t.Context(), persistence.Options{FS: disk, Dir: nodetest.AOFDir, Policy: aof.No, SegmentSize: 64 << 10})
		require.NoError(t, err)
		alone := job("backlog", 300)
		alone.Repl = 1
		fill(n, alone)
		require.Equal(t, admission.Disk, n.Admission.State().Cause)
		require.EqualValues(t, 1, n.Admission.Refusals(admission.Disk))
	}
	n := c.Nodes[0]
	unique := followUp("q", 300)
	unique.Unique = []byte("key")
	id := mustAdd(n, unique)
	require.Equal(t, 2, holders(c, id))
	require.Positive(t, fill(n, followUp("q", 300)))
	_, err := nodetest.RunHere(n.Node, wire.OpAck, &id, &shards.AOFPos{})
	require.NoError(t, err, "acknowledgements keep their space")
}

func TestLargeQueuesAreRefusedFirst(t *testing.T) {
	t.Parallel()
	for name, load := range map[string]func(*nodetest.Node){
		"one queue": func(n *nodetest.Node) { fill(n, job("large", jobSize)) },
		"delayed jobs": func(n *nodetest.Node) {
			delayed := job("large", jobSize)
			delayed.Delay = 3600
			fill(n, delayed)
		},
		"follow-ups": func(n *nodetest.Node) { fill(n, followUp("large", jobSize)) },
		"one after the other": func(n *nodetest.Node) {
			for i := range 20 {
				fill(n, job(fmt.Sprint("large", i), jobSize))
			}
		},
		"many at once": func(n *nodetest.Node) {
			for i := range 500 {
				_, _ = add(n, job(fmt.Sprint("medium", i%50), jobSize))
			}
		},
	} {
		for _, size := range []int{1, 3, 5} {
			t.Run(fmt.Sprint(name, size), func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, size)
				for _, n := range c.Nodes {
					load(n)
				}
				c.Run(2 * time.Second)
				require.Equal(t, admission.LargeQueues, c.Nodes[0].Admission.State().Cause)
				for _, n := range c.Nodes {
					require.Greater(t, percentUsed(n), 60.0)
					require.Less(t, percentUsed(n), 75.0)
					require.LessOrEqual(t, min(3, size), holders(c, mustAdd(n, job("small", 100))))
				}
			})
		}
	}
}

func TestOneHugeAdditionDoesNotStopTheOthers(t *testing.T) {
	t.Parallel()
	n := newCluster(t, 1).Nodes[0]
	require.ErrorContains(t, nodetest.Push(n.Node, "list", 400, jobSize), `no room in the queue "list"`)
	require.Zero(t, fill(n, job("q", maxMemory/10*8)))
	require.Equal(t, admission.None, n.Admission.State().Cause)
	require.NoError(t, nodetest.Push(n.Node, "list", 250, jobSize))
}

func TestWorkersOfALargeQueueCanAlwaysRetry(t *testing.T) {
	t.Parallel()
	n := newCluster(t, 1).Nodes[0]
	for i := range 5 {
		fill(n, job(fmt.Sprint("large", i), jobSize))
	}
	for _, limit := range []int64{maxMemory, n.Shards.Used() * 100 / 80} {
		n.Shards.SetMaxMemory(limit)
		for range 200 {
			id := n.Fetch("large0", 1)[0]
			mustAdd(n, followUp("large0", jobSize))
			_, err := nodetest.RunHere(n.Node, wire.OpAck, &id, &shards.AOFPos{})
			require.NoError(t, err)
		}
	}
}

func TestHandoversDoNotUseUpTheReserve(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	first := job("large", jobSize)
	second := followUp("large", jobSize)
	first.Repl = 1
	second.Repl = 1
	for _, n := range c.Nodes {
		fill(n, first)
	}
	for _, peer := range c.Nodes[1:] {
		fill(peer, second)
	}
	n := c.Nodes[0]
	var held []jobid.ID
	for i := 0; i < 1000 && percentUsed(n) <= 100; i++ {
		_, err := n.Queues.Fetch([][]byte{first.Queue}, model.FetchOptions{}, 50, &shards.AOFPos{}, func(j *model.Job) bool {
			held = append(held, j.ID)
			return true
		})
		require.NoError(t, err)
		c.Run(10 * time.Millisecond)
	}
	require.Greater(t, percentUsed(n), 100.0)
	for _, id := range held[:200] {
		mustAdd(n, second)
		_, err := nodetest.RunHere(n.Node, wire.OpAck, &id, &shards.AOFPos{})
		require.NoError(t, err)
	}

	const maxOverrun = 5 << 20
	fill(n, second)
	require.LessOrEqual(t, n.Shards.Used(), int64(maxMemory+maxOverrun), "follow-ups that finish no job are still bounded")
	for _, peer := range c.Nodes[1:] {
		mustAdd(peer, job("small", 100))
	}
}
