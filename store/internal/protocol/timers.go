package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Tick does what is due at now, for at most budget jobs: TTLs, delays and leases end, and the protocol repeats
// messages. It reports whether more is due already.
func (s *Shard) Tick(now unit.Millis, budget int, fx *model.Effects) (more bool) {
	s.tickOrphanAcks(now, fx)
	s.Table.DropOldKeys(now)
	s.Claims.tick(now, fx)
	s.tickDisplaced(now, fx)
	s.tickNotices(now, fx)
	s.tickStocks(now, fx)
	s.tickRemovals(now, fx)
	if s.dropSuperseded(now, budget, fx) {
		return true
	}
	if s.ExpireLists(now, budget, fx) || s.Table.ExpireFinished(now, budget, fx) || s.endPauses(now, budget, fx) || s.tickLimiters(now, budget, fx) {
		return true
	}
	s.tickResuming(now)
	for budget > 0 && len(fx.Outbox.Buf)+len(fx.Journal.Buf) < model.MaxOutbox {
		n := min(budget, tickStep)
		budget -= n
		more = s.Table.FireTimers(now, n, func(h jobid.Handle) { s.timerFired(now, h, fx) })
		if !more {
			return len(s.resuming) > 0 || s.Queues.Rebuilding()
		}
	}
	return true
}

// tickStep is after how many jobs Tick checks the size of its messages and records.
const tickStep = 16

// timerFired does what is due for a job. Its timer has been stopped.
func (s *Shard) timerFired(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	j := s.Table.Slot(h)
	s.Table.StartTimer(h, j) // Reschedule and drop expect a running timer
	if s.deleteIfDetached(now, h, fx) {
		return
	}
	if j.Expires() <= now {
		s.expire(now, h, fx)
		return
	}
	if a := s.Table.Attributes(h); a != nil && s.Table.IsInforming(h) && s.Table.InformAt(h) <= now {
		s.informInTurn(now, h, a, fx)
		return
	}
	c := s.Table.Copies(h)
	if c != nil && c.ActAt() != 0 && c.ActAt() <= now {
		switch {
		case j.State() == jobstate.Acked:
			s.collectInTurn(now, h, fx)
		case c.Is(table.FlagSpreading):
			s.retryCopies(now, h, fx)
		case s.Table.HandedOver(h):
			s.drop(now, h, fx)
		case c.Is(table.FlagDraining) && s.worthWaiting(h):
			s.Queues.Reschedule(h, func() { c.Schedule(now + drainWait) })
		default:
			s.settleHolders(now, h, c, fx)
		}
		return
	}
	if s.Queues.ExtendLease(now, h, j) {
		return
	}
	d := s.decision(now, h)
	d.OnTimer()
	s.carryOut(h, &d, fx)
}

// settleHolders is called some time after this node has got a job by a handover, or has asked another one to take over its
// copy. The other holders may not know of the new copy, and would not tell its node about the acknowledgement.
func (s *Shard) settleHolders(now unit.Millis, h jobid.Handle, c *table.Copies, fx *model.Effects) {
	if silent := s.Table.Pending(h); !silent.Empty() {
		s.Repair.Check(now, silent, nodeset.Set{}) // if this node stays, it must not count on them
	}
	s.Queues.SetPending(h, nodeset.Set{})
	s.Queues.Reschedule(h, func() {
		c.CancelDrain()
	})
	if j := s.Table.Slot(h); j.Retry() > 0 {
		s.send(s.Table.Others(h), &wire.Holders{ID: *j.ID(), Holders: s.Table.Holders(h)}, fx)
	}
}

// Evict removes up to n jobs that will never be delivered again, the oldest first, and returns how many it removed.
func (s *Shard) Evict(now unit.Millis, n int, fx *model.Effects) int {
	for i := range n {
		h, ok := s.Table.OldestSpent()
		if !ok {
			return i
		}
		if s.Table.HandedOver(h) {
			s.Table.HandOverKey(now, s.Table.Slot(h).ID())
		} else {
			s.end(h, wire.Gone, noDeathHere, fx)
		}
		s.drop(now, h, fx)
	}
	return n
}

// tickLimiters serves the consumers that have waited for a limit, at up to n limiters. It reports whether more are due.
func (s *Shard) tickLimiters(now unit.Millis, n int, fx *model.Effects) (more bool) {
	if s.Queues.ContinueRebuild() && !s.serveUnserved(now, n, fx) { // queues that have lost their limiters
		s.Queues.EndRebuild()
	}
	return s.Queues.WakeLimiters(now, n, tickStep, func(q *queues.Queue) { s.serveWaiters(now, q, fx) })
}
