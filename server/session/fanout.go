package session

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/replication/forward/message"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/node/ask"
	"github.com/disqo/disqo/server/node/ownercall"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A command with the option CLUSTER runs at the client's node, and asks all nodes for their parts. A part is a function like
// that of a command. It runs in a session with the client's rights to queues, database and version of RESP. A request has
//
//	RESP version | database | the user's rules for queues | name of the part and its arguments, in RESP
//
// and the answer is the reply of the part.

// Part is what a node does for a command about the whole cluster. The client's node has checked the right to the command.
type Part struct {
	// Run writes one reply, of a few MiB and one job at most. It must check the rights to queues itself, and must not wait for parts.
	// args[0] is the name of the part.
	Run func(s *Session, args [][]byte)
	// Arity is the least number of words, with the name.
	Arity int
}

// FanOut asks the nodes of the cluster for one command. If a node does not answer, it is not asked again.
type FanOut struct {
	Wait time.Duration // for the answers to a part; 0: ask.Wait

	s      *Session
	nodes  []string // those that have always answered; this one is the first
	silent []string

	mayExcuse   bool             // see BeginFanOutFor
	excuses     *absence.Excuses // nil: each silent node makes the answer incomplete
	transitions uint64           // of package absence, when the excuses were read
	concern     absence.Concern
}

// Answer is the reply of a part at one node.
type Answer struct {
	Node  string // its id
	Reply []byte // one whole reply in the client's version of RESP; never an error
}

const errFanOutInTxLock fault.Reply = "ERR CLUSTER cannot be used between the list commands of a MULTI; send this command before or after them"

// BeginFanOut begins a fan-out of all nodes, this one included.
func (s *Session) BeginFanOut() (*FanOut, error) {
	q := s.BeginLocalFanOut()
	q.nodes = append(q.nodes, s.Node.Peers.IDs()...)
	if len(q.nodes) > 1 && s.atomic.isLocked() {
		return nil, errFanOutInTxLock
	}
	return q, nil
}

// BeginFanOutFor is BeginFanOut for a command with a scope. With arg.ScopeUnified, it may be complete without a node that is down; see
// package absence.
func (s *Session) BeginFanOutFor(scope arg.Scope, c absence.Concern) (*FanOut, error) {
	q, err := s.BeginFanOut()
	if err == nil && scope == arg.ScopeUnified && len(q.nodes) > 1 {
		q.mayExcuse = true
		q.concern = c
		q.awaitExcuses()
	}
	return q, err
}

// awaitExcuses waits for a node that is stopping or returning, and leaves out those that are down.
func (q *FanOut) awaitExcuses() {
	q.excuses = q.s.Node.Absence.Await()
	q.transitions = q.s.Node.Absence.Transitions()
	for _, id := range q.excuses.Nodes() {
		q.leaveOut(id)
	}
}

// Restart reports whether a node has stopped or returned since the fan-out began. If so, the fan-out forgets who was silent, and the caller
// must repeat its questions.
func (q *FanOut) Restart() bool {
	if !q.mayExcuse || len(q.silent) == 0 {
		return false
	}
	a := q.s.Node.Absence
	if !a.IsInTransition() && a.Transitions() == q.transitions && slices.Equal(a.Excuses().Nodes(), q.excuses.Nodes()) {
		return false
	}
	q.nodes = append(q.nodes[:1], q.s.Node.Peers.IDs()...)
	q.silent = nil
	q.awaitExcuses()
	return true
}

// Excused returns the ids of the nodes that have not answered, if the fan-out is complete nevertheless.
func (q *FanOut) Excused() []string {
	if !q.Complete() {
		return nil
	}
	return q.silent
}

// Narrow replaces the concern of a command when it knows better which jobs it may have missed.
func (q *FanOut) Narrow(c absence.Concern) { q.concern = c }

// BeginLocalFanOut begins a fan-out of this node only.
func (s *Session) BeginLocalFanOut() *FanOut { return &FanOut{s: s, nodes: []string{s.Node.Self.ID()}} }

// AskAll runs a part at all nodes at the same time, and returns their answers, that of this node first. It waits for up to
// ask.Wait. If a node replies with an error, that is returned beside the answers of the others.
func (q *FanOut) AskAll(part string, args ...[]byte) ([]Answer, error) {
	each := make(map[string][][]byte, len(q.nodes))
	for _, id := range q.nodes {
		each[id] = args
	}
	return q.AskEach(part, each)
}

// AskEach runs a part at some nodes at the same time, each with its own arguments. The keys are ids of nodes. The results are as
// in AskAll.
func (q *FanOut) AskEach(part string, args map[string][][]byte) (answers []Answer, err error) {
	s := q.s
	self := q.nodes[0]
	setup := message.AppendText(message.AppendNumbers(nil, uint64(s.Reply.Proto), uint64(s.Client.Database.Load())), []byte(s.Access.User().Patterns()))
	requests := map[string][]byte{}
	for _, id := range q.nodes[1:] {
		if words, asked := args[id]; asked {
			requests[id] = resp.AppendArgs(slices.Clone(setup), part, words)
		}
	}
	var own []byte
	replies := s.Node.Asker.AskWithin(cmp.Or(q.Wait, ask.Wait), requests, func() {
		if words, asked := args[self]; asked {
			from := len(s.Reply.B)
			s.Owners.runPart(s.Commands.Parts[part], append([][]byte{[]byte(part)}, words...))
			own = bytes.Clone(s.Reply.B[from:])
			s.Out.Truncate(from)
		}
	})
	replies[self] = own
	for _, id := range slices.Clone(q.nodes) {
		_, asked := args[id]
		switch reply := replies[id]; {
		case !asked:
		case id != self && !isWholeReply(reply):
			q.leaveOut(id)
		case reply[0] != '-':
			answers = append(answers, Answer{id, reply})
		case err == nil:
			err = q.faultAt(id, reply)
		}
	}
	q.dropFormerMembers()
	return answers, err
}

// AskPeers runs a part at some peers for the broker itself, without rights to queues. It returns the replies by the ids of the
// nodes that have answered.
func AskPeers(b *broker.Broker, ids []string, words ...string) map[string][]byte {
	request := resp.AppendCommand(message.AppendText(message.AppendNumbers(nil, 2, 0), nil), words...)
	requests := make(map[string][]byte, len(ids))
	for _, id := range ids {
		requests[id] = request
	}
	return b.Node.Asker.Ask(requests, func() {})
}

// Change runs a command at the owners of some jobs, waits for them, and returns how many jobs have changed. The caller has checked the
// user's rights. certain is false if a node that does not answer may have one of the jobs, or may have changed it.
func (q *FanOut) Change(c wire.Command, ids []jobid.ID) (changed int, certain bool, err error) {
	s := q.s
	onlyHere := len(q.nodes)+len(q.silent) == 1
	order := &wire.Request{Command: c, TakeOver: onlyHere, Jobs: make([]wire.Target, len(ids))}
	for i, id := range ids {
		order.Jobs[i].ID = id
	}
	tally, e := s.Node.OwnerCalls.Run(order, nil, &s.Logged)
	if e == nil {
		return tally.Sum, true, tally.Err
	}
	e.Finish(&s.Logged)
	certain = e.Sum == len(ids)
	if !certain {
		answering := len(q.nodes)
		for _, id := range e.Silent() {
			q.leaveOut(id)
		}
		certain = len(q.nodes) == answering && len(e.Unknown) == 0
	}
	if errors.Is(e.Err, ownercall.ErrOwnerSilent) {
		e.Err = nil
	}
	return e.Sum, certain || q.Complete(), e.Err
}

// Description is what one node knows about some jobs.
type Description struct {
	Node string        // its id
	Jobs []wire.Detail // in the order of the question
}

// Find asks all nodes about some jobs, and returns the answers, that of this node first. The caller must check the user's rights.
func (q *FanOut) Find(ids []jobid.ID) []Description {
	n := q.s.Node
	to := nodeset.Set{}
	for _, id := range q.nodes[1:] {
		if number, ok := n.Peers.Index.Find(peers.ParseID(id)); ok {
			to = to.With(number)
		}
	}
	search := round.Open[*wire.Results](n.Rounds, round.Question{To: to, Wait: unit.Millis(ask.Wait.Milliseconds()), Send: func(number uint64, to nodeset.Node) bool {
		return n.OwnerCalls.AskForDetails(number, to, ids...)
	}})
	answers := []Description{{q.nodes[0], make([]wire.Detail, len(ids))}}
	for i := range ids {
		answers[0].Jobs[i] = n.OwnerCalls.Describe(&ids[i])
	}
	search.Await()
	for _, a := range search.Take() {
		answers = append(answers, Description{n.Peers.Names(nodeset.Of(a.From))[0], a.Value.Details})
	}
	for _, id := range n.Peers.Names(search.Silent()) {
		q.leaveOut(id)
	}
	return answers
}

// MayAccess reports whether the client may access a queue.
func (q *FanOut) MayAccess(queue string) bool { return q.s.Access.User().Queue(queue) }

// leaveOut notes that a node has not answered.
func (q *FanOut) leaveOut(id string) {
	if i := slices.Index(q.nodes, id); i >= 0 {
		q.nodes = slices.Delete(q.nodes, i, i+1)
		q.silent = append(q.silent, id)
	}
}

// dropFormerMembers stops counting nodes as silent that were forgotten or replaced meanwhile. A new fan-out would not ask them.
func (q *FanOut) dropFormerMembers() {
	if len(q.silent) > 0 {
		members := q.s.Node.Peers.IDs()
		q.silent = slices.DeleteFunc(q.silent, func(id string) bool { return !slices.Contains(members, id) })
	}
}

// faultAt returns the error that a node has replied.
func (q *FanOut) faultAt(id string, reply []byte) error {
	text := string(bytes.TrimSpace(reply[1:]))
	if id != q.nodes[0] {
		text += " (at node " + id + ")"
	}
	return fault.Reply(text)
}

// Complete reports whether all nodes have answered so far, except those that are excused.
func (q *FanOut) Complete() bool { return q.excuses.Cover(q.silent, q.concern) }

// KnowsOfGap reports whether a node that has not answered was last known to have jobs that the others may lack.
func (q *FanOut) KnowsOfGap() bool { return q.excuses.KnowOfGap(q.silent, q.concern) }

// noAnswer names the nodes that have not answered. They have failed, or are frozen or loading.
func (q *FanOut) noAnswer() string {
	return "no answer from " + strings.Join(slices.Sorted(slices.Values(q.silent)), " ")
}

// MarkIncomplete adds an element to the array that begins at from and ends the replies, if a node has not answered.
func (q *FanOut) MarkIncomplete(from int) {
	if !q.Complete() && !planted.Is(planted.UnnamedSilence) {
		q.s.Out.ExtendArray(from, 1)
		q.s.Reply.BulkString("incomplete: " + q.noAnswer())
	}
}

// AddIncompleteField is MarkIncomplete for an array of names and values, which stays one.
func (q *FanOut) AddIncompleteField(from int) {
	if !q.Complete() {
		q.s.Out.ExtendArray(from, 2)
		q.s.Reply.BulkString("incomplete")
		q.s.Reply.BulkString(q.noAnswer())
	}
}

// AddSilent makes the fan-out incomplete, because of nodes that it cannot ask. Call it after the last part.
func (q *FanOut) AddSilent(names []string) { q.silent = append(q.silent, names...) }

// IgnoreSilent makes the fan-out complete, because the nodes that have not answered so far could add nothing.
func (q *FanOut) IgnoreSilent() { q.silent = nil }

// Incomplete returns the error that takes the place of a reply which is no array. done says what the other nodes have done.
func (q *FanOut) Incomplete(done string) error {
	return fault.Reply("INCOMPLETE " + done + "; " + q.noAnswer())
}

// AnswerFanOut runs the part that another node asks for, and returns its reply when the AOF has what that confirms. It returns
// nil if this node cannot answer: it is loading, or does not know the part.
func AnswerFanOut(b *broker.Broker, commands *Commands, client *broker.Client, request []byte) []byte {
	var s Session
	s.Init(b, commands, client, func() {})
	f := &message.Reader{Rest: request}
	if !s.adoptSetup(f) || s.Loading() {
		return nil
	}
	args, _, ok := resp.CutCommand(f.Rest, nil)
	if !ok {
		return nil
	}
	part, known := commands.Parts[string(args[0])]
	if !known || len(args) < part.Arity {
		return nil
	}
	s.Owners.runPart(part, args)
	if s.WaitLogged() != nil {
		return nil
	}
	return s.Reply.B
}

func isWholeReply(b []byte) bool { return len(b) > 0 && resp.ReplySize(b) == len(b) }
