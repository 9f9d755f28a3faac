package ownercall

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A Call takes a command to the owners of its jobs. This is the only way in which a command reaches a job at another node. It
// goes in rounds:
//
//  1. It sends the command to the node that most likely has each job, which runs it if it owns the job.
//  2. It asks all nodes who owns the jobs that are left, and goes back to 1 with the answer. It asks again for a moment if a job
//     seems to be on its way, or if the links with a node are just being made. The command itself never goes to all, because it could
//     meet a job that moves at two owners.
//  3. No node that answers owns the rest. The holder that knows most about a job takes it over, and runs the command. If no node
//     holds it, the command runs here, which keeps an acknowledgement.
//
// A node that does not answer is left out from then on, so a call ends after a few seconds at the latest.

const (
	// Times in milliseconds.
	ownerWait    = 1000 // for the answer of a node
	arrivalWait  = 250  // for a job that is on its way to its next owner
	longestPause = 64   // between two rounds that ask all

	callBatch = 1024 // jobs whose rounds run at the same time
	maxChases = 8    // rounds in which a job may escape from the owner that was found; then that node runs the command anyway
)

// ErrOwnerSilent is the error of a command for a job that only nodes can have which do not answer.
var ErrOwnerSilent = errors.New("node: the nodes that may have the job do not answer")

// Call is a command whose jobs this node does not own. Only one goroutine may use it.
type Call struct {
	Tally
	calls   *Calls
	command wire.Command
	jobs    []callJob   // that are not done; the first few are in the present round
	batch   int         // how many these are
	began   unit.Millis // their first round
	stage   callStage
	chases  int         // rounds that have followed the owners which all nodes were asked for
	pause   unit.Millis // between two rounds that ask all
	due     unit.Millis // the end of the round, or of the pause
	silent  nodeset.Set
	linking nodeset.Set            // left out of the round, because their answers could get lost; see Peers.Linking
	asked   map[nodeset.Node][]int // the jobs of the round, by the nodes that have not answered
	round   *Search                // nil between two rounds
	wake    atomic.Pointer[func()]
	barrier *barrier // nil: this node has kicked no job
	missed  error    // becomes Err at the end: a job that is refused or out of reach does not keep the command from the others
}

// Tally is the result of a command so far.
type Tally struct {
	Sum     int        // the number of jobs that have changed, or the lease of WORKING
	Err     error      // it has ended the command
	Unknown []jobid.ID // jobs that no node knows, of those that have answered
}

type callStage uint8

const (
	asksLikely callStage = iota
	asksAll
	pauses
	asksToTakeOver
)

// callJob is a job of a call.
type callJob struct {
	wire.Target
	deliverer nodeset.Node // the node that knows Target.Seq
	next      nodeset.Node // the node to ask; after a round that has asked all, the owner or else the holder that knows most
	found     bool         // that round has found the owner
	known     wire.Result
	doubted   bool // all nodes have said once that they do not know it
	done      bool
}

// Step goes on with what the other nodes have answered, and reports whether the call is over. Otherwise it must be called again after
// a wake, or at Due. It adds to logged what must be safe before the reply.
func (call *Call) Step(logged *shards.AOFPos) (over bool) {
	for len(call.jobs) > 0 && call.Err == nil {
		awaited := call.takeAnswers()
		now := call.calls.clock.Now()
		pausing := call.stage == pauses && now < call.due
		waits := pausing || !call.needed().And(awaited).Empty()
		if waits && call.Err == nil {
			return false
		}
		if call.Err == nil {
			call.nextRound(now, logged)
		}
	}
	if call.barrier != nil && !call.stepBarrier() {
		return false
	}
	call.closeRound()
	call.Err = cmp.Or(call.Err, call.missed)
	return true
}

// Due returns when Step must be called at the latest, in milliseconds.
func (call *Call) Due() unit.Millis { return call.due }

// Silent returns the ids of the nodes that have not answered, or could not be asked.
func (call *Call) Silent() []string {
	v := call.calls.peers.View()
	return call.calls.peers.Names(v.Members().Minus(call.askable()))
}

// Abandon ends a call whose client has gone. Acknowledgements are kept.
func (call *Call) Abandon() {
	call.closeRound()
	if call.command.Op == wire.OpAck || call.command.Op == wire.OpFastAck {
		for i := range call.jobs {
			if !call.jobs[i].done {
				call.runHere([]int{i}, mayTakeOver, &shards.AOFPos{})
			}
		}
	}
	call.jobs = nil
}

func (call *Call) setWake(wake func()) { call.wake.Store(&wake) }

// openRound sends a question in place of the last one. It is never repeated, because a command must not run twice.
func (call *Call) openRound(q round.Question) {
	call.closeRound()
	q.Wake = func() { (*call.wake.Load())() }
	call.round = round.Open[*wire.Results](call.calls.rounds, q)
	call.due = call.round.Deadline()
}

func (call *Call) closeRound() {
	if call.round != nil {
		call.round.Close()
		call.round = nil
	}
}

// takeAnswers takes the answers that have come, and returns the nodes that may still send one.
func (call *Call) takeAnswers() (awaited nodeset.Set) {
	if call.round == nil {
		return awaited
	}
	awaited = call.round.Awaited()
	for _, a := range call.round.Take() {
		call.receive(a.From, a.Value)
	}
	return awaited
}

// needed returns the nodes that have not answered in this round, and whose answers still matter.
func (call *Call) needed() (nodes nodeset.Set) {
	for node, jobs := range call.asked {
		if slices.ContainsFunc(jobs, func(i int) bool { return !call.jobs[i].done && !call.jobs[i].found }) {
			nodes = nodes.With(node)
		}
	}
	return nodes
}

// askable returns the other nodes that can answer.
func (call *Call) askable() nodeset.Set {
	return round.Answering(call.calls.peers.View()).Minus(call.silent).Minus(call.linking)
}

// nextRound ends a round, and begins the next one.
func (call *Call) nextRound(now unit.Millis, logged *shards.AOFPos) {
	call.closeRound()
	call.silent = call.silent.Or(call.needed())
	left := slices.DeleteFunc(call.jobs[:call.batch], func(j callJob) bool { return j.done })
	from := call.batch - len(left)
	copy(call.jobs[from:], left)
	call.jobs = call.jobs[from:]
	call.batch = len(left)
	call.asked = nil
	switch {
	case len(call.jobs) == 0:
	case call.batch == 0:
		call.batch = min(len(call.jobs), callBatch)
		call.began = now
		call.pause = 0
		call.chases = 0
		call.ask(now, asksLikely, logged)
	case call.stage != asksAll:
		call.ask(now, asksAll, logged)
	case call.chases < maxChases && slices.ContainsFunc(call.jobs[:call.batch], func(j callJob) bool { return j.found }):
		call.chases++
		call.ask(now, asksLikely, logged)
	case now < call.began+arrivalWait && call.mayArrive(), now < call.began+peers.LinkWait && !call.linking.Empty():
		call.stage = pauses
		call.due = now + call.pause
		call.pause = min(max(1, 2*call.pause), longestPause)
	default:
		call.ask(now, asksToTakeOver, logged)
	}
}

// mayArrive reports whether a job may have been between two nodes. No node keeps an at-most-once job that it has passed on.
func (call *Call) mayArrive() (may bool) {
	if call.command.Crashed || call.command.Undone { // these concern only leased jobs, which do not move
		return false
	}
	for i := range call.jobs[:call.batch] {
		j := &call.jobs[i]
		missed := j.known.Role == wire.Stranger && j.ID.AtMostOnce() && !j.doubted
		may = may || missed || j.known.Expects
		j.doubted = true
	}
	return may
}

// ask begins a round.
func (call *Call) ask(now unit.Millis, stage callStage, logged *shards.AOFPos) {
	call.linking = call.calls.peers.Linking(now).Minus(call.silent)
	askable := call.askable()
	call.stage = stage
	call.asked = map[nodeset.Node][]int{}
	var all, here []int
	for i := range call.jobs[:call.batch] {
		j := &call.jobs[i]
		j.found = false
		switch {
		case stage == asksAll:
			j.known = wire.Result{}
			j.next = nodeset.Self
			all = append(all, i)
		case askable.Has(j.next):
			call.asked[j.next] = append(call.asked[j.next], i)
		case stage == asksToTakeOver && j.next == nodeset.Self:
			here = append(here, i)
		}
	}
	if stage == asksAll {
		call.runHere(all, onlyAsOwner, logged)
		all = slices.DeleteFunc(all, func(i int) bool { return call.jobs[i].done })
		for k := 0; k < askable.Len() && len(all) > 0; k++ {
			call.asked[askable.At(k)] = all
		}
	}
	call.takeOverHere(here, logged)
	if call.Err == nil {
		call.openRound(round.Question{To: call.needed(), Send: call.send, Wait: ownerWait, Eager: true})
	}
}

// send sends a node its request of the present round.
func (call *Call) send(number uint64, to nodeset.Node) bool {
	request := call.requestFor(to, call.asked[to], call.stage == asksToTakeOver)
	request.Round = number
	if call.stage == asksAll {
		request.Command = wire.Command{Op: wire.OpLook}
	}
	return call.calls.postCommand(to, request.Append, nil)
}

// takeOverHere runs the command for jobs that no other node can run it for.
func (call *Call) takeOverHere(jobs []int, logged *shards.AOFPos) {
	mayLive := false
	for _, i := range jobs {
		if j := &call.jobs[i]; j.known.Role == wire.Stranger {
			call.Unknown = append(call.Unknown, j.ID)
			call.calls.shards.ByHash(j.ID.Hash()).Read(func(s *store.Shard) { mayLive = mayLive || !s.KeepsAck(&j.ID) })
		}
	}
	call.runHere(jobs, mayTakeOver, logged)
	if !mayLive || !needsHolder(call.command.Op) {
		return
	}
	v := call.calls.peers.View()
	someAreSilent := !call.silent.Or(call.linking).And(v.Members()).Minus(v.Gone).Empty() || call.calls.peers.HasSilent()
	if someAreSilent {
		call.missed = ErrOwnerSilent
	}
	// ErrNoJob makes a worker give up, so it also needs the word of the nodes that are gone and may return.
	mayExist := someAreSilent || call.calls.MayMiss(call.Unknown...)
	if mayExist && call.Err == model.ErrNoJob {
		call.Err = ErrOwnerSilent
	}
}

// needsHolder reports whether a command is lost if it reaches no holder.
func needsHolder(op wire.Op) bool {
	return op != wire.OpAck && op != wire.OpFastAck && op != wire.OpLook
}

// The values of the argument takeOver.
const (
	mayTakeOver = true
	onlyAsOwner = false
)

func (call *Call) runHere(jobs []int, takeOver bool, logged *shards.AOFPos) {
	request := call.requestFor(nodeset.Self, jobs, takeOver)
	k := 0
	err := call.calls.runRequest(request, logged, func(r wire.Result, _ nodeset.Node) {
		call.note(nodeset.Self, &call.jobs[jobs[k]], r)
		k++
		if request.Op == wire.OpKick && r.Value > 0 {
			call.barrier = &barrier{}
		}
	})
	call.noteError(err, k == len(jobs))
}

// noteError takes the error of a request, which may be nil. It ends the call unless each job of that request has a result.
func (call *Call) noteError(err error, complete bool) {
	if complete {
		call.missed = cmp.Or(call.missed, err)
	} else {
		call.Err = cmp.Or(call.Err, err)
	}
}

func (call *Call) requestFor(node nodeset.Node, jobs []int, takeOver bool) *wire.Request {
	request := &wire.Request{Command: call.command, TakeOver: takeOver, Jobs: make([]wire.Target, len(jobs))}
	for k, i := range jobs {
		request.Jobs[k] = call.jobs[i].Target
		request.Jobs[k].HasSeq = call.jobs[i].HasSeq && call.jobs[i].deliverer == node
	}
	return request
}

// receive takes the answer of a node.
func (call *Call) receive(from nodeset.Node, m *wire.Results) {
	jobs, awaited := call.asked[from]
	if !awaited {
		return
	}
	delete(call.asked, from)
	for k := range min(len(jobs), len(m.Jobs)) {
		call.note(from, &call.jobs[jobs[k]], m.Jobs[k])
	}
	if m.Error != "" {
		call.noteError(OwnersError(m.Error), len(m.Jobs) == len(jobs))
	}
}

// note takes what a node has said about a job. Two nodes own one only just after a partition; then the first one counts.
func (call *Call) note(from nodeset.Node, j *callJob, r wire.Result) {
	j.Lapsed = j.Lapsed || r.Lapsed
	switch {
	case j.done, j.found, r.Role == wire.Stranger:
	case r.Role == wire.Owner && call.stage == asksAll && from != nodeset.Self:
		j.found = true
		j.next = from
	case r.Role == wire.Owner:
		j.done = true
		call.Sum += int(r.Value)
	case j.known.Role == wire.Stranger || call.knowsMore(from, r, j) > 0:
		stillExpected := j.known.Expects && r.Generation == j.known.Generation
		r.Expects = r.Expects || stillExpected
		j.known = r
		j.next = from
	case r.Generation == j.known.Generation:
		j.known.Expects = j.known.Expects || r.Expects
	}
}

// knowsMore compares a holder with the best one so far. All nodes choose the same one, so commands for a job take turns there.
func (call *Call) knowsMore(node nodeset.Node, r wire.Result, j *callJob) int {
	its := call.calls.peers.Index.ID(node)
	best := call.calls.peers.Index.ID(j.next)
	a := model.ReplicaStatus{Generation: r.Generation, Number: r.Number, Serves: r.Serves}
	b := model.ReplicaStatus{Generation: j.known.Generation, Number: j.known.Number, Serves: j.known.Serves}
	return cmp.Or(a.Compare(b), fitnessOf(r)-fitnessOf(j.known), bytes.Compare(its[:], best[:]))
}

func fitnessOf(r wire.Result) int {
	if r.Unfit {
		return 0
	}
	return 1
}
