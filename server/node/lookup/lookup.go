package lookup

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/ownercall"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

const (
	lookupWait  = time.Second // how long FindQueues waits for a batch
	lookupBatch = 1024        // questions of one caller that are on their way at the same time

	// Times in milliseconds.
	renewPause  = 250       // between two runs of Renew
	lookupLasts = 5000      // a lookup that nobody needs is forgotten after it
	deferLasts  = 3_600_000 // the same for a lookup with deferred actions; acknowledgements of unknown jobs last as long

	lookupsMax  = 1 << 16 // some 700 bytes each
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
	// Silent has the nodes for which an open lookup waits.
	Silent nodeset.Set
}

// Lookups are the questions of this node about the queues of jobs.
type Lookups struct {
	*state
	shards *shards.Shards
}

// state is what Lookups shares with the results of Through.
type state struct {
	clock      clock.Clock
	waits      *clock.Waits
	peers      *peers.Peers
	rounds     *round.Table
	ownerCalls *ownercall.Calls
	watched    func(*jobid.ID) bool

	mu       sync.Mutex // only the lock of the rounds is taken while it is held
	byID     map[jobid.ID]*lookup
	deferred int // actions in all lookups
	renewAt  unit.Millis
}

// New returns the Lookups of a node.
func New(c clock.Clock, w *clock.Waits, p *peers.Peers, rounds *round.Table, ss *shards.Shards, es *ownercall.Calls, watched func(*jobid.ID) bool) Lookups {
	return Lookups{&state{clock: c, waits: w, peers: p, rounds: rounds, ownerCalls: es, watched: watched}, ss}
}

// Through returns the Lookups for the shards of a TxLock or a Replacement.
func (ls *Lookups) Through(ss *shards.Shards) Lookups { return Lookups{ls.state, ss} }

// lookup is the question about one job.
type lookup struct {
	Found
	id      jobid.ID
	settled chan struct{} // closed when no further answer is expected soon
	keep    bool          // it stays while a client waits for the end of the job
	actions []func(queues []string) error
	until   unit.Millis

	stage  stage
	search *ownercall.Search // nil while none is open
}

// The values of the argument keep.
const (
	KeepFound   = true
	ForgetFound = false
)

// FindQueues returns the queue of each job. It waits for other nodes, except in a TxLock. With keep, the
// results stay available to WhenFound while clients wait for the ends of the jobs.
func (ls *Lookups) FindQueues(ids []jobid.ID, keep bool) ([]Found, error) {
	found := make([]Found, 0, len(ids))
	late := ls.shards.InTxLock()
	for batch := range slices.Chunk(ids, lookupBatch) {
		open := make([]*lookup, len(batch))
		for i := range batch {
			var err error
			if open[i], err = ls.lookUp(&batch[i], keep); err != nil {
				return nil, err
			}
		}
		late = late || !ls.awaitLookups(open)
		for _, l := range open {
			found = append(found, ls.foundSoFar(l))
		}
	}
	return found, nil
}

// lookUp returns the lookup of a job. It begins one if there is none.
func (ls *Lookups) lookUp(id *jobid.ID, keep bool) (*lookup, error) {
	queue, here := ls.shards.QueueOf(id)
	alone := ls.peers.Size() == 1
	switch {
	case here && alone, here && !keep:
		return &lookup{Queues: []string{queue}}, nil
	case alone:
		return &lookup{}, nil
	}
	now := ls.clock.Now()
	ls.mu.Lock()
	l, err := ls.open(id)
	if err != nil {
		ls.mu.Unlock()
		return nil, err
	}
	l.keep = l.keep || keep
	l.until = max(l.until, now+lookupLasts)
	ls.mu.Unlock()
	if here {
		ls.endLookup(l, []string{queue})
	} else {
		ls.advance(l)
	}
	return l, nil
}

// open returns the lookup of a job, or a new one.
func (t *state) open(id *jobid.ID) (*lookup, error) {
	if l := t.byID[*id]; l != nil {
		return l, nil
	}
	if len(t.byID) >= lookupsMax {
		return nil, ErrTooManyLookups
	}
	if t.byID == nil {
		t.byID = map[jobid.ID]*lookup{}
	}
	l := &lookup{Open: true, id: *id, settled: make(chan struct{})}
	t.byID[*id] = l
	return l, nil
}

// settle ends the waits for a lookup. The caller holds Lookups.mu.
func (l *lookup) settle() {
	select {
	case <-l.settled:
	default:
		close(l.settled)
	}
}

// awaitLookups waits until lookups are settled. It reports false if that takes longer than lookupWait.
func (ls *Lookups) awaitLookups(list []*lookup) bool {
	deadline := ls.waits.DeadlineIn(lookupWait)
	for _, l := range list {
		if l.settled == nil { // this node knew the answer
			continue
		}
		if _, settled := clock.ReceiveBy(deadline, l.settled); !settled {
			return false
		}
	}
	return true
}

// foundSoFar returns the present result of a lookup.
func (ls *Lookups) foundSoFar(l *lookup) Found {
	if l.settled == nil {
		return l.Found
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	found := l.Found
	if l.search != nil {
		found.Silent = l.search.Silent()
	}
	if found.Open && found.Silent.Empty() { // it is between two rounds
		found.Silent = ls.peers.View().Known
	}
	return found
}

// endLookup sets the result of a lookup, unless it has one, and runs its actions. Those that fail run again later.
func (ls *Lookups) endLookup(l *lookup, queues []string) {
	if queue, here := ls.shards.QueueOf(&l.id); here { // the job may have come here meanwhile
		queues = []string{queue}
	}
	ls.mu.Lock()
	if l.Open {
		l.Found = Found{Queues: queues}
		l.settle()
		l.stop()
	}
	queues = l.Queues
	actions := l.actions
	l.actions = nil
	ls.deferred -= len(actions)
	if !l.keep || len(queues) == 0 {
		ls.forget(l)
	}
	ls.mu.Unlock()
	ls.runActions(l, queues, actions...)
}

// runActions runs the actions of a lookup that has ended. They may change jobs, so they wait for the end of a TxLock.
func (ls *Lookups) runActions(l *lookup, queues []string, actions ...func(queues []string) error) {
	if ls.shards.InTxLock() {
		plain := ls.Through(ls.shards.Plain())
		ls.shards.AfterTxLock(func() { plain.runActions(l, queues, actions...) })
		return
	}
	for _, do := range actions {
		if do(queues) != nil {
			ls.retryAction(l, do)
		}
	}
}

// retryAction keeps an action that has failed, so that Renew runs it again.
func (ls *Lookups) retryAction(l *lookup, do func(queues []string) error) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.byID[l.id] == nil {
		ls.byID[l.id] = l
	}
	kept := ls.byID[l.id]
	kept.actions = append(kept.actions, do)
	kept.until = max(kept.until, l.until)
	ls.deferred++
}

// forget removes a lookup with its actions.
func (t *state) forget(l *lookup) {
	if t.byID[l.id] == l {
		l.stop()
		delete(t.byID, l.id)
		t.deferred -= len(l.actions)
		l.actions = nil
	}
}

// LooksUp reports whether the node has a lookup of a job, open or kept.
func (ls *Lookups) LooksUp(id *jobid.ID) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.byID[*id] != nil
}

// WhenFound calls do with Found.Queues when the lookup of a job is no longer open: at once, or from any goroutine within
// an hour. do must not wait for other nodes. If it fails, it is called again. Nothing of this outlasts a restart.
func (ls *Lookups) WhenFound(id *jobid.ID, do func(queues []string) error) error {
	now := ls.clock.Now()
	ls.mu.Lock()
	l, err := ls.open(id)
	switch {
	case err != nil:
	case !l.Open:
		queues := l.Queues
		ls.mu.Unlock()
		ls.runActions(l, queues, do)
		return nil
	case ls.deferred >= deferredMax:
		err = ErrTooManyLookups
	default:
		l.actions = append(l.actions, do)
		l.until = now + deferLasts
		ls.deferred++
	}
	ls.mu.Unlock()
	return err
}

// Renew begins the lookups of WhenFound, repeats actions that have failed, and forgets old lookups.
func (ls *Lookups) Renew() {
	now := ls.clock.Now()
	alone := ls.peers.Size() == 1
	var open, ended, expired []*lookup
	ls.mu.Lock()
	if now < ls.renewAt && !alone {
		ls.mu.Unlock()
		return
	}
	ls.renewAt = now + renewPause
	for _, l := range ls.byID {
		if now >= l.until || alone {
			expired = append(expired, l)
		}
		switch {
		case l.stage == unasked, l.Open && alone:
			open = append(open, l)
		case !l.Open && len(l.actions) > 0:
			ended = append(ended, l)
		}
	}
	ls.mu.Unlock()
	slices.SortFunc(open, func(a, b *lookup) int { return jobid.Compare(a.id, b.id) }) // simulations must be repeatable
	for _, l := range open {
		ls.advance(l)
	}
	for _, l := range ended {
		ls.endLookup(l, nil)
	}
	ls.expireLookups(now, expired)
}

// expireLookups forgets lookups whose time is over, unless a client waits for the end of their job.
func (ls *Lookups) expireLookups(now unit.Millis, list []*lookup) {
	for _, l := range list {
		watched := ls.watched(&l.id)
		ls.mu.Lock()
		switch {
		case ls.peers.Size() == 1: // upkeep does not come here again
			ls.forget(l)
		case now < l.until: // it was used again
		case watched && l.keep:
			l.until = now + lookupLasts
		default:
			ls.forget(l)
		}
		ls.mu.Unlock()
	}
}
