package leader

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// The leader asks its followers questions in rounds. answers.go has their side.

// Round is a question to all followers. It cannot be repeated, and gatherer.review decides when a follower is left out.
type Round struct {
	wait    *round.Round[answered]
	askedAt unit.Millis
	names   [][]byte // the queues that the followers mark
	wake    func()

	// Under Leader.mu, until the round is done.
	failed bool // an answer may be lost, or the term has ended
	named  map[string]bool
	sizes  map[wire.QueueKey]uint32 // of AskSizes: the most jobs that a node holds of each large queue

	done atomic.Bool
}

// answered is the end of the answer of a node.
type answered struct{}

// Done reports whether the round is over.
func (r *Round) Done() bool { return r.done.Load() }

// Failed reports whether a round that is done must be repeated.
func (r *Round) Failed() bool { return r.failed }

// Named returns the result of a key listing that is done, in order.
func (r *Round) Named() []string { return slices.Sorted(maps.Keys(r.named)) }

// Gathered reports whether the leader has all queued jobs of a list. If not, call Gather.
// wholeKey says that a command may make it a sorted set, remove it or rename it, so jobs that are not queued matter too.
func (l *Leader) Gathered(name []byte, wholeKey bool) bool {
	limited := l.rules.Book().For(name).Limited() // the followers queue none of its jobs
	if limited && !wholeKey {
		return true
	}
	ok := true
	renew := false
	l.shards.ByQueue(name).Read(func(s *store.Shard) {
		if wholeKey && s.Queues.FollowersMayHaveJobs(name) {
			ok = false
		} else if !limited {
			ok, renew = s.Queues.Gathered(l.clock.Now(), l.peers.View().FirstRound, name)
		}
	})
	if renew {
		l.Gather([][]byte{name}, func() {})
	}
	return ok
}

// Gather makes the followers hand over the queued jobs of some queues. wake is called when the round is done, unless it is
// done at once.
func (l *Leader) Gather(names [][]byte, wake func()) *Round {
	question := &wire.Gather{Step: wire.AskQueues, Keep: true}
	for _, name := range names {
		question.Names = append(question.Names, slices.Clone(name))
		l.shards.ByQueue(name).Read(func(s *store.Shard) { question.Keep = question.Keep && s.Queues.MayMark() })
	}
	r := &Round{wake: wake, named: map[string]bool{}}
	if question.Keep {
		r.names = question.Names
	}
	l.openRound(r, question, nodeset.Self) // it may be taking over jobs itself
	l.answer(nodeset.Self, question)
	return r
}

// ListKeys asks the followers which of the selected queues have jobs. For wake, see Gather.
func (l *Leader) ListKeys(sel shards.Selection, wake func()) *Round {
	r := &Round{wake: wake, named: map[string]bool{}}
	l.openRound(r, &wire.Gather{Step: wire.AskNames, Names: sel.Words()})
	return r
}

// ListKeysForFlush asks the followers for all queues that have jobs. It adds those whose jobs are moving, and those of this node,
// whose jobs may move next.
func (l *Leader) ListKeysForFlush(wake func()) *Round {
	r := &Round{wake: wake, named: map[string]bool{}}
	question := &wire.Gather{Step: wire.AskNames, Keep: true}
	l.openRound(r, question, nodeset.Self)
	l.answer(nodeset.Self, question)
	return r
}

// openRound asks the followers. The round also awaits the further nodes, which the caller asks.
func (l *Leader) openRound(r *Round, question *wire.Gather, further ...nodeset.Node) {
	g := &l.gather
	l.mu.Lock()
	defer l.mu.Unlock()
	question.Round = l.await(r, g.answering.Or(nodeset.Of(further...)))
	r.failed = !l.Leads()
	l.sendGather(g.answering, question, nil)
	if r.wait.Over() {
		delete(g.rounds, question.Round)
		r.done.Store(true)
	}
}

// await lets a round wait for nodes, and returns the number for its question. The caller holds Leader.mu until it has sent that.
func (l *Leader) await(r *Round, nodes nodeset.Set) uint64 {
	g := &l.gather
	if g.rounds == nil {
		g.rounds = map[uint64]*Round{}
	}
	r.wait = round.Open[answered](l.rounds, round.Question{To: nodes, AwaitSilent: true})
	r.askedAt = l.clock.Now()
	g.lastRound = r.wait.Number()
	g.rounds[g.lastRound] = r
	return g.lastRound
}

// isIdle reports whether a round has nothing left to wait for. The caller holds Leader.mu.
func (r *Round) isIdle() bool { return r.failed || r.wait.Over() }

// sendGather sends a message to peers, if j is not nil after all that waits for the AOF.
func (l *Leader) sendGather(to nodeset.Set, m *wire.Gather, j *shards.Journal) {
	for peer := range to.Each {
		l.peers.Send(nodeset.Of(peer), wire.KindGather, m.Append, j.WhenSafe(peer))
	}
}

// ReceiveGather handles a question or an answer.
//
// Invariant: a node answers only the leader that it follows, and drops unfinished answers when the term ends.
func (l *Leader) ReceiveGather(from nodeset.Node, payload []byte) error {
	m, err := wire.DecodeGather(payload)
	switch {
	case err != nil:
	case m.Step == wire.Offer:
		l.receiveOffer(from, &m)
	case m.Step == wire.Counted:
		l.receiveChangeCounts(m.Names)
	case m.Step == wire.Past:
		l.receivePastElements(m.Names)
	case m.Step == wire.Named || m.Step == wire.Answered:
		l.receiveAnswer(from, &m)
	default:
		l.answer(from, &m)
	}
	return err
}

// receiveAnswer notes the answer of a follower, or of this node.
//
// Invariant: a round ends once, and its waiter is woken without Leader.mu.
func (l *Leader) receiveAnswer(from nodeset.Node, m *wire.Gather) {
	g := &l.gather
	l.mu.Lock()
	r := g.rounds[m.Round]
	over := false
	switch {
	case r == nil:
	case m.Step == wire.Answered:
		r.noteSizes(m.Sizes)
		r.wait.Answer(from, answered{})
		if r.wait.Over() {
			delete(g.rounds, m.Round)
			over = true
		}
	case r.named != nil:
		for _, name := range m.Names {
			r.named[string(name)] = true
		}
	}
	l.mu.Unlock()
	if over {
		l.endRound(r)
	}
}

func (r *Round) noteSizes(sizes []wire.QueueSize) {
	if r.sizes == nil {
		return
	}
	for _, size := range sizes {
		r.sizes[size.Key] = max(r.sizes[size.Key], size.Jobs)
	}
}

// endIdleRounds ends the rounds that wait for nobody any more, because followers have gone or the term has ended.
func (l *Leader) endIdleRounds() {
	g := &l.gather
	var over []*Round
	l.mu.Lock()
	for _, number := range slices.Sorted(maps.Keys(g.rounds)) {
		if r := g.rounds[number]; r.isIdle() {
			r.wait.Close()
			over = append(over, r)
			delete(g.rounds, number)
		}
	}
	l.mu.Unlock()
	for _, r := range over {
		l.endRound(r)
	}
}

func (l *Leader) endRound(r *Round) {
	for i := 0; i < len(r.names) && !r.failed; i++ {
		l.shards.ApplyUnlogged(l.shards.ByQueue(r.names[i]), func(s *store.Shard, _ unit.Millis, _ *model.Effects) {
			s.Queues.NoteGathered(r.names[i], r.wait.Number(), r.askedAt, r.named[string(r.names[i])])
		})
	}
	r.done.Store(true)
	r.wake()
}

// renewBatch is how many queues of a shard one upkeep looks at.
const renewBatch = 64

// renewMarks keeps the followers' marks of lists that no command uses.
func (l *Leader) renewMarks() {
	v := l.peers.View()
	var names [][]byte
	for i := 0; i < len(l.shards.All()) && v.Role == model.Leader; i++ {
		if sh := l.shards.All()[i]; sh.HasLists() {
			l.shards.ApplyUnlogged(sh, func(s *store.Shard, now unit.Millis, _ *model.Effects) {
				names = append(names, s.Queues.UnmarkedLists(now, renewBatch)...)
			})
		}
	}
	if len(names) > 0 {
		l.Gather(names, func() {})
	}
}
