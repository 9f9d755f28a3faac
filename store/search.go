package store

import (
	"bytes"
	"cmp"
	"math"
	"sort"

	"github.com/disqo/disqo/store/jobid"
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
	Reason []byte // empty: jobs without a reason
}

// Selects reports whether a filter selects the job of a scan, by the state of this node's copy. An active job may be Delayed, too.
func (s *jobTable) Selects(f *Filter, j *Job) bool {
	inState := f.States.Has(j.State) || j.State == Active && f.States.Has(Delayed) && s.class(s.index.Find(&j.ID)) == ClassDelayed
	return inState && s.selectsInAnyState(f, j)
}

func (s *jobTable) selectsInAnyState(f *Filter, j *Job) bool {
	if f.Queue != nil && j.Queue != string(f.Queue) || f.Reason != nil && !bytes.Equal(j.Reason(), f.Reason) {
		return false
	}
	return f.Key == nil || s.KeyOf(j) == string(f.Key)
}

// KeyOf returns the key of the job of a scan, or "".
func (s *jobTable) KeyOf(j *Job) string {
	if o := s.keys.byID[j.ID]; o != nil {
		return o.key
	}
	return j.Key
}

// Reason returns why a job failed last. It is empty if nobody has said.
func (j *Job) Reason() []byte {
	if j.Attributes == nil {
		return nil
	}
	return j.Attributes.Reason
}

// searchBatch is about how many jobs a call of FindBetween visits. keyLookups is for how many queues it looks a key up instead.
const (
	searchBatch = 256
	keyLookups  = 2048
)

// FindSpan returns the length of a range of sums that FindBetween gets through quickly. It is at least 1.
func (s *jobTable) FindSpan(f *Filter) uint64 {
	return (math.MaxUint32 + 1) * searchBatch / uint64(max(searchBatch, s.jobsToVisit(f)))
}

// jobsToVisit returns how many jobs of the index a search must look at. It is 0 if the counts show that none is selected, or if the
// keys tell which are.
func (s *jobTable) jobsToVisit(f *Filter) int {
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

func (s *jobTable) looksKeyUp(f *Filter) bool {
	return f.Key != nil && (f.Queue != nil || len(s.queues) <= keyLookups || len(s.keys.byID) == 0)
}

// appendKeyOwners appends the jobs that have the key of a filter.
func (s *jobTable) appendKeyOwners(handles []uint32, f *Filter) []uint32 {
	queues := s.queues
	switch {
	case len(s.keys.byID) == 0:
		return handles
	case f.Queue != nil:
		queues = []*queue{s.lookup(f.Queue)}
	}
	key := string(f.Key)
	for _, q := range queues {
		if q == nil {
			continue
		}
		for o := s.keys.byName[keyName{q.name, key}]; o != nil; o = o.next {
			if h := s.index.Find(&o.id); h != 0 {
				handles = append(handles, h)
			}
		}
	}
	return handles
}

// FindBetween calls yield with the jobs whose id has a Sum from low to high, and which a filter selects by the State of their Sighting.
// They come in any order. It returns how many jobs it has looked at.
func (s *jobTable) FindBetween(now int64, f *Filter, low, high uint32, yield func(*Job)) (visited int) {
	handles := make([]uint32, 0, 2*searchBatch)
	if s.looksKeyUp(f) {
		handles = s.appendKeyOwners(handles, f)
	} else if s.jobsToVisit(f) > 0 {
		handles = s.index.AppendBetween(handles, low, high)
	}
	var q *queue
	if f.Queue != nil {
		q = s.lookup(f.Queue)
	}
	for _, h := range s.inQueue(handles, q) {
		if state, _ := s.stateInCluster(now, h); !f.States.Has(state) {
			continue
		}
		if j := s.jobView(h); low <= j.ID.Sum() && j.ID.Sum() <= high && s.selectsInAnyState(f, j) {
			yield(j)
		}
	}
	return len(handles)
}

// inQueue keeps the jobs of a queue, or all if q is nil. The loop is short, so the processor waits for many slots at the same time.
func (s *jobTable) inQueue(handles []uint32, q *queue) []uint32 {
	kept := handles[:0]
	for _, h := range handles {
		if j := s.slots.get(h); j.state < NumStates && (q == nil || j.queue == q.num) {
			kept = append(kept, h)
		}
	}
	return kept
}

// Place is where a job is in an order of its queue.
type Place struct {
	Priority uint32 // 0 in the order of the dead jobs
	Created  int64
	ID       ID
}

// Compare returns a negative number if a comes before b.
func (a Place) Compare(b Place) int {
	return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.Created, b.Created), jobid.Compare(a.ID, b.ID))
}

// Place returns the place of a queued job in the order of delivery.
func (j *Job) Place() Place {
	p := Place{DefaultPriority, j.Created, j.ID}
	if j.Attributes != nil {
		p.Priority = j.Attributes.Priority
	}
	return p
}

// DeadAfter calls yield with up to n dead jobs of a queue that come after a place, the oldest first, and returns how many.
func (s *jobTable) DeadAfter(name []byte, after Place, n int, yield func(*Job, Place)) (visited int) {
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
