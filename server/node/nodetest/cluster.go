package nodetest

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Cluster has nodes whose messages arrive in the next tick.
type Cluster struct {
	T     testing.TB
	Now   unit.Millis
	Nodes []*Node
	Wire  []func()
	Sent  int // STATS messages
	Other int // all other messages
	Bytes int

	Timeout time.Duration
	Broken  map[[2]*Node]unit.Millis // links that carry nothing, and since when

	// OnWait is called whenever a command waits in the result of WaitingCluster. A tick follows.
	OnWait func()
}

// Node is a node of a Cluster, with the state of its machine.
type Node struct {
	*node.Node
	Cluster   *Cluster
	Receive   func(from nodeset.ID, session uint64, typ byte, payloads ...[]byte)
	Boot      uint64 // how often it was started
	Resets    uint64 // how often the links to it were closed and opened again
	Stopped   bool
	EndedAt   unit.Millis // when the end of its process closed the links to it; 0: they are open
	Cut       bool        // the links to it are down, and lose what is on its way
	Refuses   bool        // its machine refuses connections
	Waiting   int         // bytes in the outboxes of other nodes for this one
	Unread    int         // bytes that other nodes have sent to this one, and that fill their windows
	Congested bool        // these outboxes are half full
	SlowSince unit.Millis // since when its answers to pings are late; 0: they are not

	ScheduledJob func(add [][]byte) (*model.Spec, error)
	RunsStarted  int
	ClockAhead   unit.Millis // milliseconds
	Joins        bool        // the node looks for peers when it starts
	OnClock      func()      // is called before the node reads its clock; may be nil
}

// NewCluster returns nodes that know each other.
func NewCluster(t testing.TB, size int) *Cluster { return newCluster(t, size, nil) }

// WaitingCluster is ElectedCluster for commands that wait. The cluster runs meanwhile.
func WaitingCluster(t testing.TB) (c *Cluster, leader *Node, followers []*Node) {
	return newCluster(t, 3, func() {}).elect()
}

// await returns node.Options.Await.
func (c *Cluster) await() func(done func() bool, until unit.Millis) {
	if c.OnWait == nil {
		return nil
	}
	return func(done func() bool, until unit.Millis) {
		for !done() && c.Now < until {
			c.OnWait()
			c.Run(time.Millisecond)
		}
	}
}

func newCluster(t testing.TB, size int, onWait func()) *Cluster {
	c := &Cluster{T: t, OnWait: onWait, Now: 1_700_000_000_000, Timeout: 5 * time.Second, Broken: map[[2]*Node]unit.Millis{}}
	var list []peers.Peer
	for i := range size {
		list = append(list, peers.Peer{ID: fmt.Sprintf("%040x", 0x1234567*(i+1))})
	}
	for i, p := range list {
		m := &Node{Cluster: c, ScheduledJob: PlainJob}
		m.Start(p.ID, uint64(i))
		c.Nodes = append(c.Nodes, m)
	}
	for i, m := range c.Nodes {
		m.SetPeers(slices.Concat(list[:i], list[i+1:]))
	}
	return c
}

// Start starts a node without jobs.
func (m *Node) Start(id string, seed uint64) {
	m.Boot++
	var err error
	m.Node, err = node.New(node.Options{
		ID: id, Shards: 2, Manual: true, Rand: rand.New(rand.NewPCG(seed, m.Boot)).Uint64, Clock: clock.Clock{Now: m.now},
		Await: m.Cluster.await(),
		ScheduledJob: func(add [][]byte) (*model.Spec, error) {
			m.RunsStarted++
			return m.ScheduledJob(add)
		},
		Bus: &peers.Bus{
			Address:    func() (string, int, int) { return "", 0, 0 },
			Timeout:    func() time.Duration { return m.Cluster.Timeout },
			SaveVoters: func(string) {},
			Joins:      m.Joins,
			Links: func(o replication.Options) peers.Links {
				m.Receive = o.Receive
				return Links{m}
			},
		},
	})
	require.NoError(m.Cluster.T, err)
	for _, o := range m.Cluster.Nodes {
		o.Peers.NoteLink(peers.ParseID(id), m.Boot)
	}
}

func (m *Node) now() unit.Millis {
	if m.OnClock != nil {
		m.OnClock()
	}
	return m.Cluster.Now + m.ClockAhead
}

// Run lets time pass.
func (c *Cluster) Run(d time.Duration) {
	for end := c.Now + unit.Millis(d.Milliseconds()); c.Now < end; c.Now += 50 {
		wire := c.Wire
		c.Wire = nil
		for _, arrive := range wire {
			arrive()
		}
		for _, m := range c.Nodes {
			if !m.Stopped {
				m.RunDue()
			}
		}
	}
}

// Add adds a job with three copies.
func (m *Node) Add(queue string, delay uint32) jobid.ID {
	id, _, err := m.Queues.Add(&model.Spec{Queue: []byte(queue), Body: []byte("b"), Delay: delay, Retry: 300, TTL: 3600, Repl: 3, Sync: 1}, queueing.AwaitsCopies, &shards.AOFPos{})
	require.NoError(m.Cluster.T, err)
	return id
}

// Fetch fetches exactly count jobs.
func (m *Node) Fetch(queue string, count int) (ids []jobid.ID) {
	got, err := m.Queues.Fetch([][]byte{[]byte(queue)}, model.FetchOptions{}, count, &shards.AOFPos{}, func(j *model.Job) bool {
		ids = append(ids, j.ID)
		return true
	})
	require.NoError(m.Cluster.T, err)
	require.Equal(m.Cluster.T, count, got)
	return ids
}

func (m *Node) peer(id nodeset.ID) *Node {
	i := slices.IndexFunc(m.Cluster.Nodes, func(o *Node) bool { return o.Self.ID() == hex.EncodeToString(id[:]) })
	return m.Cluster.Nodes[i]
}

// Links are the links of a Node.
type Links struct{ *Node }

// State implements peers.Links.
func (m Links) State(id nodeset.ID) replication.LinkState {
	o := m.peer(id)
	if since, broken := m.Cluster.Broken[[2]*Node{m.Node, o}]; broken {
		return replication.LinkState{Pong: since}
	}
	if o.EndedAt != 0 {
		return replication.LinkState{Pong: o.EndedAt, ClosedAt: o.EndedAt, Boot: o.Boot, Refused: o.Refuses}
	}
	return replication.LinkState{
		Up: !o.Stopped && !o.Cut, Pong: cmp.Or(o.SlowSince, m.Cluster.Now+m.ClockAhead), PingSent: o.SlowSince,
		Session: o.Boot + o.Resets, Boot: o.Boot, Outbox: o.Waiting, Refused: o.Refuses,
		MemoryUsed: o.Shards.Used(), MemoryMax: o.Shards.MaxMemory(),
	}
}

// PostBatched implements peers.Links.
func (m Links) PostBatched(to nodeset.ID, frames []byte, wait replication.LogWait) bool {
	return m.Post(to, frames, wait)
}

// Post implements peers.Links.
func (m Links) Post(to nodeset.ID, frames []byte, _ replication.LogWait) bool {
	o := m.peer(to)
	data := slices.Clone(frames)
	typ := data[replication.FrameOverhead-1]
	if typ == byte(wire.KindStats) {
		m.Cluster.Sent++
	} else if typ != byte(wire.KindClock) {
		m.Cluster.Other++
	}
	m.Cluster.Bytes += len(data)
	m.Cluster.Wire = append(m.Cluster.Wire, func() {
		if !o.Stopped && !o.Cut && m.Cluster.Broken[[2]*Node{m.Node, o}] == 0 {
			o.Receive(m.Self.NodeID(), 1, typ, data[replication.FrameOverhead:])
		}
	})
	return true
}

// SetPeers implements peers.Links.
func (m Links) SetPeers([]nodeset.ID) {}

// Room implements peers.Links.
func (m Links) Room(to nodeset.ID) int { return 1<<20 - m.peer(to).Unread }

// HasCapacity implements peers.Links.
func (m Links) HasCapacity(to nodeset.ID) bool { return !m.peer(to).Congested }

// Stats implements peers.Links.
func (m Links) Stats() (a, b, c, d int64) { return }

// CloseWhenRead implements peers.Links.
func (m Links) CloseWhenRead(ctx context.Context) {}

// Close implements peers.Links.
func (m Links) Close() {}

// Consumer waits for jobs that do not come.
type Consumer struct{}

// Claim implements shards.Waiter.
func (Consumer) Claim() bool { return true }

// Deliver implements shards.Waiter.
func (Consumer) Deliver(*model.Job) {}

// Wake implements shards.Waiter.
func (Consumer) Wake() {}

// Await implements shards.Waiter.
func (Consumer) Await(shards.AOFPos) {}

// AddAlone adds a job of which no other node gets a copy.
func (m *Node) AddAlone(queue string) jobid.ID {
	id, _, err := m.Queues.Add(&model.Spec{Queue: []byte(queue), Body: []byte("b"), Retry: 300, TTL: 86400, Repl: 1, Sync: 1}, queueing.AwaitsCopies, &shards.AOFPos{})
	require.NoError(m.Cluster.T, err)
	return id
}

// AddBacklog adds jobs to the queue q, with so many copies. retry 0 makes them at-most-once jobs.
func (m *Node) AddBacklog(count, size int, copies uint16, retry uint32) {
	for range count {
		s := Spec("q", strings.Repeat("x", size))
		s.Repl = copies
		s.Sync = 1
		s.Retry = retry
		Add(m.Cluster.T, m.Node, s)
	}
	m.Cluster.Run(time.Second)
}

// Poll fetches jobs of the queue q for some time, and returns how many it got. ack says whether it acknowledges them.
func (m *Node) Poll(d time.Duration, ack bool) (got int) {
	for ; d > 0; d -= 50 * time.Millisecond {
		var jobs []jobid.ID
		_, err := m.Queues.Fetch([][]byte{[]byte("q")}, model.FetchOptions{}, 100, &shards.AOFPos{}, func(j *model.Job) bool {
			jobs = append(jobs, j.ID)
			return true
		})
		require.NoError(m.Cluster.T, err)
		got += len(jobs)
		if ack {
			_, err = m.Queues.AckAll(jobs, &shards.AOFPos{})
			require.NoError(m.Cluster.T, err)
		}
		m.Cluster.Run(50 * time.Millisecond)
	}
	return got
}

// ElectedCluster returns a cluster of three nodes, its leader and its followers.
func ElectedCluster(t *testing.T) (c *Cluster, leader *Node, followers []*Node) {
	return NewCluster(t, 3).elect()
}

func (c *Cluster) elect() (_ *Cluster, leader *Node, followers []*Node) {
	c.Run(8 * time.Second)
	leads := func(m *Node) bool { return m.Leader.Leads() }
	leader = c.Nodes[slices.IndexFunc(c.Nodes, leads)]
	return c, leader, slices.DeleteFunc(slices.Clone(c.Nodes), leads)
}
