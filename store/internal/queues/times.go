package queues

import (
	"unsafe"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Each node measures how long the jobs that it delivers have waited in their queue, and how long their consumers take.

// timesCost is what Used counts for the Times of a queue, in bytes.
const timesCost = int64(unsafe.Sizeof(model.Times{}))

// TimesOf returns the histograms of a queue. ok is false if this node has delivered none of its jobs.
func (s *Registry) TimesOf(name []byte) (t model.Times, ok bool) {
	if q := s.Lookup(name); q != nil && q.times != nil {
		return *q.times, true
	}
	return t, false
}

// BeginDelivery counts the delivery of a job that has just left the order of its queue, and how long it has waited. Call it before
// the job changes.
func (s *Registry) BeginDelivery(now unit.Millis, q *Queue, h jobid.Handle, j *table.Slot) {
	s.noteChange(q, j)
	q.atime = now
	s.CountEvent(q, model.EventLeft)
	s.CountEvent(q, model.EventDelivered)
	if q.times == nil {
		if !s.table.MayGrowQueues() {
			return
		}
		q.times = new(model.Times)
		s.table.AccountQueues(timesCost)
	}
	s.table.ForgetRun(h)
	queuedAt := s.table.FromClusterTime(s.table.Added(h).Millis()) // it may have waited at other nodes too
	switch wasDelivered := j.WasDelivered() || j.Counts().Nacks|j.Counts().Redeliveries != 0 || s.table.Generation(h) != 0; {
	case wasDelivered && j.Retry() > 0:
		queuedAt = j.Due() - j.RetryMillis()
	case j.HasDelay():
		queuedAt = max(queuedAt, s.table.EndOfDelay(j))
	}
	q.times.Waiting.Add(queuedAt, now)
}

// EndRun is called just before a consumer ends a delivery with EventDone or EventFailed. It has no running time if the job has no lease,
// which says when it began, or is an element of a list, which a pop ends at once.
func (s *Registry) EndRun(now unit.Millis, h jobid.Handle, j *table.Slot, outcome model.Event) {
	q := s.queues[j.Queue()]
	s.CountEvent(q, outcome)
	popped := s.table.KindOf(h, j).IsPopped() && s.table.History(h) == nil
	if q.times != nil && !popped && j.State() == jobstate.Leased {
		q.times.Running.Add(s.table.DeliveredAt(h, j), now)
	}
}

func (q *Queue) timesBytes() int64 {
	if q.times == nil {
		return 0
	}
	return timesCost
}
