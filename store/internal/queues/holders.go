package queues

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
)

// The holders of a job change in this layer, because they decide whether its queue counts it as dead or scarce.

// SetHolders sets the nodes that may hold a job, and reports whether they have changed. New ones are pending while this
// node waits for answers: as long as it makes copies, and after the acknowledgement.
func (s *Registry) SetHolders(h jobid.Handle, to nodeset.Set) bool {
	was, pending := s.table.HoldersAndPending(h)
	if s.table.IsExternal(h) {
		to = to.Without(nodeset.Self) // others take this node for a holder
	}
	if to.In(was) && was.In(to) {
		return false
	}
	c := s.table.AddCopies(h)
	pending = pending.And(to)
	if c.Is(table.FlagSpreading) || s.table.Slot(h).State() == jobstate.Acked {
		pending = pending.Or(to.Minus(was))
	}
	s.setNodes(h, c, to, pending)
	return true
}

// AddHolders adds nodes to those that may hold a job. If some of them are new, it records that and returns true.
func (s *Registry) AddHolders(h jobid.Handle, more nodeset.Set, fx *model.Effects) bool {
	if !s.SetHolders(h, s.table.Holders(h).Or(more)) {
		return false
	}
	s.table.JournalHolders(h, fx)
	return true
}

// SetPending sets which of the holders of a job are pending.
func (s *Registry) SetPending(h jobid.Handle, to nodeset.Set) {
	if c := s.table.Copies(h); c != nil {
		s.setNodes(h, c, s.table.Holders(h), to)
	}
}

// setNodes sets the holders of a job, and those of them that are pending. A node that stays pending keeps its place in sent.
func (s *Registry) setNodes(h jobid.Handle, c *table.Copies, holders, pending nodeset.Set) {
	s.table.StoreHolders(h, c, holders, pending)
	s.recountDead(h)
	s.recountCopies(h, c)
}

// Confirm notes that a holder of a job has answered, so it is no longer pending.
func (s *Registry) Confirm(h jobid.Handle, node nodeset.Node) {
	if c := s.table.Copies(h); c != nil {
		holders, pending := s.table.HoldersAndPending(h)
		s.setNodes(h, c, holders, pending.Without(node))
	}
}
