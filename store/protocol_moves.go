package store

import (
	"github.com/disqo/disqo/store/nodeset"
)

// A holder that does not answer is left out of a move (shard_moves.go), but may get a copy of the new id later. It may well
// receive that copy, because a link can fail in one direction. So MOVED goes with the copy. Otherwise that holder would have
// the job under two ids, and deliver both after a takeover.

// passUntold is called when the job h of from has become the job newH of to. It notes the holders that are left out.
func passUntold(from, to *protocol, h, newH uint32) {
	holders := from.others(h)
	from.forgetUntold(h, holders)
	untold := from.untold[h]
	delete(from.untold, h)
	if silent := holders.Minus(to.holders(newH)); !silent.Empty() {
		untold = append(untold, formerID{from.slots.get(h).id, silent})
	}
	if len(untold) > 0 && to.slots.copies(newH) != nil {
		to.untold[newH] = untold
	}
}

// sendMovedAfter is called after a job was sent to some nodes. The caller of the change must call TellMoved.
func (s *protocol) sendMovedAfter(h uint32, to nodeset.Set, fx *Effects) {
	if len(s.untold) == 0 {
		return
	}
	for _, former := range s.untold[h] {
		if nodes := former.holders.And(to); !nodes.Empty() {
			fx.Moved = append(fx.Moved, Moved{Old: former.id, New: s.slots.get(h).id, To: nodes})
		}
	}
	s.forgetUntold(h, to) // if the message is lost, the timer of the old id goes on
}

// forgetUntold notes that some nodes need no MOVED with their copy of a job.
func (s *protocol) forgetUntold(h uint32, nodes nodeset.Set) {
	rest := s.untold[h][:0]
	for _, former := range s.untold[h] {
		if former.holders = former.holders.Minus(nodes); !former.holders.Empty() {
			rest = append(rest, former)
		}
	}
	if len(rest) == 0 {
		delete(s.untold, h)
	} else {
		s.untold[h] = rest
	}
}
