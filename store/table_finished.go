package store

import (
	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// A job with KEEP leaves the table of jobs like any other, and each holder makes a finished job of its copy. This file keeps
// package finished in step with the memory account and the AOF.

// addFinished keeps a copy of a finished job that the shard does not have yet. It writes no record.
func (s *jobTable) addFinished(m *wire.Finished, until int64) *finished.Job {
	if s.finished == nil {
		s.finished = finished.NewTable()
	}
	f := s.finished.Add(m, until)
	s.countFinished(f, 1)
	return f
}

// countFinished adds the memory and the record of a finished job to the accounts. With the sign -1, it takes them off.
func (s *jobTable) countFinished(f *finished.Job, sign int64) {
	s.account(&s.usage.Finished, sign*f.Cost())
	if s.inAOF(f.RecordedIn) {
		s.liveBytes.add(f.RecordedIn, sign*finishedRecordSize(f))
	}
}

// setEnd gives a finished job another end. It writes no record.
func (s *jobTable) setEnd(f *finished.Job, end *wire.End, until int64) {
	s.countFinished(f, -1)
	s.finished.SetEnd(f, end, until)
	s.countFinished(f, 1)
}

// forgetFinished removes a finished job without a record.
func (s *jobTable) forgetFinished(f *finished.Job) {
	s.countFinished(f, -1)
	if s.finished.Remove(f); s.finished.Len() == 0 {
		s.finished = nil
	}
}

// dropFinished removes a finished job.
func (s *jobTable) dropFinished(f *finished.Job, fx *Effects) {
	s.journalDroppedFinished(f, fx)
	s.forgetFinished(f)
}

// deleteFinished is dropFinished for a client, whose answer waits for the AOF. It reports whether there was such a job.
func (s *jobTable) deleteFinished(id *jobid.ID, fx *Effects) bool {
	f := s.finished.Find(id)
	if f != nil {
		s.dropFinished(f, fx)
		fx.Journal.Awaited = fx.Journal.Awaited || len(fx.Journal.Ends) > 0
	}
	return f != nil
}

// mergeEnd is called when a job may have ended in a second way. It reports whether the shard has it as a finished one.
func (s *jobTable) mergeEnd(now int64, id *jobid.ID, end *wire.End, fx *Effects) bool {
	f := s.finished.Find(id)
	if f != nil && end.Precedes(&f.End) {
		s.setEnd(f, end, finished.KeptUntil(now, end, f.Attributes.Keep))
		s.journalFinished(f, false, fx)
	}
	return f != nil
}

// finishedView is jobView for a finished job. Expires says when it is dropped.
func (s *jobTable) finishedView(f *finished.Job) *Job {
	var failure *wire.Failure
	if s.shownAttributes = *f.Attributes; f.End.Fate == wire.Failed {
		s.shownAttributes.Reason = wire.CutText(f.End.Result, wire.MaxReason)
		failure = &wire.Failure{At: f.End.At, Worker: f.End.Worker, Trace: f.End.Result}
	}
	s.shown = Job{
		ID: f.ID, Queue: f.Job.Queue, Body: f.Job.Body, State: Finished, Repl: f.Job.Repl, Nacks: f.Counts.Nacks,
		Redeliveries: f.Counts.Redeliveries, Delay: f.Job.Delay, Retry: f.Job.Retry, Created: f.Job.Created, Expires: f.Until,
		Attributes: &s.shownAttributes, Failure: failure, Key: f.Key, Holders: f.Holders, End: &f.End,
	}
	return &s.shown
}

// FinishedJobs returns how many finished jobs the shard keeps.
func (s *jobTable) FinishedJobs() int { return s.finished.Len() }

// FinishedBytes returns the part of Used that EvictFinished can free.
func (s *jobTable) FinishedBytes() int64 { return s.usage.Finished }

// OldestEnd returns when the oldest finished job has ended, in milliseconds. It is later than all times if there is none.
func (s *jobTable) OldestEnd() int64 {
	if s.finished == nil {
		return maxTime
	}
	return s.finished.Oldest().End.At
}

// EvictFinished drops finished jobs that have ended up to a time, the oldest first, until it has freed so many bytes or
// dropped n jobs. It returns how many it has dropped.
func (s *jobTable) EvictFinished(endedBy, bytes int64, n int, fx *Effects) (dropped int) {
	for goal := s.used - bytes; dropped < n && s.used > goal && s.finished != nil && s.OldestEnd() <= endedBy; dropped++ {
		s.dropFinished(s.finished.Oldest(), fx)
	}
	return dropped
}

// expireFinished drops up to n finished jobs whose time is over, and reports whether more are due.
func (s *jobTable) expireFinished(now int64, n int, fx *Effects) (more bool) {
	for ; s.finished != nil && s.finished.NextToExpire().Until <= now; n-- {
		if n == 0 {
			return true
		}
		s.dropFinished(s.finished.NextToExpire(), fx)
	}
	return false
}
