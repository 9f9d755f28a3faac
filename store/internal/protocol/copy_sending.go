package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A link loses nothing while it lasts, and the receiver answers each copy. So a copy that was sent (Table.Sent) is not sent
// again, however long the answer takes: on a slow link, that would only make it slower. It counts as unsent again if
//
//   - the link in either direction is replaced (ResendCopies),
//   - the receiver refuses it, or
//   - this node has no space to record the answer.
//
// A node that probably holds the job gets copies and handovers without the body, and asks for it if it does not (NeedBody).
//
// Only the first copies of a small new job leave at once. Those of a large one wait for their turn (inTurn), and so does a large result.
// All other copies wait for room in the link.

// bulkBytes is how many bytes of bodies a change sends if its caller looks for room in the link only between changes.
const bulkBytes = 128 << 10

// idleLinks stands in if Limits has no Links.
type idleLinks struct{ table *table.Table }

func (idleLinks) Room(nodeset.Node) int            { return model.MaxOutbox }
func (idleLinks) Silence(nodeset.Node) unit.Millis { return model.MaxTime }
func (idleLinks) IsClear(nodeset.Node) bool        { return true }
func (idleLinks) LineUp(nodeset.Node, jobid.ID)    {}
func (l idleLinks) Lag(node nodeset.Node) (unit.Millis, bool) {
	return 0, l.table.View().Available().Has(node)
}

func (s *Shard) links() model.Links {
	if s.Table.Limits().Links == nil {
		return idleLinks{&s.Table}
	}
	return s.Table.Limits().Links
}

// withRoom returns those of some nodes whose link has room for a copy, after the messages of this change.
func (s *Shard) withRoom(nodes nodeset.Set, fx *model.Effects) nodeset.Set {
	for n := range nodes.Each {
		if s.links().Room(n) <= len(fx.Outbox.Buf) {
			nodes = nodes.Without(n)
		}
	}
	return nodes
}

// takesTurns reports whether the copies of a job wait for their turn. The repair has a pace of its own.
func (s *Shard) takesTurns(h jobid.Handle) bool {
	return s.Table.Slot(h).BodyLen() >= model.LargeBody && !s.Table.Copies(h).Is(table.FlagRepairing)
}

// inTurn returns those of some nodes that may get a large message about a job now. The job lines up for the others, which must be pending.
func (s *Shard) inTurn(h jobid.Handle, nodes nodeset.Set) nodeset.Set {
	for n := range nodes.Each {
		if !s.links().IsClear(n) {
			s.links().LineUp(n, *s.Table.Slot(h).ID())
			nodes = nodes.Without(n)
		}
	}
	return nodes
}

// UseTurn sends a node the copy or the result for which a job has lined up, if the node still lacks it. It writes nothing to the AOF.
func (s *Shard) UseTurn(now unit.Millis, id *jobid.ID, node nodeset.Node, fx *model.Effects) {
	switch h := s.Table.Handle(id); {
	case h == 0 || !s.Table.Pending(h).Has(node):
	case s.Table.Slot(h).State() == jobstate.Acked:
		s.sendAcked(now, h, nodeset.Of(node), fx)
	case s.isSpreading(h) && !s.Table.Sent(h).Has(node):
		s.offerCopy(now, h, nodeset.Of(node), s.Table.ProbableHolders(h), fx)
	}
}

// withoutLink returns those of some nodes to which there is no link, not even a slow one.
func (s *Shard) withoutLink(nodes nodeset.Set) (down nodeset.Set) {
	for n := range nodes.Minus(s.Table.View().Available()).Each {
		up := s.Table.View().Reachable.Has(n)
		if up {
			_, up = s.links().Lag(n)
		}
		if !up {
			down = down.With(n)
		}
	}
	return down
}

// slowestCopy is the speed below which a link is not taken for working, in bytes per millisecond.
const slowestCopy = 1000

// busyWait is for how many milliseconds a node that is heard counts as busy, and is not replaced.
const busyWait = 400

// standIns returns the nodes that may be asked for a copy of a job because others have not answered for so many milliseconds. A
// node qualifies only if it would have answered twice by now. Otherwise the network is slow, and another copy would add to that.
// Several late nodes that send other messages are a sign of overload too, so they get more time.
func (s *Shard) standIns(h jobid.Handle, waited unit.Millis) (prompt nodeset.Set) {
	large := s.takesTurns(h)
	underWay := s.Table.Sent(h)
	if large {
		underWay = s.Table.Pending(h)
	}
	waited -= unit.Millis(int64(s.Table.Slot(h).BodyLen()) * int64(underWay.Len()) / slowestCopy)
	for n := range underWay.Each {
		if underWay.Len() > 1 && waited < busyWait && s.links().Silence(n) < waited {
			return prompt
		}
	}
	for n := range s.Table.View().Available().Minus(s.Table.Holders(h)).Each {
		queues := large && !s.links().IsClear(n)
		if lag, _ := s.links().Lag(n); 2*lag < waited && !queues {
			prompt = prompt.With(n)
		}
	}
	return prompt
}

// worthWaiting reports whether a copy of a job is on its way, and no other node would take one sooner.
func (s *Shard) worthWaiting(h jobid.Handle) bool {
	sent := s.Table.Sent(h)
	others := s.Table.View().Available().Minus(s.refusers)
	return !sent.Empty() && (others.Empty() || !sent.And(s.Table.View().Available().Or(s.Table.View().Congested)).Empty())
}

// bodiless returns those of some likely holders of a job that can get it without the body.
func (s *Shard) bodiless(h jobid.Handle, likely nodeset.Set) (out nodeset.Set) {
	if s.Table.Slot(h).Retry() == 0 { // only the order of messages keeps such a job at one node
		return out
	}
	return likely.Without(nodeset.Self)
}

// lacksBody reports whether a message comes without a body that this node needs.
func (s *Shard) lacksBody(m *wire.Copy) bool { return m.WithoutBody && !s.HasBody(m) }

// onNeedBody repeats a copy or a handover with the body.
//
// Invariant: the sender no longer counts as a copy, unless the body is on its way to it.
func (s *Shard) onNeedBody(now unit.Millis, from nodeset.Node, m *wire.NeedBody, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 || s.Table.Slot(h).State() == jobstate.Acked || !s.Table.Holders(h).Has(from) {
		return
	}
	c := s.Table.Copies(h)
	to := nodeset.Of(from)
	switch {
	case !m.OfYourJob:
		s.markUnsent(&m.ID, from)
		s.noteDenial(now, h, from)                                     // once it has a copy again, each would leave the job to the other
		if !c.Is(table.FlagSpreading) || !s.withRoom(to, fx).Empty() { // otherwise retryCopies goes on
			s.sendCopy(now, h, to, fx)
		}
	case c.Handovers() == m.Handover && s.Table.Slot(h).IsActive() && c.QueuedAt(from):
		s.sendHandover(now, h, from, receiverLacksCopy, s.Table.View().IsStopping(), 0, fx)
	default:
		s.hasNone(now, h, from, copyMayFollow, fx)
	}
}

// markUnsent notes that no answer to a copy will come from a node.
func (s *Shard) markUnsent(id *jobid.ID, node nodeset.Node) {
	if h := s.Table.Handle(id); h != 0 {
		s.Table.SetSent(h, s.Table.Sent(h).Without(node))
	}
}

// missGotJob is called when this node has no space to record a GOTJOB. It will ask that node again, but without the body.
func (s *Shard) missGotJob(id *jobid.ID, node nodeset.Node) {
	if h := s.Table.Handle(id); h != 0 && s.Table.Sent(h).Has(node) {
		s.Table.Copies(h).NoteGiven(node)
	}
	s.markUnsent(id, node)
}

// ResendCopies is called when links to or from some nodes were replaced. Copies that they have not confirmed are sent again: at once
// if a producer waits. So are recalls.
func (s *Shard) ResendCopies(now unit.Millis, cursor *model.Cursor, replaced nodeset.Set) {
	if cursor.AtStart() {
		s.Claims.noteNewLinks(now, replaced)
	}
	for h := range s.Table.Walk(cursor) {
		sent := s.Table.Sent(h)
		if sent.And(replaced).Empty() {
			continue
		}
		s.Table.SetSent(h, sent.Minus(replaced))
		c := s.Table.Copies(h)
		urgent := s.awaited(h) || c.ActAt() == 0
		if c.Is(table.FlagSpreading) && urgent {
			s.Queues.Reschedule(h, func() { c.Schedule(now) })
		}
	}
}
