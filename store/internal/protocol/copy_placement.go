package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// These functions choose the nodes that are asked for a copy of a job. copies.go asks them, copy_partners.go makes the first choice for jobs
// that end soon, and copy_zones.go has the rules for zones.

// pickNodes returns up to n nodes that can take over this node's copy of a job. It prefers zones in which the other
// holders are not.
func (s *Shard) pickNodes(now unit.Millis, n int, holders nodeset.Set) nodeset.Set {
	return s.pickCopies(now, s.Table.View().Full, n, holders.And(s.Table.View().Reachable), holders)
}

// tooFull returns the nodes that have no memory for a copy of a job. Their reserve counts only if the other nodes are too few.
func (s *Shard) tooFull(c *table.Copies) nodeset.Set {
	v := s.Table.View()
	if !c.UsesReserve() {
		return v.Full
	}
	needed := int(c.Sync())
	if !c.Is(table.FlagExternal) {
		needed--
	}
	if v.Available().Minus(v.Full).Len() >= max(1, needed) {
		return v.Full
	}
	return nodeset.Set{}
}

// pickCopies returns up to n random nodes that can take a copy, without those in full and not. It prefers zones in which no node of
// have is, and then nodes whose link answers.
func (s *Shard) pickCopies(now unit.Millis, full nodeset.Set, n int, have, not nodeset.Set) nodeset.Set {
	not = not.Or(s.refusing(now)).Or(full)
	out := s.pickZones(n, have, not)
	n = n - out.Len()
	not = not.Or(out)
	for _, from := range [...]nodeset.Set{s.Table.View().Available(), s.Table.View().Reachable.Minus(s.Table.View().Available())} {
		from = from.Minus(not)
		for ; !from.Empty() && n > 0; n-- {
			x := s.Table.AnyOf(from)
			from = from.Without(x)
			out = out.With(x)
		}
	}
	return out
}

// pickMore returns further nodes to ask for a copy of a job. The nodes in asked have not answered yet. resends says that some of
// them get their copy only now, so they are not late.
func (s *Shard) pickMore(now unit.Millis, h jobid.Handle, asked nodeset.Set, resends bool) nodeset.Set {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	holders := s.Table.Holders(h)
	confirmed := s.Table.Confirmed(h)
	goal := int(j.Repl())
	awaited := s.awaited(h)
	if awaited {
		goal = int(c.Sync())
	}
	lacking := func(have nodeset.Set) int {
		return max(goal-have.Len(), s.Table.View().Zones.Missing(have, goal, s.answering().Minus(holders)))
	}
	coming := confirmed.Or(asked.And(s.answering()))
	if n := max(goal-confirmed.Len()-asked.Len(), s.Table.View().Zones.Missing(coming, goal, s.answering().Minus(holders))); n > 0 {
		return s.pickCopies(now, s.tooFull(c), n, coming, holders)
	}

	// Enough nodes were asked. One whose link answers is replaced only while a producer waits, and only once.
	expected := confirmed.Or(s.Table.Sent(h).And(s.answering()))
	have := expected
	n := 0
	waited := unit.Millis(copiesFirst) << c.Tries()
	switch {
	case awaited:
		most := int(j.Repl()) + max(1, goal-1)
		have = confirmed
		n = min(lacking(confirmed), most-expected.Len())
	case c.Tries() >= copyWaitsMax:
		n = lacking(expected)
	}
	if n <= 0 || resends {
		return nodeset.Set{}
	}
	able := s.standIns(h, waited)
	if have.Len() >= goal { // only another zone helps
		able = s.Table.View().Zones.Apart(able, have)
	}
	return s.pickCopies(now, s.tooFull(c), 1, have, s.Table.View().Reachable.Minus(able))
}

// chooseByID returns the node that wins the tie for a job against some others, so that all holders choose the same one. among must
// not be empty.
func (s *Shard) chooseByID(id *jobid.ID, among nodeset.Set) nodeset.Node {
	chosen := among.At(0)
	among.Each(func(n nodeset.Node) bool {
		if s.winsTie(n, chosen, id) {
			chosen = n
		}
		return true
	})
	return chosen
}

// winsTie reports whether node a goes before node b in the work for a job. All nodes agree on that.
func (s *Shard) winsTie(a, b nodeset.Node, id *jobid.ID) bool {
	return model.GreaterFor(s.Table.Limits().Nodes.ID(a), s.Table.Limits().Nodes.ID(b), id)
}
