package node

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// The leader asks its followers questions in rounds. leader_answers.go has their side.

// Round is a question to all followers.
type Round struct {
	number  uint64
	askedAt int64
	names   [][]byte // the queues that the followers mark
	wake    func()

	// Under peers.mu, until the round is done.
	waiting store.Set
	failed  bool // an answer may be lost, or the term has ended
	named   map[string]bool

	done atomic.Bool
}

// Done reports whether the round is over.
func (r *Round) Done() bool { return r.done.Load() }

// Failed reports whether a round that is done must be repeated.
func (r *Round) Failed() bool { return r.failed }

// Named returns the result of a census that is done, in order.
func (r *Round) Named() []string { return slices.Sorted(maps.Keys(r.named)) }

// Gathered reports whether the leader has all queued jobs of a list. If not, call Gather.
func (n *Node) Gathered(name []byte) bool {
	if n.Rules().For(name).Limited() { // the followers keep none of its jobs
		return true
	}
	var ok, renew bool
	sh := n.byQueue(name)
	sh.mu.Lock()
	ok, renew = sh.store.Gathered(n.clock.Now(), n.peers.view.Load().FirstRound, name)
	sh.mu.Unlock()
	if renew {
		n.Gather([][]byte{name}, func() {})
	}
	return ok
}

// Gather makes the followers hand over the queued jobs of some queues. wake is called when the round is done, unless it is
// done at once.
func (n *Node) Gather(names [][]byte, wake func()) *Round {
	question := &wire.Gather{Step: wire.AskQueues, Keep: true}
	for _, name := range names {
		question.Names = append(question.Names, slices.Clone(name))
		n.byQueue(name).read(func(s *store.Shard) { question.Keep = question.Keep && s.MayMark() })
	}
	r := &Round{wake: wake, waiting: store.SetOf(store.Self)} // it may be taking over jobs itself
	if question.Keep {
		r.names = question.Names
	}
	n.openRound(r, question)
	n.answer(store.Self, question)
	return r
}

// Census asks the followers which of their queues have jobs. forFlush adds the queues whose jobs are moving, and those of this node,
// whose jobs may move next. For wake, see Gather.
func (n *Node) Census(forFlush bool, wake func()) *Round {
	r, question := &Round{wake: wake, named: map[string]bool{}}, &wire.Gather{Step: wire.AskNames, Keep: forFlush}
	if forFlush {
		r.waiting = store.SetOf(store.Self)
	}
	if n.openRound(r, question); forFlush {
		n.answer(store.Self, question)
	}
	return r
}

// openRound begins a round.
func (n *Node) openRound(r *Round, question *wire.Gather) {
	p, g := &n.peers, &n.lead.gather
	p.mu.Lock()
	defer p.mu.Unlock()
	g.open(n.clock.Now(), r, g.answering)
	r.failed, question.Round = !n.Leads(), r.number
	n.sendGather(g.answering, question, nil)
	if r.waiting.Empty() {
		delete(g.rounds, r.number)
		r.done.Store(true)
	}
}

// open numbers a round, and lets it wait for nodes.
func (g *gatherer) open(now int64, r *Round, nodes store.Set) {
	if g.rounds == nil {
		g.rounds = map[uint64]*Round{}
	}
	g.lastRound++
	r.number, r.askedAt, r.waiting = g.lastRound, now, r.waiting.Or(nodes)
	g.rounds[r.number] = r
}

// sendGather sends a message to peers, if j is not nil after all that waits for the log.
func (n *Node) sendGather(to store.Set, m *wire.Gather, j *journal) {
	if to.Empty() {
		return
	}
	var wait replication.LogWait
	if j != nil {
		wait = logWaiter{j}
	}
	frame := replication.AppendFrame(nil, byte(wire.KindGather), m.Append)
	for number := range to.Each {
		n.peers.links.Post(n.peers.index.ID(number), frame, wait)
	}
}

// receiveGather handles a question or an answer.
func (n *Node) receiveGather(from uint16, payload []byte) error {
	m, err := wire.DecodeGather(payload)
	switch {
	case err != nil:
	case m.Step == wire.Offer:
		n.receiveOffer(from, &m)
	case m.Step == wire.Counted:
		n.receiveChangeCounts(m.Names)
	case m.Step == wire.Named || m.Step == wire.Answered:
		n.receiveAnswer(from, &m)
	default:
		n.answer(from, &m)
	}
	return err
}

// receiveAnswer notes the answer of a follower, or of this node.
func (n *Node) receiveAnswer(from uint16, m *wire.Gather) {
	p, g := &n.peers, &n.lead.gather
	p.mu.Lock()
	r, over := g.rounds[m.Round], false
	switch {
	case r == nil:
	case m.Step == wire.Answered:
		if r.waiting = r.waiting.Without(from); r.waiting.Empty() {
			delete(g.rounds, r.number)
			over = true
		}
	case r.named != nil:
		for _, name := range m.Names {
			r.named[string(name)] = true
		}
	}
	p.mu.Unlock()
	if over {
		n.endRound(r)
	}
}

// endIdleRounds ends the rounds that wait for nobody any more, because followers have gone or the term has ended.
func (n *Node) endIdleRounds() {
	p, g := &n.peers, &n.lead.gather
	var over []*Round
	p.mu.Lock()
	for _, number := range slices.Sorted(maps.Keys(g.rounds)) {
		if r := g.rounds[number]; r.waiting.Empty() || r.failed {
			over = append(over, r)
			delete(g.rounds, number)
		}
	}
	p.mu.Unlock()
	for _, r := range over {
		n.endRound(r)
	}
}

func (n *Node) endRound(r *Round) {
	for i := 0; i < len(r.names) && !r.failed; i++ {
		n.applyUnlogged(n.byQueue(r.names[i]), func(s *store.Shard, _ int64, _ *store.Effects) { s.NoteGathered(r.names[i], r.number, r.askedAt) })
	}
	r.done.Store(true)
	r.wake()
}

// renewBatch is how many queues of a shard one upkeep looks at.
const renewBatch = 64

// renewMarks keeps the followers' marks of lists that no command uses.
func (n *Node) renewMarks() {
	v := n.peers.view.Load()
	var names [][]byte
	for i := 0; i < len(n.shards) && v.Role == store.Leader; i++ {
		if sh := &n.shards[i]; sh.hasLists.Load() {
			n.applyUnlogged(sh, func(s *store.Shard, now int64, _ *store.Effects) {
				names = append(names, s.UnmarkedLists(now, renewBatch)...)
			})
		}
	}
	if len(names) > 0 {
		n.Gather(names, func() {})
	}
}
