package queues

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// These methods answer questions about one job, and change nothing.

// QueueOf returns the queue of a job. It also knows a job that is over, as long as it is kept or its key stays taken.
func (s *Registry) QueueOf(id *jobid.ID) (queue string, ok bool) {
	if h := s.table.Handle(id); h != 0 {
		return s.JobQueue(s.table.Slot(h)).Name(), true
	}
	if o := s.table.Keys().Of(*id); o != nil {
		return o.Queue(), true
	}
	if f := s.table.Finished().Find(id); f != nil {
		return f.Job.Queue, true
	}
	return "", false
}

// Status looks for the job with a number.
func (s *Registry) Status(now unit.Millis, n jobid.Number) (st model.Status) {
	h := s.table.FindNumber(n)
	if h == 0 || s.IsDetached(h) {
		return st
	}
	st = model.Status{Job: s.table.JobView(h), Phase: s.PhaseOf(h), History: s.table.HistoryOf(h)}
	st.Token = s.table.TokenOf(st.ID)
	st.Age = max(0, s.table.ToClusterTime(now)-s.table.Added(h).Millis())
	if st.Phase == model.Active || st.Phase == model.Delayed {
		st.Left = max(0, s.DueTime(h)-now)
	}
	return st
}

// TTLToRun returns the TTL for a NACK that must leave a job time to run after its delay, or 0 if it has that time anyway. All are in
// seconds, and delay is as in Refusal. The job must exist.
func (s *Registry) TTLToRun(now unit.Millis, id *jobid.ID, delay int64) uint32 {
	h := s.table.Handle(id)
	j := s.table.Slot(h)
	if a := s.table.Attributes(h); delay < 0 && a != nil {
		delay = a.BackoffSeconds(a.Tries()+1) * 11 / 10 // with the most jitter
	}
	renewsItself := s.table.KindOf(h, j) == jobkind.Tube // see leaveTimeToRun
	if delay <= 0 || renewsItself || now+unit.Millis(delay*1000)+j.RetryMillis() <= j.Expires() {
		return 0
	}
	return uint32(min(delay+int64(j.TTLAfterKick()/1000), model.Forever))
}
