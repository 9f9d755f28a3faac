package protocol

import (
	"cmp"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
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
	locations round[model.Cursor]
	missed    nodeset.Set // nodes that sent something for which this one had no space; see Missed

	// failuresFrom is the time of the first failure that a holder has missed, in the cluster's time; 0: there is none.
	failuresFrom unit.Millis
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
	if !r.isUnderWay() {
		*r = round[Position]{to: r.next}
	}
	return !r.to.Empty()
}

// owes reports whether this round or the next one has something for a node.
func (r *round[Position]) owes(node nodeset.Node) bool {
	underWay := !r.done && r.to.Has(node)
	return underWay || r.next.Has(node)
}

// hasWork reports whether this round or the next one has something for any node.
func (r *round[Position]) hasWork() bool { return r.isUnderWay() || !r.next.Empty() }

func (r *round[Position]) isUnderWay() bool { return !r.done && !r.to.Empty() }

func (c *catchUp) add(nodes nodeset.Set) {
	c.entries.next = c.entries.next.Or(nodes)
	c.locations.next = c.locations.next.Or(nodes)
	c.lists.next = c.lists.next.Or(nodes)
	c.tails.next = c.tails.next.Or(nodes)
}

// owes reports whether something is still to be sent to a node.
func (c *catchUp) owes(node nodeset.Node) bool {
	return c.entries.owes(node) || c.lists.owes(node) || c.tails.owes(node) || c.locations.owes(node)
}

// pending reports whether something is still to be sent.
func (c *catchUp) pending() bool {
	return c.entries.begin() || c.lists.begin() || c.tails.begin() || c.locations.begin()
}

// OwesSettings reports whether CatchUp has more to send than the locations of jobs.
func (s *Shard) OwesSettings() bool {
	c := &s.catchUp
	return c.entries.hasWork() || c.lists.hasWork() || c.tails.hasWork()
}

// locationStep is how many positions of jobs one CatchUp visits.
const locationStep = 2048

// CatchUp goes on with sending to the nodes that Relink has named. It writes nothing to the AOF. more says that it must be
// called again.
func (s *Shard) CatchUp(now unit.Millis, fx *model.Effects) (more bool) {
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
		for h := range s.Table.Walk(r.at.For(locationStep)) {
			hadFailed := s.resendFailure(r.to, h, fx) // first, because a holder takes a reason only along with a higher count of tries
			s.resendLocation(now, r.to, h, fx)
			s.seekHolders(r.to, h, fx)
			if hadFailed && len(fx.Outbox.Buf) >= model.MaxOutbox {
				break
			}
		}
		r.done = r.at.Done()
		if v := s.Table.View(); !r.hasWork() && v.Members().In(v.Responsive()) {
			s.catchUp.failuresFrom = 0
		}
	}
	return s.catchUp.pending()
}

// resendTails goes on with telling nodes the directions of lists. Their copies may be from an AOF of version 0.2, which has none, and
// they need it when they take the lead. It returns the number of the queue to go on with, -1 at the end.
func (s *Shard) resendTails(now unit.Millis, to nodeset.Set, from int, fx *model.Effects) int {
	return s.walkQueues(from, fx, func(q *queues.Queue) {
		if q.DirectionMatters() {
			s.send(to.And(s.Table.View().Connected), &wire.List{Queue: []byte(q.Name()), Tail: uint8(q.Tail()), Phase: q.Phase(), Sent: uint32(now)}, fx)
		}
	})
}

// walkQueues visits the queues of one step of catching up, or fewer if the outbox is full. It returns the number of the queue
// to go on with, -1 at the end.
func (s *Shard) walkQueues(from int, fx *model.Effects, visit func(*queues.Queue)) int {
	for end := from + locationStep; from < s.Queues.QueueNumbers(); from++ {
		if from == end || len(fx.Outbox.Buf) >= model.MaxOutbox {
			return from
		}
		if q := s.Queues.QueueAt(from); q != nil {
			visit(q)
		}
	}
	return -1
}

// resendLocation tells holders what they may have missed about a job: that this node has it, and its token and revision. They may
// have taken it over, and no node asks about a job in its own queue.
func (s *Shard) resendLocation(now unit.Millis, to nodeset.Set, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	to = to.And(s.Table.Others(h)).Minus(s.Table.View().Gone)
	if to.Empty() || j.Retry() == 0 {
		return
	}
	s.offerRevision(h, to, fx)
	if !s.announce(now, to, h, fx) && s.Table.TokenOf(*j.ID()) != 0 {
		s.sendToken(*j.ID(), to, fx)
	}
	if s.Table.Copies(h).Handovers() > 0 {
		d := s.decision(now, h)
		d.OnNewLink(to)
		s.carryOut(h, &d, fx)
	}
}

// noteMissedFailure is called when a job gets a failure. Only those that a holder has missed are sent again, because traces are large.
func (s *Shard) noteMissedFailure(h jobid.Handle, at unit.Millis) {
	v := s.Table.View()
	if c := &s.catchUp; !s.Table.Others(h).And(v.Members()).In(v.Responsive()) {
		c.failuresFrom = min(at, cmp.Or(c.failuresFrom, at))
	}
}

// resendFailure sends the last failure of a job that is dead or this node's, if holders may have missed it. It reports whether it has.
func (s *Shard) resendFailure(to nodeset.Set, h jobid.Handle, fx *model.Effects) bool {
	if s.catchUp.failuresFrom == 0 {
		return false
	}
	j := s.Table.Slot(h)
	f := s.Table.Failure(h)
	if f == nil || f.At < s.catchUp.failuresFrom || !j.IsOwn() && j.State() != jobstate.Dead {
		return false
	}
	to = to.And(s.Table.Others(h)).Minus(s.Table.View().Gone)
	if j.IsActive() || j.State() == jobstate.Queued { // announcements lack the reason, but the news of a death has it
		s.send(to, new(s.updateOf(h)), fx)
	}
	s.sendFailure(h, to, atOnce, fx)
	return true
}

// seekHolders tells nodes that this one holds a job, if some of its holders are no members. Their backups may have been
// restored on those nodes. A node without a copy ignores this.
func (s *Shard) seekHolders(to nodeset.Set, h jobid.Handle, fx *model.Effects) {
	if j := s.Table.Slot(h); j.Retry() > 0 && j.State() != jobstate.Acked && !s.Table.Others(h).In(s.Table.View().Known) {
		s.send(to.Minus(s.Table.Others(h)).Minus(s.Table.View().Gone), &wire.Holders{ID: *j.ID(), Holders: nodeset.Of(nodeset.Self)}, fx)
	}
}

// sendToken tells holders the latest token of a job. Any message about the job carries it.
func (s *Shard) sendToken(id jobid.ID, to nodeset.Set, fx *model.Effects) {
	s.send(to, &wire.Holders{ID: id, Holders: nodeset.Of(nodeset.Self)}, fx)
}

// NoteMissed is called when this node has no space for a message that its sender repeats only over a new link.
func (s *Shard) NoteMissed(from nodeset.Node) { s.catchUp.missed = s.catchUp.missed.With(from) }

// Missed returns the nodes that sent something for which this one had no space. Call AskAgain a little later.
func (s *Shard) Missed() nodeset.Set { return s.catchUp.missed }

// AskAgain asks the nodes that Missed returns to repeat everything, except those that are asked already.
func (s *Shard) AskAgain(asked nodeset.Set, fx *model.Effects) {
	s.send(s.catchUp.missed.Minus(asked), &wire.Resend{}, fx)
	s.catchUp.missed = nodeset.Set{}
}

// Owed measures the work that is left until a node has what it has missed: the replicated table, changes of its copies, and copies of
// the jobs that were created before a time (ms). The number falls as the work goes on.
func (s *Shard) Owed(node nodeset.Node, before unit.Millis, cursor *model.Cursor) (work int) {
	if s.catchUp.owes(node) && cursor.AtStart() {
		work = 1 + s.unannounced(node)
	}
	if s.Table.View().Full.Has(node) {
		cursor.Finish()
		return work
	}
	for h := range s.Table.Walk(cursor) {
		switch j := s.Table.Slot(h); {
		case s.outdatedHolders(h).Has(node), s.missedNews(h).Has(node):
			work++
		case j.State() == jobstate.Acked && s.Repair.willAsk(node, h) && s.unaware(h).Has(node):
			work++
		case j.Created().Millis() > before, j.Retry() == 0, j.Repl() < 2, j.State() == jobstate.Acked:
		case s.Repair.willAsk(node, h):
			work += 2 // the check, and perhaps a copy
		case !s.Table.Confirmed(h).Has(node) && s.mustCopy(h):
			work++
		}
	}
	return work
}

// unannounced returns how many positions CatchUp must still visit until a node has the locations of all jobs.
func (s *Shard) unannounced(node nodeset.Node) (positions int) {
	r := &s.catchUp.locations
	all := int(s.Table.HandleLimit())
	if r.owes(node) && r.isUnderWay() {
		positions = max(0, all-int(r.at.Position))
	}
	if r.next.Has(node) {
		positions += all
	}
	return positions
}

// mustCopy reports whether this node makes copies of a job, or is about to.
func (s *Shard) mustCopy(h jobid.Handle) bool {
	if s.isSpreading(h) {
		return true
	}
	living := s.livingHolders(h)
	return s.Repair.IsBusy() && living.Len() < int(s.Table.Slot(h).Repl()) && s.firstOf(h, living) == nodeset.Self
}

// Relink is called when links to the nodes in changed began or ended. They may have forgotten what this one needs.
// Call CatchUp next.
func (s *Shard) Relink(now unit.Millis, changed nodeset.Set) {
	s.catchUp.add(changed)
	s.expiry.absentAt = now
	s.watches.hurry()
	s.locating.cursor = model.Cursor{} // questions may be lost
	if !s.Table.View().IsStopping() {
		s.refusers = s.refusers.Minus(changed) // they refused jobs because they stopped, and have restarted
	}
	s.Queues.RepeatRequestsTo(changed)
}

// IsCatchingUp reports whether the replicated table or the states of jobs have yet to be exchanged with one of some peers.
func (s *Shard) IsCatchingUp(peers nodeset.Set) bool {
	for peer := range peers.Each {
		if s.catchUp.owes(peer) || s.catchUp.missed.Has(peer) {
			return true
		}
	}
	return false
}
