package queues

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A transaction cannot be undone, so it asks beforehand what its commands would do. Nothing here changes a job.

// CheckAddition returns why a queue would refuse a job after the earlier commands of a transaction.
func (s *Registry) CheckAddition(spec *model.Spec, after *model.Outlook) error {
	if s.table.Full() {
		return model.ErrFull
	}
	q, err := s.Intern(spec.Queue)
	if err != nil {
		return err
	}
	defer s.ReleaseQueue(q)
	switch {
	case spec.Side == 0 && q.IsSet() && after.Length > 0:
		return model.ErrWrongType
	case spec.MaxLen > 0 && after.Length >= spec.MaxLen:
		return model.ErrMaxLen
	case q.Pause()&model.PauseIn != 0:
		return model.ErrPaused
	case q.Rules() == nil:
		return nil
	}
	return s.AdmitAfter(q, spec, after)
}

// CheckInsert returns an error if a list takes no element between others. The list need not exist yet.
func (s *Registry) CheckInsert(name []byte) error {
	q, err := s.Intern(name)
	if err != nil {
		return err
	}
	defer s.ReleaseQueue(q)
	return q.CheckInsert()
}

// BlocksPop reports whether a pause, a limit or ORDERED keeps a pop from the jobs of a queue.
func (s *Registry) BlocksPop(now unit.Millis, name []byte, side model.Side) bool {
	q := s.Lookup(name)
	if q == nil || s.Len(name) == 0 {
		return q != nil && q.Pause()&model.PauseOut != 0
	}
	return !s.Deliverable(now, q) || q.CheckPop(side) != nil
}

// WouldEnd returns the job that an acknowledgement with a token, or 0, would end. known is false if this node has no copy.
func (s *Registry) WouldEnd(id *jobid.ID, token int64) (j *model.Job, known bool) {
	h := s.table.Handle(id)
	if h == 0 {
		return nil, s.table.IsWithheld(id)
	}
	outdated := token != 0 && s.table.Outdated(id, token)
	if outdated || s.table.Slot(h).State() == jobstate.Acked || s.IsDetached(h) {
		return nil, true
	}
	return s.table.JobView(h), true
}
