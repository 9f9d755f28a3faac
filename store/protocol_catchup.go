package store

import (
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// A node with a new link may have missed messages. So it is sent the replicated table, and which jobs this
// node has. That can be far more than the outbox of a link holds: the caller sets the pace, one CatchUp
// at a time.
//
// A node that had no space for such a message asks for all of it again. So no node keeps messages for later.

// catchUp says how much the nodes with a new link have been sent.
type catchUp struct {
	lists     round[int]
	tails     round[int]
	entries   round[settings.Cursor]
	locations round[int64]
	missed    Set // nodes that sent something for which this one had no space; see Missed
}

// round is one walk through a table. A node that comes meanwhile waits for the next round, so that a link that keeps
// failing does not keep the others from getting the end.
type round[Position any] struct {
	to, next Set
	at       Position
	done     bool
}

// begin begins the next round if the present one is over. It reports whether it has receivers.
func (r *round[Position]) begin() bool {
	if r.done || r.to.Empty() {
		*r = round[Position]{to: r.next}
	}
	return !r.to.Empty()
}

func (c *catchUp) add(nodes Set) {
	c.entries.next, c.locations.next = c.entries.next.Or(nodes), c.locations.next.Or(nodes)
	c.lists.next, c.tails.next = c.lists.next.Or(nodes), c.tails.next.Or(nodes)
}

// pending reports whether something is still to be sent.
func (c *catchUp) pending() bool {
	return c.entries.begin() || c.lists.begin() || c.tails.begin() || c.locations.begin()
}

// locationStep is how many positions of jobs one CatchUp visits.
const locationStep = 2048

// CatchUp goes on with sending to the nodes that Relink has named. It writes nothing to the log. more says that it must be
// called again.
func (s *Shard) CatchUp(now int64, fx *Effects) (more bool) {
	if r := &s.catchUp.entries; r.begin() {
		r.done = s.resendEntries(now, r.to, &r.at, fx)
	}
	if r := &s.catchUp.lists; r.begin() {
		r.at = s.resendExpiries(now, r.to, r.at, fx)
		r.done = r.at < 0
	}
	if r := &s.catchUp.tails; r.begin() {
		r.at = s.resendTails(now, r.to, r.at, fx)
		r.done = r.at < 0
	}
	if r := &s.catchUp.locations; r.begin() {
		r.at = s.walk(r.at, locationStep, func(h uint32) { s.resendLocation(now, r.to, h, fx) })
		r.done = r.at < 0
	}
	return s.catchUp.pending()
}

// resendTails goes on with telling nodes the directions of lists. Their copies may be from a log of version 0.2, which has none, and
// they need it when they take the lead. It returns the number of the queue to go on with, -1 at the end.
func (s *protocol) resendTails(now int64, to Set, from int, fx *Effects) int {
	return s.walkQueues(from, fx, func(q *queue) {
		if q.list.tail != 0 && q.list.elements > 1 {
			s.send(to.And(s.view.Current), &wire.List{Queue: []byte(q.name), Tail: uint8(q.list.tail), Sent: uint32(now)}, fx)
		}
	})
}

// walkQueues visits the queues of one step of catching up, or fewer if the outbox is full. It returns the number of the queue
// to go on with, -1 at the end.
func (s *protocol) walkQueues(from int, fx *Effects, visit func(*queue)) int {
	for end := from + locationStep; from < len(s.queues); from++ {
		if from == end || len(fx.Outbox.Buf) >= maxOutbox {
			return from
		}
		if q := s.queues[from]; q != nil {
			visit(q)
		}
	}
	return -1
}

// resendLocation tells holders what they may have missed about a job: that this node has it, and its latest token. They may
// have taken it over, and no node asks about a job in its own queue.
func (s *protocol) resendLocation(now int64, to Set, h uint32, fx *Effects) {
	j := s.slots.get(h)
	if to = to.And(s.others(h)).Minus(s.view.Gone); to.Empty() || j.retry == 0 {
		return
	}
	if !s.announce(now, to, h, fx) && s.tokens[j.id].value != 0 {
		s.sendToken(j.id, to, fx)
	}
	if c := s.slots.copies(h); to.Has(c.node) && c.handedOverTo(c.node) && c.flags&flagUnclaimed == 0 {
		s.strand(now, h) // the job, or its refusal, may have been lost with the last link
	}
}

// sendToken tells holders the latest token of a job. Any message about the job carries it.
func (s *protocol) sendToken(id ID, to Set, fx *Effects) {
	s.send(to, &wire.Holders{ID: id, Holders: SetOf(Self)}, fx)
}

// NoteMissed is called when this node has no space for a message that its sender repeats only over a new link.
func (s *protocol) NoteMissed(from uint16) { s.catchUp.missed = s.catchUp.missed.With(from) }

// Missed returns the nodes that sent something for which this one had no space. Call AskAgain a little later.
func (s *Shard) Missed() Set { return s.catchUp.missed }

// AskAgain asks the nodes that Missed returns to repeat everything, except those that are asked already.
func (s *Shard) AskAgain(asked Set, fx *Effects) {
	s.send(s.catchUp.missed.Minus(asked), &wire.Resend{}, fx)
	s.catchUp.missed = Set{}
}
