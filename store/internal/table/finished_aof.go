package table

import (
	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// finishedRecordSize is what LiveBytes counts for a finished job.
func finishedRecordSize(f *finished.Job) int64 { return int64(FinishedSize(&f.Finished)) }

// FinishedSize returns the size of the record that ReceiveFinished writes.
func FinishedSize(m *wire.Finished) int {
	size := record.FinishedFixed + model.HoldersSize(m.Job.Repl) + finished.TextSize(m)
	if m.Job.HeadStart != 0 {
		size += wire.HeadStartSize
	}
	return size
}

// JournalFinished writes the note of a finished job. If the AOF does not have its body, a note without one is left to Rewrite.
func (s *Table) JournalFinished(f *finished.Job, withBody bool, fx *model.Effects) {
	lacksBody := !withBody && !s.InAOF(f.RecordedIn)
	if s.segment == 0 || lacksBody {
		return
	}
	m, attributes := f.Finished, *f.Attributes
	if withBody {
		s.MoveRecord(&f.RecordedIn, s.segment, finishedRecordSize(f))
	}
	m.Attributes, attributes.DiedAt = &attributes, s.AOFTime(attributes.DiedAt)
	m.Job.Created, m.End.At, m.End.Left = max(0, m.Job.Created-s.shift*1e6), s.AOFTime(m.End.At), s.AOFTime(f.Until)
	fx.Journal.Buf = record.AppendFinished(fx.Journal.Buf, &m, withBody, s.Sender())
	fx.Journal.End()
	fx.Journal.Awaited = true
}

func (s *Table) journalDroppedFinished(f *finished.Job, fx *model.Effects) {
	if s.segment != 0 && s.InAOF(f.RecordedIn) {
		fx.Journal.Buf = record.AppendDroppedFinished(fx.Journal.Buf, &f.ID)
		fx.Journal.End()
	}
}

// SettleFinished converts the times of the finished jobs to this node's clock, and forgets those whose time is over.
func (s *Table) SettleFinished(now int64) {
	for _, f := range s.finished.Places() {
		if f != nil && s.shift != 0 {
			f.Job.Created, f.Attributes.DiedAt = max(0, f.Job.Created+s.shift*1e6), s.NodeTime(f.Attributes.DiedAt)
			s.finished.SetEnd(f, &wire.End{Fate: f.End.Fate, At: s.NodeTime(f.End.At), Result: f.End.Result, Worker: f.End.Worker}, s.NodeTime(f.Until))
		}
		if f != nil && f.Until <= now {
			s.forgetFinished(f)
		}
	}
}
