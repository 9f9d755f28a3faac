package errand

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// An Errand takes a command to the owners of its jobs. This is the only way in which a command reaches a job at another node. It
// goes in rounds:
//
//  1. It sends the command to the node that most likely has each job, which runs it if it owns the job.
//  2. It asks all nodes who owns the jobs that are left, and goes back to 1 with the answer. It asks again for a moment if a job
//     seems to be on its way, or if the links with a node are just being made. The command itself never goes to all, because it could
//     meet a job that moves at two owners.
//  3. No node that answers owns the rest. The holder that knows most about a job takes it over, and runs the command. If no node
//     holds it, the command runs here, which keeps an acknowledgement.
//  4. After KICKJOB, it asks all nodes until none takes a revived job for dead. Each holder answers for a dead job, as in WAITJOB.
//
// A node that does not answer is left out from then on, so an errand ends after a few seconds at the latest.

const (
	// Times in milliseconds.
	ownerWait    = 1000 // for the answer of a node
	arrivalWait  = 250  // for a job that is on its way to its next owner
	longestPause = 64   // between two rounds that ask all

	errandBatch = 1024 // jobs whose rounds run at the same time
	maxChases   = 8    // rounds in which a job may escape from the owner that was found; then that node runs the command anyway
)

// ErrOwnerSilent is the error of a command for a job that only nodes can have which do not answer.
var ErrOwnerSilent = errors.New("node: the nodes that may have the job do not answer")

// Errand is a command whose jobs this node does not own. Only one goroutine may use it.
type Errand struct {
	Tally
	errands    *Errands
	command    wire.Command
	jobs       []errandJob // that are not done; the first few are in the present round
	batch      int         // how many these are
	began      int64       // their first round
	stage      errandStage
	chases     int   // rounds that have followed the owners which all nodes were asked for
	pause      int64 // between two rounds that ask all
	due        int64 // the end of the round, or of the pause
	silent     nodeset.Set
	linking    nodeset.Set      // left out of the round, because their answers could get lost; see Peers.Linking
	asked      map[uint16][]int // the jobs of the round, by the nodes that have not answered
	inbox      inbox
	revived    []errandJob // done, and waiting for round 4
	confirming bool        // that round has begun
	missed     error       // becomes Err at the end: a job that is refused or out of reach does not keep the command from the others
}

// Tally is the result of a command so far.
type Tally struct {
	Sum     int   // the number of jobs that have changed, or the lease of WORKING
	Err     error // it has ended the command
	Unknown int   // jobs that no node knows, of those that have answered
}

type errandStage uint8

const (
	asksLikely errandStage = iota
	asksAll
	pauses
	asksToTakeOver
)

// errandJob is a job of an errand.
type errandJob struct {
	wire.Target
	deliverer uint16 // the node that knows Target.Seq
	next      uint16 // the node to ask; after a round that has asked all, the owner or else the holder that knows most
	found     bool   // that round has found the owner
	known     wire.Receipt
	doubted   bool   // all nodes have said once that they do not know it
	deadIn    uint32 // in round 4: its generation before the kick
	lags      bool   // a holder still has that one
	done      bool
}

// Step goes on with what the other nodes have answered, and reports whether the errand is over. Otherwise it must be called again after
// a wake, or at Due. It adds to logged what must be safe before the reply.
func (e *Errand) Step(logged *shards.AOFPos) (over bool) {
	for len(e.jobs) > 0 && e.Err == nil {
		for _, a := range e.inbox.take() {
			e.receive(a.from, a.receipts)
		}
		now := e.errands.clock.Now()
		if e.waits() && now < e.due && e.Err == nil {
			return false
		}
		if e.Err == nil {
			e.nextRound(now, logged)
		}
	}
	e.errands.rounds.close(&e.inbox)
	e.Err = cmp.Or(e.Err, e.missed)
	return true
}

// Due returns when Step must be called at the latest, in milliseconds.
func (e *Errand) Due() int64 { return e.due }

// Silent returns the ids of the nodes that have not answered, or could not be asked.
func (e *Errand) Silent() []string {
	return e.errands.peers.Names(e.errands.peers.View().Known.Minus(e.askable()))
}

// Abandon ends an errand whose client has gone. Acknowledgements are kept.
func (e *Errand) Abandon() {
	e.errands.rounds.close(&e.inbox)
	if e.command.Op == wire.OpAck || e.command.Op == wire.OpFastAck {
		for i := range e.jobs {
			if !e.jobs[i].done {
				e.runHere([]int{i}, true, &shards.AOFPos{})
			}
		}
	}
	e.jobs = nil
}

// waits reports whether the round has a question whose answer matters, or the errand pauses.
func (e *Errand) waits() bool {
	for _, jobs := range e.asked {
		if slices.ContainsFunc(jobs, func(i int) bool { return !e.jobs[i].done && !e.jobs[i].found }) {
			return true
		}
	}
	return e.stage == pauses
}

// askable returns the other nodes that can answer.
func (e *Errand) askable() nodeset.Set {
	v := e.errands.peers.View()
	return peers.Working(v).Minus(v.Gone).Minus(e.silent).Minus(e.linking)
}

// nextRound ends a round, and begins the next one.
func (e *Errand) nextRound(now int64, logged *shards.AOFPos) {
	if e.waits() {
		for node := range e.asked {
			e.silent = e.silent.With(node)
		}
	}
	if e.confirming && e.stage == asksAll {
		e.noteConfirmed(now)
	}
	left := slices.DeleteFunc(e.jobs[:e.batch], func(j errandJob) bool { return j.done })
	from := e.batch - len(left)
	copy(e.jobs[from:], left)
	e.jobs, e.batch, e.asked = e.jobs[from:], len(left), nil
	if len(e.jobs) == 0 && e.revived != nil {
		e.jobs, e.revived, e.confirming, e.command = e.revived, nil, true, wire.Command{Op: wire.OpLook}
	}
	switch {
	case len(e.jobs) == 0:
	case e.batch == 0:
		e.batch, e.began, e.pause, e.chases = min(len(e.jobs), errandBatch), now, 0, 0
		e.ask(now, asksLikely, logged)
	case e.stage != asksAll:
		e.ask(now, asksAll, logged)
	case e.chases < maxChases && slices.ContainsFunc(e.jobs[:e.batch], func(j errandJob) bool { return j.found }):
		e.chases++
		e.ask(now, asksLikely, logged)
	case e.confirming, now < e.began+arrivalWait && e.mayArrive(), now < e.began+peers.LinkWait && !e.linking.Empty():
		e.stage, e.due, e.pause = pauses, now+e.pause, min(max(1, 2*e.pause), longestPause)
	default:
		e.ask(now, asksToTakeOver, logged)
	}
}

// noteConfirmed ends round 4 for the jobs that no holder takes for dead. A holder that cannot hear the new owner is not awaited for long.
func (e *Errand) noteConfirmed(now int64) {
	for i := range e.jobs[:e.batch] {
		j := &e.jobs[i]
		j.done, j.lags = !j.lags || now >= e.began+arrivalWait, false
	}
}

// mayArrive reports whether a job may have been between two nodes. No node keeps an at-most-once job that it has passed on.
func (e *Errand) mayArrive() (may bool) {
	if e.command.Crashed || e.command.Undone { // these concern only leased jobs, which do not move
		return false
	}
	for i := range e.jobs[:e.batch] {
		j := &e.jobs[i]
		missed := j.known.Role == wire.Stranger && j.ID.AtMostOnce() && !j.doubted
		may, j.doubted = may || missed || j.known.Expects, true
	}
	return may
}

// ask begins a round.
func (e *Errand) ask(now int64, stage errandStage, logged *shards.AOFPos) {
	e.linking = e.errands.peers.Linking(now).Minus(e.silent)
	askable := e.askable()
	e.stage, e.due, e.asked = stage, now+ownerWait, map[uint16][]int{}
	var all, here []int
	for i := range e.jobs[:e.batch] {
		j := &e.jobs[i]
		switch j.found = false; {
		case stage == asksAll:
			j.known, j.next, all = wire.Receipt{}, nodeset.Self, append(all, i)
		case askable.Has(j.next):
			e.asked[j.next] = append(e.asked[j.next], i)
		case stage == asksToTakeOver && j.next == nodeset.Self:
			here = append(here, i)
		}
	}
	if stage == asksAll {
		e.runHere(all, false, logged)
		all = slices.DeleteFunc(all, func(i int) bool { return e.jobs[i].done })
		for k := 0; k < askable.Len() && len(all) > 0; k++ {
			e.asked[askable.At(k)] = all
		}
	}
	e.takeOverHere(here, logged)
	round := e.errands.rounds.open(&e.inbox)
	for k := 0; k < askable.Len() && e.Err == nil; k++ {
		if node := askable.At(k); e.asked[node] != nil {
			order := e.orderFor(node, e.asked[node], stage == asksToTakeOver)
			if stage == asksAll {
				order.Command = wire.Command{Op: wire.OpLook}
			}
			if order.Round = round; !e.errands.postCommand(node, order.Append, nil) {
				e.silent = e.silent.With(node)
				delete(e.asked, node)
			}
		}
	}
}

// takeOverHere runs the command for jobs that no other node can run it for.
func (e *Errand) takeOverHere(jobs []int, logged *shards.AOFPos) {
	for _, i := range jobs {
		if e.jobs[i].known.Role == wire.Stranger {
			e.Unknown++
		}
	}
	e.runHere(jobs, true, logged)
	someAreSilent := !e.silent.Or(e.linking).Minus(e.errands.peers.View().Gone).Empty() || e.errands.peers.HasSilent()
	if e.Unknown > 0 && someAreSilent && needsHolder(e.command.Op) {
		e.missed = ErrOwnerSilent
	}
}

// needsHolder reports whether a command is lost if it reaches no holder.
func needsHolder(op wire.Op) bool {
	return op != wire.OpAck && op != wire.OpFastAck && op != wire.OpLook
}

func (e *Errand) runHere(jobs []int, takeOver bool, logged *shards.AOFPos) {
	order, k := e.orderFor(nodeset.Self, jobs, takeOver), 0
	err := e.errands.runOrder(order, logged, func(r wire.Receipt, _ uint16) {
		e.note(nodeset.Self, &e.jobs[jobs[k]], r)
		k++
	})
	e.noteError(err, k == len(jobs))
}

// noteError takes the error of an order, which may be nil. It ends the errand unless each job of that order has a receipt.
func (e *Errand) noteError(err error, complete bool) {
	switch {
	case e.confirming: // the command has succeeded
	case complete:
		e.missed = cmp.Or(e.missed, err)
	default:
		e.Err = cmp.Or(e.Err, err)
	}
}

func (e *Errand) orderFor(node uint16, jobs []int, takeOver bool) *wire.Order {
	order := &wire.Order{Command: e.command, TakeOver: takeOver, Jobs: make([]wire.Target, len(jobs))}
	for k, i := range jobs {
		order.Jobs[k] = e.jobs[i].Target
		order.Jobs[k].HasSeq = e.jobs[i].HasSeq && e.jobs[i].deliverer == node
	}
	return order
}

// receive takes the answer of a node.
func (e *Errand) receive(from uint16, m *wire.Receipts) {
	jobs, awaited := e.asked[from]
	if !awaited {
		return
	}
	delete(e.asked, from)
	for k := range min(len(jobs), len(m.Jobs)) {
		e.note(from, &e.jobs[jobs[k]], m.Jobs[k])
	}
	if m.Error != "" {
		e.noteError(OwnersError(m.Error), len(m.Jobs) == len(jobs))
	}
}

// note takes what a node has said about a job. Two nodes own one only just after a partition; then the first one counts.
func (e *Errand) note(from uint16, j *errandJob, r wire.Receipt) {
	j.Lapsed = j.Lapsed || r.Lapsed
	switch {
	case e.confirming:
		j.lags = j.lags || r.Role == wire.Holder && r.Generation == j.deadIn
	case j.done, j.found, r.Role == wire.Stranger:
	case r.Role == wire.Owner && e.stage == asksAll && from != nodeset.Self:
		j.found, j.next = true, from
	case r.Role == wire.Owner:
		j.done, e.Sum = true, e.Sum+int(r.Value)
		if e.command.Op == wire.OpKick && r.Value > 0 && j.known.Role == wire.Holder {
			e.revived = append(e.revived, errandJob{Target: j.Target, deadIn: j.known.Generation})
		}
	case j.known.Role == wire.Stranger || e.knowsMore(from, r, j) > 0:
		stillExpected := j.known.Expects && r.Generation == j.known.Generation
		r.Expects = r.Expects || stillExpected
		j.known, j.next = r, from
	case r.Generation == j.known.Generation:
		j.known.Expects = j.known.Expects || r.Expects
	}
}

// knowsMore compares a holder with the best one so far. All nodes choose the same one, so commands for a job take turns there.
func (e *Errand) knowsMore(node uint16, r wire.Receipt, j *errandJob) int {
	its, best := e.errands.peers.Index.ID(node), e.errands.peers.Index.ID(j.next)
	a := store.Sighting{Generation: r.Generation, Number: r.Number, Serves: r.Serves}
	b := store.Sighting{Generation: j.known.Generation, Number: j.known.Number, Serves: j.known.Serves}
	return cmp.Or(a.Compare(b), fitnessOf(r)-fitnessOf(j.known), bytes.Compare(its[:], best[:]))
}

func fitnessOf(r wire.Receipt) int {
	if r.Unfit {
		return 0
	}
	return 1
}
