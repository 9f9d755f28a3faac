package protocol

import (
	"bytes"

	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// SETACK and ENDED carry the end of a job, with its result. So each holder has that as surely as the acknowledgement, and
// the body is not sent again. The holders of a finished job are replaced in the rounds that pass on kept keys (FINISHED):
// when a node stops without an AOF, has started empty, or is lost. The same rounds add holders when the default grows.

// ending is the end that a command or message brings for its job. It is set only during that change.
type ending struct {
	id  jobid.ID
	end *wire.End // nil: there is none
}

// beginEnding notes the end that a change brings, which may be nil. The caller must call stopEnding.
func (s *Shard) beginEnding(id *jobid.ID, end *wire.End) { s.ending = ending{*id, end} }

func (s *Shard) stopEnding() { s.ending.end = nil }

// endOf returns the end of a job for a message, or nil. The result of a job without KEEP is known only while it ends.
func (s *Shard) endOf(now unit.Millis, id *jobid.ID) *wire.End {
	if f := s.Table.Finished().Find(id); f != nil {
		return f.EndAt(now)
	}
	if s.remembersFailure(id) {
		return &wire.End{Fate: wire.Failed, At: now, Result: s.Table.Reason(s.Table.Handle(id))}
	}
	return s.broughtEnd(id)
}

// bringsFailure reports whether the change acknowledges a job as a failure.
func (s *Shard) bringsFailure(id *jobid.ID) bool {
	end := s.broughtEnd(id)
	return end != nil && end.Fate == wire.Failed
}

// rememberFailure lets an acknowledged job keep the reason that the change brings, so that neither WAITJOB nor a holder that returns
// takes it for done. No other acknowledged job has attributes.
func (s *Shard) rememberFailure(h jobid.Handle, fx *model.Effects) {
	s.Table.SetReason(h, s.ending.end.Result)
	s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
}

// remembersFailure reports whether rememberFailure was called for a job.
func (s *Shard) remembersFailure(id *jobid.ID) bool {
	return s.Table.HasAttributes() && s.Table.Is(id, jobstate.Acked) && s.Table.Attributes(s.Table.Handle(id)) != nil
}

func (s *Shard) broughtEnd(id *jobid.ID) *wire.End {
	if s.ending.end != nil && s.ending.id == *id {
		return s.ending.end
	}
	return nil
}

// finishAs keeps the outcome of a job with KEEP: the end that the change brings, or else one that is now.
func (s *Shard) finishAs(now unit.Millis, h jobid.Handle, fate wire.Fate, fx *model.Effects) {
	if fx.Exchange != 0 {
		s.noteExchanged(now, h, fx)
	}
	if s.Table.KeepOf(h) == 0 {
		return
	}
	end := s.broughtEnd(s.Table.Slot(h).ID())
	if end == nil {
		end = &wire.End{Fate: fate, At: now}
	}
	s.Table.Finish(now, h, end, fx)
}

// resendPriority tells holders that may have been away of a finished job's PROMOTE, before they keep the job with the priority that they know.
func (s *Shard) resendPriority(h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	f := s.Table.Finished().Find(s.Table.Slot(h).ID())
	if f == nil || f.Attributes.PriorityChanges == 0 {
		return
	}
	changed := wire.Attributes{Priority: f.Attributes.Priority, PriorityChanges: f.Attributes.PriorityChanges}
	s.sendAfterAOF(to, &wire.Update{ID: f.ID, Attributes: &changed, Holders: s.Table.Holders(h)}, fx)
}

// Result returns a copy of the result of a finished job, or nil.
func (s *Shard) Result(id *jobid.ID) []byte { return bytes.Clone(s.resultOf(id)) }

// resultOf returns the result of a job that has ended, or nil.
func (s *Shard) resultOf(id *jobid.ID) []byte {
	if end := s.endOf(0, id); end != nil && end.Fate != wire.Failed {
		return end.Result
	}
	return nil
}

// keptResultSize returns the bytes of the result of a finished job, or 0 if the job is not kept.
func (s *Shard) keptResultSize(id *jobid.ID) int {
	if f := s.Table.Finished().Find(id); f != nil {
		return len(f.End.Result)
	}
	return 0
}

// sendFinished goes on with a round for up to n finished jobs, and reports whether the shard has no more.
func (s *Shard) sendFinished(now unit.Millis, r *KeyRound, n int, fx *model.Effects) (done bool) {
	for all := s.Table.Finished().Places(); r.finishedPos < len(all); r.finishedPos++ {
		n--
		if n < 0 || len(fx.Outbox.Buf) >= bulkBytes {
			return false
		}
		f := all[r.finishedPos]
		unsent := f != nil && (r.Attempt == 0 || f.Attempt != r.Attempt)
		if unsent {
			s.spreadFinished(now, f, r, fx)
		}
	}
	return true
}

// spreadFinished replaces the holders of a finished job that are gone for good, and sends it to those that may need it. All
// holders choose the same nodes.
func (s *Shard) spreadFinished(now unit.Millis, f *finished.Job, r *KeyRound, fx *model.Effects) {
	s.Table.RaiseResultCopies(f)
	takers := r.Nodes.Minus(s.Table.View().Full) // a full node would drop the job at once
	holders := f.Holders.And(s.Table.View().Known.Minus(s.Table.View().Lost).With(nodeset.Self))
	if r.Attempt > 0 {
		takers = r.Nodes
		holders = f.Holders.And(r.Nodes)
		f.Attempt = r.Attempt
	}
	for spare := takers.Minus(holders); holders.Len() < int(f.Job.Repl) && !spare.Empty(); {
		next := s.chooseByID(&f.ID, spare)
		holders = holders.With(next)
		spare = spare.Without(next)
	}
	to := holders.And(r.Nodes)
	switch {
	case r.Attempt > 0:
	case holders.In(f.Holders):
		to = to.And(r.Empty)
	default:
		s.Table.SetResultHolders(f, holders)
		if !r.Unlogged {
			s.Table.JournalFinished(f, table.WithoutBody, fx)
		}
	}
	if !to.Without(nodeset.Self).Empty() {
		m := f.Finished
		m.Holders = holders
		m.End = *f.EndAt(now)
		s.send(to, &m, fx)
		r.Sent++
	}
}

// recallFinished tells the other holders that a finished job has no time left. That arrives after any copy that a round has sent.
func (s *Shard) recallFinished(f *finished.Job, fx *model.Effects) {
	m := wire.Finished{ID: f.ID, Job: f.Job, Attributes: &wire.Attributes{Keep: f.Attributes.Keep}, End: wire.End{Fate: f.End.Fate, At: f.End.At}}
	m.Job.Body = nil
	s.send(f.Holders.Without(nodeset.Self), &m, fx)
}

// ReceiveFinished keeps a finished job for another node, or drops one that has no time left.
//
// Invariant: a job that was purged does not come back.
func (s *Shard) ReceiveFinished(now unit.Millis, m *wire.Finished, fx *model.Effects) {
	if m.End.Left == 0 {
		s.Table.DeleteFinished(&m.ID, fx)
		return
	}
	if s.purgedKey(m.Job.Queue, m.Added().Millis()) {
		return
	}
	m.Holders = m.Holders.With(nodeset.Self)
	if !s.Table.MergeEnd(now, &m.ID, &m.End, fx) {
		s.Table.JournalFinished(s.Table.AddFinished(m, finished.KeptUntil(now, &m.End, 0)), table.WithBody, fx)
	} else if f := s.Table.Finished().Find(&m.ID); !f.Holders.In(m.Holders) || !m.Holders.In(f.Holders) {
		s.Table.SetResultHolders(f, m.Holders)
		s.Table.JournalFinished(f, table.WithoutBody, fx)
	}
}

// ErasureOf returns what another node needs to drop the result and key of a job that has ended. remains is false if this node has neither.
func (s *Shard) ErasureOf(id *jobid.ID) (e wire.Erasure, remains bool) {
	if f := s.Table.Finished().Find(id); f != nil {
		return wire.Erasure{ID: *id, Cutoff: wire.CutoffAfter(f.Job.ImportedAt())}, true
	}
	return wire.Erasure{ID: *id, Cutoff: wire.BeforeImports}, !s.Table.Lives(id) && s.Table.Keys().Of(*id) != nil
}

// Erase drops the result and key of a job, unless an import has added it again. It returns false if the job still lives here, because
// its end will leave them.
func (s *Shard) Erase(e *wire.Erasure, fx *model.Effects) (done bool) {
	if s.Table.Lives(&e.ID) {
		return e.Cutoff.Spares(s.Table.ImportedAt(s.Table.Handle(&e.ID)))
	}
	if f := s.Table.Finished().Find(&e.ID); f == nil || !e.Cutoff.Spares(f.Job.ImportedAt()) {
		s.Table.DeleteFinished(&e.ID, fx)
		s.Table.FreeKey(&e.ID, fx)
	}
	return true
}
