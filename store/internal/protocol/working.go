package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
)

// deliverableSince returns when the part of a job's TTL began in which it can be delivered.
func (s *Shard) deliverableSince(h uint32) int64 {
	j := s.Slot(h)
	created, delay := s.FromClusterTime(j.Created()/1e6), int64(s.JobView(h).Delay)*1000
	if s.PredatesClockStep(h) { // its age is unknown, so it counts as young as its id allows
		created = max(created, j.Expires()-j.ID().LeastTTL()*1000)
	}
	// An import adds a job long after its creation.
	since := max(created+delay, s.FromClusterTime(s.Added(h)/1e6))
	if s.Generation(h) > 0 { // KICK has put it back
		return max(since, j.Expires()-j.TTLAfterKick())
	}
	return since
}

// WorkingOn starts the lease of a job again, and returns its retry time in seconds. A queued job leaves its queue, but
// not an at-most-once job: that was not delivered yet, and would be lost. WorkingOn never brings a delivery forward. It
// refuses with ErrNoJob or ErrTooLate.
//
// token is that of the delivery, or 0. ErrTooLate keeps a broken consumer from holding a job that it
// does not have. The token of the latest delivery proves that it has the job, so it may go on until the TTL ends.
func (s *Shard) WorkingOn(now int64, id *jobid.ID, token int64, fx *model.Effects) (retry uint32, err error) {
	h := s.Handle(id)
	if h == 0 {
		return 0, model.ErrNoJob
	}
	j := s.Slot(h)
	if j.State() == table.StateAcked || j.State() == table.StateDead {
		return 0, model.ErrNoJob
	}
	begun := s.deliverableSince(h)
	latest := s.TokenOf(*id)
	proven := latest != 0 && token >= latest
	if life := j.Expires() - begun; life > 0 && now-begun > life/2 && !proven {
		return 0, model.ErrTooLate
	}
	if j.Retry() == 0 || planted.Is(planted.IgnoredWorking) {
		return j.Retry(), nil
	}
	c := s.Copies(h)
	s.KeepRun(h, j)
	if j.State() == table.StateQueued {
		s.TakeFromQueue(now, h, j)
		if c != nil {
			c.Unmark(table.FlagLeaseIntact)
		}
	}
	tell := s.RenewLease(now, h, j) && c != nil
	if s.IsLeaseCounted(h) {
		s.JournalStateAndAttributes(h, true, fx)
	} else {
		s.JournalState(h, true, fx)
	}
	if tell {
		s.sendLeased(now, h, s.Others(h), true, fx)
	}
	return j.Retry(), nil
}
