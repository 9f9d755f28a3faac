package errand

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// This file runs the commands that change jobs: for clients of this node, and for those of others (COMMAND). errand.go finds the owners.

// Errands runs the commands for jobs, and has the errands that wait for answers.
type Errands struct {
	*state
	shards *shards.Shards
}

// state is what Errands shares with the results of Through.
type state struct {
	clock     clock.Clock
	waits     *clock.Waits
	peers     *peers.Peers
	errorText func(error) string

	rounds  rounds
	returns returns
}

// New returns the Errands of a node.
func New(c clock.Clock, w *clock.Waits, p *peers.Peers, ss *shards.Shards, errorText func(error) string) Errands {
	st := &state{clock: c, waits: w, peers: p, errorText: errorText, rounds: rounds{last: p.Self.StartID, inboxes: map[uint64]*inbox{}}}
	st.returns.underWay = map[wire.Target]bool{}
	return Errands{st, ss}
}

// Through returns the Errands for the shards of a Hold or a Replacement.
func (es *Errands) Through(ss *shards.Shards) Errands { return Errands{es.state, ss} }

// OwnersError is the error reply that another node has for a command.
type OwnersError string

func (e OwnersError) Error() string { return string(e) }

// Run runs a command for the jobs that this node owns, and returns their tally. If there are others, it returns an errand for them,
// which has the tally from then on, and calls wake when it can go on. The errand keeps no reference to the order.
func (es *Errands) Run(o *wire.Order, wake func(), logged *shards.AOFPos) (t Tally, e *Errand) {
	var rest []errandJob
	k := 0
	t.Err = es.runOrder(o, logged, func(r wire.Receipt, hint uint16) {
		if k++; r.Role == wire.Owner {
			t.Sum += int(r.Value)
			return
		}
		j := errandJob{Target: o.Jobs[k-1], next: hint}
		j.Lapsed, j.HasCopy = r.Lapsed, r.Role == wire.Holder
		rest = append(rest, j)
	})
	if len(rest) == 0 || k < len(o.Jobs) {
		return t, nil
	}
	v := es.peers.View()
	for i := range rest {
		if j := &rest[i]; j.next == nodeset.Self {
			j.next = es.peers.CreatorOf(&j.ID, v.Linked)
		}
	}
	e = &Errand{Tally: Tally{Sum: t.Sum}, missed: t.Err, errands: &Errands{es.state, es.shards.Plain()}, command: o.Command, jobs: rest}
	e.command.Text, e.command.Body, e.inbox.wake = bytes.Clone(o.Text), bytes.Clone(o.Body), wake
	return t, e
}

// Delivered says that the leader has made the deliveries that the client means, as far as seq finds them. Call it before the first Step.
func (e *Errand) Delivered(seq func(*jobid.ID) (uint8, bool)) {
	leader := e.errands.peers.View().Leader
	for i := range e.jobs {
		if j := &e.jobs[i]; j.Token == 0 && leader != nodeset.Self {
			if number, ok := seq(&j.ID); ok {
				j.Seq, j.HasSeq, j.Lapsed, j.deliverer, j.next = number, true, false, leader, leader
			}
		}
	}
}

// Finish is Step for a caller that can wait. It must not be called in a Hold.
func (e *Errand) Finish(logged *shards.AOFPos) {
	woken := make(chan struct{}, 1)
	e.inbox.setWake(func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	})
	for !e.Step(logged) {
		clock.ReceiveBy(e.errands.waits.DeadlineIn(time.Duration(e.due-e.errands.clock.Now())*time.Millisecond), woken)
	}
}

// runOrder runs an order here, and calls note with the receipt of each job, under the lock of its shard. Neighbours in a shard share
// one change. An error that concerns only one job does not end it, so then each job has its receipt.
func (es *Errands) runOrder(o *wire.Order, logged *shards.AOFPos, note func(r wire.Receipt, hint uint16)) error {
	var refused, kept error // why an owner cannot run it; such an error
	// A full node takes jobs back: it holds them anyway, and a refusal would block their groups and slots until the leases end.
	if o.Op == wire.OpKick && es.shards.MemoryLevel() >= 2 && !es.shards.EvictDelivered() {
		refused = shards.ErrMemory
	}
	for jobs := o.Jobs; len(jobs) > 0; {
		sh, k := es.shards.ByHash(jobs[0].ID.Hash()), 1
		for k < min(len(jobs), shards.FetchBatch) && es.shards.ByHash(jobs[k].ID.Hash()) == sh {
			k++
		}
		var failed error
		run := func(s *store.Shard, now int64, fx *store.Effects) {
			for i := 1; i < k; i++ {
				s.Expect(&jobs[i].ID)
			}
			for i := range jobs[:k] {
				r, hint, err := s.Run(now, o, &jobs[i], refused, fx)
				if err != nil && concernsOneJob(err) {
					kept = err
				} else if failed = err; err != nil {
					return
				}
				r.Unfit = r.Unfit || r.Role == wire.Holder && es.isUnfit()
				note(r, hint)
			}
		}
		need := shards.ForJobs(k)
		if o.Text != nil || o.Body != nil || o.Crashed {
			need = spaceForTexts(&o.Command, k)
		}
		err := es.shards.Apply(sh, need, logged, run)
		if err != nil && o.Trace() != nil { // a full disk costs only the trace
			o.Text = wire.CutText(o.Text, wire.MaxReason)
			continue
		}
		if err != nil {
			refused = err // that matters only if this node owns one of the jobs
			es.shards.ApplyUnlogged(sh, run)
		}
		if jobs = jobs[k:]; failed != nil {
			return failed
		}
	}
	return kept
}

func concernsOneJob(err error) bool { return err == store.ErrTooManyAcks || err == store.ErrWrongType }

// spaceForTexts returns what a command with a body, a result or a failure may write to the AOF. A trace cannot use the space that is kept
// for acknowledgements.
func spaceForTexts(c *wire.Command, jobs int) shards.Reservation {
	need := shards.ForJobs(jobs)
	if c.Body != nil {
		need = shards.ForBody(len(c.Body))
	}
	if c.Trace() != nil {
		need = need.Ordinary()
	}
	if need.Bytes += jobs * len(c.Text); c.Worker != "" { // a trace is recorded beside its beginning
		need.Bytes += jobs * (min(len(c.Trace()), wire.MaxReason) + shards.ForFailure(&wire.Failure{Worker: c.Worker}).Bytes)
	}
	return need
}

// isUnfit reports whether another holder should rather take a job over.
func (es *Errands) isUnfit() bool { return es.peers.Self.Leaving() || es.shards.MemoryLevel() > 0 }

// ReceiveCommand handles an order of another node, or the answer to one of this node.
//
// Invariant: the answer leaves only when the AOF has the changes.
func (es *Errands) ReceiveCommand(from uint16, payload []byte) error {
	order, receipts, err := wire.DecodeCommand(payload)
	if err != nil {
		return err
	}
	if receipts != nil {
		es.rounds.deliver(from, receipts)
		return nil
	}
	if order.Crashed && order.TakeOver && order.Round == 0 { // version 0.4 leaves the errand to the leader
		es.ReturnCrashed(order.Jobs, order.Worker)
		return nil
	}
	es.meetHolder(from, order.Jobs)
	receipts = &wire.Receipts{Round: order.Round, Jobs: make([]wire.Receipt, 0, len(order.Jobs))}
	var logged shards.AOFPos
	if err := es.runOrder(order, &logged, func(r wire.Receipt, _ uint16) { receipts.Jobs = append(receipts.Jobs, r) }); err != nil {
		receipts.Error = es.errorText(err)
	}
	if order.Op == wire.OpKick {
		es.handOverKicked(from, order.Jobs, receipts.Jobs)
	}
	es.postCommand(from, receipts.Append, logged.Journal())
	return nil
}

// handOverKicked gives the sender of an order the revived jobs of which it has a copy. They arrive before the receipts.
func (es *Errands) handOverKicked(to uint16, jobs []wire.Target, receipts []wire.Receipt) {
	for i, r := range receipts {
		if id := &jobs[i].ID; r.Value > 0 && jobs[i].HasCopy {
			// Without space in the AOF, the job stays queued here.
			_ = es.shards.Apply(es.shards.ByHash(id.Hash()), shards.ForJobs(1), &shards.AOFPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
				s.HandOverKicked(now, id, to, fx)
			})
		}
	}
}

// meetHolder makes the sender of an order a holder of the jobs of which it has a copy. After a loss of data, the owner may not know of that
// copy. It would outlast the acknowledgement that its own node has asked for.
func (es *Errands) meetHolder(from uint16, jobs []wire.Target) {
	for i := range jobs {
		if !jobs[i].HasCopy {
			continue
		}
		id, missed := &jobs[i].ID, false
		sh := es.shards.ByHash(id.Hash())
		if sh.Read(func(s *store.Shard) { missed = s.MissesHolder(id, from) }); missed {
			// Without space in the AOF, the copy stays unknown.
			_ = es.shards.Apply(sh, shards.ForJobs(1), &shards.AOFPos{}, func(s *store.Shard, now int64, fx *store.Effects) { s.MeetHolder(now, id, from, fx) })
		}
	}
}

// postCommand sends an order or its answer, and reports whether the link has taken it. j is the AOF that must be safe first, or nil.
func (es *Errands) postCommand(to uint16, encode func([]byte) []byte, j *shards.Journal) bool {
	return es.peers.Send(nodeset.Of(to), wire.KindCommand, encode, j.WhenSafe())
}

// rounds has the rounds of errands that wait for answers. No other lock is taken while its own is held.
type rounds struct {
	mu      sync.Mutex
	last    uint64 // begins at random, so that an answer to an earlier process fits no round
	inboxes map[uint64]*inbox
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
func (t *rounds) open(box *inbox) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.inboxes, box.round)
	t.last++
	box.round, t.inboxes[t.last] = t.last, box
	return t.last
}

func (t *rounds) close(box *inbox) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.inboxes, box.round)
}

func (t *rounds) deliver(from uint16, m *wire.Receipts) {
	t.mu.Lock()
	box := t.inboxes[m.Round]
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
