package queues

import (
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// Mode is what an export saves about a queue besides its jobs and settings.
type Mode struct {
	Pause     model.Pause // of PAUSE
	PauseLeft int64       // milliseconds until its pause-tube ends; 0: it has none
	Held      bool        // that pause-tube is a model.ImportHold

	Tail       model.Side
	Phase      wire.ListPhase // 0 unless the list is provisional
	Stack      bool           // GETJOB takes the newest job
	ExpiryLeft int64          // milliseconds until the list expires; 0: never
	IDSum      uint32         // for an import: ExpiryLeft applies only to a list with this Registry.IDSum; 0: to any
}

// ModeOf returns the mode of a queue. A follower that has only copies says nothing about the list, because it may be out of date.
func (s *Registry) ModeOf(now int64, name string) (m Mode) {
	q := s.names[name]
	if q == nil {
		return m
	}
	m.Pause = q.operatorPause
	if q.tubePaused {
		e := s.Settings().QueueOf(name)
		m.PauseLeft, m.Held = max(0, s.FromClusterTime(e.PauseEnd())-now), e.PausedFor == model.ImportHold
	}
	onlyCopies := s.RoleFor(q) == model.Follower && !q.hasQueued
	if q.refs == 0 || onlyCopies {
		return m
	}
	m.Tail, m.Stack = q.list.tail, q.list.stack
	if q.IsProvisional() {
		m.Phase = q.Phase()
	}
	if at := q.ExpiresAt(); at != 0 {
		m.ExpiryLeft = max(1, at-now)
	}
	return m
}

// IDSum returns a checksum of the ids of a queue's queued jobs.
func (s *Registry) IDSum(q *Queue) (sum uint32) {
	for h := range q.ScanQueued {
		sum += s.Slot(h).ID().Sum()
	}
	return sum
}

// RestoreStack lets GETJOB take the newest job of a list, unless the list has another direction now. It reports whether that is new.
func (s *Registry) RestoreStack(q *Queue, tail model.Side) bool {
	if q.list.stack || q.list.tail != tail {
		return false
	}
	q.list.stack = true
	return true
}

// StampImport records that the queue of an imported job had no expiry time just before the import.
func (s *Registry) StampImport(q *Queue, h uint32, fx *model.Effects) {
	s.storeExpiry(q, 0, s.ImportedAt(h)-1, fx)
}

// TakesSavedExpiry reports whether a list has no expiry time, and no client has removed one since its import. It must have a queued job.
func (s *Registry) TakesSavedExpiry(q *Queue) bool {
	if !q.HasExpiry() {
		return true
	}
	return q.ExpiresAt() == 0 && q.ExpiryStamp() < s.ImportedAt(q.Queued(0))
}

// JobsOfExpiredLists returns how many jobs the lists have whose expiry time has come.
func (s *Registry) JobsOfExpiredLists(now int64) (jobs int) {
	if s.expiries.next == 0 {
		return 0
	}
	first, _ := s.expiries.lists.Min()
	s.expiries.lists.Ascend(first, func(q *Queue) bool {
		expired := q.ExpiresAt() <= now
		if expired {
			jobs += int(s.stat(now, q).Held.Jobs)
		}
		return expired
	})
	return jobs
}
