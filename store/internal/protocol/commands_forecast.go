package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
)

// A transaction cannot be undone, so it asks beforehand what its commands would do. Nothing here changes a job.

// CheckAddition returns why a queue would refuse a job after the earlier commands of a transaction.
func (s *Shard) CheckAddition(spec *model.Spec, after *model.Outlook) error {
	if s.Table.Full() {
		return model.ErrFull
	}
	q, err := s.Queues.Intern(spec.Queue)
	if err != nil {
		return err
	}
	defer s.Queues.ReleaseQueue(q)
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
	return s.Queues.AdmitAfter(q, spec, after)
}

// CheckInsert returns an error if a list takes no element between others. The list need not exist yet.
func (s *Shard) CheckInsert(name []byte) error {
	q, err := s.Queues.Intern(name)
	if err != nil {
		return err
	}
	defer s.Queues.ReleaseQueue(q)
	return q.CheckInsert()
}

// KeyedJob returns the job that has the UNIQUE key of a new one, as far as this node knows.
func (s *Shard) KeyedJob(now unit.Millis, spec *model.Spec) (id jobid.ID, taken bool) {
	known := s.keyState(now, unique.Name{Queue: string(spec.Queue), Text: string(spec.Unique)}, jobid.ID{})
	return known.TakenBy()
}

// AskForKey claims the key of a job as Add does, but adds nothing. If the key belongs to another job, the error is *Taken, here or for
// the Adder.
func (s *Shard) AskForKey(now unit.Millis, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	spec.OnlyAsks = true
	return s.Claims.begin(now, spec, fx)
}

// BlocksPop reports whether a pause, a limit or ORDERED keeps a pop from the jobs of a queue.
func (s *Shard) BlocksPop(now unit.Millis, name []byte, side model.Side) bool {
	q := s.Queues.Lookup(name)
	if q == nil || s.Queues.Len(name) == 0 {
		return q != nil && q.Pause()&model.PauseOut != 0
	}
	return !s.Queues.Deliverable(now, q) || q.CheckPop(side) != nil
}

// WouldEnd returns the job that an acknowledgement with a token, or 0, would end. known is false if this node has no copy.
func (s *Shard) WouldEnd(id *jobid.ID, token int64) (j *model.Job, known bool) {
	h := s.Table.Handle(id)
	if h == 0 {
		return nil, s.Table.IsWithheld(id)
	}
	outdated := token != 0 && s.Table.Outdated(id, token)
	if outdated || s.Table.Slot(h).State() == jobstate.Acked || s.Queues.IsDetached(h) {
		return nil, true
	}
	return s.Table.JobView(h), true
}
