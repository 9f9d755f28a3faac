package round

import (
	"slices"
	"time"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// The pause before a question is repeated is as long as the round has lasted, within these bounds. They are in milliseconds.
const (
	repeatMin = 250
	repeatMax = 2000
)

// Question says whom a round asks, and how long it waits. No lock of this package is held while its functions run.
type Question struct {
	// To has the nodes to ask. It may include nodeset.Self, which is never silent before the deadline.
	To nodeset.Set
	// Everyone adds all peers to To, also those that join later.
	Everyone bool
	// Send sends the question to a node, and reports whether the link has taken it. Without Repeat, only Open calls it, and a node
	// that did not get the question is silent. If Send is nil, the caller sends the question once, with Number.
	Send func(number uint64, to nodeset.Node) bool
	// Repeat says that the question may arrive twice. The timers then repeat it, and send it at once to a peer that comes back.
	// Send must not block then.
	Repeat bool
	// AwaitSilent makes the round await silent peers, too.
	AwaitSilent bool
	// Wait is the time until the deadline, in milliseconds. With 0 there is none, and the caller must see to the end of the round.
	Wait unit.Millis
	// Wake may be nil. Answer, Deliver and the timers call it when they end the round, which can be before Open returns. If another
	// call ends the round, nobody is woken. So check Over after Open and Drop.
	Wake func()
	// Eager makes each answer call Wake, and each change of the view that ends the wait for a peer.
	Eager bool
}

// Answer is what one node has answered.
type Answer[T any] struct {
	From  nodeset.Node
	Value T
}

// Round is one question to several nodes, whose answers have the type T. It is safe for concurrent use. Only Await blocks.
type Round[T any] struct {
	wait
	answers []Answer[T] // under Table.mu
}

// wait is the part of a Round that does not depend on the type of the answers.
type wait struct {
	table              *Table
	question           Question
	number             uint64
	openedAt, deadline unit.Millis

	// Under Table.mu. The sets do not change after the end.
	missing  nodeset.Set // members that have not answered
	awaited  nodeset.Set // of these, those that keep the round open
	answered nodeset.Set
	dropped  nodeset.Set // never awaited again
	asked    nodeset.Set // since the last repetition, and not silent since
	repeatAt unit.Millis
	over     bool
	timedOut bool
	ended    chan struct{} // closed at the end; nil unless somebody is in Await
}

// Open begins a round, and sends its question.
func Open[T any](t *Table, q Question) *Round[T] {
	now := t.clock.Now()
	r := &Round[T]{table: t, question: q, openedAt: now, deadline: clock.Never, repeatAt: clock.Never}
	if q.Wait > 0 {
		r.deadline = now + q.Wait
	}
	if q.Repeat {
		r.repeatAt = now + repeatMin
	}
	for node := range t.add(now, r).Each {
		if q.Send != nil && !q.Send(r.number, node) && !q.Repeat {
			r.Drop(node)
		}
	}
	return r
}

// Find returns the open round with a number, or nil if there is none with such answers.
func Find[T any](t *Table, number uint64) *Round[T] {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, _ := t.open[number].(*Round[T])
	return r
}

// Deliver passes an answer to the round with a number. An answer to a round that is not open is dropped.
func Deliver[T any](t *Table, number uint64, from nodeset.Node, value T) {
	if r := Find[T](t, number); r != nil {
		r.Answer(from, value)
	}
}

// Answer takes the answer of a node. Only the first one of each node of the question counts, and none after the end.
func (r *Round[T]) Answer(from nodeset.Node, value T) {
	t := r.table
	t.mu.Lock()
	wakes := false
	if !r.over && r.missing.Has(from) {
		r.answers = append(r.answers, Answer[T]{from, value})
		r.answered = r.answered.With(from)
		r.plan(t.clock.Now())
		wakes = r.over || r.question.Eager
	}
	t.mu.Unlock()
	if wakes {
		r.wake()
	}
}

// Take returns the answers that have come since the last call. They are ordered by node, so that the network has no say in a result.
func (r *Round[T]) Take() []Answer[T] {
	r.table.mu.Lock()
	answers := r.answers
	r.answers = nil
	r.table.mu.Unlock()
	slices.SortFunc(answers, func(a, b Answer[T]) int { return int(a.From) - int(b.From) })
	return answers
}

// Number returns the number that Send gets. Later rounds have higher ones.
func (w *wait) Number() uint64 { return w.number }

// Deadline returns when the round is over at the latest, in milliseconds, or clock.Never.
func (w *wait) Deadline() unit.Millis { return w.deadline }

// Over reports whether the round has ended. Ask before Take, or an answer may come between the two.
func (w *wait) Over() bool { return w.Awaited().Empty() }

// Awaited returns the nodes that the round still waits for.
func (w *wait) Awaited() nodeset.Set {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	w.plan(w.table.clock.Now())
	return w.awaited
}

// Silent returns the members that have not answered or could not be asked, gone ones included. While it is not empty, the answers do not
// prove that something does not exist.
func (w *wait) Silent() nodeset.Set {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	return w.missing
}

// TimedOut reports whether the deadline has ended the round while it still awaited a node.
func (w *wait) TimedOut() bool {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	return w.timedOut
}

// Drop ends the wait for a node.
func (w *wait) Drop(node nodeset.Node) {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	w.dropped = w.dropped.With(node)
	w.plan(w.table.clock.Now())
}

// Close ends the round, unless it is over.
func (w *wait) Close() {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	w.end()
}

// Await blocks until a round with a deadline is over. It must not be called in a TxLock, or by two goroutines.
func (w *wait) Await() {
	t := w.table
	ended := make(chan struct{})
	t.mu.Lock()
	w.ended = ended
	t.mu.Unlock()
	if !w.Over() {
		clock.ReceiveBy(t.waits.DeadlineIn(time.Duration(w.deadline-t.clock.Now())*time.Millisecond), ended)
		t.mu.Lock()
		defer t.mu.Unlock()
		w.plan(w.deadline) // the node's clock may lag behind that of the wait
	}
}

func (w *wait) state() *wait { return w }

func (w *wait) wake() {
	if w.question.Wake != nil {
		w.question.Wake()
	}
}

// The methods below run under Table.mu.

// plan decides from the present view whom the round awaits, and ends it if that is nobody or its time is over.
func (w *wait) plan(now unit.Millis) {
	if w.over {
		return
	}
	t := w.table
	q := &w.question
	nodes := q.To.And(t.members)
	if q.Everyone {
		nodes = nodes.Or(t.members.Without(nodeset.Self))
	}
	w.missing = nodes.Minus(w.answered)
	awaited := w.missing.Minus(w.dropped)
	if !q.AwaitSilent {
		awaited = awaited.And(t.answering)
	}
	if !q.Repeat { // no further node gets the question
		awaited = awaited.And(w.awaited)
	}
	w.timedOut = !awaited.Empty() && now >= w.deadline
	w.awaited = awaited
	if awaited.Empty() || w.timedOut {
		w.end()
	}
}

// nextToAsk returns the nodes that must get a question with Repeat now.
func (w *wait) nextToAsk(now unit.Millis) nodeset.Set {
	if now >= w.repeatAt {
		w.asked = nodeset.Set{}
		w.repeatAt = now + min(now-w.openedAt, repeatMax)
	}
	before := w.asked
	w.asked = w.awaited.And(w.table.answering)
	return w.asked.Minus(before)
}

func (w *wait) end() {
	if w.over {
		return
	}
	w.over = true
	w.awaited = nodeset.Set{}
	delete(w.table.open, w.number)
	if w.ended != nil {
		close(w.ended)
	}
}
