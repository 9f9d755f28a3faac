package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// deliverableSince returns when the part of a job's TTL began in which it can be delivered.
func (s *Shard) deliverableSince(h jobid.Handle) unit.Millis {
	j := s.Table.Slot(h)
	created := s.Table.FromClusterTime(j.Created().Millis())
	delay := unit.Millis(s.Table.JobView(h).Delay) * 1000
	if s.Table.PredatesClockStep(h) { // its age is unknown, so it counts as young as its id allows
		created = max(created, j.Expires()-unit.Millis(j.ID().LeastTTL())*1000)
	}
	// An import adds a job long after its creation.
	since := max(created+delay, s.Table.FromClusterTime(s.Table.Added(h).Millis()))
	if s.Table.Generation(h) > 0 { // KICK has put it back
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
func (s *Shard) WorkingOn(now unit.Millis, id *jobid.ID, token int64, fx *model.Effects) (retry uint32, err error) {
	return s.working(now, id, token, &wire.Command{}, fx)
}

// working is WorkingOn for a command that may have a progress text, or a new body.
//
// Invariant: the body has changed if and only if a lease is returned.
func (s *Shard) working(now unit.Millis, id *jobid.ID, token int64, command *wire.Command, fx *model.Effects) (retry uint32, err error) {
	h := s.Table.Handle(id)
	if h == 0 {
		return 0, model.ErrNoJob
	}
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked || j.State() == jobstate.Dead {
		return 0, model.ErrNoJob
	}
	begun := s.deliverableSince(h)
	latest := s.Table.TokenOf(*id)
	proven := latest != 0 && token >= latest
	if life := j.Expires() - begun; life > 0 && now-begun > life/2 && !proven {
		return 0, model.ErrTooLate
	}
	if j.Retry() == 0 || planted.Is(planted.IgnoredWorking) {
		s.noteProgress(h, command.Text)
		return j.Retry(), nil
	}
	if command.Body != nil && !planted.Is(planted.DroppedSave) {
		if s.wasGivenBack(j) { // the save was held up, and its consumer has gone on without it
			return 0, nil
		}
		if err := s.checkBody(h, command.Body); err != nil {
			return 0, err
		}
		s.revise(now, h, &Refusal{Body: command.Body, SentAt: command.SentAt}, fx)
	}
	c := s.Table.Copies(h)
	s.Table.KeepRun(h, j)
	if j.State() == jobstate.Queued {
		s.Queues.TakeFromQueue(now, h, j)
		if c != nil {
			c.Unmark(table.FlagLeaseIntact)
		}
	}
	tell := s.Queues.RenewLease(now, h, j) && c != nil
	s.noteProgress(h, command.Text)
	if s.Table.IsLeaseCounted(h) {
		s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
	} else {
		s.Table.JournalState(h, table.Awaited, fx)
	}
	if tell {
		s.sendLeased(now, h, s.Table.Others(h), causedByClient, fx)
	}
	return j.Retry(), nil
}

// wasGivenBack reports whether a job waits for its next delivery, although the lease of its latest one has not lapsed here.
func (s *Shard) wasGivenBack(j *table.Slot) bool {
	return j.State().In(1<<jobstate.Queued|1<<jobstate.BackingOff) && !s.Table.HasLapsed(j.ID(), j.DeliverySeq())
}

// noteProgress gives a job the progress text of a WORKING, unless that is nil.
func (s *Shard) noteProgress(h jobid.Handle, progress []byte) {
	if progress != nil {
		s.Table.SetProgress(h, progress)
	}
}

// followProgress gives a copy the progress text of an announcement, if that comes from the node that has the lease.
func (s *Shard) followProgress(from nodeset.Node, m *wire.Leased) {
	h := s.Table.Handle(&m.ID)
	if h != 0 && m.Node == from && s.Table.Slot(h).State() == jobstate.CopyLeased && s.Table.Copies(h).LeasedAt(from) {
		s.Table.SetProgress(h, m.Progress)
	}
}
