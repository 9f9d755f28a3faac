package table

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
)

// A holder that does not answer is left out of a move (protocol/list_moves.go), but may get a copy of the new id later. It may well
// receive that copy, because a link can fail in one direction. So MOVED goes with the copy. Otherwise that holder would have
// the job under two ids, and deliver both after a takeover.

// formerID is an id that a job had before a move, with the nodes that still hold it under that id.
type formerID struct {
	id      jobid.ID
	holders nodeset.Set
}

// PassUninformed is called when the job h of from has become the job newH of to. It notes the holders that are left out.
func PassUninformed(from, to *Table, h, newH jobid.Handle) {
	holders := from.Others(h)
	from.ForgetUninformed(h, holders)
	uninformed := from.uninformed[h]
	delete(from.uninformed, h)
	if silent := holders.Minus(to.Holders(newH)); !silent.Empty() {
		uninformed = append(uninformed, formerID{id: from.Slot(h).id, holders: silent})
	}
	if len(uninformed) > 0 && to.Copies(newH) != nil {
		to.uninformed[newH] = uninformed
	}
}

// SendMovedAfter is called after a job was sent to some nodes. The caller of the change must call TellMoved.
func (s *Table) SendMovedAfter(h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	if len(s.uninformed) == 0 {
		return
	}
	for _, former := range s.uninformed[h] {
		if nodes := former.holders.And(to); !nodes.Empty() {
			fx.Moved = append(fx.Moved, model.Moved{Old: former.id, New: s.Slot(h).id, To: nodes})
		}
	}
	s.ForgetUninformed(h, to) // if the message is lost, the timer of the old id goes on
}

// ForgetUninformed notes that some nodes need no MOVED with their copy of a job.
func (s *Table) ForgetUninformed(h jobid.Handle, nodes nodeset.Set) {
	rest := s.uninformed[h][:0]
	for _, former := range s.uninformed[h] {
		former.holders = former.holders.Minus(nodes)
		if !former.holders.Empty() {
			rest = append(rest, former)
		}
	}
	if len(rest) == 0 {
		delete(s.uninformed, h)
	} else {
		s.uninformed[h] = rest
	}
}
