package protocol

import (
	"fmt"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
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

// noteFailure keeps the reason of a failure, if it has one. The table may lack the room for its texts.
func (s *Shard) noteFailure(now unit.Millis, h jobid.Handle, b Blame, fx *model.Effects) {
	if len(b.Reason) == 0 {
		return
	}
	f := wire.Failure{Worker: b.Worker, Crashes: s.Table.Crashes(h), Lost: s.Table.SetReason(h, b.Reason)}
	switch {
	case len(b.Reason) <= wire.MaxReason:
	case f.Lost != 0:
		f.Lost |= wire.LostTrace
	default:
		f.Trace = wire.CutText(b.Reason, wire.MaxTrace)
	}
	s.spreadFailure(now, h, f, fx)
}

// crash gives a job back because the connection that held it has ended. That uses up no try, so a job that kills its workers would go
// from one to the next for ever. Instead it backs off, and dies after MAXCRASHES.
func (s *Shard) crash(now unit.Millis, h jobid.Handle, worker string, fx *model.Effects) bool {
	j := s.Table.Slot(h)
	if !j.Returns() || j.State() == jobstate.BackingOff {
		return false
	}
	s.Queues.CountJobEvent(j, model.EventFailed)
	if s.deleteIfDisplaced(now, h, fx) {
		return true
	}
	f := wire.Failure{Worker: worker, Crashed: true, Crashes: table.Saturate(s.Table.Crashes(h))}
	s.spreadFailure(now, h, f, fx)
	a := s.Table.Attributes(h)
	switch {
	case s.hasCrashedTooOften(h) && a.Generation() < lastGeneration:
		s.Table.SetReason(h, fmt.Appendf(nil, "lost its worker %d times", f.Crashes))
		s.die(now, h, fx)
	case f.Crashes > crashesAtOnce && s.Table.HistoryOf(h).Consumer == 0: // consumers with a name see the deliveries, and decide for themselves
		s.postpone(now, h, unit.Millis(min(crashDelayMax, int64(1)<<min(f.Crashes-crashesAtOnce-1, 16))*1000), groupGoesOn, fx)
	default:
		s.enqueue(now, h, j, ownership.ByFreeNack, fx)
	}
	return true
}

// spreadFailure makes a failure that happens now the last one of a job, here and at the other holders.
func (s *Shard) spreadFailure(now unit.Millis, h jobid.Handle, f wire.Failure, fx *model.Effects) {
	f.At = s.Table.ToClusterTime(now)
	f.Kicks = s.Table.Generation(h) / 2
	if earlier := s.Table.Failure(h); earlier != nil {
		f.At = min(max(f.At, earlier.At+1), model.MaxTime-1)
	}
	s.Table.SetFailure(h, f)
	s.Table.JournalFailure(h, fx)
	s.sendFailure(h, s.Table.Others(h), atOnce, fx)
	s.noteMissedFailure(h, f.At)
}

// sendFailure sends the last failure of a job, if it has one. With afterAOF, it does not overtake a message that waits for the AOF.
func (s *Shard) sendFailure(h jobid.Handle, to nodeset.Set, afterAOF bool, fx *model.Effects) {
	if f := s.Table.Failure(h); f != nil {
		s.post(to, &wire.LastFailure{ID: *s.Table.Slot(h).ID(), Failure: *f}, afterAOF, fx)
	}
}

// provisionalFailure returns what a copy says about the crashes of its job, or nil. A waiting consumer gets the job before the FAILURE
// behind the copy arrives. The result is a millisecond older than that, which therefore replaces it.
func (s *Shard) provisionalFailure(h jobid.Handle) *wire.Failure {
	f := s.Table.Failure(h)
	if f == nil || s.Table.Crashes(h) == 0 {
		return nil
	}
	return &wire.Failure{At: max(0, f.At-1), Kicks: f.Kicks, Crashed: f.Crashed, Crashes: f.Crashes}
}

// onLastFailure keeps the failure that another holder reports. It comes just after a handover, so the job may have moved on without it.
//
// Invariant: it changes neither the state nor the owner of a job, and never replaces a later failure.
func (s *Shard) onLastFailure(from nodeset.Node, m *wire.LastFailure, fx *model.Effects) {
	if !s.Table.Lives(&m.ID) {
		return
	}
	h := s.Table.Handle(&m.ID)
	f := m.Failure
	if known := s.Table.Failure(h); known != nil && known.At >= f.At {
		return
	}
	if f.Lost&wire.LostError != 0 && !s.Table.HasExpired(h) && len(s.Table.Reason(h)) > 0 { // that reason is of an earlier failure
		s.Table.SetReason(h, nil)
		s.Table.JournalStateAndAttributes(h, table.NotAwaited, fx)
	}
	s.Table.SetFailure(h, f)
	s.Table.JournalFailure(h, fx)
	s.noteMissedFailure(h, f.At)
	switch c := s.Table.Copies(h); {
	case s.Table.HandedOver(h): // also back to the sender, which keeps no copy of an at-most-once job
		s.sendFailure(h, s.Table.Others(h), onceLogged, fx)
	case c != nil && c.HandedOverTo(c.Owner()):
		s.sendFailure(h, nodeset.Of(c.Owner()).Without(from), atOnce, fx)
	}
}

// hasCrashedTooOften reports whether a job has reached the MAXCRASHES of its queue.
func (s *Shard) hasCrashedTooOften(h jobid.Handle) bool {
	limit := s.Queues.JobQueue(s.Table.Slot(h)).Rules().CrashLimit()
	return limit > 0 && s.Table.Crashes(h) >= limit
}
