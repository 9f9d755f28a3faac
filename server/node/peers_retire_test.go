package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/store"
)

// newLoggedCluster returns a cluster whose nodes have logs.
func newLoggedCluster(t *testing.T, size int) *testCluster {
	c := newTestCluster(t, size)
	for _, m := range c.nodes {
		_, err := m.OpenLog(t.Context(), LogOptions{FS: memfs.New(), Dir: logDir, Policy: aof.No, SegmentSize: 1 << 20})
		require.NoError(t, err)
	}
	c.run(time.Second)
	return c
}

// stop stops nodes in good order and at the same time. No gossip tells the others. It returns how long that took.
func (c *testCluster) stop(nodes ...*testNode) time.Duration {
	began := c.now
	for _, m := range nodes {
		m.Retire()
	}
	for left := nodes; len(left) > 0; {
		require.Less(c.t, c.now-began, int64(10_000))
		var done, busy []*testNode
		for _, m := range left {
			if remaining, complete := m.HandOverSome(); !complete || remaining > 0 {
				busy = append(busy, m)
				continue
			}
			m.TakeBack()
			done = append(done, m)
		}
		c.run(50 * time.Millisecond) // a node ends when the others have read its messages
		for _, m := range done {
			m.stopped = true
		}
		left = busy
	}
	return time.Duration(c.now-began) * time.Millisecond
}

// addDelayed adds delayed jobs at each node.
func (c *testCluster) addDelayed(each int, copies uint16, retry uint32) (ids []store.ID) {
	for _, m := range c.nodes {
		for range each {
			s := spec("q", "b")
			s.Repl, s.Sync, s.Retry, s.Delay = copies, 1, retry, 3600
			ids = append(ids, add(c.t, m.Node, s))
		}
	}
	c.run(time.Second)
	return ids
}

// statesOf returns the states of a job at the nodes that run and have it.
func (c *testCluster) statesOf(id store.ID) (states []store.State) {
	for _, m := range c.nodes {
		if !m.stopped {
			m.Get(&id, func(j *store.Job) { states = append(states, j.State) })
		}
	}
	return states
}

// Five nodes with logs become two. These have all jobs, and none is delivered early or twice.
func TestScaleDownLeavesCopies(t *testing.T) {
	t.Parallel()
	for _, atOnce := range []bool{true, false} {
		c := newLoggedCluster(t, 5)
		kept := c.addDelayed(30, 3, 300)
		var dead []store.ID
		for _, m := range c.nodes {
			m.addBacklog(30, 1, 2, 300)
			taken := m.fetch("q", 20)
			for _, id := range taken[10:] {
				_, err := m.buryHere(&id, "")
				require.NoError(t, err)
			}
			kept, dead = append(kept, taken[:10]...), append(dead, taken[10:]...)
		}
		c.run(time.Second)
		if atOnce {
			c.stop(c.nodes[2:]...)
		} else {
			for _, m := range c.nodes[2:] {
				c.stop(m)
			}
		}
		c.run(20 * time.Second)
		for _, id := range kept {
			require.Contains(t, c.statesOf(id), store.Active)
			require.NotContains(t, c.statesOf(id), store.Queued)
		}
		for _, id := range dead {
			require.Contains(t, c.statesOf(id), store.Dead)
		}
		require.Equal(t, 50, c.nodes[0].QueueLen([]byte("q"))+c.nodes[1].QueueLen([]byte("q")))
		for _, m := range c.nodes[2:] {
			require.Zero(t, m.JobsOnlyHere())
		}
	}
}

// A node with a log copies nothing for a mere restart. It says how many jobs have no other copy.
func TestRestartCopiesNothing(t *testing.T) {
	t.Parallel()
	c := newLoggedCluster(t, 3)
	c.addDelayed(20, 2, 300)
	c.addDelayed(3, 1, 300)
	c.addDelayed(4, 1, 0)
	before := c.nodes[1].Jobs() + c.nodes[2].Jobs()
	require.LessOrEqual(t, c.stop(c.nodes[0]), 200*time.Millisecond)
	require.Equal(t, before, c.nodes[1].Jobs()+c.nodes[2].Jobs())
	require.Equal(t, 7, c.nodes[0].JobsOnlyHere())
}

// If the node that stays has no memory, the stop does not wait for it, and says what is left.
func TestScaleDownToAFullNode(t *testing.T) {
	t.Parallel()
	c := newLoggedCluster(t, 3)
	ids := c.addDelayed(20, 2, 300)
	c.nodes[0].SetMaxMemory(1)
	require.Less(t, c.stop(c.nodes[1:]...), time.Second)
	missing := len(ids) - c.nodes[0].Jobs()
	require.Positive(t, missing)
	require.Equal(t, missing, c.nodes[1].JobsOnlyHere())
}

// A node has asked for jobs, and stops. An at-most-once job that is added elsewhere around that moment is not lost.
func TestAtMostOnceJobForANodeThatStops(t *testing.T) {
	t.Parallel()
	for _, before := range []bool{true, false} {
		c := newLoggedCluster(t, 2)
		stays, stops := c.nodes[0], c.nodes[1]
		ticket, err := stops.Block([][]byte{[]byte("q")}, store.Taking{}, consumer{})
		require.NoError(t, err)
		c.run(time.Second)
		stops.Unblock(ticket)
		once := spec("q", "once")
		once.Repl, once.Retry = 1, 0
		if before {
			add(t, stays.Node, once)
		}
		if c.stop(stops); !before {
			stops.stopped = false // its link is still up
			stays.updateView()
			add(t, stays.Node, once)
			stops.stopped = true
		}
		c.run(time.Second)
		stays.fetch("q", 1)
	}
}

// Two nodes stop at almost the same time, while one gives an at-most-once job to the other. One log has it queued.
func TestAtMostOnceJobBetweenNodesThatStop(t *testing.T) {
	t.Parallel()
	for steps := range 5 {
		c := newLoggedCluster(t, 2)
		a, b := c.nodes[0], c.nodes[1]
		a.addBacklog(1, 1, 1, 0)
		a.Retire()
		for range steps {
			a.HandOverSome()
			c.run(50 * time.Millisecond)
		}
		a.Node.SetPeers([]Peer{{ID: b.ID(), Leaving: true}})
		b.Node.SetPeers([]Peer{{ID: a.ID(), Leaving: true}})
		c.stop(a, b)
		require.Equal(t, 1, a.QueueLen([]byte("q"))+b.QueueLen([]byte("q")), "after %d steps", steps)
	}
}

// restart starts a stopped node again, without what it had.
func (m *testNode) restart() {
	var peers []Peer
	for _, o := range m.c.nodes {
		if o != m {
			peers = append(peers, Peer{ID: o.ID()})
		}
	}
	m.stopped = false
	m.start(m.ID(), uint64(m.c.now))
	m.Node.SetPeers(peers)
	m.c.run(2 * time.Second)
}

// producer notes the answer to an ADDJOB.
type producer struct{ err error }

func (p *producer) Added(err error) { p.err = err }

// addUnique adds jobs with so many keys that FOR keeps for ten minutes. It returns the ids that the producer gets.
func (m *testNode) addUnique(keys int, copies uint16) []store.ID {
	ids, producers := make([]store.ID, keys), make([]producer, keys)
	for i := range ids {
		s := spec("q", "b")
		s.Unique, s.For, s.Repl, s.Adder = fmt.Append(nil, i), 600, copies, &producers[i]
		ids[i], _, producers[i].err = m.Add(s, false, &LogPos{})
	}
	m.c.run(time.Second)
	for i, p := range producers {
		if taken, ok := p.err.(*store.Taken); ok {
			ids[i] = taken.ID
		} else {
			require.NoError(m.c.t, p.err)
		}
	}
	return ids
}

// keyMemory returns what all nodes use for keys.
func (c *testCluster) keyMemory() (bytes int64) {
	for _, m := range c.nodes {
		bytes += m.MemoryParts().Keys
	}
	return bytes
}

// Restarts without logs keep the keys of finished jobs for their time, and do not spread them to all nodes.
func TestRollingRestartKeepsKeys(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		copies uint16
		killed bool
	}{{1, false}, {2, false}, {2, true}} {
		c := newTestCluster(t, 5)
		c.run(time.Second)
		began, first := c.now, c.nodes[0].addUnique(2*keyBatch+1, tc.copies)
		require.Equal(t, len(first), c.nodes[0].poll(time.Second, true))
		oneCopy := c.keyMemory() / int64(tc.copies)
		for i := range 3 * len(c.nodes) {
			m := c.nodes[i%len(c.nodes)]
			if !tc.killed {
				c.stop(m)
			}
			m.restart()
		}
		require.LessOrEqual(t, c.keyMemory(), oneCopy*int64(tc.copies+1), "%+v", tc)
		c.now = began + 595_000
		c.run(time.Second)
		require.Equal(t, first, c.nodes[1].addUnique(len(first), tc.copies), "%+v", tc)
		c.run(10 * time.Second)
		require.Zero(t, c.keyMemory(), "%+v", tc)
	}
}

// The keeper of a key stops at about the same time as the node that sends it.
func TestKeysOfNodesThatStopTogether(t *testing.T) {
	t.Parallel()
	for steps := range 5 {
		c := newTestCluster(t, 3)
		a, b := c.nodes[0], c.nodes[1]
		c.run(time.Second)
		first := a.addUnique(20, 1)
		a.poll(time.Second, true)
		a.Retire()
		for range steps {
			a.HandOverSome()
			c.run(50 * time.Millisecond)
		}
		c.stop(a, b)
		require.Equal(t, first, c.nodes[2].addUnique(len(first), 1), "after %d steps", steps)
	}
}

// The link to the only other node breaks while a node stops, and comes back. No key is lost.
func TestLinkBreaksDuringAStop(t *testing.T) {
	t.Parallel()
	for i := range 6 {
		after, down := time.Duration(i/2)*50*time.Millisecond, time.Duration(i%2)*time.Second // it takes 100 ms until b's answer is back
		c := newTestCluster(t, 2)
		a, b := c.nodes[0], c.nodes[1]
		c.run(time.Second)
		first := a.addUnique(20, 1)
		a.poll(time.Second, true)
		a.Retire()
		a.HandOverSome()
		c.run(after)
		b.cut = true
		for end := c.now + down.Milliseconds(); c.now <= end; c.run(50 * time.Millisecond) {
			_, complete := a.HandOverSome()
			require.False(t, complete)
		}
		b.cut, b.resets = false, b.resets+1
		c.stop(a)
		require.Equal(t, first, b.addUnique(len(first), 1), "down after %s for %s", after, down)
	}
}

// The key of a job that lives goes only where the job goes. So deleting the job frees it.
func TestKeyOfADeletedJobStaysFree(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 5)
	c.run(time.Second)
	first := c.nodes[0].addUnique(20, 1)
	c.stop(c.nodes[0])
	c.nodes[0].restart()
	for _, m := range c.nodes {
		for _, id := range first {
			if m.Get(&id, func(*store.Job) {}) {
				_, err := m.Delete(&id, &LogPos{})
				require.NoError(t, err)
			}
		}
	}
	require.Zero(t, c.keyMemory())
}
