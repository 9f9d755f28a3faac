package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

var (
	stateQueued  = store.ClassQueued.Of()
	stateDelayed = store.ClassDelayed.Of()
	stateActive  = store.ClassActive.Of() | stateDelayed
	stateDead    = store.ClassDead.Of()
)

// addTo adds a job to the queue q.
func (m *testNode) addTo(copies uint16, delay, retry uint32) store.ID {
	id, _, err := m.Add(&store.Spec{Queue: []byte("q"), Delay: delay, Retry: retry, TTL: 3600, Repl: copies, Sync: 1}, false, &LogPos{})
	require.NoError(m.c.t, err)
	return id
}

func (m *testNode) purge(classes store.Classes, bcast bool) int {
	deleted, err := m.Purge([]byte("q"), classes, bcast, &LogPos{})
	require.NoError(m.c.t, err)
	return deleted
}

// live returns how many nodes hold each of some jobs.
func (c *testCluster) live(ids ...store.ID) []int {
	holders := make([]int, len(ids))
	for i := range ids {
		for _, m := range c.nodes {
			m.Get(&ids[i], func(j *Job) {
				if j.State != store.Acked {
					holders[i]++
				}
			})
		}
	}
	return holders
}

// relink ends a cut, and lets the node catch up.
func (m *testNode) relink() {
	m.cut = false
	for _, o := range m.c.nodes {
		o.resets++
	}
	m.c.run(5 * time.Second)
}

func TestPurgeGoesByTheStateAtTheOwner(t *testing.T) {
	t.Parallel()
	for classes, want := range map[store.Classes][]int{
		stateActive: {0, 3, 0, 3}, stateQueued: {3, 0, 3, 3}, stateDelayed: {3, 3, 0, 3}, stateDead: {3, 3, 3, 0},
	} {
		c := newTestCluster(t, 3)
		owner, standby := c.nodes[0], c.nodes[1]
		c.run(time.Second)
		active, queued, delayed, dead := owner.addTo(3, 0, 300), owner.addTo(3, 0, 300), owner.addTo(3, 100, 300), owner.addTo(3, 0, 300)
		c.run(time.Second)
		owner.fetch("q", 1)
		_, err := owner.buryHere(&dead, "")
		require.NoError(t, err)
		c.run(time.Second)
		require.Zero(t, standby.purge(classes&^stateDead|store.ClassWaiting.Of(), false))
		standby.purge(classes, true)
		c.run(time.Second)
		require.Equal(t, want, c.live(active, queued, delayed, dead), "classes %b", classes)
	}
}

func TestLatePurgeSparesJobsThatHadAnotherState(t *testing.T) {
	t.Parallel()
	for _, copies := range []uint16{1, 3} {
		c := newTestCluster(t, 3)
		away := c.nodes[2]
		c.run(time.Second)
		leased, queued, delayed := away.addTo(copies, 0, 300), away.addTo(copies, 0, 300), away.addTo(copies, 4, 300)
		once, delayedOnce := away.addTo(1, 0, 0), away.addTo(1, 4, 0)
		c.run(time.Second)
		away.fetch("q", 1)
		c.run(time.Second)
		away.cut = true
		c.nodes[0].purge(stateQueued, true)
		c.run(3 * time.Second)
		_, err := away.runHere(wire.OpNack, &leased, &LogPos{})
		require.NoError(t, err)
		away.relink()
		require.Equal(t, []int{int(copies), 0, int(copies), 0, 1}, c.live(leased, queued, delayed, once, delayedOnce))
	}
}

// The copy of a node that was away is out of date: the others have buried one job, and put another one back.
func TestLatePurgeDoesNotGoByOldNews(t *testing.T) {
	t.Parallel()
	for _, classes := range []store.Classes{stateQueued, stateDead} {
		c := newTestCluster(t, 3)
		a, away := c.nodes[0], c.nodes[2]
		c.run(time.Second)
		id := away.addTo(3, 0, 300)
		c.run(time.Second)
		away.cut = classes == stateQueued
		_, err := a.buryHere(&id, "")
		require.NoError(t, err)
		c.run(time.Second)
		if away.cut = true; classes == stateDead {
			_, err = a.runHere(wire.OpKick, &id, &LogPos{})
			require.NoError(t, err)
		}
		c.run(time.Second)
		a.purge(classes, true)
		c.run(20 * time.Second) // the repetitions of UPDATE have become rare
		away.relink()
		c.run(time.Minute)
		require.Equal(t, []int{3}, c.live(id), "classes %b", classes)
	}
}

// In the table, a purge with STATE takes its classes away from an earlier one without.
func TestLatePurgeWithoutStateDeletesAll(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	a, away := c.nodes[0], c.nodes[1]
	c.run(time.Second)
	id := away.addTo(1, 3, 300)
	c.run(time.Second)
	away.cut = true
	a.purge(store.Purgeable, true)
	c.run(time.Second)
	a.purge(stateQueued, true)
	c.run(2 * time.Second)
	away.relink()
	require.Equal(t, []int{0}, c.live(id))
}

func TestPurgedJobsDoNotReturnWithAHolder(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	a, away := c.nodes[0], c.nodes[2]
	c.run(time.Second)
	id := a.addTo(3, 0, 1)
	c.run(time.Second)
	away.cut = true
	require.Equal(t, 1, a.purge(stateQueued, true))
	c.run(10 * time.Second)
	away.relink()
	require.Equal(t, []int{0}, c.live(id))
}
