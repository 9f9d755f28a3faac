package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// The cluster may change while a producer waits for copies. So its wait is planned again with each attempt to get them, about once a
// second, and ends as that of a new job would. The default SYNC falls to the number of nodes that respond. A SYNC that the reachable
// nodes cannot meet ends the wait with an error.

// quorum returns the fewest copies with which the majority rule confirms a job. Without that rule it is 1.
func (s *Shard) quorum() int {
	if s.Table.Limits().Voters == nil {
		return 1
	}
	return s.Table.Limits().Voters()/2 + 1
}

// reachableSync returns what is left of a default SYNC with the nodes that respond. A congested link is no reason to promise less, and
// neither are the links that a stopping node closes. A peer that refuses copies because it stops counts like one that has stopped.
// own is the number of copies that this node can have.
func (s *Shard) reachableSync(sync uint16, own int) uint16 {
	v := s.Table.View()
	if v.IsStopping() || v.Minority {
		return sync
	}
	responding := v.Responsive().And(v.Reachable).Minus(v.Stopping.And(s.refusers))
	able := v.DefaultSync(own+responding.Len(), v.Full.Or(v.Short.And(s.refusers)))
	return min(sync, uint16(max(able, s.quorum())))
}

// lowerSync adapts a default SYNC to the nodes that respond, and reports whether it has changed. The caller must then check the copies.
func (s *Shard) lowerSync(h jobid.Handle) bool {
	c := s.Table.Copies(h)
	if !c.Is(table.FlagDefaultSync) || !s.awaited(h) {
		return false
	}
	own := 1
	if c.Is(table.FlagExternal) && s.Table.View().IsLeaving() {
		own = 0
	}
	sync := s.reachableSync(c.Sync(), own)
	if sync == c.Sync() {
		return false
	}
	c.RequireCopies(sync)
	s.Queues.ExpectCopies(h, int(sync))
	s.Claims.noteSync(s.Table.Slot(h).ID(), sync)
	if s.Table.Observer() != nil {
		s.Table.Observer().LowersSync(*s.Table.Slot(h).ID(), c.Sync())
	}
	return true
}

// endHopelessWait answers the producer of a job that cannot get SYNC copies, and reports whether the copying is over. An element of a
// list stays, because commands may have seen it. Without a majority, the session answers.
func (s *Shard) endHopelessWait(now unit.Millis, h jobid.Handle, fx *model.Effects) (over bool) {
	c := s.Table.Copies(h)
	v := s.Table.View()
	if s.adders[h] == nil || c.Is(table.FlagKeepsWaiting) || v.Minority || planted.Is(planted.EndlessWait) {
		return false
	}
	confirmed := s.Table.Confirmed(h)
	willAnswer := s.Table.Sent(h).And(v.Responsive())
	candidates := v.Reachable.Minus(s.tooFull(c)).Or(willAnswer).Minus(confirmed)
	switch {
	case confirmed.Len()+candidates.Len() >= int(c.Sync()):
	case s.Table.Slot(h).State() == jobstate.WaitRepl:
		adder := s.adders[h]
		s.notifyAdder(h, model.ErrTooFewNodes, fx)
		return s.withdrawUnlessKept(now, h, adder, fx) || !c.Is(table.FlagSpreading)
	case !candidates.Minus(s.refusing(now)).Empty(): // the element first gets the copies that it can
	case confirmed.Len() < s.quorum():
		s.notifyAdder(h, model.ErrTooFewNodes, fx)
	default:
		s.notifyAdder(h, model.ErrRefused, fx)
	}
	return false
}

// withdrawUnlessKept is called for a job in WaitRepl whose producer gets an error. A job that replaces another one stays, or both would be
// lost. So does one whose copy here is firm. It enters its queue with the copies that it has. If this node is not to hold it, it goes on
// waiting for nodes that do.
func (s *Shard) withdrawUnlessKept(now unit.Millis, h jobid.Handle, adder model.Adder, fx *model.Effects) (withdrawn bool) {
	c := s.Table.Copies(h)
	replaces := keeps(adder) || c.Is(table.FlagKeepsWaiting)
	if !replaces && c.IsProvisional() {
		s.drop(now, h, fx) // which recalls it
		return true
	}
	if !replaces && !s.isFindable(h) {
		s.discard(now, h, fx)
		return true
	}
	c.Mark(table.FlagKeepsWaiting)
	c.RequireCopies(1)
	s.Queues.ExpectCopies(h, 0)
	if !c.Is(table.FlagExternal) {
		s.checkCopies(now, h, fx)
	}
	return false
}

func keeps(adder model.Adder) bool {
	keeper, ok := adder.(model.Keeper)
	return ok && keeper.Keeps()
}

// KeepWaiting keeps a new job from being withdrawn for lack of nodes. It replaces another one, and its producer would not see the error.
func (s *Shard) KeepWaiting(id *jobid.ID) {
	if s.Claims.has(id) {
		s.Claims.keepWaiting(id)
	} else if s.Table.Is(id, jobstate.WaitRepl) {
		s.Table.Copies(s.Table.Handle(id)).Mark(table.FlagKeepsWaiting)
	}
}

// Resume is called when nodes have come that may take copies. It goes on with copies that no node could take before.
// restarted has nodes whose process is new. They may have lost what they knew, so they are told again which jobs have
// died or come back. Acknowledgements are repeated soon, and the locating of jobs goes on.
func (s *Shard) Resume(now unit.Millis, cursor *model.Cursor, restarted nodeset.Set) {
	if !s.Table.HasAttributes() {
		restarted = nodeset.Set{}
	}
	if cursor.AtStart() {
		s.hurryOrphanAcks(now)
		s.locating.hurry()
		if !s.copiesMissing && restarted.Empty() && s.Queues.JobsIn(model.ClassAcked) == 0 {
			cursor.Finish()
			return
		}
		s.copiesMissing = false
	}
	for h := range s.Table.Walk(cursor) {
		if !restarted.Empty() {
			s.informAgain(now, h, restarted)
		}
		c := s.Table.Copies(h)
		span := uint64(resumeSpan)
		switch {
		case c == nil:
			continue
		case s.Table.Slot(h).State() == jobstate.Acked:
			if c.Tries() == 0 || c.ActAt() < now+ackSoon || s.Table.Pending(h).And(s.Table.View().Available()).Empty() {
				continue // another node tells the holders, or this one will soon, or none can be reached
			}
			span = ackSoon
		case !c.Is(table.FlagSpreading) || c.ActAt() != 0:
			continue
		}
		s.Queues.Reschedule(h, func() {
			c.Schedule(now + unit.Millis(s.Table.Random()%span))
			c.LimitTries(1)
		})
	}
}
