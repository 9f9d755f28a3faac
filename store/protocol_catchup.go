package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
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
	missed    nodeset.Set // nodes that sent something for which this one had no space; see Missed
}

// round is one walk through a table. A node that comes meanwhile waits for the next round, so that a link that keeps
// failing does not keep the others from getting the end.
type round[Position any] struct {
	to, next nodeset.Set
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

// owes reports whether this round or the next one has something for a node.
func (r *round[Position]) owes(node uint16) bool {
	underWay := !r.done && r.to.Has(node)
	return underWay || r.next.Has(node)
}

func (c *catchUp) add(nodes nodeset.Set) {
	c.entries.next, c.locations.next = c.entries.next.Or(nodes), c.locations.next.Or(nodes)
	c.lists.next, c.tails.next = c.lists.next.Or(nodes), c.tails.next.Or(nodes)
}

// pending reports whether something is still to be sent.
func (c *catchUp) pending() bool {
	return c.entries.begin() || c.lists.begin() || c.tails.begin() || c.locations.begin()
}

// locationStep is how many positions of jobs one CatchUp visits.
const locationStep = 2048

// CatchUp goes on with sending to the nodes that Relink has named. It writes nothing to the AOF. more says that it must be
// called again.
func (s *protocol) CatchUp(now int64, fx *Effects) (more bool) {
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
		r.at = s.walk(r.at, locationStep, func(h uint32) {
			s.resendLocation(now, r.to, h, fx)
			s.seekHolders(r.to, h, fx)
		})
		r.done = r.at < 0
	}
	return s.catchUp.pending()
}

// resendTails goes on with telling nodes the directions of lists. Their copies may be from an AOF of version 0.2, which has none, and
// they need it when they take the lead. It returns the number of the queue to go on with, -1 at the end.
func (s *protocol) resendTails(now int64, to nodeset.Set, from int, fx *Effects) int {
	return s.walkQueues(from, fx, func(q *queue) {
		if q.list.tail != 0 && q.list.served > 1 {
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

// resendLocation tells holders what they may have missed about a job: that this node has it, and its token and revision. They may
// have taken it over, and no node asks about a job in its own queue.
func (s *protocol) resendLocation(now int64, to nodeset.Set, h uint32, fx *Effects) {
	j := s.slots.get(h)
	if to = to.And(s.others(h)).Minus(s.view.Gone); to.Empty() || j.retry == 0 {
		return
	}
	s.offerRevision(h, to, fx)
	s.tellOwnerless(h, to, fx)
	if !s.announce(now, to, h, fx) && s.tokens[j.id].value != 0 {
		s.sendToken(j.id, to, fx)
	}
	if c := s.slots.copies(h); to.Has(c.node) && c.handedOverTo(c.node) && c.flags&flagUnclaimed == 0 {
		s.markOwnerless(now, h) // the job, or its refusal, may have been lost with the last link
	}
}

// seekHolders tells nodes that this one holds a job, if some of its holders are no members. Their backups may have been
// restored on those nodes. A node without a copy ignores this.
func (s *protocol) seekHolders(to nodeset.Set, h uint32, fx *Effects) {
	if j := s.slots.get(h); j.retry > 0 && j.state != stateAcked && !s.others(h).In(s.view.Known) {
		s.send(to.Minus(s.others(h)).Minus(s.view.Gone), &wire.Holders{ID: j.id, Holders: nodeset.Of(nodeset.Self)}, fx)
	}
}

// sendToken tells holders the latest token of a job. Any message about the job carries it.
func (s *protocol) sendToken(id jobid.ID, to nodeset.Set, fx *Effects) {
	s.send(to, &wire.Holders{ID: id, Holders: nodeset.Of(nodeset.Self)}, fx)
}

// NoteMissed is called when this node has no space for a message that its sender repeats only over a new link.
func (s *protocol) NoteMissed(from uint16) { s.catchUp.missed = s.catchUp.missed.With(from) }

// Missed returns the nodes that sent something for which this one had no space. Call AskAgain a little later.
func (s *protocol) Missed() nodeset.Set { return s.catchUp.missed }

// AskAgain asks the nodes that Missed returns to repeat everything, except those that are asked already.
func (s *protocol) AskAgain(asked nodeset.Set, fx *Effects) {
	s.send(s.catchUp.missed.Minus(asked), &wire.Resend{}, fx)
	s.catchUp.missed = nodeset.Set{}
}

// Owed measures the work that is left until a node has what it has missed: the replicated table, and copies of the jobs that were
// created before a time (ms). The number falls as the work goes on. It visits up to n jobs from position pos on (0 at first), and
// returns the position to continue from, -1 at the end.
func (s *protocol) Owed(node uint16, before, pos int64, n int) (next int64, work int) {
	c, r := &s.catchUp, &s.repair
	sending := c.entries.owes(node) || c.lists.owes(node) || c.tails.owes(node) || c.locations.owes(node)
	if sending && pos == 0 {
		work++
	}
	if s.view.Full.Has(node) {
		return -1, work
	}
	checking := r.on && r.ask && r.level == 0 && r.back.Has(node)
	next = s.walk(pos, n, func(h uint32) {
		switch j := s.slots.get(h); {
		case j.ctime/1e6 > before, j.retry == 0, j.repl < 2, j.state == stateAcked:
		case checking && int64(h) > r.pos:
			work += 2 // the check, and perhaps a copy
		case !s.confirmed(h).Has(node) && s.mustCopy(h):
			work++
		}
	})
	return next, work
}

// mustCopy reports whether this node makes copies of a job, or is about to.
func (s *protocol) mustCopy(h uint32) bool {
	if c := s.slots.copies(h); c != nil && c.flags&flagSpreading != 0 {
		return true
	}
	living := s.confirmed(h).And(s.view.Known.With(nodeset.Self)).Minus(s.view.Lost)
	return s.repair.on && living.Len() < int(s.slots.get(h).repl) && s.firstOf(h, living) == nodeset.Self
}
