package store

import (
	"math"
	"math/bits"
	"slices"
	"unsafe"
)

// Each node measures how long the jobs that it delivers have waited in their queue, and how long their consumers take.

// Buckets is the number of buckets of a Histogram. Bucket i counts times of up to 2^i milliseconds, and the last one all longer times.
const Buckets = 27

// Histogram counts durations.
type Histogram struct {
	Counts [Buckets]uint32 // all begin again before one overflows
	Sum    uint64          // of their durations, in milliseconds

	// Recent counts too, but halves its numbers each minute once it has recentLeast durations.
	Recent   [Buckets]uint16
	recent   uint16 // their sum
	halvedAt int64
}

const (
	recentLeast = 256
	halveEvery  = 60_000 // milliseconds
)

// Times has the histograms of a queue at one node.
type Times struct{ Waiting, Running Histogram }

// timesCost is what Used counts for the Times of a queue, in bytes.
const timesCost = int64(unsafe.Sizeof(Times{}))

// add counts the time from began until now.
func (h *Histogram) add(began, now int64) {
	ms := uint64(max(0, now-began))
	i := min(bits.Len64(max(ms, 1)-1), Buckets-1)
	h.Counts[i]++
	h.Recent[i]++
	h.Sum += ms
	h.recent++
	if due := now-h.halvedAt >= halveEvery && h.recent >= recentLeast; due || h.recent == math.MaxUint16 {
		h.halve(now)
	}
}

func (h *Histogram) halve(now int64) {
	h.recent, h.halvedAt = 0, now
	if slices.Max(h.Counts[:]) > math.MaxUint32-math.MaxUint16 { // it might overflow before the next call
		h.Counts, h.Sum = [Buckets]uint32{}, 0
	}
	for i := range h.Recent {
		h.Recent[i] /= 2
		h.recent += h.Recent[i]
	}
}

// TimesOf returns the histograms of a queue. ok is false if this node has delivered none of its jobs.
func (s *queueTable) TimesOf(name []byte) (t Times, ok bool) {
	if q := s.lookup(name); q != nil && q.times != nil {
		return *q.times, true
	}
	return t, false
}

// endWaiting is called just before a queued job is delivered.
func (s *queueTable) endWaiting(now int64, q *queue, h uint32, j *slot) {
	if q.times == nil {
		if !s.mayGrow(s.usage.Queues) {
			return
		}
		q.times = new(Times)
		s.account(&s.usage.Queues, timesCost)
	}
	s.forgetRun(h)
	queuedAt := s.fromClusterTime(j.added() / 1e6) // it may have waited at other nodes too
	switch wasDelivered := j.flags&flagDelivered != 0 || j.nacks|j.redeliveries != 0 || s.generation(h) != 0; {
	case wasDelivered && j.retry > 0:
		queuedAt = j.qtime - j.retryMillis()
	case j.flags&flagDelay != 0:
		queuedAt += int64(s.jobView(h).Delay) * 1000
	}
	q.times.Waiting.add(queuedAt, now)
}

// endRun is called just before a consumer ends a delivery with EventDone or EventFailed. It has no running time if the job has no lease,
// which says when it began, or is an element of a list, which a pop ends at once.
func (s *queueTable) endRun(now int64, h uint32, j *slot, outcome Event) {
	q := s.queues[j.queue]
	s.countEvent(q, outcome)
	popped := s.slots.kind(h, j).IsPopped() && s.slots.history(h) == nil
	if q.times != nil && !popped && j.state == stateLeased {
		q.times.Running.add(s.deliveredAt(h, j), now)
	}
}

// deliveredAt returns when the present lease of a job began.
func (s *queueTable) deliveredAt(h uint32, j *slot) int64 {
	if len(s.slots.runs) > 0 {
		if at, renewed := s.slots.runs[h]; renewed {
			return at
		}
	}
	return j.qtime - j.retryMillis()
}

// keepRun is called before WORKING renews a lease, whose end then no longer says when it began.
func (s *queueTable) keepRun(h uint32, j *slot) {
	if j.state != stateLeased {
		s.forgetRun(h)
		return
	}
	at := s.deliveredAt(h, j)
	if s.slots.runs == nil {
		s.slots.runs = map[uint32]int64{}
	}
	s.slots.runs[h] = at
}

// forgetRun undoes keepRun.
func (s *queueTable) forgetRun(h uint32) {
	if s.slots.runs != nil {
		if delete(s.slots.runs, h); len(s.slots.runs) == 0 {
			s.slots.runs = nil // a map does not shrink
		}
	}
}

func (q *queue) timesBytes() int64 {
	if q.times == nil {
		return 0
	}
	return timesCost
}
