package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// A peer does all broadcast purges, however many come at once.
func TestManyBroadcastPurges(t *testing.T) {
	t.Parallel()
	const queues = 5000
	c := newTestCluster(t, 2)
	c.run(time.Second)
	for i := range queues {
		sp := spec(fmt.Sprint("q", i), "b")
		sp.Repl = 1
		add(t, c.nodes[1].Node, sp)
	}
	for i := range queues {
		_, err := c.nodes[0].Purge(fmt.Append(nil, "q", i), store.Purgeable, true, &LogPos{})
		require.NoError(t, err)
	}
	c.run(time.Second)
	require.Zero(t, c.nodes[1].Jobs())
	require.Zero(t, c.nodes[1].MemoryParts().Other)
}

// QPURGE frees the keys of finished jobs at all nodes, also at one that is away. With a state it frees none.
func TestPurgeFreesKeysEverywhere(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	a, away := c.nodes[0], c.nodes[2]
	c.run(time.Second)
	for i := range 3 * purgeBatch {
		sp := spec("q", "b")
		sp.Unique, sp.For, sp.Repl = fmt.Append(nil, i), 3600, 3
		add(t, a.Node, sp)
	}
	c.run(time.Second)
	for _, id := range a.fetch("q", 3*purgeBatch) {
		_, err := a.runHere(wire.OpAck, &id, &LogPos{})
		require.NoError(t, err)
	}
	c.run(time.Second)
	purge := func(classes store.Classes) {
		_, err := a.Purge([]byte("q"), classes, false, &LogPos{})
		require.NoError(t, err)
		c.run(time.Second)
	}
	purge(store.ClassDead.Of())
	for _, m := range c.nodes {
		parts := m.MemoryParts()
		require.Positive(t, parts.Keys)
		require.Equal(t, m.Used(), parts.Total())
	}
	away.stopped = true
	purge(store.Purgeable)
	away.stopped = false
	away.boot++ // a new link
	c.run(time.Second)
	for _, m := range c.nodes {
		require.Zero(t, m.MemoryParts().Keys)
	}
}

// A peer that has no space for a PAUSE bcast applies it when it has.
func TestFullPeerHearsPauseLater(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]func(n *Node, most int64){"maxmemory": (*Node).SetMaxMemory, "max-queues": (*Node).SetMaxQueues} {
		c := newTestCluster(t, 2)
		full, queue := c.nodes[1], []byte(strings.Repeat("q", store.LongName+1))
		c.run(time.Second)
		full.add("other", 0)
		limit(full.Node, 1)
		require.NoError(t, c.nodes[0].SetPause(queue, store.PauseIn, true, &LogPos{}))
		c.run(time.Minute)
		require.Zero(t, full.PauseState(queue), name)
		limit(full.Node, 1<<30)
		c.run(askAgainMax*time.Millisecond + time.Second)
		require.Equal(t, store.PauseIn, full.PauseState(queue), name)
	}
}

// A peer with a new link is told no faster than it reads.
func TestCatchUpWaitsForTheLink(t *testing.T) {
	t.Parallel()
	const queues = 8000
	c := newTestCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	b.stopped = true
	for i := range queues {
		require.NoError(t, a.SetPause(fmt.Append(nil, "q", i), store.PauseIn, true, &LogPos{}))
	}
	c.run(time.Second)
	b.stopped, b.waiting = false, catchUpBacklog+1
	b.boot++
	c.run(300 * time.Millisecond)
	require.Less(t, b.Queues(), queues/2)
	b.waiting = 0
	c.run(300 * time.Millisecond)
	require.Equal(t, queues, b.Queues())
}

// Settings that fill a node without queues and peers are refused, and then forgotten.
func TestSettingsDoNotKeepANodeFull(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	n := c.nodes[0]
	n.SetMaxMemory(1 << 20)
	var err error
	for i := 0; err == nil && i < 100_000; i++ {
		_, err = n.Purge(fmt.Append(nil, "q", i), store.Purgeable, true, &LogPos{})
	}
	require.ErrorIs(t, err, store.ErrNoMemory)
	require.True(t, n.hasUpkeep())
	c.run(2 * time.Second)
	add(t, n.Node, spec("q", "b"))
}

// A node that stops does not hand over jobs that it was told to purge.
func TestPurgeComesBeforeHandOver(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.run(time.Second)
	sp := spec("q", "b")
	sp.Repl = 1
	add(t, b.Node, sp)
	b.receiveMessage(1, wire.Wrap(&wire.Purge{Queue: []byte("q"), Classes: uint8(store.Purgeable), Until: c.now}))
	b.Retire()
	b.HandOverSome()
	c.run(time.Second)
	require.Zero(t, a.Jobs())
}
