package store

import (
	"fmt"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// The node where a job fails sends the other holders its last failure (FAILURE). It follows each copy too, and each repetition of an
// UPDATE. So all holders can show why a job is dead, and the next owner goes on counting crashes.

// Blame is what a command says about a failure.
type Blame struct {
	Reason []byte // empty: none
	Worker string // "": not known
}

// A job that has crashed more than crashesAtOnce times backs off, from one second to crashDelayMax seconds.
const (
	crashesAtOnce = 3
	crashDelayMax = 300
)

// noteFailure keeps the reason of a failure, if it has one. A node that is short of memory keeps no trace.
func (s *protocol) noteFailure(now int64, h uint32, b Blame, fx *Effects) {
	if len(b.Reason) == 0 {
		return
	}
	s.setReason(h, s.addAttributes(h), b.Reason)
	f := wire.Failure{Worker: b.Worker, Crashes: s.crashes(h)}
	if len(b.Reason) > wire.MaxReason && s.pressure == MemoryEnough {
		f.Trace = wire.CutText(b.Reason, wire.MaxTrace)
	}
	s.spreadFailure(now, h, f, fx)
}

// crash gives a job back because the connection that held it has ended. That uses up no try, so a job that kills its workers would go
// from one to the next for ever. Instead it backs off, and dies after MAXCRASHES.
func (s *protocol) crash(now int64, h uint32, worker string, fx *Effects) bool {
	j := s.slots.get(h)
	if !j.returns() || j.state == stateBackingOff {
		return false
	}
	s.countJobEvent(j, EventFailed)
	f := wire.Failure{Worker: worker, Crashed: true, Crashes: saturate(s.crashes(h))}
	s.spreadFailure(now, h, f, fx)
	a := s.slots.attributes(h)
	switch {
	case s.hasCrashedTooOften(h) && a.generation < lastGeneration:
		s.setReason(h, a, fmt.Appendf(nil, "lost its worker %d times", f.Crashes))
		s.die(now, h, fx)
	case f.Crashes > crashesAtOnce && s.historyOf(h).Consumer == 0: // consumers with a name see the deliveries, and decide for themselves
		s.postpone(now, h, min(crashDelayMax, int64(1)<<min(f.Crashes-crashesAtOnce-1, 16))*1000, false, fx)
	default:
		s.enqueue(now, h, j, byFreeNack, fx)
	}
	return true
}

// spreadFailure makes a failure that happens now the last one of a job, here and at the other holders.
func (s *protocol) spreadFailure(now int64, h uint32, f wire.Failure, fx *Effects) {
	f.At, f.Kicks = s.toClusterTime(now), s.generation(h)/2
	if earlier := s.failure(h); earlier != nil {
		f.At = min(max(f.At, earlier.At+1), maxTime-1)
	}
	s.setFailure(h, f)
	s.journalFailure(h, fx)
	s.sendFailure(h, s.others(h), false, fx)
}

// sendFailure sends the last failure of a job, if it has one. With afterAOF, it does not overtake a message that waits for the AOF.
func (s *protocol) sendFailure(h uint32, to nodeset.Set, afterAOF bool, fx *Effects) {
	if f := s.failure(h); f != nil {
		s.post(to, &wire.LastFailure{ID: s.slots.get(h).id, Failure: *f}, afterAOF, fx)
	}
}

// onLastFailure keeps the failure that another holder reports. It comes just after a handover, so the job may have moved on without it.
//
// Invariant: it changes neither the state nor the owner of a job, and never replaces a later failure.
func (s *protocol) onLastFailure(from uint16, m *wire.LastFailure, fx *Effects) {
	if !s.lives(&m.ID) {
		return
	}
	h, f := s.index.Find(&m.ID), m.Failure
	if known := s.failure(h); known != nil && known.At >= f.At {
		return
	}
	if s.pressure != MemoryEnough {
		f.Trace = nil
	}
	s.setFailure(h, f)
	s.journalFailure(h, fx)
	switch c := s.slots.copies(h); {
	case s.handedOver(h): // also back to the sender, which keeps no copy of an at-most-once job
		s.sendFailure(h, s.others(h), true, fx)
	case c != nil && c.handedOverTo(c.node):
		s.sendFailure(h, nodeset.Of(c.node).Without(from), false, fx)
	}
}

// hasCrashedTooOften reports whether a job has reached the MAXCRASHES of its queue.
func (s *protocol) hasCrashedTooOften(h uint32) bool {
	limit := s.queues[s.slots.get(h).queue].rules().crashLimit()
	return limit > 0 && s.crashes(h) >= limit
}
