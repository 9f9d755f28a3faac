package session

import (
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/resp"
)

// The commands for lists deliver a job and acknowledge it in one step: the client sees only the body. The
// acknowledgement follows when the reply has arrived at the client. If the connection ends before that, the job returns
// to its queue.

// Pop has the options of a command that takes elements from a list.
type Pop struct {
	Queues  [][]byte // it takes from the first one that is not empty
	Side    node.Side
	Count   int // how many elements it takes at most
	Shape   Shape
	Blocks  bool  // it waits if all lists are empty
	Timeout int64 // milliseconds; 0: none

	Move *node.Move // for BLMOVE: what to do with the element

	from string // the queue that a waiting command got its job from
}

// Shape is the form of a reply with elements of a list.
type Shape uint8

const (
	Element       Shape = iota // the element
	Elements                   // an array of elements
	NamedElement               // an array with the name of the list and the element
	NamedElements              // an array with the name of the list and an array of elements
)

// head writes what comes before n elements.
func (p *Pop) head(r *resp.Reply, queue string, n int) {
	switch p.Shape {
	case Elements:
		r.Array(n)
	case NamedElement:
		r.Array(2)
		r.BulkString(queue)
	case NamedElements:
		r.Array(2)
		r.BulkString(queue)
		r.Array(n)
	}
}

// Pop replies with elements of a list, or waits for one.
func (s *Session) Pop(p *Pop) {
	for _, q := range p.Queues {
		from, first := len(s.Reply.B), len(s.sent)
		got, err := s.take(q, p.Side, p.Count)
		if err != nil && got == 0 {
			s.Fail(err)
			return
		}
		if got > 0 {
			s.insertHead(p, string(q), from, first)
			return
		}
	}
	s.awaitElement(p)
}

// elsewhereTimeout is how long a command that does not block waits for an element of another node, in milliseconds.
const elsewhereTimeout = 200

// awaitElement is called when all lists are empty. It waits for an element, or replies that there is none. A command
// that does not block waits, too, but not for long, if another node has elements.
func (s *Session) awaitElement(p *Pop) {
	waiting := *p
	if !p.Blocks && slices.ContainsFunc(p.Queues, s.Node.HasElsewhere) {
		waiting.Timeout = elsewhereTimeout
	}
	switch waiting.Queues = nil; { // they share the memory of the arguments
	case s.InExec && p.Move != nil:
		s.Reply.Null() // as in Redis; a BLMOVE that has waited replies with a null array
	case s.InExec, waiting.Timeout == 0 && !p.Blocks:
		p.none(&s.Reply)
	case s.Node.Leaving() || s.stopped:
		s.Reply.Error(string(ErrLeaving))
	default:
		s.wait(p.Queues, waiting.Timeout, func(w *waiter) { w.pop = &waiting })
	}
}

// none replies that there is no element.
func (p *Pop) none(r *resp.Reply) {
	if p.Shape == Element && !p.Blocks {
		r.Null()
	} else {
		r.NullArray()
	}
}

// take writes up to count elements of a list, without a head.
func (s *Session) take(queue []byte, side node.Side, count int) (got int, err error) {
	limit := len(s.Reply.B) + s.ReplyLimit()
	return s.Node.Fetch([][]byte{queue}, node.Taking{Side: side}, count, &s.Logged, func(j *node.Job) bool {
		d := Delivery{id: j.ID, lease: j.NextQueue, turn: j.Turn, popped: true, start: s.sentBytes + uint64(len(s.Reply.B))}
		s.AddBody(j.Body)
		d.end = s.sentBytes + uint64(len(s.Reply.B))
		s.sent = append(s.sent, d)
		s.pops++
		return len(s.Reply.B) < limit
	})
}

// insertHead writes what comes before the elements that were written since the position from. s.sent has them since
// first.
func (s *Session) insertHead(p *Pop, queue string, from, first int) {
	if p.Shape == Element {
		return
	}
	head := &s.head
	head.B, head.Proto = head.B[:0], s.Reply.Proto
	p.head(head, s.ShownName(queue), len(s.sent)-first)
	s.Reply.B = slices.Insert(s.Reply.B, from, head.B...)
	for i := range s.sent[first:] {
		s.sent[first+i].start += uint64(len(head.B))
		s.sent[first+i].end += uint64(len(head.B))
	}
}

// Move moves an element from one list to another and replies with it. If the first one is empty, blocks says whether it
// waits for an element, at most so many milliseconds; 0: as long as it takes.
func (s *Session) Move(m *node.Move, blocks bool, timeout int64) {
	from := len(s.Reply.B)
	moved, err := s.Node.Move(m, func(j *node.Job) { s.AddBody(j.Body) }, &s.Logged)
	switch {
	case err != nil:
		s.Reply.B = s.Reply.B[:from]
		s.Fail(err)
	case !moved:
		later := *m
		later.To = slices.Clone(m.To) // it shares the memory of the arguments
		s.awaitElement(&Pop{Queues: [][]byte{m.From}, Side: m.Side, Count: 1, Move: &later, Blocks: blocks, Timeout: timeout})
	}
}

// completeMove moves the element that a command got after its wait. Its reply begins at the position from.
func (s *Session) completeMove(m *node.Move, from, first int) {
	d := s.sent[first]
	s.sent = s.sent[:first]
	s.pops--
	m.ID, m.Turn = &d.id, d.turn
	moved, err := s.Node.Move(m, func(*node.Job) {}, &s.Logged)
	if err != nil {
		d.Return(s.Node)
		s.Reply.B = s.Reply.B[:from]
		s.Fail(err)
	} else if !moved {
		s.Reply.B = s.Reply.B[:from]
		s.Reply.Null()
	}
}

// completePop completes the reply to a command that has waited and got one element, which is at the position from.
func (s *Session) completePop(p *Pop, from, first int) {
	if p.Move != nil {
		s.completeMove(p.Move, from, first)
		return
	}
	if p.Count > 1 {
		_, _ = s.take([]byte(p.from), p.Side, p.Count-1) // what came with the first one
	}
	s.insertHead(p, p.from, from, first)
}

// endPops acknowledges those of the arrived jobs that were popped. It returns false if the log has no space for that now.
func (s *Session) endPops(arrived []Delivery) bool {
	if s.pops == 0 {
		return true
	}
	for part := range slices.Chunk(arrived, keepIDs) {
		s.ids = s.ids[:0]
		for i := range part {
			if part[i].popped {
				s.ids = append(s.ids, node.Delivered{ID: part[i].id})
			}
		}
		if _, err := s.Node.AckAll(s.ids, &node.LogPos{}); err != nil {
			return false
		}
		s.pops -= len(s.ids)
		for i := range part {
			part[i].popped = false
		}
	}
	return true
}

// Pops returns how many popped jobs are not acknowledged yet.
func (s *Session) Pops() int { return s.pops }

// Push adds elements to a list and replies with its length. If other nodes must have copies, the reply is sent only
// when they do.
func (s *Session) Push(p *node.Push) {
	a := s.takePendingAdd(len(p.Bodies))
	p.Adder = a
	ids, length, waiting, err := s.Node.Push(p, &s.Logged)
	if waiting == 0 {
		s.sparePendingAdd = a
	}
	if err != nil {
		s.Fail(err)
		return
	}
	at := len(s.Reply.B)
	if s.Reply.Int(int64(length)); waiting == 0 {
		return
	}
	if a.left.Add(int32(waiting-len(p.Bodies))) == 0 {
		a.outcome.CompareAndSwap(addWaits, addDone)
	}
	a.id, a.more = ids[0], ids[1:]
	for _, body := range p.Bodies {
		a.bytes += len(body)
	}
	s.awaitCopies(a, at, 0)
}
