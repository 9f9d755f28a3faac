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
	"github.com/disqo/disqo/store/wire"
)

// testCluster has nodes whose messages arrive in the next tick.
type testCluster struct {
	t     testing.TB
	now   int64
	nodes []*testNode
	wire  []func()
	sent  int // STATS messages
	other int // all other messages
	bytes int
}

// testNode is a node and its Links.
type testNode struct {
	*Node
	c         *testCluster
	receive   func(from store.NodeID, session uint64, typ byte, payload []byte)
	kinds     uint8  // the highest kind of message that it knows
	boot      uint64 // how often it was started
	resets    uint64 // how often the links to it were closed and opened again
	stopped   bool
	cut       bool // the links to it are down, and lose what is on its way
	refuses   bool // its machine refuses connections
	waiting   int  // bytes in the outboxes of other nodes for this one
	unread    int  // bytes that other nodes have sent to this one, and that fill their windows
	congested bool // these outboxes are half full

	scheduledJob func(add [][]byte) (*store.Spec, error)
	runsStarted  int
}

func newTestCluster(t testing.TB, size int) *testCluster {
	c := &testCluster{t: t, now: 1_700_000_000_000}
	var peers []Peer
	for i := range size {
		peers = append(peers, Peer{ID: fmt.Sprintf("%040x", 0x1234567*(i+1))})
	}
	for i, p := range peers {
		m := &testNode{c: c, kinds: uint8(wire.LastKind), scheduledJob: plainJob}
		m.start(p.ID, uint64(i))
		c.nodes = append(c.nodes, m)
	}
	for i, m := range c.nodes {
		m.Node.SetPeers(slices.Concat(peers[:i], peers[i+1:]))
	}
	return c
}

// start starts a node without jobs.
func (m *testNode) start(id string, seed uint64) {
	m.boot++
	var err error
	m.Node, err = New(Options{
		ID: id, Shards: 2, Manual: true, Rand: rand.New(rand.NewPCG(seed, m.boot)).Uint64, Clock: Clock{Now: func() int64 { return m.c.now }},
		ScheduledJob: func(add [][]byte) (*store.Spec, error) {
			m.runsStarted++
			return m.scheduledJob(add)
		},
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
func (c *testCluster) run(d time.Duration) {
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

func (m *testNode) add(queue string, delay uint32) store.ID {
	id, _, err := m.Add(&store.Spec{Queue: []byte(queue), Body: []byte("b"), Delay: delay, Retry: 300, TTL: 3600, Repl: 3, Sync: 1}, false, &LogPos{})
	require.NoError(m.c.t, err)
	return id
}

func (m *testNode) fetch(queue string, count int) (ids []store.ID) {
	got, err := m.Fetch([][]byte{[]byte(queue)}, store.Taking{}, count, &LogPos{}, func(j *Job) bool {
		ids = append(ids, j.ID)
		return true
	})
	require.NoError(m.c.t, err)
	require.Equal(m.c.t, count, got)
	return ids
}

func (m *testNode) peer(id store.NodeID) *testNode {
	i := slices.IndexFunc(m.c.nodes, func(o *testNode) bool { return o.ID() == hex.EncodeToString(id[:]) })
	return m.c.nodes[i]
}

// State implements Links.
func (m *testNode) State(id store.NodeID) replication.LinkState {
	o := m.peer(id)
	return replication.LinkState{Up: !o.stopped && !o.cut, Pong: m.c.now, Session: o.boot + o.resets, Boot: o.boot, Kinds: o.kinds, Outbox: o.waiting, Refused: o.refuses}
}

// Post implements Links.
func (m *testNode) PostBatched(to store.NodeID, frames []byte, wait replication.LogWait) bool {
	return m.Post(to, frames, wait)
}

func (m *testNode) Post(to store.NodeID, frames []byte, _ replication.LogWait) bool {
	o, data := m.peer(to), slices.Clone(frames)
	typ := data[replication.FrameOverhead-1]
	if typ == byte(wire.KindStats) {
		m.c.sent++
	} else {
		m.c.other++
	}
	m.c.bytes += len(data)
	require.LessOrEqual(m.c.t, typ, o.kinds)
	m.c.wire = append(m.c.wire, func() {
		if !o.stopped && !o.cut {
			o.receive(nodeID(m.ID()), 1, typ, data[replication.FrameOverhead:])
		}
	})
	return true
}

// The other methods of Links.
func (m *testNode) SetPeers([]store.NodeID)           {}
func (m *testNode) Room(to store.NodeID) int          { return 1<<20 - m.peer(to).unread }
func (m *testNode) HasCapacity(to store.NodeID) bool  { return !m.peer(to).congested }
func (m *testNode) Stats() (a, b, c, d int64)         { return }
func (m *testNode) CloseWhenRead(ctx context.Context) {}
func (m *testNode) Close()                            {}

// consumer waits for jobs that do not come.
type consumer struct{}

func (consumer) Claim() bool        { return true }
func (consumer) Deliver(*store.Job) {}
func (consumer) Wake()              {}
func (consumer) Await(LogPos)       {}
