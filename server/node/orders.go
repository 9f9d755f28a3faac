package node

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// This file runs the commands that change jobs: for clients of this node, and for those of others (COMMAND). errand.go finds the owners.

// OwnersError is the error reply that another node has for a command.
type OwnersError string

func (e OwnersError) Error() string { return string(e) }

// Run runs a command for the jobs that this node owns, and returns their tally. If there are others, it returns an errand for them,
// which has the tally from then on, and calls wake when it can go on. The errand keeps no reference to the order.
func (n *Node) Run(o *wire.Order, wake func(), logged *LogPos) (t Tally, e *Errand) {
	var rest []errandJob
	k := 0
	t.Err = n.runOrder(o, logged, func(r wire.Receipt, hint uint16) {
		if k++; r.Role == wire.Owner {
			t.Sum += int(r.Value)
			return
		}
		j := errandJob{Target: o.Jobs[k-1], next: hint}
		j.Lapsed = r.Lapsed
		rest = append(rest, j)
	})
	if len(rest) == 0 || t.Err != nil {
		return t, nil
	}
	v := n.peers.view.Load()
	for i := range rest {
		if j := &rest[i]; j.next == store.Self {
			j.next = n.creatorOf(&j.ID, v.Linked)
		}
	}
	e = &Errand{Tally: t, n: &Node{state: n.state}, command: o.Command, jobs: rest}
	e.command.Text, e.inbox.wake = bytes.Clone(o.Text), wake
	return t, e
}

// Delivered says that the leader has made the deliveries that the client means, as far as seq finds them. Call it before the first Step.
func (e *Errand) Delivered(seq func(*store.ID) (uint8, bool)) {
	leader := e.n.peers.view.Load().Leader
	for i := range e.jobs {
		if j := &e.jobs[i]; j.Token == 0 && leader != store.Self {
			if number, ok := seq(&j.ID); ok {
				j.Seq, j.HasSeq, j.Lapsed, j.deliverer, j.next = number, true, false, leader, leader
			}
		}
	}
}

// creatorOf returns the one of some nodes that has made a job, or Self.
func (n *Node) creatorOf(id *store.ID, among store.Set) (creator uint16) {
	among.Each(func(number uint16) bool {
		if peer := n.peers.index.ID(number); bytes.HasPrefix(peer[:], id.Node()[:]) {
			creator = number
		}
		return creator == store.Self
	})
	return creator
}

// Finish is Step for a caller that can wait. It must not be called in a Hold.
func (e *Errand) Finish(logged *LogPos) {
	woken := make(chan struct{}, 1)
	e.inbox.setWake(func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	})
	for !e.Step(logged) {
		receiveBy(e.n.DeadlineIn(time.Duration(e.due-e.n.clock.Now())*time.Millisecond), woken)
	}
}

// runOrder runs an order here, and calls note with the receipt of each job, under the lock of its shard. Neighbours in a shard share
// one change. An error ends it, except that the jobs that the node knows are acknowledged despite store.ErrTooManyAcks.
func (n *Node) runOrder(o *wire.Order, logged *LogPos, note func(r wire.Receipt, hint uint16)) error {
	var refused, kept error // why an owner cannot run it; store.ErrTooManyAcks
	if queuesJobs(o.Op) && n.MemoryLevel() >= 2 && !n.EvictDelivered() {
		refused = ErrMemory
	}
	for jobs := o.Jobs; len(jobs) > 0; {
		sh, k := n.byHash(jobs[0].ID.Hash()), 1
		for k < min(len(jobs), FetchBatch) && n.byHash(jobs[k].ID.Hash()) == sh {
			k++
		}
		var failed error
		run := func(s *store.Shard, now int64, fx *store.Effects) {
			for i := 1; i < k; i++ {
				s.Expect(&jobs[i].ID)
			}
			for i := range jobs[:k] {
				r, hint, err := s.Run(now, o, &jobs[i], refused, fx)
				if err == store.ErrTooManyAcks {
					kept = err
				} else if failed = err; err != nil {
					return
				}
				r.Unfit = r.Role == wire.Holder && (n.Leaving() || n.MemoryLevel() > 0)
				note(r, hint)
			}
		}
		need := forJobs(k)
		need.bytes += k * len(o.Text)
		if err := n.apply(sh, need, logged, run); err != nil {
			refused = err // that matters only if this node owns one of the jobs
			n.applyUnlogged(sh, run)
		}
		if jobs = jobs[k:]; failed != nil {
			return failed
		}
	}
	return kept
}

// queuesJobs reports whether a command is refused when memory is full.
func queuesJobs(op wire.Op) bool {
	return op == wire.OpNack || op == wire.OpEnqueue || op == wire.OpKick
}

// HasOutdatedPeers reports whether a node of version 0.3 is linked.
func (n *Node) HasOutdatedPeers() bool { return !n.peers.view.Load().Outdated.Empty() }

// LeaderIsOutdated reports whether the node follows one of version 0.3.
func (n *Node) LeaderIsOutdated() bool {
	v := n.peers.view.Load()
	return v.Outdated.Has(v.Leader)
}

// receiveCommand handles an order of another node, or the answer to one of this node.
//
// Invariant: the answer leaves only when the log has the changes.
func (n *Node) receiveCommand(from uint16, payload []byte) error {
	order, receipts, err := wire.DecodeCommand(payload)
	if err != nil {
		return err
	}
	if receipts != nil {
		n.errands.deliver(from, receipts)
		return nil
	}
	receipts = &wire.Receipts{Round: order.Round, Jobs: make([]wire.Receipt, 0, len(order.Jobs))}
	var logged LogPos
	if err := n.runOrder(order, &logged, func(r wire.Receipt, _ uint16) { receipts.Jobs = append(receipts.Jobs, r) }); err != nil {
		receipts.Error = n.errorText(err)
	}
	n.postCommand(from, receipts.Append, logged.journal)
	return nil
}

// postCommand sends an order or its answer, and reports whether the link has taken it. j is the log that must be safe first, or nil.
func (n *Node) postCommand(to uint16, encode func([]byte) []byte, j *journal) bool {
	var wait replication.LogWait
	if j != nil {
		wait = logWaiter{j}
	}
	return n.peers.links.Post(n.peers.index.ID(to), replication.AppendFrame(nil, byte(wire.KindCommand), encode), wait)
}

// errands has the rounds of errands that wait for answers. No other lock is taken while its own is held.
type errands struct {
	mu     sync.Mutex
	last   uint64 // begins at random, so that an answer to an earlier process fits no round
	rounds map[uint64]*inbox
}

// inbox has the answers to the present round of an errand.
type inbox struct {
	mu      sync.Mutex
	round   uint64
	answers []receipts
	wake    func()
}

type receipts struct {
	from     uint16
	receipts *wire.Receipts
}

// open begins the next round of an errand, and returns its number.
func (t *errands) open(box *inbox) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.rounds, box.round)
	t.last++
	box.round, t.rounds[t.last] = t.last, box
	return t.last
}

func (t *errands) close(box *inbox) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.rounds, box.round)
}

func (t *errands) deliver(from uint16, m *wire.Receipts) {
	t.mu.Lock()
	box := t.rounds[m.Round]
	t.mu.Unlock()
	if box == nil {
		return
	}
	box.mu.Lock()
	box.answers = append(box.answers, receipts{from, m})
	wake := box.wake
	box.mu.Unlock()
	wake()
}

// take returns the answers to the present round that have come.
func (box *inbox) take() (answers []receipts) {
	box.mu.Lock()
	defer box.mu.Unlock()
	answers, box.answers = box.answers, nil
	return slices.DeleteFunc(answers, func(a receipts) bool { return a.receipts.Round != box.round })
}

func (box *inbox) setWake(wake func()) {
	box.mu.Lock()
	defer box.mu.Unlock()
	box.wake = wake
}
