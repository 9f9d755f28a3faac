package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

func TestGiverKnowsThatJobIsInTransit(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "b", 1, 1, 300))
	n.apply(func(s *Shard) { s.handOver(m.now, s.index.Find(&id), n.numberOf(1), &n.fx) })
	for at, want := range map[int64]bool{m.now: true, m.now + transitTime: false} {
		named := false
		n.s.ScanListsInTransit(at, 0, 10, func(string) bool { named = true; return true })
		require.Equal(t, want, named)
		require.Equal(t, want, n.s.MayHaveJobsInTransit(at, []byte("q")))
	}
}

func TestEarlierJobStaysForPurge(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "b", 1, 1, 0))
	m.pass(2000)
	n.apply(func(s *Shard) {
		s.onNeedEarlier(m.now, n.numberOf(1), &wire.NeedEarlier{Queue: []byte("q"), Priority: 1 << 20, Created: m.now, Count: 1})
		require.Len(t, s.fairness.requests, 1)
		s.PurgeLater(m.now, n.numberOf(1), &wire.Purge{Queue: []byte("q"), Classes: uint8(Purgeable), Until: m.now, Fresh: true}, 0)
		s.GiveEarlier(m.now, func(uint16) bool { return true }, &n.fx)
	})
	require.Equal(t, "queued", m.states(id)[0])
}

// A follower passes a job on just before its mark ends. A survey must still wait for that job.
func TestJobIsInTransitAfterItsMarkHasEnded(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	n := m.nodes[1]
	n.apply(func(s *Shard) { s.Yield(m.now, listName, true, &n.fx) })
	m.now += markLasts
	n.add(m.spec("q", "b", 1, 1, 300))
	n.apply(func(s *Shard) { s.sweepList(m.now, s.lookup(listName), &n.fx) })
	share := n.s.Share(m.now, listName)
	require.Zero(t, share.Len)
	require.False(t, share.List)
	require.True(t, share.Moving)
	require.False(t, n.s.Share(m.now+transitTime, listName).Moving)
}

// A follower answers an old request for jobs just before it learns that the leader gathers their queue.
func TestLeaderTakesEachJobOfAQueueThatItGathers(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	leader, follower := m.nodes[0], m.nodes[1]
	id, _ := follower.add(m.spec("q", "b", 1, 1, 300))
	leader.apply(func(s *Shard) { s.Yield(m.now, listName, true, &leader.fx) })
	follower.apply(func(s *Shard) { s.handOver(m.now, s.index.Find(&id), follower.numberOf(0), &follower.fx) })
	m.pass(10)
	require.Equal(t, []string{"queued", "active"}, m.states(id))
}
