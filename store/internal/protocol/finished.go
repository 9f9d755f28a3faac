package protocol

import (
	"bytes"

	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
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
func (s *Shard) endOf(now int64, id *jobid.ID) *wire.End {
	if f := s.Finished().Find(id); f != nil {
		return f.EndAt(now)
	}
	if a := s.rememberedFailure(id); a != nil {
		return &wire.End{Fate: wire.Failed, At: now, Result: s.ViewOf(a).Reason}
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
func (s *Shard) rememberFailure(h uint32, fx *model.Effects) {
	s.SetReason(h, s.AddAttributes(h), s.ending.end.Result)
	s.JournalStateAndAttributes(h, true, fx)
}

// rememberedFailure returns the attributes that rememberFailure has given to a job, or nil.
func (s *Shard) rememberedFailure(id *jobid.ID) *table.Attributes {
	if !s.HasAttributes() || !s.Is(id, table.StateAcked) {
		return nil
	}
	return s.Attributes(s.Handle(id))
}

func (s *Shard) broughtEnd(id *jobid.ID) *wire.End {
	if s.ending.end != nil && s.ending.id == *id {
		return s.ending.end
	}
	return nil
}

// finishAs keeps the outcome of a job with KEEP: the end that the change brings, or else one that is now.
func (s *Shard) finishAs(now int64, h uint32, fate wire.Fate, fx *model.Effects) {
	if fx.Exchange != 0 {
		s.noteExchanged(now, h, fx)
	}
	if s.KeepOf(h) == 0 {
		return
	}
	end := s.broughtEnd(s.Slot(h).ID())
	if end == nil {
		end = &wire.End{Fate: fate, At: now}
	}
	s.Finish(now, h, end, fx)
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

// sendFinished goes on with a round for up to n finished jobs, and reports whether the shard has no more.
func (s *Shard) sendFinished(now int64, r *KeyRound, n int, fx *model.Effects) (done bool) {
	for all := s.Finished().Places(); r.finishedPos < len(all); r.finishedPos++ {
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
func (s *Shard) spreadFinished(now int64, f *finished.Job, r *KeyRound, fx *model.Effects) {
	s.RaiseResultCopies(f)
	takers := r.Nodes.Minus(s.View().Full) // a full node would drop the job at once
	holders := f.Holders.And(s.View().Known.Minus(s.View().Lost).With(nodeset.Self))
	if r.Attempt > 0 {
		takers = r.Nodes
		holders = f.Holders.And(r.Nodes)
		f.Attempt = r.Attempt
	}
	for spare := takers.Minus(holders); holders.Len() < int(f.Job.Repl) && !spare.Empty(); {
		next := s.chooseByID(&f.ID, spare)
		holders, spare = holders.With(next), spare.Without(next)
	}
	to := holders.And(r.Nodes)
	switch {
	case r.Attempt > 0:
	case holders.In(f.Holders):
		to = to.And(r.Empty)
	default:
		f.Holders = holders
		if !r.Unlogged {
			s.JournalFinished(f, false, fx)
		}
	}
	if !to.Without(nodeset.Self).Empty() {
		m := f.Finished
		m.Holders, m.End = holders, *f.EndAt(now)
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
func (s *Shard) ReceiveFinished(now int64, m *wire.Finished, fx *model.Effects) {
	if m.End.Left == 0 {
		s.DeleteFinished(&m.ID, fx)
		return
	}
	if s.purgedKey(m.Job.Queue, m.Added()/1e6) {
		return
	}
	m.Holders = m.Holders.With(nodeset.Self)
	if !s.MergeEnd(now, &m.ID, &m.End, fx) {
		s.JournalFinished(s.AddFinished(m, finished.KeptUntil(now, &m.End, 0)), true, fx)
	} else if f := s.Finished().Find(&m.ID); !f.Holders.In(m.Holders) || !m.Holders.In(f.Holders) {
		f.Holders = m.Holders
		s.JournalFinished(f, false, fx)
	}
}
