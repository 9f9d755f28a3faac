package store

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// A search of the cluster visits jobs in an order that is the same at all nodes: by the Sum of their ids, or by their Place.

// States is a set of states.
type States uint16

// Of returns the set with one state.
func (s State) Of() States { return 1 << s }

// Has reports whether a state is in the set.
func (set States) Has(s State) bool { return set&s.Of() != 0 }

// AllStates has every state.
const AllStates = 1<<(Delayed+1) - 1

// Filter selects jobs. A nil slice selects all.
type Filter struct {
	States States
	Queue  []byte
	Key    []byte
	Reason []byte // see ReasonIs

	// These leave out some of the Delayed jobs.
	NotRetrying  bool // those that have failed before
	NotScheduled bool // the others
}

// ReasonIs reports whether a text is the reason of a job, or the first line of that. The empty text selects jobs without a reason.
func ReasonIs(reason, text []byte) bool {
	return bytes.Equal(reason, wire.CutText(text, wire.MaxReason)) || bytes.Equal(wire.FirstLine(reason), text)
}

// selectsDelayed reports whether a filter selects a job if that is Delayed.
func (s *Shard) selectsDelayed(f *Filter, h uint32) bool {
	if s.hasFailed(h) {
		return f.States.Has(Delayed) && !f.NotRetrying
	}
	return f.States.Has(Delayed) && !f.NotScheduled
}

// Selects reports whether a filter selects the job of a scan, by the state of this node's copy. An active job may be Delayed, too.
func (s *Shard) Selects(f *Filter, j *Job) bool {
	inState := f.States.Has(j.State)
	if !inState && j.State == Active && f.States.Has(Delayed) {
		h := s.index.Find(&j.ID)
		inState = s.class(h) == ClassDelayed && s.selectsDelayed(f, h)
	}
	return inState && s.selectsInAnyState(f, j)
}

func (s *Shard) selectsInAnyState(f *Filter, j *Job) bool {
	otherQueue := f.Queue != nil && j.Queue != string(f.Queue)
	otherReason := f.Reason != nil && !ReasonIs(j.Reason(), f.Reason)
	if otherQueue || otherReason {
		return false
	}
	return f.Key == nil || s.KeyOf(j) == string(f.Key)
}

// KeyOf returns the key of the job of a scan, or "".
func (s *Shard) KeyOf(j *Job) string {
	if o := s.keys.Of(j.ID); o != nil {
		return o.Text
	}
	return j.Key
}

// Priority returns the priority of the job.
func (j *Job) Priority() uint32 {
	if j.Attributes == nil {
		return wire.DefaultPriority
	}
	return j.Attributes.Priority
}

// Kicks returns how often the job was put back after it had died.
func (j *Job) Kicks() uint32 {
	if j.Attributes == nil {
		return 0
	}
	return j.Attributes.Generation / 2
}

// Reason returns why a job failed last, in up to wire.MaxReason bytes. It is empty if nobody has said.
func (j *Job) Reason() []byte {
	if j.Attributes == nil {
		return nil
	}
	return j.Attributes.Reason
}

// LatestEvent returns when the job has ended, died, last failed or else was added, in milliseconds.
func (j *Job) LatestEvent() int64 {
	switch {
	case j.End != nil:
		return j.End.At
	case j.Attributes != nil && j.Attributes.DiedAt != 0:
		return j.Attributes.DiedAt
	case j.Failure != nil:
		return j.Failure.At
	}
	return j.Created / 1e6
}

// Sums is a range of the Sum of ids.
type Sums struct{ Low, High uint32 }

func (r Sums) has(id *jobid.ID) bool { return id.Sum()-r.Low <= r.High-r.Low }

// keyLookups is for how many queues a search looks a key up, instead of visiting the jobs.
const keyLookups = 2048

// SearchSize returns how many jobs a search of all sums looks at, and about how many bytes these have.
func (s *Shard) SearchSize(f *Filter) (jobs int, bytes int64) {
	if jobs = s.jobsToVisit(f); jobs > 0 {
		bytes = s.used - s.usage.Total()
	}
	if s.searchesFinished(f) {
		jobs, bytes = jobs+s.FinishedJobs(), bytes+s.usage.Finished
	}
	return jobs, bytes
}

// searchesFinished reports whether a filter may select a finished job of this shard.
func (s *Shard) searchesFinished(f *Filter) bool {
	return s.finished != nil && f.States.Has(Finished)
}

// selectedFinished is selected for a finished job, which may be nil.
func (s *Shard) selectedFinished(f *Filter, r Sums, job *finished.Job) *Job {
	if job == nil || !r.has(&job.ID) {
		return nil
	}
	if j := s.finishedView(job); s.selectsInAnyState(f, j) {
		return j
	}
	return nil
}

// jobsToVisit returns how many jobs of the index a search must look at. It is 0 if the counts show that none is selected, or if the
// keys tell which are.
func (s *Shard) jobsToVisit(f *Filter) int {
	counts := s.Counts()
	if f.Queue != nil {
		q := s.lookup(f.Queue)
		if q == nil {
			return 0
		}
		counts = q.countsOf()
	}
	mayBe := [numJobClasses]States{
		ClassWaiting: WaitRepl.Of(), ClassActive: Active.Of() | Queued.Of() | Delayed.Of(), ClassDelayed: Delayed.Of() | Queued.Of(),
		ClassQueued: Queued.Of(), ClassAcked: Acked.Of(), ClassDead: Dead.Of(),
	}
	for class, n := range counts.Jobs {
		if n > 0 && f.States&mayBe[class] != 0 && !s.looksKeyUp(f) {
			return s.slots.live
		}
	}
	return 0
}

func (s *Shard) looksKeyUp(f *Filter) bool {
	return f.Key != nil && (f.Queue != nil || len(s.queues) <= keyLookups || s.keys.Len() == 0)
}

// appendKeyOwners appends the jobs that have the key of a filter.
func (s *Shard) appendKeyOwners(handles []uint32, f *Filter) []uint32 {
	queues := s.queues
	switch {
	case s.keys.Len() == 0:
		return handles
	case f.Queue != nil:
		queues = []*queue{s.lookup(f.Queue)}
	}
	key := string(f.Key)
	for _, q := range queues {
		if q == nil {
			continue
		}
		for o := s.keys.Named(unique.Name{Queue: q.name, Text: key}); o != nil; o = o.Next() {
			if h := s.index.Find(&o.ID); h != 0 {
				handles = append(handles, h)
			}
		}
	}
	return handles
}

// FindBetween calls yield with the jobs in a range that a filter selects by the State of their Sighting, in any order. Its time
// depends on the length of the range.
func (s *Shard) FindBetween(f *Filter, r Sums, yield func(*Job)) {
	var handles []uint32
	if s.looksKeyUp(f) {
		handles = s.appendKeyOwners(handles, f)
	} else if s.jobsToVisit(f) > 0 {
		handles = s.index.AppendBetween(make([]uint32, 0, 512), r.Low, r.High)
	}
	sieve := s.sieveOf(f, r)
	for _, h := range slices.DeleteFunc(handles, func(h uint32) bool { return !sieve.passes(s.slots.get(h)) }) {
		if j := s.selected(f, h); j != nil {
			yield(j)
		}
	}
	if !s.searchesFinished(f) {
		return
	}
	for _, h := range s.finished.AppendBetween(handles[:0], r.Low, r.High) {
		if j := s.selectedFinished(f, r, s.finished.Places()[h-1]); j != nil {
			yield(j)
		}
	}
}

// SweepBetween finds the same jobs as FindBetween, but reads all slots in the order of memory, which is much faster for each. It visits up to
// n positions from pos on (0 at first), until yield returns false. It returns the position to continue from, -1 at the end.
func (s *Shard) SweepBetween(f *Filter, r Sums, pos int64, n int, yield func(*Job) bool) int64 {
	sieve, end := s.sieveOf(f, r), int64(s.slots.limit())-1
	for stop := min(end, pos+int64(n)); pos < stop; {
		slab := s.slots.slabs[pos/slabSlots]
		if slab == nil {
			pos = (pos/slabSlots + 1) * slabSlots
			continue
		}
		slot := &slab.slot[pos%slabSlots]
		if pos++; !sieve.passes(slot) || slot.id == (jobid.ID{}) {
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
	case pos < finishedPositions:
		return finishedPositions
	}
	return s.sweepFinished(f, r, pos, n, yield)
}

func (s *Shard) sweepFinished(f *Filter, r Sums, pos int64, n int, yield func(*Job) bool) int64 {
	for all := s.finished.Places(); pos-finishedPositions < int64(len(all)); n-- {
		j := s.selectedFinished(f, r, all[pos-finishedPositions])
		stopped := j != nil && !yield(j)
		if pos++; stopped || n <= 1 {
			return pos
		}
	}
	return -1
}

// sieve has the conditions of a search that need only the slot of a job.
type sieve struct {
	sums     Sums
	states   States // of this node's copy
	queue    uint32
	anyQueue bool
}

func (s *Shard) sieveOf(f *Filter, r Sums) sieve {
	v := sieve{sums: r, states: f.States, anyQueue: f.Queue == nil}
	if f.States.Has(Queued) || f.States.Has(Delayed) {
		v.states |= Active.Of()
	}
	if q := s.lookup(f.Queue); q != nil {
		v.queue = q.num
	} else if !v.anyQueue {
		v.states = 0
	}
	return v
}

func (v *sieve) passes(j *slot) bool {
	return v.states.Has(j.state.shown()) && (v.anyQueue || j.queue == v.queue) && v.sums.has(&j.id)
}

// selected returns the view of a job if a filter selects it by the State of its Sighting, else nil.
func (s *Shard) selected(f *Filter, h uint32) *Job {
	state := s.phaseOf(h)
	lacksReason := len(f.Reason) > 0 && s.slots.attributes(h) == nil
	otherDelay := state == Delayed && !s.selectsDelayed(f, h)
	if !f.States.Has(state) || lacksReason || otherDelay {
		return nil
	}
	if j := s.jobView(h); s.selectsInAnyState(f, j) && !s.isFinished(h) {
		return j
	}
	return nil
}

// Place is where a job is in an order of its queue.
type Place struct {
	Priority uint32 // 0 in the order of the dead jobs
	Created  int64
	ID       jobid.ID
}

// Compare returns a negative number if a comes before b.
func (a Place) Compare(b Place) int {
	return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.Created, b.Created), jobid.Compare(a.ID, b.ID))
}

// Place returns the place of a queued job in the order of delivery.
func (j *Job) Place() Place {
	p := Place{wire.DefaultPriority, j.Created, j.ID}
	if j.Attributes != nil {
		p.Priority, p.Created = j.Attributes.Priority, j.Created+j.Attributes.Yield.Distance()
	}
	return p
}

// DeadAfter calls yield with up to n dead jobs of a queue that come after a place, the oldest first, and returns how many.
func (s *Shard) DeadAfter(name []byte, after Place, n int, yield func(*Job, Place)) (visited int) {
	q := s.lookup(name)
	if q == nil || q.dead == nil {
		return 0
	}
	placeOf := func(h uint32) Place { return Place{Created: s.slots.get(h).ctime, ID: s.slots.get(h).id} }
	first, ok := q.dead.GetAt(sort.Search(q.dead.Len(), func(i int) bool {
		h, _ := q.dead.GetAt(i)
		return placeOf(h).Compare(after) > 0
	}))
	if ok {
		q.dead.Ascend(first, func(h uint32) bool {
			yield(s.jobView(h), placeOf(h))
			visited++
			return visited < n
		})
	}
	return visited
}
