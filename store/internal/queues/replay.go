package queues

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
)

// ReplaySigns gives a job the kind that a note implies, if the note follows a put of an older version.
func (s *Registry) ReplaySigns(id *jobid.ID, signs jobkind.Signs) {
	h := s.table.Handle(id)
	if h == 0 || !s.table.IsKindImplied(id) {
		return
	}
	j := s.table.Slot(h)
	q := s.queues[j.Queue()]
	s.countKind(q, h, j, -1)
	s.Reschedule(h, func() { s.table.SetKind(h, j, signs.Implied()) })
	s.countKind(q, h, j, 1)
}

// ReplayHolders restores what the AOF says about the other holders of a job.
func (s *Registry) ReplayHolders(h jobid.Handle, r *record.Record) {
	c := s.table.AddCopies(h)
	c.RequireCopies(r.Sync)
	s.SetHolders(h, r.Holders.With(nodeset.Self)) // a backup may be restored on a node with another id
	s.table.ReplayFlags(h, r.Flags)
}

// ReplayDel applies the record that a job is gone. The job may be unknown.
func (s *Registry) ReplayDel(id *jobid.ID) {
	if h := s.table.Handle(id); h != 0 {
		s.ForgetJob(h)
	}
}

// ForgetJob removes a job without a record.
func (s *Registry) ForgetJob(h jobid.Handle) {
	s.table.WithoutRecords(func() { s.RemoveJob(h, nil) })
}

// ReplayQueue applies the record with the PAUSE of a queue. It refuses with ErrTooManyQueues.
func (s *Registry) ReplayQueue(r *record.Record) error {
	q := s.Lookup(r.Queue)
	if q == nil && r.Pause == 0 {
		return nil
	}
	q, err := s.Intern(r.Queue)
	if err != nil {
		return err
	}
	s.MakeLive(q, s.table.TimerTime())
	q.setPauses(model.Pause(r.Pause), noTubePause)
	s.noteQueueRecord(q, s.table.Segment())
	return nil
}

// ReplayFlush drops the jobs, keys and pauses of the queues with the hashes low to high.
func (s *Registry) ReplayFlush(low, high uint16) {
	in := func(hash uint16) bool { return low <= hash && hash <= high }
	for h := jobid.Handle(1); h < s.table.HandleLimit(); h++ {
		if !s.table.InUse(h) {
			continue
		}
		if id := s.table.Slot(h).ID(); in(id.Hash()) {
			s.ForgetJob(h)
		}
	}
	s.table.ForgetKeysAndFinished(in)
	for _, q := range s.queues {
		if q != nil && q.pause != 0 && in(jobid.Hash16([]byte(q.name))) {
			q.setPauses(0, noTubePause)
			s.noteQueueRecord(q, 0)
		}
	}
}

// ToNodeTime converts the times of a job that was read from the AOF to this node's clock.
func (s *Registry) ToNodeTime(h jobid.Handle) {
	if s.table.ClockShift() == 0 {
		return
	}
	s.Reschedule(h, func() { s.table.ShiftTimes(h) })
	if v := s.table.AttributesOf(h); v != nil {
		s.table.SetExtension(h, s.table.Attributes(h), v.Keep, s.table.NodeTime(v.DiedAt))
	}
}

// RecountBody is called before the replay gives a job a state. The bodies of acknowledged jobs do not count for quotas.
func (s *Registry) RecountBody(j *table.Slot, state model.State) {
	if q := s.queues[j.Queue()]; j.State() == jobstate.Acked && state != model.Acked {
		q.bytes += int64(j.BodyLen())
	} else if j.State() != jobstate.Acked && state == model.Acked {
		q.bytes -= int64(j.BodyLen())
	}
}
