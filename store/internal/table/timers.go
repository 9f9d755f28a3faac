package table

import (
	"maps"
	"slices"
)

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

// SuspendClock makes the timer of a job ignore its present Slot.Due, because its queue is paused. The timer must be stopped.
func (s *Table) SuspendClock(h uint32, j *Slot) {
	if s.paused == nil {
		s.paused = map[uint32]map[uint32]int64{}
	}
	if s.paused[j.queue] == nil {
		s.paused[j.queue] = map[uint32]int64{}
	}
	s.paused[j.queue][h] = j.qtime
}

// SuspendedIn returns the jobs of a queue for which SuspendClock was called, in the order of their handles.
func (s *Table) SuspendedIn(queue uint32) []uint32 { return slices.Sorted(maps.Keys(s.paused[queue])) }

// EndSuspension undoes SuspendClock. The timer must be stopped.
func (s *Table) EndSuspension(h uint32, j *Slot) {
	delete(s.paused[j.queue], h)
	if len(s.paused[j.queue]) == 0 {
		delete(s.paused, j.queue)
	}
}

// WaitsForPause reports whether SuspendClock was called for a job, and the job has got no other time since.
func (s *slots) WaitsForPause(h uint32, j *Slot) bool {
	return len(s.paused) > 0 && s.paused[j.queue][h] == j.qtime
}
