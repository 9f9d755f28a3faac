package node

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// Rights are about queues, but a job's id has only 16 bits of a hash of its queue, and a user can find a name with the
// same hash. So a node that does not hold a job asks the others which queue has it (LOOKUP, FOUND). A job stays in its
// queue as long as it has its id, so the first node that knows the job settles the question.
//
// A job that changes its node may be missed by both. So it counts as unknown only after two rounds of questions. While a
// node is down, the lookup stays open, and the node is asked when it is back.

const (
	lookupWait   = time.Second // how long FindQueues waits for a batch
	lookupBatch  = 1024        // questions of one caller that are on their way at the same time
	lookupRounds = 2

	// Times in milliseconds.
	lookupRepeat = 250       // between two questions to a node that has not answered
	lookupLasts  = 5000      // a lookup that nobody needs is forgotten after it
	deferLasts   = 3_600_000 // the same for a lookup with deferred actions; acknowledgements of unknown jobs last as long

	lookupsMax  = 1 << 16 // some 300 bytes each
	deferredMax = 1 << 14 // less than lookupsMax, so that a node that is down does not stop the lookups of other jobs
)

// ErrTooManyLookups is the error of FindQueues and WhenFound.
var ErrTooManyLookups = errors.New("node: too many lookups of jobs are open")

// Found is what the cluster has said about the queue of a job.
type Found struct {
	// Queues has the job's queue. It is empty if no node has said that it knows the job. Callers must not change it.
	Queues []string
	// Open says that a node has not answered yet, so Queues proves nothing.
	Open bool
}

// lookups are the questions of this node about the queues of jobs.
type lookups struct {
	mu       sync.Mutex // no other lock of the node is taken while it is held
	byID     map[store.ID]*lookup
	deferred int // actions in all lookups
	peers    lookupPeers
	renewAt  int64
}

// lookupPeers are the other nodes.
type lookupPeers struct {
	known     store.Set // all, reachable or not
	answering store.Set
}

// add adds a node.
func (p *lookupPeers) add(number uint16, answers bool) {
	if p.known = p.known.With(number); answers {
		p.answering = p.answering.With(number)
	}
}

// lookup is the question about one job.
type lookup struct {
	Found
	id      store.ID
	round   uint8
	absent  store.Set     // nodes that have said in this round that they do not know the job
	settled chan struct{} // closed when no further answer is expected soon
	keep    bool          // it stays while a client waits for the end of the job
	actions []func(queues []string) error

	askedAt, until int64
}

// question is a LOOKUP that must be sent.
type question struct {
	id    store.ID
	round uint8
	to    store.Set
}

// QueueOf returns the queue of a job that this node knows.
func (n *Node) QueueOf(id *store.ID) (queue string, ok bool) {
	n.byHash(id.Hash()).read(func(s *store.Shard) { queue, ok = s.QueueOf(id) })
	return queue, ok
}

// FindQueues returns the queue of each job. It waits for other nodes, except in a Hold. With keep, the
// results stay available to WhenFound while clients wait for the ends of the jobs.
func (n *Node) FindQueues(ids []store.ID, keep bool) ([]Found, error) {
	found, late := make([]Found, 0, len(ids)), n.hold != nil
	for batch := range slices.Chunk(ids, lookupBatch) {
		open := make([]*lookup, len(batch))
		for i := range batch {
			var err error
			if open[i], err = n.lookUp(&batch[i], keep); err != nil {
				return nil, err
			}
		}
		late = late || !n.awaitLookups(open)
		for _, l := range open {
			found = append(found, n.foundSoFar(l))
		}
	}
	return found, nil
}

// lookUp returns the lookup of a job. It begins one if there is none.
func (n *Node) lookUp(id *store.ID, keep bool) (*lookup, error) {
	queue, here := n.QueueOf(id)
	alone := n.Size() == 1
	switch {
	case here && alone, here && !keep:
		return &lookup{Found: Found{Queues: []string{queue}}}, nil
	case alone:
		return &lookup{}, nil
	}
	t, now := &n.lookups, n.clock.Now()
	t.mu.Lock()
	l, err := t.open(id, now)
	if err != nil {
		t.mu.Unlock()
		return nil, err
	}
	l.keep, l.until = l.keep || keep, max(l.until, now+lookupLasts)
	var q question
	if !here && l.askedAt == 0 {
		q = t.advance(l, now)
	}
	t.mu.Unlock()
	if here {
		n.endLookup(l, []string{queue})
	}
	n.ask(q)
	return l, nil
}

// open returns the lookup of a job, or a new one.
func (t *lookups) open(id *store.ID, now int64) (*lookup, error) {
	if l := t.byID[*id]; l != nil {
		return l, nil
	}
	if len(t.byID) >= lookupsMax {
		return nil, ErrTooManyLookups
	}
	if t.byID == nil {
		t.byID = map[store.ID]*lookup{}
	}
	l := &lookup{Found: Found{Open: true}, id: *id, round: 1, settled: make(chan struct{})}
	t.byID[*id] = l
	return l, nil
}

// advance begins the next round if all nodes that can answer have done so. It returns who must be asked.
func (t *lookups) advance(l *lookup, now int64) question {
	if t.peers.answering.In(l.absent) && l.round < lookupRounds {
		l.round, l.absent = l.round+1, store.Set{}
	}
	l.askedAt = now
	to := t.peers.answering.Minus(l.absent)
	if to.Empty() {
		l.settle()
	}
	return question{l.id, l.round, to}
}

// settle ends the waits for a lookup. The caller holds lookups.mu.
func (l *lookup) settle() {
	select {
	case <-l.settled:
	default:
		close(l.settled)
	}
}

// ask sends a question. It needs no space in the log.
func (n *Node) ask(q question) {
	if !q.to.Empty() {
		n.applyUnlogged(n.byHash(q.id.Hash()),
			func(s *store.Shard, now int64, fx *store.Effects) { s.AskQueue(q.to, &q.id, q.round, fx) })
	}
}

// awaitLookups waits until lookups are settled. It reports false if that takes longer than lookupWait.
func (n *Node) awaitLookups(list []*lookup) bool {
	deadline := n.DeadlineIn(lookupWait)
	for _, l := range list {
		if l.settled == nil { // this node knew the answer
			continue
		}
		if _, settled := receiveBy(deadline, l.settled); !settled {
			return false
		}
	}
	return true
}

// foundSoFar returns the present result of a lookup.
func (n *Node) foundSoFar(l *lookup) Found {
	if l.settled == nil {
		return l.Found
	}
	n.lookups.mu.Lock()
	defer n.lookups.mu.Unlock()
	return l.Found
}

// receiveFound handles the answer to a LOOKUP.
func (n *Node) receiveFound(from uint16, m *wire.Found) {
	t := &n.lookups
	t.mu.Lock()
	l := t.byID[m.ID]
	var q question
	var queues []string
	ends := false
	switch {
	case l == nil || !l.Open:
	case m.Known:
		queues, ends = []string{string(m.Queue)}, true
	case m.Round == l.round:
		l.absent = l.absent.With(from)
		if ends = t.nobodyKnows(l); !ends && t.peers.answering.In(l.absent) {
			q = t.advance(l, n.clock.Now())
		}
	}
	t.mu.Unlock()
	if ends {
		n.endLookup(l, queues)
	}
	n.ask(q)
}

// nobodyKnows reports whether all other nodes have said in the last round that they do not know the job.
func (t *lookups) nobodyKnows(l *lookup) bool {
	return l.round == lookupRounds && t.peers.known.In(l.absent)
}

// endLookup sets the result of a lookup, unless it has one, and runs its actions. Those that fail run again later.
func (n *Node) endLookup(l *lookup, queues []string) {
	if queue, here := n.QueueOf(&l.id); here { // the job may have come here meanwhile
		queues = []string{queue}
	}
	t := &n.lookups
	t.mu.Lock()
	if l.Open {
		l.Found = Found{Queues: queues}
		l.settle()
	}
	queues, actions := l.Queues, l.actions
	l.actions = nil
	t.deferred -= len(actions)
	if !l.keep || len(queues) == 0 {
		t.forget(l)
	}
	t.mu.Unlock()
	n.runActions(l, queues, actions...)
}

// runActions runs the actions of a lookup that has ended. They may change jobs, so they wait for the end of a Hold.
func (n *Node) runActions(l *lookup, queues []string, actions ...func(queues []string) error) {
	if h := n.hold; h != nil {
		h.after = append(h.after, func() { h.outer.runActions(l, queues, actions...) })
		return
	}
	for _, do := range actions {
		if do(queues) != nil {
			n.retryAction(l, do)
		}
	}
}

// retryAction keeps an action that has failed, so that renewLookups runs it again.
func (n *Node) retryAction(l *lookup, do func(queues []string) error) {
	t := &n.lookups
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[l.id] == nil {
		t.byID[l.id] = l
	}
	kept := t.byID[l.id]
	kept.actions, kept.until = append(kept.actions, do), max(kept.until, l.until)
	t.deferred++
}

// forget removes a lookup with its actions.
func (t *lookups) forget(l *lookup) {
	if t.byID[l.id] == l {
		delete(t.byID, l.id)
		t.deferred -= len(l.actions)
		l.actions = nil
	}
}

// LooksUp reports whether the node has a lookup of a job, open or kept.
func (n *Node) LooksUp(id *store.ID) bool {
	t := &n.lookups
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[*id] != nil
}

// WhenFound calls do with Found.Queues when the lookup of a job is no longer open: at once, or from any goroutine within
// an hour. do must not wait for other nodes. If it fails, it is called again. Nothing of this outlasts a restart.
func (n *Node) WhenFound(id *store.ID, do func(queues []string) error) error {
	t, now := &n.lookups, n.clock.Now()
	t.mu.Lock()
	l, err := t.open(id, now)
	switch {
	case err != nil:
	case !l.Open:
		queues := l.Queues
		t.mu.Unlock()
		n.runActions(l, queues, do)
		return nil
	case t.deferred >= deferredMax:
		err = ErrTooManyLookups
	default:
		l.actions, l.until = append(l.actions, do), now+deferLasts
		t.deferred++
	}
	t.mu.Unlock()
	return err
}

// setPeers sets the nodes that lookups ask.
func (t *lookups) setPeers(peers lookupPeers) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !peers.answering.In(t.peers.answering) || peers.known.Empty() {
		t.renewAt = 0 // a node that is back must learn of an acknowledgement before it queues the job
	}
	t.peers = peers
}

// renewLookups repeats open questions, ends the lookups that need no further answer, and forgets old ones.
func (n *Node) renewLookups() {
	t, now := &n.lookups, n.clock.Now()
	var questions []question
	var ended, expired []*lookup
	t.mu.Lock()
	if now < t.renewAt {
		t.mu.Unlock()
		return
	}
	t.renewAt = now + lookupRepeat
	for _, l := range t.byID {
		if now >= l.until || t.peers.known.Empty() {
			expired = append(expired, l)
		}
		if l.Open && now-l.askedAt >= lookupRepeat {
			if q := t.advance(l, now); !q.to.Empty() {
				questions = append(questions, q)
			}
		}
		switch {
		case l.Open && t.nobodyKnows(l), !l.Open && len(l.actions) > 0:
			ended = append(ended, l)
		}
	}
	t.mu.Unlock()
	for _, q := range questions {
		n.ask(q)
	}
	for _, l := range ended {
		n.endLookup(l, nil)
	}
	n.expireLookups(now, expired)
}

// expireLookups forgets lookups whose time is over, unless a client waits for the end of their job.
func (n *Node) expireLookups(now int64, list []*lookup) {
	t := &n.lookups
	for _, l := range list {
		watched := n.watched(&l.id)
		t.mu.Lock()
		switch {
		case t.peers.known.Empty(): // upkeep does not come here again
			t.forget(l)
		case now < l.until: // it was used again
		case watched && l.keep:
			l.until = now + lookupLasts
		default:
			t.forget(l)
		}
		t.mu.Unlock()
	}
}
