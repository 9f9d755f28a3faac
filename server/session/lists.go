package session

import (
	"slices"

	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// The commands for lists deliver a job and acknowledge it in one step: the client sees only the body. The
// acknowledgement follows when the reply has arrived at the client. If the connection ends before that, the job returns
// to its queue.

// Pop has the options of a command that takes elements from a list.
type Pop struct {
	Queues  [][]byte // it takes from the first one that is not empty
	Side    model.Side
	Count   int // how many elements it takes at most
	Shape   Shape
	Blocks  bool        // it waits if all lists are empty
	Timeout unit.Millis // milliseconds; 0: none

	Move *model.Move // for LMOVE: what to do with the element

	from string // the queue that a waiting command got its job from
}

// Shape is the form of a reply with elements of a list. A member of a sorted set is followed by its score. In an array of
// elements, these two are an array themselves.
type Shape uint8

const (
	Element       Shape = iota // the element
	Elements                   // an array of elements
	NamedElement               // an array with the name of the list and the element
	NamedElements              // an array with the name of the list and an array of elements
	FlatMembers                // an array of members and scores in turn
)

// head writes what comes before n elements.
func (p *Pop) head(r *resp.Reply, queue string, n int) {
	switch p.Shape {
	case Elements:
		r.Array(n)
	case FlatMembers:
		r.Array(2 * n)
	case NamedElement:
		if p.Side.OfSet() {
			r.Array(3)
		} else {
			r.Array(2)
		}
		r.BulkString(queue)
	case NamedElements:
		r.Array(2)
		r.BulkString(queue)
		r.Array(n)
	}
}

// memberHead bounds what writeMember writes besides the member, in bytes.
const memberHead = 64

// writeMember writes a member with its score.
func (p *Pop) writeMember(r *resp.Reply, j *model.Job) {
	if p.Shape == Elements || p.Shape == NamedElements {
		r.Array(2)
	}
	r.Bulk(j.Body)
	r.Double(j.Attributes.Score)
}

// Pop replies with elements of a list, or waits for one.
func (s *Session) Pop(p *Pop) {
	if p.Blocks {
		s.Consumer.Asks(p.Queues)
	}
	var refusal string
	createsSeveral := len(p.Queues) > 1 && (p.Blocks || s.Node.Peers.Size() > 1)
	if createsSeveral {
		p.Queues, refusal = s.AdmitQueues(s.Node, p.Queues)
	}
	if len(p.Queues) == 0 {
		s.RefuseList(fault.Limit(refusal))
		return
	}
	available, skipped := s.skipUngathered(p.Queues)
	outcome := s.tryPop(p, available)
	for ; outcome == popBusy; outcome = s.tryPop(p, available) {
		available, skipped = s.skipOrAwait(p.Queues, p.Blocks)
	}
	switch {
	case outcome == popReplied:
	case refusal != "":
		s.RefuseList(fault.Limit(refusal))
	default:
		p.Queues = available
		s.awaitElement(p, skipped)
	}
}

// popOutcome is the result of an attempt at a pop.
type popOutcome uint8

const (
	popEmpty   popOutcome = iota // no list has an element
	popReplied                   // with elements or an error
	popBusy                      // one of the lists is busy
)

// tryPop is popFirst as one step for all other clients.
func (s *Session) tryPop(p *Pop, lists [][]byte) popOutcome {
	if len(lists) == 0 || s.atomic.isLocked() {
		return s.popFirst(p, lists)
	}
	if p.Count <= shards.FetchBatch { // mostly the first list decides, which needs no transaction lock
		if outcome := s.popFirst(p, lists[:1]); outcome != popEmpty || len(lists) == 1 {
			return outcome
		}
	}
	return s.popInTxLock(p, lists)
}

func (s *Session) popInTxLock(p *Pop, lists [][]byte) popOutcome {
	s.atomic.txLock().FailIfBusy()
	switch err := s.atomic.begin(lists, shards.NamedQueues, ForWriting); {
	case err == shards.ErrBusy:
		return popBusy
	case err != nil:
		s.Fail(err)
		return popReplied
	}
	defer s.atomic.end()
	return s.popFirst(p, lists)
}

// popFirst replies with elements of the first list that has some.
func (s *Session) popFirst(p *Pop, lists [][]byte) popOutcome {
	for _, q := range lists {
		from := len(s.Reply.B)
		first := s.Out.Unconfirmed()
		got, err := s.take(q, p)
		switch {
		case got > 0:
			if p.Count > 1 {
				s.insertHead(p, string(q), from, first)
			}
			return popReplied
		case err == shards.ErrBusy:
			return popBusy
		case err != nil:
			s.RefuseList(err)
			return popReplied
		}
	}
	return popEmpty
}

// elsewhereTimeout is how long a command that does not block waits for an element of another node, in milliseconds.
const elsewhereTimeout = 200

// awaitElement is called when all lists are empty or skipped. It waits for an element, or replies that there is none. A command
// that does not block waits, too, but not for long, if another node has elements and no leader collects them.
func (s *Session) awaitElement(p *Pop, skipped [][]byte) {
	waiting := *p
	if !p.Blocks && !s.Exec.IsRunning() && s.Node.Peers.Standalone() && slices.ContainsFunc(p.Queues, s.Node.Stats.QueuedElsewhere) {
		waiting.Timeout = elsewhereTimeout
	}
	waiting.Queues = nil
	switch { // they share the memory of the arguments
	case s.Exec.IsRunning() && p.Move != nil:
		s.Reply.Null() // as in Redis; a BLMOVE that has waited replies with a null array
	case s.Exec.IsRunning(), waiting.Timeout == 0 && !p.Blocks:
		p.none(&s.Reply)
	case s.takesNoWaits(forPop):
		s.Consumer.SendAway()
		s.Reply.Error(string(fault.ErrLeaving))
	default:
		s.wait(p.Queues, skipped, waiting.Timeout, func(w *waiter) { w.pop = &waiting })
	}
}

// fetchOptions returns how a command that waits takes its elements. Their reply should not exceed limit.
func (p *Pop) fetchOptions(limit int) model.FetchOptions {
	return model.FetchOptions{Side: p.Side, More: p.Count - 1, MoreBytes: limit, Move: p.Move}
}

// none replies that there is no element.
func (p *Pop) none(r *resp.Reply) {
	switch {
	case p.Shape == Element && !p.Blocks:
		r.Null()
	case p.Shape == FlatMembers, p.Shape == Elements && p.Side.OfSet():
		r.Array(0)
	default:
		r.NullArray()
	}
}

// take writes the elements that a pop gets from a list. It writes their head only if the pop takes one, so their number is known.
func (s *Session) take(queue []byte, p *Pop) (got int, err error) {
	limit := len(s.Reply.B) + s.Out.ReplyLimit()
	first := s.Out.Unconfirmed()
	return s.Node.Queues.Fetch([][]byte{queue}, model.FetchOptions{Side: p.Side}, p.Count, &s.Logged, func(j *model.Job) bool {
		if p.Count == 1 && p.Shape != Element {
			p.head(&s.Reply, s.Access.ShownName(j.Queue), 1)
		}
		at := len(s.Reply.B)
		if p.Side.OfSet() {
			s.Out.Grow(len(j.Body) + memberHead)
			p.writeMember(&s.Reply, j)
		} else {
			s.Out.AddBody(j.Body)
		}
		s.Out.Deliver(j, at, output.Popped)
		return s.Out.Unconfirmed()-first == p.Count || s.Out.PopTakesMore(limit, len(j.Body))
	})
}

// insertHead puts the head of a reply before its elements. They begin at the position from, and at the delivery first.
func (s *Session) insertHead(p *Pop, queue string, from, first int) {
	if p.Shape == Element {
		return
	}
	head := s.Out.Head()
	p.head(head, s.Access.ShownName(queue), s.Out.Unconfirmed()-first)
	s.Out.Insert(from, head.B)
}

// Move moves an element from one list to another and replies with it. If the first one is empty, blocks says whether it
// waits for an element, at most so many milliseconds; 0: as long as it takes.
func (s *Session) Move(m *model.Move, blocks bool, timeout unit.Millis) {
	if blocks {
		s.Consumer.Asks([][]byte{m.From})
	}
	from := len(s.Reply.B)
	m.Nonce = s.attempt.history.nonce
	if s.attempt.history.retried && s.replyIfMoved(m) {
		return
	}
	moved, skipped, err := s.tryMove(m, blocks)
	switch {
	case err != nil:
		s.Out.Truncate(from)
		s.RefuseList(err)
	case !moved:
		later := *m
		// They share the memory of the arguments.
		later.From = slices.Clone(m.From)
		later.To = slices.Clone(m.To)
		p := Pop{Side: m.Side, Count: 1, Move: &later, Blocks: blocks, Timeout: timeout}
		if skipped == nil {
			p.Queues = [][]byte{m.From}
		}
		s.awaitElement(&p, skipped)
	}
}

// tryMove moves an element and replies with it, unless there is none or a list is skipped.
func (s *Session) tryMove(m *model.Move, blocks bool) (moved bool, skipped [][]byte, err error) {
	lists := [][]byte{m.From, m.To}
	for _, skipped = s.skipUngathered(lists); skipped == nil; _, skipped = s.skipOrAwait(lists, blocks) {
		moved, err = s.Node.Queues.Move(m, func(j *model.Job) { s.Out.AddBody(j.Body) }, &s.Logged)
		if err != shards.ErrBusy {
			return moved, nil, err
		}
	}
	return false, skipped, nil
}

// movedDepth is among how many elements at the end of a list a move that is repeated looks for its own.
const movedDepth = 1 << 16

// replyIfMoved replies with the element that an earlier attempt at a move has moved, if there is one.
func (s *Session) replyIfMoved(m *model.Move) (found bool) {
	s.Atomically([][]byte{m.To}, ForReading, func() {
		s.Node.Queues.List(m.To, m.ToSide, 0, movedDepth, func(j *model.Job) bool {
			found = j.ID.Nonce() == m.Nonce
			if found {
				s.Out.AddBody(j.Body)
			}
			return !found
		})
	})
	return found
}

// Push adds elements to a list and replies with its length. If other nodes must have copies, the reply is sent only
// when they do, or when none can take them.
func (s *Session) Push(p *queueing.Push) {
	p.Mark = s.PushMark()
	s.AddElements(p, func() (int, error) {
		length, waiting, err := s.Node.Queues.Push(p, &s.Logged)
		if err == nil {
			s.Reply.Int(int64(length))
		}
		return waiting, err
	})
}

// AddElements runs a command that adds elements, and holds its reply back until they have their copies. add adds them, replies
// unless there is an error, and returns for how many of them the reply must wait.
func (s *Session) AddElements(p *queueing.Push, add func() (waiting int, err error)) {
	a := s.takePendingAdd(len(p.Bodies), forPush)
	at := len(s.Reply.B)
	p.Adder = a
	p.Replaces = p.Replaces || s.Exec.hasAdmitted()
	p.Entered = s.EnteredAt()
	waiting, err := add()
	if err != nil {
		s.RefuseList(err)
	}
	waits := waiting > 0
	if err == nil && s.Node.Absence.IsScarce(p.Sync) {
		waits = a.announce(&p.Spec, 0, waits)
	}
	if !waits {
		s.sparePendingAdd(a)
		if err == nil {
			s.SecureIfSingle(p.Sync)
		}
		return
	}
	a.sync = p.Sync
	if a.left.Add(int32(waiting-len(p.Bodies))) == 0 {
		a.outcome.CompareAndSwap(addWaits, addDone)
	}
	size := 0
	for _, body := range p.Bodies {
		size += len(body)
	}
	s.awaitCopies(a, at, size, 0)
}
