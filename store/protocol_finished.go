package store

import (
	"bytes"

	"github.com/disqo/disqo/store/wire"
)

// SETACK and ENDED carry the end of a job, with its result. So each holder has that as surely as the acknowledgement, and
// the body is not sent again. The holders of a finished job are replaced in the rounds that pass on kept keys (FINISHED):
// when a node stops without a log, has started empty, or is lost.

// ending is the end that a command or message brings for its job. It is set only during that change.
type ending struct {
	id  ID
	end *End // nil: there is none
}

// beginEnding notes the end that a change brings, which may be nil. The caller must call stopEnding.
func (s *protocol) beginEnding(id *ID, end *End) { s.ending = ending{*id, end} }

func (s *protocol) stopEnding() { s.ending.end = nil }

// endOf returns the end of a job for a message, or nil. The result of a job without KEEP is known only while it ends.
func (s *protocol) endOf(now int64, id *ID) *End {
	if f := s.finished.find(id); f != nil {
		return f.end(now)
	}
	return s.broughtEnd(id)
}

func (s *protocol) broughtEnd(id *ID) *End {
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
		end = &End{Fate: fate, At: now}
	}
	s.finish(now, h, end, fx)
}

// Result returns a copy of the result of a finished job, or nil.
func (s *Shard) Result(id *ID) []byte { return bytes.Clone(s.resultOf(id)) }

// resultOf returns the result of a job that has ended, or nil.
func (s *protocol) resultOf(id *ID) []byte {
	if end := s.endOf(0, id); end != nil {
		return end.Result
	}
	return nil
}

// sendFinished goes on with a round for up to n finished jobs, and reports whether the shard has no more.
func (s *protocol) sendFinished(now int64, r *KeyRound, n int, fx *Effects) (done bool) {
	for all := s.finished.places(); r.finishedPos < len(all); r.finishedPos++ {
		if n--; n < 0 || len(fx.Outbox.Buf) >= bulkBytes {
			return false
		}
		if f := all[r.finishedPos]; f != nil && (r.Attempt == 0 || f.attempt != r.Attempt) {
			s.spreadFinished(now, f, r, fx)
		}
	}
	return true
}

// spreadFinished replaces the holders of a finished job that are gone for good, and sends it to those that may need it. All
// holders choose the same nodes.
func (s *protocol) spreadFinished(now int64, f *finishedJob, r *KeyRound, fx *Effects) {
	holders := f.Holders.And(s.view.Known.Minus(s.view.Lost).With(Self))
	if r.Attempt > 0 {
		holders, f.attempt = f.Holders.And(r.Nodes), r.Attempt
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
		s.logFinished(f, false, fx)
	}
	if !to.Without(Self).Empty() {
		m := f.Finished
		m.Holders, m.End = holders, *f.end(now)
		s.send(to, &m, fx)
		r.Sent++
	}
}

// recallFinished tells the other holders that a finished job has no time left. That arrives after any copy that a round has sent.
func (s *protocol) recallFinished(f *finishedJob, fx *Effects) {
	m := wire.Finished{ID: f.ID, Job: f.Job, Attributes: &Attributes{Keep: f.attributes.Keep}, End: End{Fate: f.End.Fate, At: f.End.At}}
	m.Job.Body = nil
	s.send(f.Holders.Without(Self), &m, fx)
}

// ReceiveFinished keeps a finished job for another node, or drops one that has no time left.
//
// Invariant: a job that was purged does not come back.
func (s *Shard) ReceiveFinished(now int64, m *wire.Finished, fx *Effects) {
	if m.End.Left == 0 {
		s.deleteFinished(&m.ID, fx)
		return
	}
	if s.purgedKey(m.Job.Queue, m.Job.Created/1e6) {
		return
	}
	if m.Holders = m.Holders.With(Self); !s.mergeEnd(now, &m.ID, &m.End, fx) {
		s.logFinished(s.addFinished(m, keptUntil(now, &m.End, 0)), true, fx)
	} else if f := s.finished.find(&m.ID); !f.Holders.In(m.Holders) || !m.Holders.In(f.Holders) {
		f.Holders = m.Holders
		s.logFinished(f, false, fx)
	}
}
