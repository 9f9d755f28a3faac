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

// PassUntold is called when the job h of from has become the job newH of to. It notes the holders that are left out.
func PassUntold(from, to *Table, h, newH jobid.Handle) {
	holders := from.Others(h)
	from.ForgetUntold(h, holders)
	untold := from.untold[h]
	delete(from.untold, h)
	if silent := holders.Minus(to.Holders(newH)); !silent.Empty() {
		untold = append(untold, formerID{id: from.Slot(h).id, holders: silent})
	}
	if len(untold) > 0 && to.Copies(newH) != nil {
		to.untold[newH] = untold
	}
}

// SendMovedAfter is called after a job was sent to some nodes. The caller of the change must call TellMoved.
func (s *Table) SendMovedAfter(h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	if len(s.untold) == 0 {
		return
	}
	for _, former := range s.untold[h] {
		if nodes := former.holders.And(to); !nodes.Empty() {
			fx.Moved = append(fx.Moved, model.Moved{Old: former.id, New: s.Slot(h).id, To: nodes})
		}
	}
	s.ForgetUntold(h, to) // if the message is lost, the timer of the old id goes on
}

// ForgetUntold notes that some nodes need no MOVED with their copy of a job.
func (s *Table) ForgetUntold(h jobid.Handle, nodes nodeset.Set) {
	rest := s.untold[h][:0]
	for _, former := range s.untold[h] {
		former.holders = former.holders.Minus(nodes)
		if !former.holders.Empty() {
			rest = append(rest, former)
		}
	}
	if len(rest) == 0 {
		delete(s.untold, h)
	} else {
		s.untold[h] = rest
	}
}
