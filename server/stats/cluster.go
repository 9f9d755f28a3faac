package stats

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/disqo/disqo/store"
)

// Times in milliseconds.
const (
	interval    = 1000   // between two rounds
	intervalMax = 20_000 // the same for a node with very many queues
	repeatAfter = 10_000 // unchanged statistics are sent again after it, because messages can be lost
	expireAfter = 30_000 // statistics that were not repeated for so long are forgotten

	// settleTime is how long a collector sends nothing after nodes have joined or left. By then, all nodes have sent their
	// statistics to the new collectors.
	settleTime = 2500
)

const (
	maxQueues   = 50_000 // in each table. A queue takes some 600 bytes in all of them together
	queuesPerMs = 50     // the interval grows if a node would have to read more queues for each of its milliseconds
)

// Node is what a Cluster needs from the node that it runs in. Its methods must not call the Cluster.
type Node interface {
	// Now returns the node's time in milliseconds.
	Now() int64
	// Members returns this node, and the peers that it can reach, in any order. The caller owns the slice.
	Members() (self Member, peers []Member)
	// SetCountingPeers is called when the members have changed. Several nodes hold a dead job, and only one of the members
	// must count it. It may wait for a client that reads statistics.
	SetCountingPeers(peers []Member)
	// NumQueues returns how many queues EachQueue visits.
	NumQueues() int64
	// EachQueue calls yield with each name that has a queue or jobs at this node.
	EachQueue(yield func(store.QueueStat))
	// OneQueue returns what EachQueue would yield for a name.
	OneQueue(name []byte) (st store.QueueStat, ok bool)
	// Send sends a STATS message to a peer, without waiting. The payload is valid during the call.
	Send(to store.NodeID, payload []byte)
}

// Member is a node that takes part in the exchange.
type Member struct {
	ID      store.NodeID
	Session uint64 // of the link. A new one means that messages may be lost, or that the node has restarted
	Leaving bool   // it is no collector
}

// Cluster has what one node knows about the queues of its cluster. It is safe for concurrent use, but only one goroutine
// at a time may call Share.
type Cluster struct {
	node   Node
	nextAt int64 // when the next round is due; only Share uses it

	mu         sync.Mutex // held while queues of the node are read
	round      uint64     // counts the rounds
	repeatedAt int64
	beganAt    int64 // when the first message came

	self       Member
	peers      []Member       // in ascending order of their ids
	collectors []store.NodeID // the members that can be collectors, in the same order
	view       uint64         // counts the changes of the members
	viewAt     int64          // when they changed
	sentView   uint64         // the view in which this node last sent all its totals

	local     map[string]*local     // queues of this node
	collected map[string]*collected // queues of which this node is the collector, or was
	totals    map[string]*total     // queues of the cluster
}

// New returns a Cluster that knows no queues yet.
func New(node Node) *Cluster {
	c := &Cluster{node: node}
	c.Reset()
	return c
}

// Reset forgets all queues.
func (c *Cluster) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.local, c.collected, c.totals = map[string]*local{}, map[string]*collected{}, map[string]*total{}
}

// Greet sends the latest totals to a peer with a new link. If it has just started, it has none until the collectors have settled.
func (c *Cluster) Greet(peer store.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var totals []entry
	for _, name := range slices.Sorted(maps.Keys(c.totals)) {
		totals = append(totals, entry{name, true, c.totals[name].Queue})
	}
	w := writer{send: func(payload []byte) { c.node.Send(peer, payload) }}
	w.add(totals)
	w.flush()
}

// Restarted forgets what a peer has said before its restart. It does not repeat the statistics of queues that it has lost.
func (c *Cluster) Restarted(peer store.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, col := range c.collected {
		col.parts = slices.DeleteFunc(col.parts, func(p part) bool { return p.from == peer })
	}
}

// Share sends the other nodes what has changed in the queues, if a round is due. Call it several times a second.
func (c *Cluster) Share() {
	now := c.node.Now()
	if now < c.nextAt {
		return
	}
	stoodStill := c.nextAt != 0 && now-c.nextAt > settleTime // the peers may have left this node out meanwhile
	c.nextAt = now + min(max(interval, c.node.NumQueues()/queuesPerMs), intervalMax)
	self, peers := c.node.Members()
	changed := c.setMembers(now, self, peers, stoodStill)
	if changed {
		c.node.SetCountingPeers(peers)
	}
	c.exchange(now, changed)
}

// setMembers notes which nodes take part, and reports whether that has changed. With anew, it counts as changed.
func (c *Cluster) setMembers(now int64, self Member, peers []Member, anew bool) (changed bool) {
	slices.SortFunc(peers, func(a, b Member) int { return compareIDs(a.ID, b.ID) })
	c.mu.Lock()
	defer c.mu.Unlock()
	if !anew && c.view > 0 && self == c.self && slices.Equal(peers, c.peers) {
		return false
	}
	c.self, c.peers, c.collectors = self, peers, nil
	for _, m := range append([]Member{self}, peers...) {
		if !m.Leaving {
			c.collectors = append(c.collectors, m.ID)
		}
	}
	slices.SortFunc(c.collectors, compareIDs)
	c.view++
	if anew || now-c.viewAt > 2*settleTime { // so that a flapping node does not silence the collectors
		c.viewAt = now
	}
	return true
}

func compareIDs(a, b store.NodeID) int { return bytes.Compare(a[:], b[:]) }

// exchange runs one round: each peer gets the statistics that it collects, and the totals of this collector.
func (c *Cluster) exchange(now int64, membersChanged bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	repeat := membersChanged || now-c.repeatedAt >= repeatAfter
	if repeat {
		c.repeatedAt = now
		c.expireTotals(now)
	}
	updates := c.readLocal(now, repeat)
	if len(c.peers) == 0 {
		clear(c.collected)
		clear(c.totals)
		return
	}
	for _, e := range updates[c.self.ID] {
		c.collect(now, c.self.ID, e.name, e.Queue)
	}
	totals := c.newTotals(now, repeat)
	var w writer
	for _, p := range c.peers {
		w.send = func(payload []byte) { c.node.Send(p.ID, payload) }
		w.add(updates[p.ID])
		w.add(totals)
		w.flush()
	}
}

// Receive handles the payload of a STATS message. Totals count only if the sender is the collector of their queue, or if
// this node has just started and has none. An error means that no node sends such a message.
func (c *Cluster) Receive(from store.NodeID, payload []byte) error {
	now := c.node.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.beganAt = cmp.Or(c.beganAt, now)
	return decode(payload, func(name []byte, isTotal bool, q Queue) {
		if !isTotal {
			c.collect(now, from, string(name), q)
			return
		}
		cache, takesAny := &cachedCollector{}, now-c.beganAt < settleTime
		if t := c.totals[string(name)]; t != nil {
			cache, takesAny = &t.collector, false
		}
		if takesAny || c.collectorOf(string(name), cache) == from {
			c.setTotal(now, string(name), q)
		}
	})
}
