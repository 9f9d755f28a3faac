package table

import "github.com/disqo/disqo/store/internal/tree"

// Each job has one timer, for the earliest of its times. Stop it before one of them changes, and start it again afterwards.

// StartTimer starts the timer of a job. It must not be running.
func (s *Table) StartTimer(h uint32, j *Slot) { s.wheel.start(h, j) }

// StopTimer stops the timer of a job. It must be running.
func (s *Table) StopTimer(j *Slot) { s.wheel.stop(j) }

// NextTimer returns a time before which no timer fires. ok is false if there is no timer.
func (s *Table) NextTimer() (at int64, ok bool) { return s.wheel.next() }

// FireTimers stops each timer that is due and calls fire for it. It handles up to n timers, and reports whether more are due.
func (s *Table) FireTimers(now int64, n int, fire func(h uint32)) (more bool) {
	return s.wheel.advance(now, n, fire)
}

// TimerTime returns the time that FireTimers has reached.
func (s *Table) TimerTime() int64 { return s.wheel.cur }

// suspension is a job whose time has come during a pause.
type suspension struct {
	h     uint32
	qtime int64
}

// SuspendClock makes the timer of a job ignore its present Slot.Due, because its queue is paused. The timer must be stopped.
func (s *Table) SuspendClock(h uint32, j *Slot) {
	if s.paused == nil {
		s.paused = map[uint32]tree.Of[suspension]{}
	}
	if s.paused[j.queue] == nil {
		s.paused[j.queue] = tree.New(func(a, b suspension) bool { return a.h < b.h })
	}
	s.paused[j.queue].Set(suspension{h, j.qtime})
}

// FirstSuspended returns the lowest handle among the jobs of a queue for which SuspendClock was called, or 0.
func (s *Table) FirstSuspended(queue uint32) uint32 {
	jobs := s.paused[queue]
	if jobs == nil {
		return 0
	}
	first, _ := jobs.Min()
	return first.h
}

// EndSuspension undoes SuspendClock. The timer must be stopped.
func (s *Table) EndSuspension(h uint32, j *Slot) {
	jobs := s.paused[j.queue]
	if jobs == nil {
		return
	}
	jobs.Delete(suspension{h: h})
	if jobs.Len() == 0 {
		delete(s.paused, j.queue)
	}
}

// WaitsForPause reports whether SuspendClock was called for a job, and the job has got no other time since.
func (s *slots) WaitsForPause(h uint32, j *Slot) bool {
	return len(s.paused) > 0 && s.isSuspended(h, j)
}

func (s *slots) isSuspended(h uint32, j *Slot) bool {
	jobs := s.paused[j.queue]
	if jobs == nil {
		return false
	}
	found, ok := jobs.Get(suspension{h: h})
	return ok && found.qtime == j.qtime
}
