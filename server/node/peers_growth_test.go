package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
)

// meet makes the first few nodes a cluster.
func (c *testCluster) meet(size int) {
	for i, m := range c.nodes {
		var peers []Peer
		for k, o := range c.nodes[:size] {
			if i < size && k != i {
				peers = append(peers, Peer{ID: o.ID()})
			}
		}
		m.Node.SetPeers(peers)
	}
	c.run(20 * time.Second)
}

// holding returns how many nodes have a job.
func (c *testCluster) holding(id store.ID) (count int) {
	for _, m := range c.nodes {
		m.byHash(id.Hash()).read(func(s *store.Shard) {
			if _, ok := s.Get(&id); ok {
				count++
			}
		})
	}
	return count
}

func TestCopiesFollowTheCluster(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 5)
	c.meet(1)
	first := c.nodes[0]
	add := func(queue string, change func(*store.Spec)) store.ID {
		spec := &store.Spec{Queue: []byte(queue), Body: []byte("b"), Retry: 3000, TTL: 7200}
		change(spec)
		id, _, err := first.Add(spec, false, &LogPos{})
		require.NoError(t, err)
		return id
	}
	following := []store.ID{
		add("queued", func(*store.Spec) {}),
		add("leased", func(*store.Spec) {}),
		add("delayed", func(s *store.Spec) { s.Delay = 3000 }),
	}
	fixed := []store.ID{
		add("one copy", func(s *store.Spec) { s.Repl = 1 }),
		add("at most once", func(s *store.Spec) { s.Retry = 0 }),
	}
	first.fetch("leased", 1)
	requireCopies := func(want int) {
		t.Helper()
		for _, id := range following {
			require.Equal(t, want, c.holding(id))
		}
		for _, id := range fixed {
			require.Equal(t, 1, c.holding(id))
		}
	}
	for _, size := range []int{2, 3, 5} {
		c.meet(size)
		requireCopies(min(size, 3))
	}
	for _, m := range c.nodes {
		m.SetDefaults(4, 2)
	}
	c.run(20 * time.Second)
	requireCopies(4)

	first.stopped, first.refuses = true, true
	c.run(20 * time.Second)
	queued := map[string]int{}
	for _, m := range c.nodes[1:] {
		m.ScanJobs(0, -1, nil, func(j *store.Job) bool {
			if j.State == store.Queued {
				queued[j.Queue]++
			}
			return true
		})
	}
	require.Equal(t, map[string]int{"queued": 1}, queued, "the copies know the lease and the delay")
}
