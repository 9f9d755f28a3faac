package node

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
)

// figuresCluster has nodes whose messages arrive in the next tick.
type figuresCluster struct {
	t     *testing.T
	now   int64
	nodes []*figuresNode
	wire  []func()
	sent  int // FIGURES messages
}

// figuresNode is a node and its Links.
type figuresNode struct {
	*Node
	c       *figuresCluster
	receive func(from store.NodeID, session uint64, typ byte, payload []byte)
	kinds   uint8  // the highest kind of message that it knows
	boot    uint64 // how often it was started
	stopped bool
	waiting int // bytes in the outboxes of other nodes for this one
}

func newFiguresCluster(t *testing.T, size int) *figuresCluster {
	c := &figuresCluster{t: t, now: 1_700_000_000_000}
	var peers []Peer
	for i := range size {
		peers = append(peers, Peer{ID: fmt.Sprintf("%040x", 0x1234567*(i+1))})
	}
	for i, p := range peers {
		m := &figuresNode{c: c, kinds: uint8(store.LastKind)}
		m.start(p.ID, uint64(i))
		c.nodes = append(c.nodes, m)
	}
	for i, m := range c.nodes {
		m.Node.SetPeers(slices.Concat(peers[:i], peers[i+1:]))
	}
	return c
}

// start starts a node without jobs.
func (m *figuresNode) start(id string, seed uint64) {
	m.boot++
	var err error
	m.Node, err = New(Options{
		ID: id, Shards: 2, Manual: true, Rand: rand.New(rand.NewPCG(seed, m.boot)).Uint64, Clock: Clock{Now: func() int64 { return m.c.now }},
		Bus: &Bus{
			Address: func() (string, int, int) { return "", 0, 0 },
			Timeout: func() time.Duration { return 5 * time.Second },
			Links: func(o replication.Options) Links {
				m.receive = o.Receive
				return m
			},
		},
	})
	require.NoError(m.c.t, err)
	for _, o := range m.c.nodes {
		o.noteLink(nodeID(id), m.boot)
	}
}

// run lets time pass.
func (c *figuresCluster) run(d time.Duration) {
	for end := c.now + d.Milliseconds(); c.now < end; c.now += 50 {
		wire := c.wire
		c.wire = nil
		for _, arrive := range wire {
			arrive()
		}
		for _, m := range c.nodes {
			if !m.stopped {
				m.RunDue()
			}
		}
	}
}

// requireFigures checks what each node says about a queue. The counts of jobs that came and left are not compared.
func (c *figuresCluster) requireFigures(queue string, want QueueFigures) {
	c.t.Helper()
	nodes := 0
	for _, m := range c.nodes {
		if !m.stopped {
			nodes++
		}
	}
	for i, m := range c.nodes {
		if m.stopped {
			continue
		}
		got, n, ok := m.ClusterQueue([]byte(queue))
		got.Oldest, got.In, got.Out, got.InRate, got.OutRate = 0, 0, 0, 0, 0
		require.Equal(c.t, want, got, "node %d", i)
		if ok {
			require.Equal(c.t, nodes, n, "node %d", i)
		}
	}
}

func (m *figuresNode) add(queue string, delay uint32) store.ID {
	id, _, err := m.Add(&store.Spec{Queue: []byte(queue), Body: []byte("b"), Delay: delay, Retry: 300, TTL: 3600, Repl: 3, Sync: 1}, false, &LogPos{})
	require.NoError(m.c.t, err)
	return id
}

func (m *figuresNode) fetch(queue string, count int) (ids []store.ID) {
	got, err := m.Fetch([][]byte{[]byte(queue)}, store.Taking{}, count, &LogPos{}, func(j *Job) bool {
		ids = append(ids, j.ID)
		return true
	})
	require.NoError(m.c.t, err)
	require.Equal(m.c.t, count, got)
	return ids
}

func (m *figuresNode) peer(id store.NodeID) *figuresNode {
	i := slices.IndexFunc(m.c.nodes, func(o *figuresNode) bool { return o.ID() == hex.EncodeToString(id[:]) })
	return m.c.nodes[i]
}

// State implements Links.
func (m *figuresNode) State(id store.NodeID) replication.LinkState {
	o := m.peer(id)
	return replication.LinkState{Up: !o.stopped, Pong: m.c.now, Session: o.boot, Boot: o.boot, Kinds: o.kinds, Outbox: o.waiting}
}

// Post implements Links.
func (m *figuresNode) Post(to store.NodeID, frames []byte, _ replication.LogWait) bool {
	o, data := m.peer(to), slices.Clone(frames)
	typ := data[replication.FrameOverhead-1]
	if typ == byte(store.MsgFigures) {
		m.c.sent++
	}
	require.LessOrEqual(m.c.t, typ, o.kinds)
	m.c.wire = append(m.c.wire, func() {
		if !o.stopped {
			o.receive(nodeID(m.ID()), 1, typ, data[replication.FrameOverhead:])
		}
	})
	return true
}

// The other methods of Links.
func (m *figuresNode) SetPeers([]store.NodeID)           {}
func (m *figuresNode) HasCapacity(store.NodeID) bool     { return true }
func (m *figuresNode) Stats() (a, b, c, d int64)         { return }
func (m *figuresNode) CloseWhenRead(ctx context.Context) {}
func (m *figuresNode) Close()                            {}

// consumer waits for jobs that do not come.
type consumer struct{}

func (consumer) Claim() bool        { return true }
func (consumer) Deliver(*store.Job) {}
func (consumer) Wake()              {}
func (consumer) Await(LogPos)       {}

// All nodes know the totals. A job with copies counts once, in whatever state it is.
func TestFiguresOfCluster(t *testing.T) {
	t.Parallel()
	c := newFiguresCluster(t, 5)
	a, b := c.nodes[0], c.nodes[1]
	c.run(5 * time.Second)
	for range 10 {
		a.add("q", 0)
		b.add("q", 0)
	}
	for range 3 {
		c.nodes[2].add("q", 3600)
	}
	c.run(time.Second)
	ids := a.fetch("q", 9)
	for _, id := range ids[:7] {
		ok, err := a.Bury(&id, Delivery{}, []byte("no"), &LogPos{})
		require.True(t, ok)
		require.NoError(t, err)
	}
	c.run(4 * time.Second)
	c.requireFigures("q", QueueFigures{Queued: 11, Active: 2, Delayed: 3, Dead: 7})
	ticket, err := b.Block([][]byte{[]byte("other")}, store.Taking{}, consumer{})
	require.NoError(t, err)
	c.run(4 * time.Second)
	c.requireFigures("other", QueueFigures{Consumers: 1})

	a.stopped = true // its queued jobs are at no living node until their retry time, but dead jobs have other holders
	c.run(10 * time.Second)
	c.requireFigures("q", QueueFigures{Queued: 10, Delayed: 3, Dead: 7})
	a.stopped = false
	c.run(10 * time.Second)
	c.requireFigures("q", QueueFigures{Queued: 11, Active: 2, Delayed: 3, Dead: 7})

	b.Unblock(ticket)
	for _, m := range c.nodes {
		require.NoError(t, m.Flush(&LogPos{}))
	}
	c.run(10 * time.Minute)
	for _, m := range c.nodes {
		_, _, ok := m.ClusterQueue([]byte("q"))
		require.False(t, ok)
		require.Empty(t, m.figures.own)
		require.Empty(t, m.figures.collected)
		require.Empty(t, m.figures.totals)
	}
}

// A node has lost its jobs in a restart, and the others still name it as a holder. It gets its copies again, and each
// dead job is counted once.
func TestFiguresAfterRestart(t *testing.T) {
	t.Parallel()
	c := newFiguresCluster(t, 3)
	c.run(5 * time.Second)
	for range 20 {
		id := c.nodes[0].add("q", 0)
		c.run(time.Second)
		ok, err := c.nodes[0].Bury(&id, Delivery{}, nil, &LogPos{})
		require.True(t, ok)
		require.NoError(t, err)
	}
	c.run(4 * time.Second)
	c.requireFigures("q", QueueFigures{Dead: 20})
	m := c.nodes[1]
	m.start(m.ID(), 7)
	m.Node.SetPeers([]Peer{{ID: c.nodes[0].ID()}, {ID: c.nodes[2].ID()}})
	c.run(20 * time.Second)
	require.Equal(t, 20, m.Jobs())
	c.requireFigures("q", QueueFigures{Dead: 20})
}

// Rates count each job once, also if another node takes it to a consumer. Unchanged figures are sent rarely.
func TestFiguresOfMovedJobs(t *testing.T) {
	t.Parallel()
	c := newFiguresCluster(t, 3)
	c.run(5 * time.Second)
	for range 10 {
		for range 5 {
			c.nodes[0].add("q", 0)
		}
		ticket, err := c.nodes[1].Block([][]byte{[]byte("q")}, store.Taking{}, consumer{}) // gets one, and some for later
		require.NoError(t, err)
		c.run(time.Second)
		c.nodes[1].Unblock(ticket)
		for _, m := range c.nodes {
			_, err = m.Fetch([][]byte{[]byte("q")}, store.Taking{}, 100, &LogPos{}, func(*Job) bool { return true })
			require.NoError(t, err)
		}
	}
	for _, m := range c.nodes {
		q, _, _ := m.ClusterQueue([]byte("q"))
		require.EqualValues(t, 5, q.InRate)
		require.InDelta(t, 5, q.OutRate, 1)
	}
	c.run(5 * time.Second)
	require.NotZero(t, c.nodes[1].figures.own["q"].Active)
	for _, m := range c.nodes {
		q, _, _ := m.ClusterQueue([]byte("q"))
		require.Equal(t, QueueFigures{Active: 50, In: 50, Out: 50}, q)
	}
	before := c.sent
	c.run(30 * time.Second)
	require.LessOrEqual(t, c.sent-before, 3*3*3)
}

// A job is deleted from the queue of the node that took it, and the node that gave it is gone. No count is negative.
func TestFiguresOfADeletedImport(t *testing.T) {
	t.Parallel()
	c := newFiguresCluster(t, 3)
	c.run(5 * time.Second)
	id := c.nodes[0].add("q", 0)
	c.run(time.Second)
	_, err := c.nodes[1].Fetch([][]byte{[]byte("q")}, store.Taking{}, 1, &LogPos{}, func(*Job) bool { return true })
	require.NoError(t, err)
	c.run(2 * time.Second)
	require.EqualValues(t, 1, c.nodes[1].figures.own["q"].Queued)
	c.nodes[0].stopped = true
	_, err = c.nodes[1].Delete(&id, &LogPos{})
	require.NoError(t, err)
	c.run(40 * time.Second)
	q, _, _ := c.nodes[1].ClusterQueue([]byte("q"))
	require.Zero(t, q)
	all, _ := c.nodes[1].ClusterQueues()
	require.Zero(t, all["q"])
}

// A node of an older version gets no figures, and the totals are without its jobs.
func TestFiguresWithOlderNode(t *testing.T) {
	t.Parallel()
	c := newFiguresCluster(t, 4)
	c.nodes[3].kinds = uint8(store.MsgFigures) - 1
	for i := range 50 {
		for _, m := range c.nodes {
			m.add(fmt.Sprint("q", i), 0)
		}
	}
	c.run(10 * time.Second)
	for i := range 50 {
		for _, m := range c.nodes[:3] {
			q, nodes, ok := m.ClusterQueue(fmt.Append(nil, "q", i))
			require.True(t, ok)
			require.EqualValues(t, 3, q.Queued)
			require.Equal(t, 3, nodes)
		}
	}
}

// With many queues, messages are split and all figures arrive.
func TestFiguresOfManyQueues(t *testing.T) {
	t.Parallel()
	c := newFiguresCluster(t, 2)
	for i := range 10_000 {
		c.nodes[i%2].add(fmt.Sprint("a queue with a longer name, number ", i), 0)
	}
	c.run(10 * time.Second)
	for i := range 10_000 {
		c.requireFigures(fmt.Sprint("a queue with a longer name, number ", i), QueueFigures{Queued: 1})
	}
}

// FuzzFigures sends messages that no node would send.
func FuzzFigures(f *testing.F) {
	w := figuresWriter{post: func(frame []byte) { f.Add(slices.Clone(frame[replication.FrameOverhead:])) }}
	for _, q := range []namedFigures{
		{name: "", total: true}, {name: "q", QueueFigures: QueueFigures{Queued: 300, Out: -5}}, {name: "long", total: true, QueueFigures: QueueFigures{Oldest: 1 << 49}},
	} {
		w.add(&q)
		w.add(&q)
		w.flush()
	}
	f.Add([]byte{})
	f.Add([]byte{numFigures + 1, 2, 'q', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 7})
	f.Add([]byte{numFigures, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1, 'q'})
	f.Fuzz(func(t *testing.T, payload []byte) {
		var read []namedFigures
		err := decodeFigures(payload, func(name []byte, total bool, q QueueFigures) {
			read = append(read, namedFigures{string(name), total, q})
		})
		c := newFiguresCluster(t, 2)
		c.run(5 * time.Second)
		c.nodes[0].receive(nodeID(c.nodes[1].ID()), 1, byte(store.MsgFigures), payload)
		invalid, _ := c.nodes[0].BadMessages()
		require.Equal(t, err != nil, invalid == 1)
		c.run(2 * time.Second)
		var again []namedFigures
		w := figuresWriter{post: func(frame []byte) {
			require.NoError(t, decodeFigures(frame[replication.FrameOverhead:], func(name []byte, total bool, q QueueFigures) {
				again = append(again, namedFigures{string(name), total, q})
			}))
		}}
		for i := range read {
			w.add(&read[i])
		}
		w.flush()
		require.Equal(t, read, again)
	})
}
