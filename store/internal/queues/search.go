package queues

import (
	"bytes"
	"slices"
	"sort"

	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/similar"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// A search of the cluster visits jobs in an order that is the same at all nodes: by the Sum of their ids, or by their Place.

// Filter selects jobs. A nil slice selects all.
type Filter struct {
	States  model.States
	Queue   []byte
	Key     []byte
	Reason  []byte // see ReasonIs
	Similar []byte // the pattern of the reason; see package similar

	// These leave out some of the Delayed jobs.
	NotRetrying  bool // those that have failed before
	NotScheduled bool // the others
}

// ReasonIs reports whether a text is the reason of a job, or the first line of that. The empty text selects jobs without a reason.
func ReasonIs(reason, text []byte) bool {
	return bytes.Equal(reason, wire.CutText(text, wire.MaxReason)) || bytes.Equal(wire.FirstLine(reason), text)
}

// SelectsReason reports whether a reason passes both Reason and Similar.
func (f *Filter) SelectsReason(reason []byte) bool {
	otherReason := f.Reason != nil && !ReasonIs(reason, f.Reason)
	return !otherReason && similar.Matches(reason, f.Similar)
}

// JobHasFailed is HasFailed for an id, which may be unknown.
func (s *Registry) JobHasFailed(id *jobid.ID) bool {
	h := s.Handle(id)
	return h != 0 && s.HasFailed(h)
}

// SelectsDelayed reports whether a filter selects a job if that is Delayed.
func (f *Filter) SelectsDelayed(hasFailed bool) bool {
	if hasFailed {
		return f.States.Has(model.Delayed) && !f.NotRetrying
	}
	return f.States.Has(model.Delayed) && !f.NotScheduled
}

// Selects reports whether a filter selects the job of a scan, by the state of this node's copy. An active job may be Delayed, too.
func (s *Registry) Selects(f *Filter, j *model.Job) bool {
	inState := f.States.Has(j.State)
	if !inState && j.State == model.Active && f.States.Has(model.Delayed) {
		h := s.Handle(&j.ID)
		inState = s.Class(h) == model.ClassDelayed && f.SelectsDelayed(s.HasFailed(h))
	}
	return inState && s.selectsInAnyState(f, j)
}

func (s *Registry) selectsInAnyState(f *Filter, j *model.Job) bool {
	otherQueue := f.Queue != nil && j.Queue != string(f.Queue)
	if otherQueue || !f.SelectsReason(j.Reason()) {
		return false
	}
	return f.Key == nil || s.KeyOf(j) == string(f.Key)
}

// KeyOf returns the key of the job of a scan, or "".
func (s *Registry) KeyOf(j *model.Job) string {
	if o := s.Keys().Of(j.ID); o != nil {
		return o.Text
	}
	return j.Key
}

// Sums is a range of the Sum of ids.
type Sums struct{ Low, High uint32 }

func (r Sums) has(id *jobid.ID) bool { return id.Sum()-r.Low <= r.High-r.Low }

// keyLookups is for how many queues a search looks a key up, instead of visiting the jobs.
const keyLookups = 2048

// SearchSize returns how many jobs a search of all sums looks at, and about how many bytes these have.
func (s *Registry) SearchSize(f *Filter) (jobs int, bytes int64) {
	jobs = s.jobsToVisit(f)
	if jobs > 0 {
		bytes = s.Usage().Jobs
	}
	if s.searchesFinished(f) {
		jobs, bytes = jobs+s.FinishedJobs(), bytes+s.Usage().Finished
	}
	return jobs, bytes
}

// searchesFinished reports whether a filter may select a finished job of this shard.
func (s *Registry) searchesFinished(f *Filter) bool {
	return s.Finished() != nil && f.States.Has(model.Finished)
}

// selectedFinished returns the view of a finished job if it is in the range and the filter selects it, else nil. job may be nil.
func (s *Registry) selectedFinished(f *Filter, r Sums, job *finished.Job) *model.Job {
	if job == nil || !r.has(&job.ID) {
		return nil
	}
	if j := s.FinishedView(job); s.selectsInAnyState(f, j) {
		return j
	}
	return nil
}

// jobsToVisit returns how many jobs of the index a search must look at. It is 0 if the counts show that none is selected, or if the
// keys tell which are.
func (s *Registry) jobsToVisit(f *Filter) int {
	counts := s.Counts()
	if f.Queue != nil {
		q := s.Lookup(f.Queue)
		if q == nil {
			return 0
		}
		counts = q.countsOf()
	}
	mayBe := [model.NumJobClasses]model.States{
		model.ClassWaiting: model.WaitRepl.Of(), model.ClassActive: model.Active.Of() | model.Queued.Of() | model.Delayed.Of(), model.ClassDelayed: model.Delayed.Of() | model.Queued.Of(),
		model.ClassQueued: model.Queued.Of(), model.ClassAcked: model.Acked.Of(), model.ClassDead: model.Dead.Of(),
	}
	for class, n := range counts.Jobs {
		if n > 0 && f.States&mayBe[class] != 0 && !s.looksKeyUp(f) {
			return s.SlotsInUse()
		}
	}
	return 0
}

func (s *Registry) looksKeyUp(f *Filter) bool {
	return f.Key != nil && (f.Queue != nil || len(s.queues) <= keyLookups || s.Keys().Len() == 0)
}

// appendKeyOwners appends the jobs that have the key of a filter.
func (s *Registry) appendKeyOwners(handles []uint32, f *Filter) []uint32 {
	queues := s.queues
	switch {
	case s.Keys().Len() == 0:
		return handles
	case f.Queue != nil:
		queues = []*Queue{s.Lookup(f.Queue)}
	}
	key := string(f.Key)
	for _, q := range queues {
		if q == nil {
			continue
		}
		for o := s.Keys().Named(unique.Name{Queue: q.name, Text: key}); o != nil; o = o.Next() {
			if h := s.Handle(&o.ID); h != 0 {
				handles = append(handles, h)
			}
		}
	}
	return handles
}

// FindBetween calls yield with the jobs in a range that a filter selects by the State of their ReplicaStatus, in any order. Its time
// depends on the length of the range.
func (s *Registry) FindBetween(f *Filter, r Sums, yield func(*model.Job)) {
	var handles []uint32
	if s.looksKeyUp(f) {
		handles = s.appendKeyOwners(handles, f)
	} else if s.jobsToVisit(f) > 0 {
		handles = s.AppendBetween(make([]uint32, 0, 512), r.Low, r.High)
	}
	sieve := s.sieveOf(f, r)
	handles = slices.DeleteFunc(handles, func(h uint32) bool {
		j := s.Slot(h)
		return !sieve.passes(j.State(), j.Queue(), j.ID())
	})
	for _, h := range handles {
		if j := s.selected(f, h); j != nil {
			yield(j)
		}
	}
	if !s.searchesFinished(f) {
		return
	}
	for _, h := range s.Finished().AppendBetween(handles[:0], r.Low, r.High) {
		if j := s.selectedFinished(f, r, s.Finished().Places()[h-1]); j != nil {
			yield(j)
		}
	}
}

// SweepBetween finds the same jobs as FindBetween, but reads all slots in the order of memory, which is much faster for each. It visits up to
// n positions from pos on (0 at first), until yield returns false. It returns the position to continue from, -1 at the end.
func (s *Registry) SweepBetween(f *Filter, r Sums, pos int64, n int, yield func(*model.Job) bool) int64 {
	sieve, end := s.sieveOf(f, r), int64(s.HandleLimit())-1
	for stop := min(end, pos+int64(n)); pos < stop; {
		var slot *table.Slot
		slot, pos = s.SlotAt(pos)
		if slot == nil || !sieve.passes(slot.State(), slot.Queue(), slot.ID()) || *slot.ID() == (jobid.ID{}) {
			continue
		}
		if j := s.selected(f, uint32(pos)); j != nil && !yield(j) {
			return pos
		}
	}
	switch {
	case pos < end:
		return pos
	case !s.searchesFinished(f):
		return -1
	case pos < table.FinishedPositions:
		return table.FinishedPositions
	}
	return s.sweepFinished(f, r, pos, n, yield)
}

func (s *Registry) sweepFinished(f *Filter, r Sums, pos int64, n int, yield func(*model.Job) bool) int64 {
	for all := s.Finished().Places(); pos-table.FinishedPositions < int64(len(all)); n-- {
		j := s.selectedFinished(f, r, all[pos-table.FinishedPositions])
		stopped := j != nil && !yield(j)
		pos++
		if stopped || n <= 1 {
			return pos
		}
	}
	return -1
}

// sieve has the conditions of a search that need only the slot of a job.
type sieve struct {
	sums     Sums
	states   model.States // of this node's copy
	queue    uint32
	anyQueue bool
}

func (s *Registry) sieveOf(f *Filter, r Sums) sieve {
	v := sieve{sums: r, states: f.States, anyQueue: f.Queue == nil}
	if f.States.Has(model.Queued) || f.States.Has(model.Delayed) {
		v.states |= model.Active.Of()
	}
	if q := s.Lookup(f.Queue); q != nil {
		v.queue = q.num
	} else if !v.anyQueue {
		v.states = 0
	}
	return v
}

// passes takes the parts of a slot, so that it is small enough to be inlined.
func (v *sieve) passes(st table.JobState, queue uint32, id *jobid.ID) bool {
	return v.states.Has(st.Shown()) && (v.anyQueue || queue == v.queue) && v.sums.has(id)
}

// selected returns the view of a job if a filter selects it by the State of its ReplicaStatus, else nil.
func (s *Registry) selected(f *Filter, h uint32) *model.Job {
	state := s.PhaseOf(h)
	lacksReason := len(f.Reason) > 0 && s.Attributes(h) == nil
	otherDelay := state == model.Delayed && !f.SelectsDelayed(s.HasFailed(h))
	if !f.States.Has(state) || lacksReason || otherDelay || s.IsDetached(h) {
		return nil
	}
	if j := s.JobView(h); s.selectsInAnyState(f, j) && !s.isFinished(h) {
		return j
	}
	return nil
}

// DeadAfter calls yield with up to n dead jobs of a queue that come after a place, the oldest first, and returns how many.
func (s *Registry) DeadAfter(name []byte, after model.Place, n int, yield func(*model.Job, model.Place)) (visited int) {
	q := s.Lookup(name)
	if q == nil {
		return 0
	}
	s.ScanDeadAfter(q, after, func(h uint32, p model.Place) bool {
		yield(s.JobView(h), p)
		visited++
		return visited < n
	})
	return visited
}

// ScanDeadAfter calls yield with the dead jobs that come after a place, the oldest first, until yield returns false.
func (s *Registry) ScanDeadAfter(q *Queue, after model.Place, yield func(h uint32, p model.Place) bool) {
	if q.dead == nil {
		return
	}
	placeOf := func(h uint32) model.Place { return model.Place{Created: s.Slot(h).Created(), ID: *s.Slot(h).ID()} }
	first, ok := q.dead.GetAt(sort.Search(q.dead.Len(), func(i int) bool {
		h, _ := q.dead.GetAt(i)
		return placeOf(h).Compare(after) > 0
	}))
	if ok {
		q.dead.Ascend(first, func(h uint32) bool { return yield(h, placeOf(h)) })
	}
}
