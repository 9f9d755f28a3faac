package session

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/forward/message"
	"github.com/disqo/disqo/server/node/errand"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/jobid"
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
	// Run writes one reply, of a few MiB and one job at most. It must check the rights to queues itself, and must not wait.
	// args[0] is the name of the part.
	Run func(s *Session, args [][]byte)
	// Arity is the least number of words, with the name.
	Arity int
	// NeedsMemory says that it is refused when memory is full.
	NeedsMemory bool
}

// Inquiry asks the nodes of the cluster for one command. If a node does not answer, it is not asked again.
type Inquiry struct {
	s      *Session
	nodes  []string // those that have always answered; this one is the first
	silent []string
}

// Answer is the reply of a part at one node.
type Answer struct {
	Node  string // its id
	Reply []byte // one whole reply in the client's version of RESP; never an error
}

const errInquiryInHold fault.Reply = "ERR CLUSTER cannot be used between the list commands of a MULTI; send this command before or after them"

// Inquire begins an inquiry of all nodes, this one included.
func (s *Session) Inquire() (*Inquiry, error) {
	q := s.InquireHere()
	if q.nodes = append(q.nodes, s.Node.Peers.IDs()...); len(q.nodes) > 1 && s.holds() {
		return nil, errInquiryInHold
	}
	return q, nil
}

// InquireHere begins an inquiry of this node only.
func (s *Session) InquireHere() *Inquiry { return &Inquiry{s: s, nodes: []string{s.Node.Self.ID()}} }

// AskAll runs a part at all nodes at the same time, and returns their answers, that of this node first. It waits for up to
// node.AskWait. If a node replies with an error, that is returned beside the answers of the others.
func (q *Inquiry) AskAll(part string, args ...[]byte) ([]Answer, error) {
	each := make(map[string][][]byte, len(q.nodes))
	for _, id := range q.nodes {
		each[id] = args
	}
	return q.AskEach(part, each)
}

// AskEach is AskAll for some nodes, each with its own arguments. The keys are ids of nodes.
func (q *Inquiry) AskEach(part string, args map[string][][]byte) (answers []Answer, err error) {
	s, self := q.s, q.nodes[0]
	setup := message.AppendText(message.AppendNumbers(nil, uint64(s.Reply.Proto), uint64(s.Client.Database.Load())), []byte(s.User().Patterns()))
	requests := map[string][]byte{}
	for _, id := range q.nodes[1:] {
		if words, asked := args[id]; asked {
			requests[id] = resp.AppendArgs(slices.Clone(setup), part, words)
		}
	}
	var own []byte
	replies := s.Node.Asker.Ask(requests, func() {
		if words, asked := args[self]; asked {
			from := len(s.Reply.B)
			s.runPart(s.Commands.Parts[part], append([][]byte{[]byte(part)}, words...))
			own, s.Reply.B = bytes.Clone(s.Reply.B[from:]), s.Reply.B[:from]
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
func (q *Inquiry) Change(op wire.Op, ids []jobid.ID) (changed int, certain bool, err error) {
	s, onlyHere := q.s, len(q.nodes)+len(q.silent) == 1
	order := &wire.Order{Command: wire.Command{Op: op}, TakeOver: onlyHere, Jobs: make([]wire.Target, len(ids))}
	for i, id := range ids {
		order.Jobs[i].ID = id
	}
	tally, e := s.Node.Errands.Run(order, nil, &s.Logged)
	if e == nil {
		return tally.Sum, true, tally.Err
	}
	e.Finish(&s.Logged)
	if certain = e.Sum == len(ids); !certain {
		answering := len(q.nodes)
		for _, id := range e.Silent() {
			q.leaveOut(id)
		}
		certain = len(q.nodes) == answering && e.Unknown == 0
	}
	if errors.Is(e.Err, errand.ErrOwnerSilent) {
		e.Err = nil
	}
	return e.Sum, certain || q.Complete(), e.Err
}

// leaveOut notes that a node has not answered.
func (q *Inquiry) leaveOut(id string) {
	if i := slices.Index(q.nodes, id); i >= 0 {
		q.nodes, q.silent = slices.Delete(q.nodes, i, i+1), append(q.silent, id)
	}
}

// faultAt returns the error that a node has replied.
func (q *Inquiry) faultAt(id string, reply []byte) error {
	text := string(bytes.TrimSpace(reply[1:]))
	if id != q.nodes[0] {
		text += " (at node " + id + ")"
	}
	return fault.Reply(text)
}

func (s *Session) runPart(p Part, args [][]byte) {
	if p.NeedsMemory && s.memoryFull() {
		s.Fail(fault.ErrOOM)
		return
	}
	s.inPart = true
	defer func() { s.inPart = false }()
	p.Run(s, args)
}

// Complete reports whether all nodes have answered so far.
func (q *Inquiry) Complete() bool { return len(q.silent) == 0 }

// noAnswer names the nodes that have not answered. They have failed, or are frozen or loading.
func (q *Inquiry) noAnswer() string {
	return "no answer from " + strings.Join(slices.Sorted(slices.Values(q.silent)), " ")
}

// MarkIncomplete adds an element to the array that begins at from and ends the replies, if a node has not answered.
func (q *Inquiry) MarkIncomplete(from int) {
	if !q.Complete() {
		q.s.ExtendArray(from, 1)
		q.s.Reply.BulkString("incomplete: " + q.noAnswer())
	}
}

// Incomplete returns the error that takes the place of a reply which is no array. done says what the other nodes have done.
func (q *Inquiry) Incomplete(done string) error {
	return fault.Reply("INCOMPLETE " + done + "; " + q.noAnswer())
}

// ExtendArray adds n to the number of elements of the array that begins at from and ends the replies.
func (s *Session) ExtendArray(from, n int) {
	_, have, elements, _ := resp.CutHead(s.Reply.B[from:])
	var head resp.Reply
	head.Array(have + n)
	s.Reply.B = slices.Replace(s.Reply.B, from, len(s.Reply.B)-len(elements), head.B...)
}

// AnswerInquiry runs the part that another node asks for, and returns its reply when the AOF has what that confirms. It returns
// nil if this node cannot answer: it is loading, or does not know the part.
func AnswerInquiry(b *broker.Broker, commands *Commands, client *broker.Client, request []byte) []byte {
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
	if s.runPart(part, args); s.WaitLogged() != nil {
		return nil
	}
	return s.Reply.B
}

func isWholeReply(b []byte) bool { return len(b) > 0 && resp.ReplySize(b) == len(b) }
