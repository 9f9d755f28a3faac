package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A link loses nothing while it lasts, and the receiver answers each copy. So a copy that was sent (jobTable.sent) is not sent
// again, however long the answer takes: on a slow link, that would only make it slower. It counts as unsent again if
//
//   - the link in either direction is replaced (ResendCopies),
//   - the receiver refuses it, or
//   - this node has no space to record the answer.
//
// A node that probably holds the job gets copies and handovers without the body, and asks for it if it does not (NeedBody).
//
// Only the first copies of a new job leave at once. All others wait for room in the link.

// bulkBytes is how many bytes of bodies a change sends if its caller looks for room in the link only between changes.
const bulkBytes = 128 << 10

// idleLinks stands in if Limits has no Links.
type idleLinks struct{ table *jobTable }

func (idleLinks) Room(uint16) int                 { return maxOutbox }
func (l idleLinks) Lag(node uint16) (int64, bool) { return 0, l.table.view.Linked.Has(node) }

func (s *protocol) links() Links {
	if s.limits.Links == nil {
		return idleLinks{&s.jobTable}
	}
	return s.limits.Links
}

// withRoom returns those of some nodes whose link has room for a copy, after the messages of this change.
func (s *protocol) withRoom(nodes nodeset.Set, fx *Effects) nodeset.Set {
	for n := range nodes.Each {
		if s.links().Room(n) <= len(fx.Outbox.Buf) {
			nodes = nodes.Without(n)
		}
	}
	return nodes
}

// withoutLink returns those of some nodes to which there is no link, not even a slow one.
func (s *protocol) withoutLink(nodes nodeset.Set) (down nodeset.Set) {
	for n := range nodes.Minus(s.view.Linked).Each {
		up := s.view.Reachable.Has(n)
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

// standIns returns the nodes that may be asked for a copy of a job because others have not answered for so many milliseconds. A
// node qualifies only if it would have answered twice by now. Otherwise the network is slow, and another copy would add to that.
func (s *protocol) standIns(h uint32, waited int64) (prompt nodeset.Set) {
	waited -= int64(s.slots.get(h).bodyLen) * int64(s.sent(h).Len()) / slowestCopy
	for n := range s.view.Linked.Minus(s.holders(h)).Each {
		if lag, _ := s.links().Lag(n); 2*lag < waited {
			prompt = prompt.With(n)
		}
	}
	return prompt
}

// worthWaiting reports whether a copy of a job is on its way, and no other node would take one sooner.
func (s *protocol) worthWaiting(h uint32) bool {
	sent, others := s.sent(h), s.view.Linked.Minus(s.refusers)
	return !sent.Empty() && (others.Empty() || !sent.And(s.view.Linked.Or(s.view.Congested)).Empty())
}

// probableHolders returns the nodes that have confirmed a copy of a job, or were sent one by this node.
func (s *protocol) probableHolders(h uint32) nodeset.Set {
	c := s.slots.copies(h)
	switch {
	case c == nil:
		return nodeset.Set{}
	case c.gaveTo == severalNodes:
		return s.holders(h)
	}
	return s.confirmed(h).Or(s.sent(h)).With(uint16(c.gaveTo)).And(s.holders(h))
}

// bodiless returns those of some likely holders of a job that can get it without the body.
func (s *protocol) bodiless(h uint32, likely nodeset.Set) (out nodeset.Set) {
	if s.slots.get(h).retry == 0 { // only the order of messages keeps such a job at one node
		return out
	}
	return likely.Without(nodeset.Self)
}

// lacksBody reports whether a message comes without a body that this node needs.
func (s *protocol) lacksBody(m *wire.Copy) bool { return m.WithoutBody && !s.HasBody(m) }

// onNeedBody repeats a copy or a handover with the body.
//
// Invariant: the sender no longer counts as a copy, unless the body is on its way to it.
func (s *protocol) onNeedBody(now int64, from uint16, m *wire.NeedBody, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 || s.slots.get(h).state == stateAcked || !s.holders(h).Has(from) {
		return
	}
	c, to := s.slots.copies(h), nodeset.Of(from)
	switch {
	case !m.OfYourJob:
		s.markUnsent(&m.ID, from)
		if c.flags&flagSpreading == 0 || !s.withRoom(to, fx).Empty() { // otherwise retryCopies goes on
			s.sendCopy(now, h, to, fx)
		}
	case c.handovers == m.Handover && s.slots.get(h).isActive() && c.queuedAt(from):
		s.sendHandover(now, h, from, false, s.view.Ending, 0, fx)
	default:
		s.hasNone(now, h, from, true, fx)
	}
}

// markUnsent notes that no answer to a copy will come from a node.
func (s *protocol) markUnsent(id *jobid.ID, node uint16) {
	if h := s.index.Find(id); h != 0 {
		s.setSent(h, s.sent(h).Without(node))
	}
}

// missGotJob is called when this node has no space to record a GOTJOB. It will ask that node again, but without the body.
func (s *protocol) missGotJob(id *jobid.ID, node uint16) {
	if h := s.index.Find(id); h != 0 && s.sent(h).Has(node) {
		s.slots.copies(h).noteGiven(node)
	}
	s.markUnsent(id, node)
}

// ResendCopies is called when links to or from some nodes were replaced. Copies that they have not confirmed are sent again: at
// once if a producer waits. It visits up to n jobs from position pos on (0 at first), and returns the position to continue from, -1 at
// the end.
func (s *protocol) ResendCopies(now, pos int64, n int, replaced nodeset.Set) int64 {
	return s.walk(pos, n, func(h uint32) {
		sent := s.sent(h)
		if sent.And(replaced).Empty() {
			return
		}
		s.setSent(h, sent.Minus(replaced))
		c := s.slots.copies(h)
		urgent := s.awaited(h) || c.actAt == 0
		if c.flags&flagSpreading != 0 && urgent {
			s.reschedule(h, func() { c.actAt = now })
		}
	})
}
