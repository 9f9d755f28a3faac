package queues

import (
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/disqo/disqo/store/internal/table"
)

// Each node measures how long the jobs that it delivers have waited in their queue, and how long their consumers take.

// Buckets is the number of buckets of a Histogram. Bucket i counts times of up to 2^i milliseconds, and the last one all longer times.
const Buckets = 27

// Histogram counts durations.
type Histogram struct {
	Counts [Buckets]uint32 // all begin again before one overflows
	Sum    uint64          // of their durations, in milliseconds

	// Recent counts too, but halves its numbers each minute once it has recentMin durations.
	Recent   [Buckets]uint16
	recent   uint16 // their sum
	halvedAt int64
}

const (
	recentMin  = 256
	halveEvery = 60_000 // milliseconds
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
	if due := now-h.halvedAt >= halveEvery && h.recent >= recentMin; due || h.recent == math.MaxUint16 {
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
func (s *Registry) TimesOf(name []byte) (t Times, ok bool) {
	if q := s.Lookup(name); q != nil && q.times != nil {
		return *q.times, true
	}
	return t, false
}

// BeginDelivery counts the delivery of a job that has just left the order of its queue, and how long it has waited. Call it before
// the job changes.
func (s *Registry) BeginDelivery(now int64, q *Queue, h uint32, j *table.Slot) {
	s.noteChange(q, j)
	q.atime = now
	s.CountEvent(q, EventLeft)
	s.CountEvent(q, EventDelivered)
	if q.times == nil {
		if !s.MayGrowQueues() {
			return
		}
		q.times = new(Times)
		s.AccountQueues(timesCost)
	}
	s.ForgetRun(h)
	queuedAt := s.FromClusterTime(s.Added(h) / 1e6) // it may have waited at other nodes too
	switch wasDelivered := j.WasDelivered() || j.Counts().Nacks|j.Counts().Redeliveries != 0 || s.Generation(h) != 0; {
	case wasDelivered && j.Retry() > 0:
		queuedAt = j.Due() - j.RetryMillis()
	case j.HasDelay():
		queuedAt += int64(s.JobView(h).Delay) * 1000
	}
	q.times.Waiting.add(queuedAt, now)
}

// EndRun is called just before a consumer ends a delivery with EventDone or EventFailed. It has no running time if the job has no lease,
// which says when it began, or is an element of a list, which a pop ends at once.
func (s *Registry) EndRun(now int64, h uint32, j *table.Slot, outcome Event) {
	q := s.queues[j.Queue()]
	s.CountEvent(q, outcome)
	popped := s.KindOf(h, j).IsPopped() && s.History(h) == nil
	if q.times != nil && !popped && j.State() == table.StateLeased {
		q.times.Running.add(s.DeliveredAt(h, j), now)
	}
}

func (q *Queue) timesBytes() int64 {
	if q.times == nil {
		return 0
	}
	return timesCost
}
