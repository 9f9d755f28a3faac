package store

import "github.com/disqo/disqo/store/nodeset"

// The holders of a job change in this layer, because they decide whether its queue counts it when it is dead.

// setHolders sets the nodes that may hold a job, and reports whether they have changed. New ones are pending while this
// node waits for answers: as long as it makes copies, and after the acknowledgement.
func (s *queueTable) setHolders(h uint32, to nodeset.Set) bool {
	was := s.holders(h)
	if s.isExternal(h) {
		to = to.Without(nodeset.Self) // others take this node for a holder
	}
	if to.In(was) && was.In(to) {
		return false
	}
	c := s.addCopies(h)
	pending := s.pending(h).And(to)
	if c.flags&flagSpreading != 0 || s.slots.get(h).state == stateAcked {
		pending = pending.Or(to.Minus(was))
	}
	s.setNodes(h, c, to, pending)
	return true
}

// addHolders adds nodes to those that may hold a job. If some of them are new, it records that and returns true.
func (s *queueTable) addHolders(h uint32, more nodeset.Set, fx *Effects) bool {
	if !s.setHolders(h, s.holders(h).Or(more)) {
		return false
	}
	s.journalHolders(h, fx)
	return true
}

// setPending sets which of the holders of a job are pending.
func (s *queueTable) setPending(h uint32, to nodeset.Set) {
	if c := s.slots.copies(h); c != nil {
		s.setNodes(h, c, nodeset.FromParts(c.holders|c.pending, s.wideOf(h, c).holders), to)
	}
}

// setNodes sets the holders of a job, and those of them that are pending. A node that stays pending keeps its place in sent.
func (s *queueTable) setNodes(h uint32, c *copies, holders, pending nodeset.Set) {
	lowHolders, highHolders := holders.Parts()
	lowPending, highPending := pending.Parts()
	sent := c.pending &^ c.holders & lowPending
	c.holders, c.pending = lowHolders&^sent, lowPending
	if highHolders != nil || c.flags&flagWide != 0 {
		_, highSent := nodeset.FromParts(0, s.wideOf(h, c).sent).And(pending).Parts()
		s.setWide(h, c, wide{highHolders, highPending, highSent})
	}
	s.recountDead(h)
}

// confirm is called when a holder of a job has confirmed.
func (s *queueTable) confirm(h uint32, node uint16) { s.setPending(h, s.pending(h).Without(node)) }
