package table

import (
	"bytes"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// A consumer may report its progress in a text. That text belongs to one delivery: it ends with the lease, or when a later token
// becomes known. It has no record in the AOF, because consumers repeat it with each renewal.

// reportCost is what Used counts for a job with a progress text, besides that text, in bytes.
const reportCost = 24

// reportingStates are those in which a job can have a progress text.
const reportingStates jobstate.Set = 1<<jobstate.Leased | 1<<jobstate.Spent | 1<<jobstate.CopyLeased

// HasProgress reports whether any job has a progress text.
func (s *Table) HasProgress() bool { return s.reports != nil }

// ProgressOf returns the progress text of a job, or nil. It must not be changed.
func (s *Table) ProgressOf(h jobid.Handle) []byte {
	if s.reports == nil {
		return nil
	}
	return s.texts.get(s.reports[h])
}

// SetProgress replaces the progress text of a job. The job has none afterwards if the text is empty, if no consumer has the job, or if
// the budget for texts has no room.
func (s *Table) SetProgress(h jobid.Handle, text []byte) {
	if bytes.Equal(s.ProgressOf(h), text) {
		return
	}
	s.dropProgress(h)
	j := s.Slot(h)
	if len(text) == 0 || !j.state.In(reportingStates) {
		return
	}
	id := s.addText(j, text, model.ForProgress)
	if id == 0 {
		return
	}
	if s.reports == nil {
		s.reports = map[jobid.Handle]textID{}
	}
	s.reports[h] = id
	s.chargeExtra(j, reportCost)
}

// DropEndedProgress is called after a job has changed its state. It drops the progress text unless a consumer still has the job.
func (s *Table) DropEndedProgress(h jobid.Handle) {
	if !s.Slot(h).state.In(reportingStates) {
		s.dropProgress(h)
	}
}

// dropProgress forgets the progress text of a job, if it has one.
func (s *Table) dropProgress(h jobid.Handle) {
	id := s.reports[h]
	if id == 0 {
		return
	}
	j := s.Slot(h)
	s.releaseText(j, &id)
	s.chargeExtra(j, -reportCost)
	delete(s.reports, h)
	if len(s.reports) == 0 {
		s.reports = nil // a map does not shrink
	}
}

// verifyProgress checks that only a job with a consumer has a progress text, and adds that text to the sums.
func (s *Table) verifyProgress(h jobid.Handle, sum *Recount) error {
	id := s.reports[h]
	if id == 0 {
		return nil
	}
	if !s.Slot(h).state.In(reportingStates) {
		return s.BadJob(h, "it has a progress text, but no consumer")
	}
	sum.addExtra(reportCost + textCost(s.texts.get(id)))
	sum.textUsers[id]++
	return nil
}
