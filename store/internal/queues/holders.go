package queues

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
)

// The holders of a job change in this layer, because they decide whether its queue counts it when it is dead.

// SetHolders sets the nodes that may hold a job, and reports whether they have changed. New ones are pending while this
// node waits for answers: as long as it makes copies, and after the acknowledgement.
func (s *Registry) SetHolders(h uint32, to nodeset.Set) bool {
	was, pending := s.HoldersAndPending(h)
	if s.IsExternal(h) {
		to = to.Without(nodeset.Self) // others take this node for a holder
	}
	if to.In(was) && was.In(to) {
		return false
	}
	c := s.AddCopies(h)
	pending = pending.And(to)
	if c.Is(table.FlagSpreading) || s.Slot(h).State() == table.StateAcked {
		pending = pending.Or(to.Minus(was))
	}
	s.setNodes(h, c, to, pending)
	return true
}

// AddHolders adds nodes to those that may hold a job. If some of them are new, it records that and returns true.
func (s *Registry) AddHolders(h uint32, more nodeset.Set, fx *model.Effects) bool {
	if !s.SetHolders(h, s.Holders(h).Or(more)) {
		return false
	}
	s.JournalHolders(h, fx)
	return true
}

// SetPending sets which of the holders of a job are pending.
func (s *Registry) SetPending(h uint32, to nodeset.Set) {
	if c := s.Copies(h); c != nil {
		s.setNodes(h, c, s.Holders(h), to)
	}
}

// setNodes sets the holders of a job, and those of them that are pending. A node that stays pending keeps its place in sent.
func (s *Registry) setNodes(h uint32, c *table.Copies, holders, pending nodeset.Set) {
	s.StoreHolders(h, c, holders, pending)
	s.recountDead(h)
}

// Confirm notes that a holder of a job has answered, so it is no longer pending.
func (s *Registry) Confirm(h uint32, node uint16) {
	if c := s.Copies(h); c != nil {
		holders, pending := s.HoldersAndPending(h)
		s.setNodes(h, c, holders, pending.Without(node))
	}
}
