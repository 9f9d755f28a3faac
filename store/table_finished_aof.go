package store

import (
	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// finishedRecordSize is what liveBytes counts for a finished job.
func finishedRecordSize(f *finished.Job) int64 { return int64(FinishedSize(&f.Finished)) }

// FinishedSize returns the size of the record that ReceiveFinished writes.
func FinishedSize(m *wire.Finished) int {
	return record.FinishedFixed + holdersSize(m.Job.Repl) + finished.TextSize(m)
}

// journalFinished writes the note of a finished job. If the AOF does not have its body, a note without one is left to Rewrite.
func (s *jobTable) journalFinished(f *finished.Job, withBody bool, fx *Effects) {
	lacksBody := !withBody && !s.inAOF(f.RecordedIn)
	if s.segment == 0 || lacksBody {
		return
	}
	m, attributes := f.Finished, *f.Attributes
	if withBody {
		s.moveRecord(&f.RecordedIn, s.segment, finishedRecordSize(f))
	}
	m.Attributes, attributes.DiedAt = &attributes, s.aofTime(attributes.DiedAt)
	m.Job.Created, m.End.At, m.End.Left = max(0, m.Job.Created-s.shift*1e6), s.aofTime(m.End.At), s.aofTime(f.Until)
	fx.Journal.Buf = record.AppendFinished(fx.Journal.Buf, &m, withBody, sender{s})
	fx.Journal.end()
	fx.Journal.Awaited = true
}

func (s *jobTable) journalDroppedFinished(f *finished.Job, fx *Effects) {
	if s.segment != 0 && s.inAOF(f.RecordedIn) {
		fx.Journal.Buf = record.AppendDroppedFinished(fx.Journal.Buf, &f.ID)
		fx.Journal.end()
	}
}

// settleFinished converts the times of the finished jobs to this node's clock, and forgets those whose time is over.
func (s *jobTable) settleFinished(now int64) {
	for _, f := range s.finished.Places() {
		if f != nil && s.shift != 0 {
			f.Job.Created, f.Attributes.DiedAt = max(0, f.Job.Created+s.shift*1e6), s.nodeTime(f.Attributes.DiedAt)
			s.finished.SetEnd(f, &wire.End{Fate: f.End.Fate, At: s.nodeTime(f.End.At), Result: f.End.Result, Worker: f.End.Worker}, s.nodeTime(f.Until))
		}
		if f != nil && f.Until <= now {
			s.forgetFinished(f)
		}
	}
}
