package protocol

import (
	"fmt"

	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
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
func (s *Shard) noteFailure(now int64, h uint32, b Blame, fx *model.Effects) {
	if len(b.Reason) == 0 {
		return
	}
	s.SetReason(h, s.AddAttributes(h), b.Reason)
	f := wire.Failure{Worker: b.Worker, Crashes: s.Crashes(h)}
	if len(b.Reason) > wire.MaxReason && s.Pressure() == table.MemoryEnough {
		f.Trace = wire.CutText(b.Reason, wire.MaxTrace)
	}
	s.spreadFailure(now, h, f, fx)
}

// crash gives a job back because the connection that held it has ended. That uses up no try, so a job that kills its workers would go
// from one to the next for ever. Instead it backs off, and dies after MAXCRASHES.
func (s *Shard) crash(now int64, h uint32, worker string, fx *model.Effects) bool {
	j := s.Slot(h)
	if !j.Returns() || j.State() == table.StateBackingOff {
		return false
	}
	s.CountJobEvent(j, queues.EventFailed)
	f := wire.Failure{Worker: worker, Crashed: true, Crashes: table.Saturate(s.Crashes(h))}
	s.spreadFailure(now, h, f, fx)
	a := s.Attributes(h)
	switch {
	case s.hasCrashedTooOften(h) && a.Generation() < lastGeneration:
		s.SetReason(h, a, fmt.Appendf(nil, "lost its worker %d times", f.Crashes))
		s.die(now, h, fx)
	case f.Crashes > crashesAtOnce && s.HistoryOf(h).Consumer == 0: // consumers with a name see the deliveries, and decide for themselves
		s.postpone(now, h, min(crashDelayMax, int64(1)<<min(f.Crashes-crashesAtOnce-1, 16))*1000, false, fx)
	default:
		s.enqueue(now, h, j, byFreeNack, fx)
	}
	return true
}

// spreadFailure makes a failure that happens now the last one of a job, here and at the other holders.
func (s *Shard) spreadFailure(now int64, h uint32, f wire.Failure, fx *model.Effects) {
	f.At, f.Kicks = s.ToClusterTime(now), s.Generation(h)/2
	if earlier := s.Failure(h); earlier != nil {
		f.At = min(max(f.At, earlier.At+1), model.MaxTime-1)
	}
	s.SetFailure(h, f)
	s.JournalFailure(h, fx)
	s.sendFailure(h, s.Others(h), false, fx)
}

// sendFailure sends the last failure of a job, if it has one. With afterAOF, it does not overtake a message that waits for the AOF.
func (s *Shard) sendFailure(h uint32, to nodeset.Set, afterAOF bool, fx *model.Effects) {
	if f := s.Failure(h); f != nil {
		s.post(to, &wire.LastFailure{ID: *s.Slot(h).ID(), Failure: *f}, afterAOF, fx)
	}
}

// provisionalFailure returns what a copy says about the crashes of its job, or nil. A waiting consumer gets the job before the FAILURE
// behind the copy arrives. The result is a millisecond older than that, which therefore replaces it.
func (s *Shard) provisionalFailure(h uint32) *wire.Failure {
	f := s.Failure(h)
	if f == nil || s.Crashes(h) == 0 {
		return nil
	}
	return &wire.Failure{At: max(0, f.At-1), Kicks: f.Kicks, Crashed: f.Crashed, Crashes: f.Crashes}
}

// onLastFailure keeps the failure that another holder reports. It comes just after a handover, so the job may have moved on without it.
//
// Invariant: it changes neither the state nor the owner of a job, and never replaces a later failure.
func (s *Shard) onLastFailure(from uint16, m *wire.LastFailure, fx *model.Effects) {
	if !s.Lives(&m.ID) {
		return
	}
	h, f := s.Handle(&m.ID), m.Failure
	if known := s.Failure(h); known != nil && known.At >= f.At {
		return
	}
	if s.Pressure() != table.MemoryEnough {
		f.Trace = nil
	}
	s.SetFailure(h, f)
	s.JournalFailure(h, fx)
	switch c := s.Copies(h); {
	case s.HandedOver(h): // also back to the sender, which keeps no copy of an at-most-once job
		s.sendFailure(h, s.Others(h), true, fx)
	case c != nil && c.HandedOverTo(c.Node()):
		s.sendFailure(h, nodeset.Of(c.Node()).Without(from), false, fx)
	}
}

// hasCrashedTooOften reports whether a job has reached the MAXCRASHES of its queue.
func (s *Shard) hasCrashedTooOften(h uint32) bool {
	limit := s.JobQueue(s.Slot(h)).Rules().CrashLimit()
	return limit > 0 && s.Crashes(h) >= limit
}
