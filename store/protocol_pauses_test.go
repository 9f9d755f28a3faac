package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A delay and a lease end during PAUSE in.
func TestDueJobsAreQueuedWhenThePauseEnds(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	leased, delayed, later := l.spec("q", "leased"), l.spec("q", "delayed"), l.spec("q", "later")
	leased.Retry, delayed.Retry, delayed.Delay, later.Delay = 60, 60, 2, 100
	for _, sp := range []*Spec{leased, delayed, later} {
		sp.TTL = 1000
		l.add(sp)
	}
	require.Equal(t, []string{"leased"}, l.fetch("q", 3))
	require.NoError(t, l.s.SetPause(l.now, listName, PauseIn, false, &l.fx))
	l.pass(70)
	l.saveRecords()
	l.rewrite()
	restarted, _ := l.restart(Trust{Complete: true})
	for _, r := range []*testShard{l.testShard, restarted} {
		r.pass(1)
		require.Zero(t, r.s.Len(listName))
		require.NoError(t, r.s.SetPause(r.now, listName, 0, false, &r.fx))
		r.pass(0.001)
		require.Equal(t, []string{"leased", "delayed"}, r.fetch("q", 3))
	}
}

func TestOneHolderQueuesAJobWhenThePauseEnds(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n, sp := m.nodes[0], m.spec("q", "body", 3, 3, 60)
	sp.Delay, sp.TTL = 2, 1000
	id, _ := n.add(sp)
	m.pass(10)
	for _, p := range []Pause{PauseIn, 0} {
		require.NotContains(t, m.states(id), "queued")
		n.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, listName, p, true, &n.fx)) })
		m.run(3000)
	}
	require.ElementsMatch(t, []string{"queued", "active", "active"}, m.states(id))
}
