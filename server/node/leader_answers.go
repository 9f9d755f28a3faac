package node

import (
	"slices"
	"sync"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// A follower answers the questions of its leader in small steps, as fast as the link allows.

const (
	offerBatches = 8    // changes whose ids share a message
	namesBatch   = 1024 // queues whose names do

	// transitWait is how long a node that is asked for a queue waits for jobs in transit, in milliseconds. Their producers
	// expect the leader to have the jobs when they get a reply.
	transitWait = 250
)

// answers has the work that the leader waits for.
type answers struct {
	mu     sync.Mutex
	tasks  []*task
	wanted [][]store.ID // of which the leader needs copies
}

// task is a question that is being answered.
type task struct {
	from     uint16 // the leader, which may be this node
	epoch    uint64
	askedAt  int64
	question wire.Gather
	shard    int
	pos      int64
}

// asks reports whether a node may ask this one.
func (n *Node) asks(from uint16) bool {
	v := n.peers.view.Load()
	if from == store.Self {
		return true
	}
	return (v.Role == store.Follower || v.Role == store.Joining) && v.Leader == from
}

// answer begins to answer a question. A node that does not follow its sender any more has told it so.
func (n *Node) answer(from uint16, question *wire.Gather) {
	t, a := &task{from: from, epoch: n.Epoch(), askedAt: n.clock.Now(), question: *question}, &n.lead.answers
	if !n.asks(from) {
		return
	}
	if question.Step == wire.AskQueues && n.yield(t) {
		n.sendAnswered(t, nil)
		return
	}
	for i, name := range t.question.Names {
		t.question.Names[i] = slices.Clone(name) // the message's memory is reused
	}
	a.mu.Lock()
	if question.Step == wire.Want {
		a.wanted = append(a.wanted, question.IDs)
	} else {
		a.tasks = append(a.tasks, t)
	}
	a.mu.Unlock()
	n.workSoon()
}

func (n *Node) sendAnswered(t *task, j *journal) {
	n.sendToAsker(t, &wire.Gather{Step: wire.Answered, Round: t.question.Round}, j)
}

func (n *Node) sendToAsker(t *task, m *wire.Gather, j *journal) {
	if t.from == store.Self {
		n.receiveAnswer(store.Self, m)
	} else {
		n.sendGather(store.SetOf(t.from), m, j)
	}
}

// backlogged reports whether so much waits for the link to a peer that further bulk must wait. It takes no lock of a shard.
func (n *Node) backlogged(peer uint16) bool {
	p := &n.peers
	id := p.index.ID(peer)
	link := p.links.State(id)
	return link.Outbox > catchUpBacklog || link.Up && !p.links.HasCapacity(id)
}

// mustWaitFor reports whether the link to the leader is too busy for the next step.
func (n *Node) mustWaitFor(leader uint16) bool {
	hasBodies := n.hasWanted()
	for i := range n.shards {
		hasBodies = hasBodies || n.shards[i].hasStrays.Load()
	}
	return n.backlogged(leader) || hasBodies && !n.haveRoom(store.SetOf(leader))
}

// answerStep takes one step with each kind of work. It reports whether it has done something, and whether work is left
// that must wait.
func (n *Node) answerStep() (worked, waits bool) {
	a, v := &n.lead.answers, n.peers.view.Load()
	if v.Leader != 0 && n.mustWaitFor(v.Leader) {
		return false, true
	}
	passes, sends := n.passStrays(), n.sendWanted()
	a.mu.Lock()
	tasks := a.tasks
	a.tasks = nil
	a.mu.Unlock()
	tasks = slices.DeleteFunc(tasks, func(t *task) bool {
		if t.epoch != n.Epoch() {
			return true
		}
		done, went := n.taskStep(t, passes, sends)
		if worked = worked || went; done {
			n.sendChangeCounts(t)
			n.sendAnswered(t, n.journal.Load())
		}
		return done
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tasks = append(tasks, a.tasks...)
	return worked || passes || sends, len(a.tasks) > 0
}

// taskStep goes on with a task. passes and sends say that jobs and copies are still being sent.
func (n *Node) taskStep(t *task, passes, sends bool) (done, worked bool) {
	switch step := t.question.Step; {
	case step == wire.AskQueues:
		return n.yield(t), false
	case step == wire.AskCopies:
		return !sends && !n.hasWanted(), false
	case t.shard == len(n.shards):
		return !passes && !n.passStrays(), false
	case step == wire.AskNames:
		n.nameQueues(t)
	case n.lead.running.Load() > 0: // this node has just resigned
		return false, false
	case t.shard == 0 && t.pos == 0 && n.clock.Now() < t.askedAt+transitWait && n.withholds(): // the leader would queue those jobs again
		return false, false
	default:
		n.offer(t)
	}
	if t.pos < 0 {
		t.shard, t.pos = t.shard+1, 0
	}
	return false, true
}

// yield goes on with handing over the queues of a question, and reports whether the leader has all that it can get.
func (n *Node) yield(t *task) bool {
	if over := &n.peers.takeover; over.needed.Load() || over.looking.Load() {
		return false // the upkeep may find jobs to take over
	}
	var left [][]byte
	for _, name := range t.question.Names {
		done := true // also if the log has no space
		_ = n.apply(n.byQueue(name), forJobs(store.MostGiven), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			done = s.Yield(now, name, t.question.Keep, fx) && !slices.ContainsFunc(fx.Outbox.Mail, func(m store.Mail) bool { return m.Safe })
			if !done && n.ending.Load() {
				t.askedAt = now // the jobs are still to be given away
			}
			done = done && !(s.MayHaveJobsInTransit(now, name) && now < t.askedAt+transitWait)
		})
		if !done {
			left = append(left, name)
		}
	}
	t.question.Names = left
	return len(left) == 0
}

func (n *Node) nameQueues(t *task) {
	m, bytes := &wire.Gather{Step: wire.Named, Round: t.question.Round}, 0
	add := func(name string) bool {
		m.Names, bytes = append(m.Names, []byte(name)), bytes+len(name)
		return bytes < maxKeptFrame
	}
	n.shards[t.shard].read(func(s *store.Shard) {
		if t.question.Keep {
			t.pos, _ = s.ScanListsInTransit(n.clock.Now(), t.pos, namesBatch, add)
		} else {
			t.pos, _ = s.ScanLists(t.pos, namesBatch, add)
		}
	})
	if len(m.Names) > 0 {
		n.sendToAsker(t, m, nil)
	}
}

// offer offers some elements. If the log has no space for that, it skips the shard, and the leader asks again later.
func (n *Node) offer(t *task) {
	m, sh := &wire.Gather{Step: wire.Offer, Round: t.question.Round}, &n.shards[t.shard]
	for i := 0; i < offerBatches && t.pos >= 0; i++ {
		err := n.apply(sh, forJobs(gatherBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			t.pos, m.IDs = s.Offer(now, t.pos, gatherBatch, &t.question, m.IDs, fx)
		})
		if err != nil {
			t.pos = -1
			n.applyUnlogged(sh, func(s *store.Shard, _ int64, _ *store.Effects) { s.NoteMissed(t.from) })
		}
	}
	if len(m.IDs) > 0 {
		n.sendGather(store.SetOf(t.from), m, nil)
	}
}

func (n *Node) hasWanted() bool {
	a := &n.lead.answers
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.wanted) > 0
}

// sendWanted sends the leader some copies, and reports whether it has.
func (n *Node) sendWanted() bool {
	a := &n.lead.answers
	a.mu.Lock()
	var ids []store.ID
	if len(a.wanted) > 0 {
		ids = a.wanted[0]
	}
	a.mu.Unlock()
	if len(ids) > 0 {
		sh, batch := n.firstBatch(ids)
		n.applyUnlogged(sh, func(s *store.Shard, now int64, fx *store.Effects) { ids = ids[s.SendWanted(now, batch, fx):] })
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.wanted) == 0 || ids == nil {
		return false
	}
	if a.wanted[0] = ids; len(ids) == 0 {
		a.wanted[0], a.wanted = nil, a.wanted[1:]
	}
	return true
}

// passStrays hands some queued jobs of lists over to the leader, and reports whether it can go on.
func (n *Node) passStrays() (more bool) {
	for i := range n.shards {
		if sh := &n.shards[i]; sh.hasStrays.Load() {
			_ = n.apply(sh, forJobs(store.MostGiven), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
				more = s.PassStrays(now, fx) || more
			})
		}
	}
	return more
}
