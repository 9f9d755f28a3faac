package table

import (
	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job with KEEP leaves the table of jobs like any other, and each holder makes a finished job of its copy. This file keeps
// package finished in step with the memory account and the AOF.

// AddFinished keeps a copy of a finished job that the shard does not have yet. It writes no record.
func (s *Table) AddFinished(m *wire.Finished, until unit.Millis) *finished.Job {
	if s.finished == nil {
		s.finished = finished.NewTable()
	}
	f := s.finished.Add(m, until)
	s.countFinished(f, 1)
	return f
}

// countFinished adds the memory and the record of a finished job to the accounts. With the sign -1, it takes them off.
func (s *Table) countFinished(f *finished.Job, sign int64) {
	s.chargeFinished(f.Job.Queue, sign*f.Cost())
	if holders := max(1, min(f.Holders.Len(), int(f.Job.Repl))); holders <= model.ScarceCopies {
		s.byQueue.scarceResults[holders-1].add(f.Job.Queue, sign*f.Cost())
	}
	if s.InAOF(f.RecordedIn) {
		s.liveBytes.add(f.RecordedIn, sign*finishedRecordSize(f))
	}
}

// setEnd gives a finished job another end. It writes no record.
func (s *Table) setEnd(f *finished.Job, end *wire.End, until unit.Millis) {
	s.countFinished(f, -1)
	s.finished.SetEnd(f, end, until)
	s.countFinished(f, 1)
}

// SetResultHolders changes the holders of a finished job. It writes no record.
func (s *Table) SetResultHolders(f *finished.Job, holders nodeset.Set) {
	s.countFinished(f, -1)
	f.Holders = holders
	s.countFinished(f, 1)
}

// forgetFinished removes a finished job without a record.
func (s *Table) forgetFinished(f *finished.Job) {
	s.countFinished(f, -1)
	s.finished.Remove(f)
	if s.finished.Len() == 0 {
		s.finished = nil
	}
}

// dropFinished removes a finished job.
func (s *Table) dropFinished(f *finished.Job, fx *model.Effects) {
	s.journalDroppedFinished(f, fx)
	s.forgetFinished(f)
}

// DeleteFinished removes a finished job for a client, whose answer waits for the AOF. It reports whether there was such a job.
func (s *Table) DeleteFinished(id *jobid.ID, fx *model.Effects) bool {
	f := s.finished.Find(id)
	if f != nil {
		s.dropFinished(f, fx)
		fx.Journal.Awaited = fx.Journal.Awaited || len(fx.Journal.Ends) > 0
	}
	return f != nil
}

// MergeEnd is called when a job may have ended in a second way. It reports whether the shard has it as a finished one.
func (s *Table) MergeEnd(now unit.Millis, id *jobid.ID, end *wire.End, fx *model.Effects) bool {
	f := s.finished.Find(id)
	if f != nil && end.Precedes(&f.End) {
		s.setEnd(f, end, finished.KeptUntil(now, end, f.Attributes.Keep))
		s.JournalFinished(f, WithoutBody, fx)
	}
	return f != nil
}

// FinishedView returns a view of a finished job. Its Expires says when the job is dropped. The next view overwrites it.
func (s *Table) FinishedView(f *finished.Job) *model.Job {
	var failure *wire.Failure
	s.shownAttributes = *f.Attributes
	if f.End.Fate == wire.Failed {
		s.shownAttributes.Reason = wire.CutText(f.End.Result, wire.MaxReason)
		failure = &wire.Failure{At: f.End.At, Worker: f.End.Worker, Trace: f.End.Result}
	}
	s.shown = model.Job{
		ID: f.ID, Queue: f.Job.Queue, Body: f.Job.Body, State: model.Finished, Repl: f.Job.Repl, Nacks: f.Counts.Nacks,
		Redeliveries: f.Counts.Redeliveries, Delay: f.Job.Delay, Retry: f.Job.Retry, Created: f.Job.Created, Expires: f.Until,
		Attributes: &s.shownAttributes, Failure: failure, Key: f.Key, Holders: f.Holders, End: &f.End,
	}
	return &s.shown
}

// FinishedJobs returns how many finished jobs the shard keeps.
func (s *Table) FinishedJobs() int { return s.finished.Len() }

// HasFinishedIn reports whether the shard keeps a finished job of a queue.
func (s *Table) HasFinishedIn(queue []byte) bool { return s.byQueue.finished[string(queue)] != 0 }

// FinishedBytes returns the part of Used that EvictFinished can free.
func (s *Table) FinishedBytes() int64 { return s.usage.Finished }

// OldestEnd returns when the oldest finished job has ended, in milliseconds. It is later than all times if there is none.
func (s *Table) OldestEnd() unit.Millis {
	if s.finished == nil {
		return model.MaxTime
	}
	return s.finished.Oldest().End.At
}

// EvictFinished drops finished jobs that have ended up to a time, the oldest first, until it has freed so many bytes or
// dropped n jobs. It returns how many it has dropped.
func (s *Table) EvictFinished(endedBy unit.Millis, bytes int64, n int, fx *model.Effects) (dropped int) {
	for goal := s.used - bytes; dropped < n && s.used > goal && s.finished != nil && s.OldestEnd() <= endedBy; dropped++ {
		s.dropFinished(s.finished.Oldest(), fx)
	}
	return dropped
}

// ExpireFinished drops up to n finished jobs whose time is over, and reports whether more are due.
func (s *Table) ExpireFinished(now unit.Millis, n int, fx *model.Effects) (more bool) {
	for ; s.finished != nil && s.finished.NextToExpire().Until <= now; n-- {
		if n == 0 {
			return true
		}
		s.dropFinished(s.finished.NextToExpire(), fx)
	}
	return false
}

// Finished returns the finished jobs for reading, or nil if there are none.
func (s *Table) Finished() *finished.Table { return s.finished }

// Finish is called before a job ends. If it has KEEP, it is kept as a finished one.
func (s *Table) Finish(now unit.Millis, h jobid.Handle, end *wire.End, fx *model.Effects) {
	keep := s.KeepOf(h)
	if keep == 0 || s.IsExternal(h) {
		return
	}
	j := s.JobView(h)
	notOurs := j.State == model.WaitRepl || s.HandedOver(h) // it was never added, or is at another node
	if !end.Fate.ByConsumer() && notOurs {
		return
	}
	if s.MergeEnd(now, &j.ID, end, fx) {
		return
	}
	j.Attributes.DropTrailer()
	j.Attributes.Expired = false // its End says how it has ended
	m := wire.Finished{
		ID: j.ID, Job: wire.Job{Queue: j.Queue, Body: j.Body, Created: j.Created, Delay: j.Delay, Retry: j.Retry, Repl: j.Repl},
		Counts: s.Slot(h).Counts(), Attributes: j.Attributes, Holders: s.holdersAtEnd(h), End: *end, FixedRepl: s.hasFixedRepl(h),
	}
	m.Job.HeadStart = s.Added(h) - j.Created
	m.Attributes.BackingOff = false
	m.Attributes.WaitsElsewhere = false
	m.Attributes.RestsGroup = false
	if o := s.keys.Of(j.ID); o != nil {
		m.Key = o.Text
	}
	f := s.AddFinished(&m, finished.KeptUntil(now, end, keep))
	if segment := s.recordedIn(h); s.InAOF(segment) {
		s.MoveRecord(&f.RecordedIn, segment, finishedRecordSize(f))
		s.JournalFinished(f, WithoutBody, fx)
	}
}

// FinishedPositions is the position of the first finished job in a scan. Those of other jobs are lower.
const FinishedPositions = 1 << 32
