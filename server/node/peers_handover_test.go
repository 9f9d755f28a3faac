package node

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// addBacklog adds jobs to the queue q, with so many copies. retry 0 makes them at-most-once jobs.
func (m *testNode) addBacklog(count, size int, copies uint16, retry uint32) {
	for range count {
		s := spec("q", strings.Repeat("x", size))
		s.Repl, s.Sync, s.Retry = copies, 1, retry
		add(m.c.t, m.Node, s)
	}
	m.c.run(time.Second)
}

// poll fetches jobs of the queue q for some time, and returns how many it got. ack says whether it acknowledges them.
func (m *testNode) poll(d time.Duration, ack bool) (got int) {
	for ; d > 0; d -= 50 * time.Millisecond {
		var jobs []Delivered
		_, err := m.Fetch([][]byte{[]byte("q")}, store.Taking{}, 100, &LogPos{}, func(j *Job) bool {
			jobs = append(jobs, Delivered{ID: j.ID})
			return true
		})
		require.NoError(m.c.t, err)
		if got += len(jobs); ack {
			_, err = m.AckAll(jobs, &LogPos{})
			require.NoError(m.c.t, err)
		}
		m.c.run(50 * time.Millisecond)
	}
	return got
}

// A consumer gets the backlog of another node, however full its own node is, and whether or not that has copies.
func TestFullNodeServesItsConsumers(t *testing.T) {
	t.Parallel()
	for _, percent := range []int64{80, 97, 300} {
		for _, kind := range []struct {
			copies uint16
			retry  uint32
		}{{2, 300}, {1, 300}, {1, 0}} {
			c := newTestCluster(t, 2)
			full, other := c.nodes[0], c.nodes[1]
			own := spec("own", strings.Repeat("x", 1<<20))
			own.Repl = 1
			add(t, full.Node, own)
			other.addBacklog(50, 100, kind.copies, kind.retry)
			full.SetMaxMemory(full.Used() * 100 / percent)
			require.Equal(t, 50, full.poll(5*time.Second, true), "%d %%, %+v", percent, kind)
			require.Zero(t, other.Jobs())
		}
	}
}

// Consumers that acknowledge nothing cannot fill a node beyond its reserve.
func TestFullNodeTakesJobsWithinItsReserve(t *testing.T) {
	t.Parallel()
	const size = 100 << 10
	c := newTestCluster(t, 2)
	full, other := c.nodes[0], c.nodes[1]
	other.addBacklog(100, size, 1, 300)
	full.SetMaxMemory(1)
	require.InDelta(t, handoverReserveBytes/size, full.poll(10*time.Second, false), 2)
}

// The same with a full disk.
func TestNodeWithAFullDiskServesItsConsumers(t *testing.T) {
	t.Parallel()
	for _, copies := range []uint16{2, 1} {
		c := newTestCluster(t, 2)
		full, other := c.nodes[0], c.nodes[1]
		o := LogOptions{FS: memfs.New(), Dir: logDir, Policy: aof.No, SegmentSize: 1 << 20}
		o.FS.(*memfs.FS).SetCapacity(4 * o.SegmentSize)
		_, err := full.OpenLog(t.Context(), o)
		require.NoError(t, err)
		other.addBacklog(20, 1000, copies, 300)
		for err == nil {
			own := spec("own", strings.Repeat("x", 900))
			own.Repl = 1
			_, _, err = full.Add(own, false, &LogPos{})
		}
		require.ErrorAs(t, err, new(*aof.FullError))
		require.Equal(t, 20, full.poll(5*time.Second, true), "%d copies", copies)
	}
}

// A node above maxmemory evicts at-most-once jobs that it has delivered. Their consumers can still acknowledge them.
func TestEvictedJobsAreAcknowledged(t *testing.T) {
	t.Parallel()
	const count = 1000
	c := newTestCluster(t, 2)
	full := c.nodes[0]
	full.addBacklog(count, 1, 1, 0)
	full.SetMaxMemory(1)
	ids := full.fetch("q", count)
	full.EvictDelivered()
	for _, id := range ids {
		_, err := full.runHere(wire.OpAck, &id, &LogPos{})
		require.NoError(t, err)
	}
}
