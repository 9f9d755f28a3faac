package node

import (
	"bytes"
	"cmp"
	"hash/fnv"
	"slices"
	"sync"

	"github.com/disqo/disqo/store"
)

// Every node knows the figures of all queues in the cluster. For each queue, one node is the collector: all others send
// their figures of the queue to it, and it sends the totals to all. See "Figures of the cluster" in
// replication/DESIGN.md.

// Times in milliseconds.
const (
	figuresPause  = 1000   // between two looks at the queues
	figuresRepeat = 10_000 // unchanged figures are sent again after it, because messages can be lost
	figuresExpire = 30_000 // figures that were not repeated for so long are forgotten

	// figuresSettle is how long a collector says nothing after nodes have come or gone. Until then all nodes have told the
	// new collectors what they have.
	figuresSettle = 2500
)

const (
	// figuresMax limits the queues in each table. A queue takes some 600 bytes in all of them.
	figuresMax = 50_000
	// figuresPace is how many queues a node looks at in a millisecond of figuresPause. If it has more, the pause is
	// longer, up to figuresPauseMax.
	figuresPace     = 50
	figuresPauseMax = 20_000
)

// figures has what the node knows about queues in the cluster.
type figures struct {
	mu         sync.Mutex // taken before a shard's lock
	nextAt     int64      // when shareFigures has something to do
	repeatedAt int64
	round      uint64 // counts the looks at the queues

	peers      []figuresPeer  // in ascending order of their ids
	collectors []store.NodeID // the nodes that can be collectors, this one included
	view       uint64         // counts the changes of peers and collectors
	viewAt     int64          // when they changed
	toldView   uint64         // the view in which this node last sent all its totals

	own       map[string]*ownFigures // queues of this node
	collected map[string]*collected  // queues of which this node is the collector, or was
	totals    map[string]*total      // queues of the cluster
}

// figuresPeer is a linked node that knows FIGURES.
type figuresPeer struct {
	id      store.NodeID
	session uint64 // of the link. A new one means that messages may be lost, or that the node has restarted
}

// collector remembers which node is the collector of a queue.
type collector struct {
	id   store.NodeID
	view uint64 // the figures.view for which this is true
}

// ownFigures are this node's figures of a queue.
type ownFigures struct {
	QueueFigures
	collector collector
	at        int64  // when they were read
	round     uint64 // the same as figures.round
}

// collected has what the nodes said about a queue.
type collected struct {
	collector collector
	parts     []part
	sent      QueueFigures // the last totals
}

// part has the figures of one node.
type part struct {
	from store.NodeID
	at   int64
	QueueFigures
}

type total struct {
	QueueFigures
	collector collector
	at        int64
}

func (f *figures) reset() {
	f.own, f.collected, f.totals = map[string]*ownFigures{}, map[string]*collected{}, map[string]*total{}
}

// shareFigures tells the other nodes what has changed in the queues.
func (n *Node) shareFigures() {
	f, now := &n.figures, n.clock.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !n.hasUpkeep() {
		f.reset()
		return
	}
	if now < f.nextAt {
		return
	}
	f.nextAt = now + min(max(figuresPause, n.queues.taken.Load()/figuresPace), figuresPauseMax)
	repeat := n.findFiguresPeers(now) || now-f.repeatedAt >= figuresRepeat
	if repeat {
		f.repeatedAt = now
		f.expireTotals(now)
	}
	messages := n.readFigures(now, repeat)
	if len(f.peers) == 0 {
		clear(f.collected)
		clear(f.totals)
		return
	}
	self := nodeID(n.ID())
	for _, q := range messages[self] {
		f.collect(now, self, q.name, q.QueueFigures)
	}
	totals := f.newTotals(now, self, repeat)
	w := figuresWriter{}
	for _, p := range f.peers {
		w.post = func(frame []byte) { n.peers.links.Post(p.id, frame, nil) }
		for _, list := range [...][]namedFigures{messages[p.id], totals} {
			for i := range list {
				w.add(&list[i])
			}
		}
		w.flush()
	}
}

// findFiguresPeers finds out which nodes take part, and reports whether that has changed.
func (n *Node) findFiguresPeers(now int64) bool {
	f, p := &n.figures, &n.peers
	var peers []figuresPeer
	var collectors []store.NodeID
	var numbers []uint16
	if !n.Leaving() {
		collectors = append(collectors, nodeID(n.ID()))
	}
	p.mu.Lock()
	for id, m := range p.members {
		st := p.links.State(id)
		if m.Failed || m.suspect || !st.Up || st.Kinds < uint8(store.MsgFigures) {
			continue
		}
		peers, numbers = append(peers, figuresPeer{id, st.Session}), append(numbers, m.number)
		if !m.Leaving {
			collectors = append(collectors, id)
		}
	}
	p.mu.Unlock()
	slices.SortFunc(peers, func(a, b figuresPeer) int { return bytes.Compare(a.id[:], b.id[:]) })
	slices.SortFunc(collectors, func(a, b store.NodeID) int { return bytes.Compare(a[:], b[:]) })
	if f.view > 0 && slices.Equal(peers, f.peers) && slices.Equal(collectors, f.collectors) {
		return false
	}
	f.peers, f.collectors = peers, collectors
	f.view++
	if now-f.viewAt > 2*figuresSettle { // so that a node that comes and goes all the time does not silence the collectors
		f.viewAt = now
	}
	others := store.SetOf(numbers...)
	f.mu.Unlock() // a change may have to wait for a Hold that reads the figures
	defer f.mu.Lock()
	for i := range n.shards {
		for pos := int64(0); pos >= 0; {
			_ = n.apply(&n.shards[i], reservation{}, &LogPos{}, func(s *store.Shard, _ int64, _ *store.Effects) {
				pos = s.CountDeadWith(others, pos, forgetBatch)
			})
		}
	}
	return true
}

// collectorOf returns the collector of a queue: the node with the highest affinity. c remembers the result.
func (f *figures) collectorOf(name string, c *collector) store.NodeID {
	if c.view == f.view {
		return c.id
	}
	*c = collector{view: f.view}
	highest := uint64(0)
	for _, id := range f.collectors {
		if a := affinity(name, id); a >= highest {
			highest, c.id = a, id
		}
	}
	return c.id
}

// affinity returns how well a node fits a name: the one with the highest affinity takes care of it (rendezvous hashing).
// So if a node comes or goes, few names get another one.
func affinity(name string, id store.NodeID) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	_, _ = h.Write(id[:])
	return h.Sum64()
}

// readFigures reads the figures of this node. It returns what their collectors do not know yet, or all with repeat.
func (n *Node) readFigures(now int64, repeat bool) map[store.NodeID][]namedFigures {
	f, news := &n.figures, map[store.NodeID][]namedFigures{}
	f.round++
	update := func(name string, q *ownFigures, to QueueFigures) {
		if repeat || to != q.QueueFigures {
			id := f.collectorOf(name, &q.collector)
			news[id] = append(news[id], namedFigures{name: name, QueueFigures: to})
		}
		q.QueueFigures, q.at, q.round = to, now, f.round
	}
	n.ScanQueues(0, -1, true, func(st store.QueueStat) bool {
		read, q := figuresOf(&st), f.own[st.Name]
		switch {
		case read == QueueFigures{}:
			return true
		case q != nil:
			read.setRates(&q.QueueFigures, now-q.at)
		case len(f.own) == figuresMax || len(st.Name) > store.LongName:
			return true
		default:
			q = &ownFigures{}
			f.own[st.Name] = q
		}
		update(st.Name, q, read)
		return true
	})
	var gone []string
	for name, q := range f.own {
		if q.round != f.round {
			gone = append(gone, name)
		}
	}
	slices.Sort(gone)
	for _, name := range gone {
		update(name, f.own[name], QueueFigures{})
		delete(f.own, name)
	}
	return news
}

// figuresOf returns the figures of a queue of this node, without rates. A job that another node gave is not counted
// again.
func figuresOf(q *store.QueueStat) QueueFigures {
	jobs, events := &q.Counts.Jobs, &q.Counts.Events
	return QueueFigures{
		Queued: int64(jobs[ClassQueued]), Active: int64(q.Leased), Delayed: int64(jobs[ClassDelayed]), Dead: int64(q.DeadHere),
		Consumers: int64(q.Blocked), Oldest: q.Oldest / 1e6,
		In: int64(events[EventQueued] - q.Imported), Out: int64(events[EventLeft] - q.Imported),
	}
}

// setRates sets the rates. was has the figures from so many milliseconds ago.
func (f *QueueFigures) setRates(was *QueueFigures, ago int64) {
	if ago > 0 && f.In >= was.In { // else the queue is a new one
		f.InRate, f.OutRate = ((f.In-was.In)*1000+ago/2)/ago, ((f.Out-was.Out)*1000+ago/2)/ago
	}
}

// atLeastZero returns the figures without negative counts. A job that changes its node may be counted in part.
func (f QueueFigures) atLeastZero() QueueFigures {
	f.In, f.Out, f.OutRate = max(0, f.In), max(0, f.Out), max(0, f.OutRate)
	return f
}

// collect keeps the figures that a node has of a queue.
func (f *figures) collect(now int64, from store.NodeID, name string, q QueueFigures) {
	c := f.collected[name]
	if c == nil {
		if q == (QueueFigures{}) || len(f.collected) == figuresMax {
			return
		}
		c = &collected{}
		f.collected[name] = c
	}
	c.parts = slices.DeleteFunc(c.parts, func(p part) bool { return p.from == from })
	if q != (QueueFigures{}) {
		c.parts = append(c.parts, part{from, now, q})
	}
}

// newTotals returns the totals that the other nodes do not know yet, or all with repeat. They are sorted, because
// simulations must be repeatable.
func (f *figures) newTotals(now int64, self store.NodeID, repeat bool) (list []namedFigures) {
	settled := now-f.viewAt >= figuresSettle
	if settled && f.toldView != f.view {
		f.toldView, repeat = f.view, true
	}
	takesPart := map[store.NodeID]bool{self: true}
	for _, p := range f.peers {
		takesPart[p.id] = true
	}
	for name, c := range f.collected {
		c.parts = slices.DeleteFunc(c.parts, func(p part) bool { return now-p.at > figuresExpire })
		if settled && f.collectorOf(name, &c.collector) == self {
			var sum QueueFigures
			for _, p := range c.parts {
				if takesPart[p.from] {
					sum.Add(p.QueueFigures)
				}
			}
			sum = sum.atLeastZero()
			if sum != c.sent || repeat && sum != (QueueFigures{}) {
				c.sent = sum
				list = append(list, namedFigures{name, true, sum})
				f.setTotal(now, name, sum)
			}
		}
		if len(c.parts) == 0 {
			delete(f.collected, name)
		}
	}
	slices.SortFunc(list, func(a, b namedFigures) int { return cmp.Compare(a.name, b.name) })
	return list
}

func (f *figures) setTotal(now int64, name string, sum QueueFigures) {
	t := f.totals[name]
	switch {
	case sum == QueueFigures{}:
		delete(f.totals, name)
		return
	case t == nil && len(f.totals) == figuresMax:
		return
	case t == nil:
		t = &total{}
		f.totals[name] = t
	}
	t.QueueFigures, t.at = sum, now
}

func (f *figures) expireTotals(now int64) {
	for name, t := range f.totals {
		if now-t.at > figuresExpire {
			delete(f.totals, name)
		}
	}
}

// receiveFigures handles a FIGURES message.
func (n *Node) receiveFigures(from store.NodeID, payload []byte) error {
	f, now := &n.figures, n.clock.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	return decodeFigures(payload, func(name []byte, isTotal bool, q QueueFigures) {
		if !isTotal {
			f.collect(now, from, string(name), q)
			return
		}
		c := &collector{}
		if t := f.totals[string(name)]; t != nil {
			c = &t.collector
		}
		if f.collectorOf(string(name), c) == from {
			f.setTotal(now, string(name), q)
		}
	})
}

// ClusterQueue returns the totals of a queue in the cluster, and how many nodes they include. They are a few seconds
// old. Without totals, it returns the figures of this node. ok is false if neither knows the queue.
func (n *Node) ClusterQueue(name []byte) (q QueueFigures, nodes int, ok bool) {
	f := &n.figures
	f.mu.Lock()
	t, own := f.totals[string(name)], f.own[string(name)]
	if t != nil {
		defer f.mu.Unlock()
		return t.QueueFigures, 1 + len(f.peers), true
	}
	if own != nil {
		q, ok = own.QueueFigures, true
	}
	f.mu.Unlock()
	n.byQueue(name).read(func(s *store.Shard) {
		st, known := s.Stat(n.clock.Now(), name, true)
		if now := figuresOf(&st); known && (st.Live || now != QueueFigures{}) {
			now.InRate, now.OutRate = q.InRate, q.OutRate
			q, ok = now, true
		}
	})
	return q.atLeastZero(), 1, ok
}

// HasElsewhere reports whether other nodes had queued jobs of a queue a few seconds ago.
func (n *Node) HasElsewhere(name []byte) bool {
	f := &n.figures
	f.mu.Lock()
	defer f.mu.Unlock()
	t, own := f.totals[string(name)], f.own[string(name)]
	return t != nil && (own == nil && t.Queued > 0 || own != nil && t.Queued > own.Queued)
}

// ClusterQueues returns the totals of all queues in the cluster by name, and how many nodes they include. It returns
// nil if there is no other node.
func (n *Node) ClusterQueues() (queues map[string]QueueFigures, nodes int) {
	f := &n.figures
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.peers) == 0 {
		return nil, 1
	}
	queues = make(map[string]QueueFigures, len(f.totals))
	for name, q := range f.own { // a new queue has no totals yet
		queues[name] = q.atLeastZero()
	}
	for name, t := range f.totals {
		queues[name] = t.QueueFigures
	}
	return queues, 1 + len(f.peers)
}
