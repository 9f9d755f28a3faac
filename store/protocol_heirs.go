package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A job that is delayed, leased or backing off keeps its time when its owner fails, so it may stay ownerless for hours. Meanwhile
// one holder, its heir, counts it and answers for it in purges. Holders come and go in that time, so they tell each other that the
// job is ownerless, and who the heir is. That never changes when or where the job is queued.

// waitingCopies has the states in which an ownerless job is not taken over yet.
const waitingCopies stateSet = 1<<copyDelayed | 1<<copyLeased | 1<<copyBackingOff

// needsHeir reports whether a job is such a one.
func (s *protocol) needsHeir(h uint32) bool {
	return s.slots.get(h).state.in(waitingCopies) && s.slots.copies(h).flags&flagOwnerless != 0
}

// seekHeir notes that a job in waitingCopies is ownerless. The other holders hear of it at the pace of the takeover.
func (s *protocol) seekHeir(h uint32) {
	c := s.slots.copies(h)
	if c.flags&flagUntold == 0 {
		s.takeover.untold = append(s.takeover.untold, h)
	}
	c.flags |= flagOwnerless | flagUntold
}

// tellUntold goes on with that for up to n jobs, and returns for how many.
func (s *protocol) tellUntold(n int, fx *Effects) int {
	t := &s.takeover
	n = min(n, len(t.untold))
	for _, h := range t.untold[:n] {
		if s.slots.has(h) && s.slots.copies(h) != nil {
			s.slots.copies(h).flags &^= flagUntold
			s.tellOwnerless(h, s.others(h).Minus(s.view.Gone), fx)
		}
	}
	t.untold = t.untold[n:]
	if len(t.untold) == 0 {
		t.untold = nil
	}
	return n
}

// tellOwnerless tells holders that a job needs an heir, if it does, and whether that is this node.
func (s *protocol) tellOwnerless(h uint32, to nodeset.Set, fx *Effects) {
	if s.needsHeir(h) {
		s.send(to, &wire.Ownerless{ID: s.slots.get(h).id, Heir: s.isInherited(h)}, fx)
	}
}

// onOwnerless is called when another holder knows of no owner for a job.
//
// Invariant: an owner objects. Of two heirs, only the winner of the tie stays one.
func (s *protocol) onOwnerless(now int64, from uint16, m *wire.Ownerless, fx *Effects) {
	h := s.index.Find(&m.ID)
	if h == 0 || s.announce(now, nodeset.Of(from), h, fx) || !s.isStandby(h) || !s.slots.get(h).state.in(waitingCopies) {
		return
	}
	c, heir := s.slots.copies(h), s.isInherited(h)
	c.flags |= flagOwnerless
	switch {
	case m.Heir && heir && s.winsTie(from, nodeset.Self, &m.ID):
		s.reschedule(h, func() { c.flags &^= flagInherited })
	case m.Heir && heir:
		s.tellOwnerless(h, nodeset.Of(from), fx)
	case !m.Heir && !heir && s.isFirstSuccessor(h):
		s.reschedule(h, func() { c.flags |= flagInherited })
		s.tellOwnerless(h, s.others(h).Minus(s.view.Gone), fx)
	}
}
