package queues

import (
	"cmp"
	"slices"
	"sort"

	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// A search of the cluster visits jobs in an order that is the same at all nodes: by the Sum of their ids, or by their Place.

// JobHasFailed is HasFailed for an id, which may be unknown.
func (s *Registry) JobHasFailed(id *jobid.ID) bool {
	h := s.table.Handle(id)
	return h != 0 && s.table.HasFailed(h)
}

// Selects reports whether a filter selects the job of a scan, by the state of this node's copy. An active job may be Delayed, too.
func (s *Registry) Selects(f *model.Filter, j *model.Job) bool {
	inState := f.States.Has(j.State)
	if !inState && j.State == model.Active && f.States.Has(model.Delayed) {
		h := s.table.Handle(&j.ID)
		inState = s.table.Class(h) == model.ClassDelayed && f.SelectsDelayed(s.table.HasFailed(h))
	}
	return inState && s.selectsInAnyState(f, j)
}

func (s *Registry) selectsInAnyState(f *model.Filter, j *model.Job) bool {
	otherQueue := f.Queue != nil && j.Queue != string(f.Queue)
	if otherQueue || !f.SelectsReason(j.Reason()) {
		return false
	}
	return f.Key == nil || s.KeyOf(j) == string(f.Key)
}

// KeyOf returns the key of the job of a scan, or "".
func (s *Registry) KeyOf(j *model.Job) string {
	return cmp.Or(s.table.KeyText(j.ID), j.Key)
}

// SearchSize returns how many jobs a search of all sums looks at, and about how many bytes these have.
func (s *Registry) SearchSize(f *model.Filter) (jobs int, bytes int64) {
	jobs = s.jobsToVisit(f)
	if jobs > 0 {
		bytes = s.table.Usage().Jobs
	}
	if s.searchesFinished(f) {
		jobs = jobs + s.table.FinishedJobs()
		bytes = bytes + s.table.Usage().Finished
	}
	return jobs, bytes
}

// searchesFinished reports whether a filter may select a finished job of this shard.
func (s *Registry) searchesFinished(f *model.Filter) bool {
	if s.table.Finished() == nil || !f.States.Has(model.Finished) {
		return false
	}
	return f.Queue == nil || s.table.HasFinishedIn(f.Queue)
}

// selectedFinished returns the view of a finished job if it is in the range and the filter selects it, else nil. job may be nil.
func (s *Registry) selectedFinished(f *model.Filter, r model.Sums, job *finished.Job) *model.Job {
	if job == nil || !r.Has(&job.ID) {
		return nil
	}
	if j := s.table.FinishedView(job); s.selectsInAnyState(f, j) {
		return j
	}
	return nil
}

// jobsToVisit returns how many jobs of the index a search must look at. It is 0 if the counts show that none is selected, or if the
// keys tell which are.
func (s *Registry) jobsToVisit(f *model.Filter) int {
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
			return s.table.SlotsInUse()
		}
	}
	return 0
}

// FindBetween calls yield with the jobs in a range that a filter selects by the State of their ReplicaStatus, in any order. Its time
// depends on the length of the range.
func (s *Registry) FindBetween(f *model.Filter, r model.Sums, yield func(*model.Job)) {
	var handles []jobid.Handle
	if s.looksKeyUp(f) {
		handles = slices.Collect(s.keyedJobs(f))
	} else if s.jobsToVisit(f) > 0 {
		handles = s.table.AppendBetween(make([]jobid.Handle, 0, 512), r.Low, r.High)
	}
	sieve := s.sieveOf(f, r)
	handles = slices.DeleteFunc(handles, func(h jobid.Handle) bool {
		j := s.table.Slot(h)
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
	for _, h := range s.table.Finished().AppendBetween(handles[:0], r.Low, r.High) {
		if j := s.selectedFinished(f, r, s.table.Finished().Places()[h-1]); j != nil {
			yield(j)
		}
	}
}

// SweepBetween finds the same jobs as FindBetween, but reads all slots in the order of memory, which is much faster for each. It visits up to
// n positions from pos on (0 at first), until yield returns false. It returns the position to continue from, -1 at the end.
func (s *Registry) SweepBetween(f *model.Filter, r model.Sums, pos int64, n int, yield func(*model.Job) bool) int64 {
	sieve := s.sieveOf(f, r)
	end := int64(s.table.HandleLimit()) - 1
	switch handles, keyed := s.keyedJobsFrom(f, pos); {
	case len(handles) > 0: // only the slot of the next job with the key matters
		pos = int64(handles[0]) - 1
		n = 1
	case keyed:
		pos = max(pos, end)
	}
	for stop := min(end, pos+int64(n)); pos < stop; {
		var slot *table.Slot
		slot, pos = s.table.SlotAt(pos)
		if slot == nil || !sieve.passes(slot.State(), slot.Queue(), slot.ID()) || *slot.ID() == (jobid.ID{}) {
			continue
		}
		if j := s.selected(f, jobid.Handle(pos)); j != nil && !yield(j) {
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

func (s *Registry) sweepFinished(f *model.Filter, r model.Sums, pos int64, n int, yield func(*model.Job) bool) int64 {
	for all := s.table.Finished().Places(); pos-table.FinishedPositions < int64(len(all)); n-- {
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
	sums     model.Sums
	states   model.States // of this node's copy
	queue    uint32
	anyQueue bool
}

func (s *Registry) sieveOf(f *model.Filter, r model.Sums) sieve {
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
func (v *sieve) passes(st jobstate.State, queue uint32, id *jobid.ID) bool {
	return v.states.Has(st.Shown()) && (v.anyQueue || queue == v.queue) && v.sums.Has(id)
}

// selected returns the view of a job if a filter selects it by the State of its ReplicaStatus, else nil.
func (s *Registry) selected(f *model.Filter, h jobid.Handle) *model.Job {
	state := s.PhaseOf(h)
	lacksReason := len(f.Reason) > 0 && s.table.Attributes(h) == nil
	otherDelay := state == model.Delayed && !f.SelectsDelayed(s.table.HasFailed(h))
	if !f.States.Has(state) || lacksReason || otherDelay || s.IsDetached(h) {
		return nil
	}
	if j := s.table.JobView(h); s.selectsInAnyState(f, j) && !s.isFinished(h) {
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
	s.ScanDeadAfter(q, after, func(h jobid.Handle, p model.Place) bool {
		yield(s.table.JobView(h), p)
		visited++
		return visited < n
	})
	return visited
}

// ScanDeadAfter calls yield with the dead jobs that come after a place, the oldest first, until yield returns false.
func (s *Registry) ScanDeadAfter(q *Queue, after model.Place, yield func(h jobid.Handle, p model.Place) bool) {
	if q.dead == nil {
		return
	}
	placeOf := func(h jobid.Handle) model.Place {
		return model.Place{Created: s.table.Slot(h).Created(), ID: *s.table.Slot(h).ID()}
	}
	first, ok := q.dead.GetAt(sort.Search(q.dead.Len(), func(i int) bool {
		h, _ := q.dead.GetAt(i)
		return placeOf(h).Compare(after) > 0
	}))
	if ok {
		q.dead.Ascend(first, func(h jobid.Handle) bool { return yield(h, placeOf(h)) })
	}
}
