package store

import (
	"bytes"

	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// SETACK and ENDED carry the end of a job, with its result. So each holder has that as surely as the acknowledgement, and
// the body is not sent again. The holders of a finished job are replaced in the rounds that pass on kept keys (FINISHED):
// when a node stops without an AOF, has started empty, or is lost.

// ending is the end that a command or message brings for its job. It is set only during that change.
type ending struct {
	id  jobid.ID
	end *wire.End // nil: there is none
}

// beginEnding notes the end that a change brings, which may be nil. The caller must call stopEnding.
func (s *protocol) beginEnding(id *jobid.ID, end *wire.End) { s.ending = ending{*id, end} }

func (s *protocol) stopEnding() { s.ending.end = nil }

// endOf returns the end of a job for a message, or nil. The result of a job without KEEP is known only while it ends.
func (s *protocol) endOf(now int64, id *jobid.ID) *wire.End {
	if f := s.finished.Find(id); f != nil {
		return f.EndAt(now)
	}
	if a := s.rememberedFailure(id); a != nil {
		return &wire.End{Fate: wire.Failed, At: now, Result: a.view(&s.arena).Reason}
	}
	return s.broughtEnd(id)
}

// bringsFailure reports whether the change acknowledges a job as a failure.
func (s *protocol) bringsFailure(id *jobid.ID) bool {
	end := s.broughtEnd(id)
	return end != nil && end.Fate == wire.Failed
}

// rememberFailure lets an acknowledged job keep the reason that the change brings, so that neither WAITJOB nor a holder that returns
// takes it for done. No other acknowledged job has attributes.
func (s *protocol) rememberFailure(h uint32, fx *Effects) {
	s.setReason(h, s.addAttributes(h), s.ending.end.Result)
	s.journalStateAndAttributes(h, true, fx)
}

// rememberedFailure returns the attributes that rememberFailure has given to a job, or nil.
func (s *protocol) rememberedFailure(id *jobid.ID) *attributes {
	if s.slots.attributed == 0 || !s.is(id, stateAcked) {
		return nil
	}
	return s.slots.attributes(s.index.Find(id))
}

func (s *protocol) broughtEnd(id *jobid.ID) *wire.End {
	if s.ending.end != nil && s.ending.id == *id {
		return s.ending.end
	}
	return nil
}

// finishAs is finish with the end that the change brings, or else one that is now.
func (s *protocol) finishAs(now int64, h uint32, fate wire.Fate, fx *Effects) {
	if s.keepOf(h) == 0 {
		return
	}
	end := s.broughtEnd(&s.slots.get(h).id)
	if end == nil {
		end = &wire.End{Fate: fate, At: now}
	}
	s.finish(now, h, end, fx)
}

// Result returns a copy of the result of a finished job, or nil.
func (s *protocol) Result(id *jobid.ID) []byte { return bytes.Clone(s.resultOf(id)) }

// resultOf returns the result of a job that has ended, or nil.
func (s *protocol) resultOf(id *jobid.ID) []byte {
	if end := s.endOf(0, id); end != nil && end.Fate != wire.Failed {
		return end.Result
	}
	return nil
}

// sendFinished goes on with a round for up to n finished jobs, and reports whether the shard has no more.
func (s *protocol) sendFinished(now int64, r *KeyRound, n int, fx *Effects) (done bool) {
	for all := s.finished.Places(); r.finishedPos < len(all); r.finishedPos++ {
		if n--; n < 0 || len(fx.Outbox.Buf) >= bulkBytes {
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
func (s *protocol) spreadFinished(now int64, f *finished.Job, r *KeyRound, fx *Effects) {
	holders := f.Holders.And(s.view.Known.Minus(s.view.Lost).With(nodeset.Self))
	if r.Attempt > 0 {
		holders, f.Attempt = f.Holders.And(r.Nodes), r.Attempt
	}
	for spare := r.Nodes.Minus(holders); holders.Len() < int(f.Job.Repl) && !spare.Empty(); {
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
		s.journalFinished(f, false, fx)
	}
	if !to.Without(nodeset.Self).Empty() {
		m := f.Finished
		m.Holders, m.End = holders, *f.EndAt(now)
		s.send(to, &m, fx)
		r.Sent++
	}
}

// recallFinished tells the other holders that a finished job has no time left. That arrives after any copy that a round has sent.
func (s *protocol) recallFinished(f *finished.Job, fx *Effects) {
	m := wire.Finished{ID: f.ID, Job: f.Job, Attributes: &wire.Attributes{Keep: f.Attributes.Keep}, End: wire.End{Fate: f.End.Fate, At: f.End.At}}
	m.Job.Body = nil
	s.send(f.Holders.Without(nodeset.Self), &m, fx)
}

// ReceiveFinished keeps a finished job for another node, or drops one that has no time left.
//
// Invariant: a job that was purged does not come back.
func (s *protocol) ReceiveFinished(now int64, m *wire.Finished, fx *Effects) {
	if m.End.Left == 0 {
		s.deleteFinished(&m.ID, fx)
		return
	}
	if s.purgedKey(m.Job.Queue, m.Job.Created/1e6) {
		return
	}
	if m.Holders = m.Holders.With(nodeset.Self); !s.mergeEnd(now, &m.ID, &m.End, fx) {
		s.journalFinished(s.addFinished(m, finished.KeptUntil(now, &m.End, 0)), true, fx)
	} else if f := s.finished.Find(&m.ID); !f.Holders.In(m.Holders) || !m.Holders.In(f.Holders) {
		f.Holders = m.Holders
		s.journalFinished(f, false, fx)
	}
}

// finish is called before a job ends. If it has KEEP, it is kept as a finished one.
func (s *protocol) finish(now int64, h uint32, end *wire.End, fx *Effects) {
	keep := s.keepOf(h)
	if keep == 0 || s.isExternal(h) {
		return
	}
	j := s.jobView(h)
	notOurs := j.State == WaitRepl || s.handedOver(h) // it was never added, or is at another node
	if !end.Fate.ByConsumer() && notOurs {
		return
	}
	if s.mergeEnd(now, &j.ID, end, fx) {
		return
	}
	j.Attributes.DropAnnex()
	m := wire.Finished{
		ID: j.ID, Job: wire.Job{Queue: j.Queue, Body: j.Body, Created: j.Created, Delay: j.Delay, Retry: j.Retry, Repl: j.Repl},
		Counts: s.slots.get(h).counts(), Attributes: j.Attributes, Holders: j.Holders, End: *end,
	}
	m.Attributes.BackingOff, m.Attributes.WaitsElsewhere, m.Attributes.RestsGroup = false, false, false
	if o := s.keys.Of(j.ID); o != nil {
		m.Key = o.Text
	}
	f := s.addFinished(&m, finished.KeptUntil(now, end, keep))
	if segment := s.slots.recordedIn(h); s.inAOF(segment) {
		s.moveRecord(&f.RecordedIn, segment, finishedRecordSize(f))
		s.journalFinished(f, false, fx)
	}
}
