package node

import (
	"cmp"
	"math"
	"runtime"
	"slices"
	"time"

	"github.com/disqo/disqo/server/glob"
	"github.com/disqo/disqo/store"
)

// A position orders jobs in the same way at all nodes, however many jobs and shards they have. So one number is the cursor of a
// scan of the whole cluster, and stays valid when jobs move, and when nodes join or leave.
//
//	the top 4 bits of the hash of the queue (its section) | the Sum of the id, 32 bits
const (
	sectionShift = 12 // from the hash of a queue to its section
	sumBits      = 32

	// EndPosition is after all positions.
	EndPosition = 1 << (16 - sectionShift) << sumBits
)

// PositionOf returns the position of a job.
func PositionOf(id *store.ID) uint64 { return sectionStart(id.Hash()) | uint64(id.Sum()) }

func sectionStart(hash uint16) uint64 { return uint64(hash>>sectionShift) << sumBits }

// shardsAt returns the numbers of the shards that have the section of a position: from first to last-1.
func (n *Node) shardsAt(position uint64) (first, last int) {
	low := int(position>>sumBits) << sectionShift
	return low >> n.hashShift, (low+1<<sectionShift-1)>>n.hashShift + 1
}

const (
	// SearchTime is how long a step of a search goes on while it has not found enough.
	SearchTime = 120 * time.Millisecond

	searchLeast = 1 << 15  // so much work is done however long it takes; a job is one unit, and so are searchUnit steps of matching
	searchUnit  = 64       //
	matchBatch  = 64 << 10 // steps of matching for which a shard's lock is held at most; some 100 microseconds
)

// Search is one step of a search for jobs. Only one goroutine may use it.
type Search struct {
	store.Filter
	Body    *glob.Matcher           // nil: any
	Visible func(queue string) bool // it runs under a shard's lock

	began       time.Time // zero: the step has no time limit
	work        int
	stepsLeft   int // of matching, until the lock is released
	lastQueue   string
	lastVisible bool
}

// spent reports whether a step has had its time.
func (q *Search) spent() bool {
	return q.work > searchLeast && !q.began.IsZero() && time.Since(q.began) > SearchTime
}

// verdict is what is known about a job that the filter of a search selects.
type verdict uint8

const (
	unwanted verdict = iota
	wanted
	unread // there was no time for its body; ask bodyMatches
)

// judge applies the parts of a search that are not in its filter. The caller holds the shard's lock.
func (q *Search) judge(j *store.Job) verdict {
	if j.Queue != q.lastQueue || j.Queue == "" {
		q.lastQueue, q.lastVisible = j.Queue, q.Visible(j.Queue)
	}
	switch {
	case !q.lastVisible:
		return unwanted
	case q.Body == nil:
		return wanted
	case j.State == store.Acked: // it has no body
		return unwanted
	case len(j.Body)*q.Body.Cost() > q.stepsLeft:
		return unread
	}
	q.Body.Reset()
	if q.feed(j.Body); !q.Body.Matches() {
		return unwanted
	}
	return wanted
}

func (q *Search) feed(text []byte) {
	steps := len(text) * q.Body.Cost()
	q.stepsLeft, q.work = q.stepsLeft-steps, q.work+steps/searchUnit
	q.Body.Feed(text)
}

// read is shard.read for a search. Those who wait for the lock, or for a processor, go first.
func (q *Search) read(sh *shard, look func(s *store.Shard)) {
	runtime.Gosched()
	q.stepsLeft = matchBatch
	sh.read(look)
}

// bodyMatches matches the body of a job piece by piece. A body never changes. It returns false if the job has ended meanwhile.
func (n *Node) bodyMatches(q *Search, id *store.ID) bool {
	q.Body.Reset()
	for at, size := 0, 1; at < size && !q.Body.Settled(); {
		exists := false
		q.read(n.byHash(id.Hash()), func(s *store.Shard) {
			j, _, ok := s.Sight(n.clock.Now(), id)
			if exists = ok && j.State != store.Acked && at <= len(j.Body); exists {
				piece := j.Body[at:min(len(j.Body), at+matchBatch/q.Body.Cost())]
				q.feed(piece)
				at, size = at+len(piece), len(j.Body)
			}
		})
		if !exists {
			return false
		}
	}
	return q.Body.Matches()
}

// SearchJobs is ScanJobs for the jobs that a search selects, by the states of this node's copies. The views have their keys.
// With timed, a search of bodies ends after SearchTime.
func (n *Node) SearchJobs(q *Search, cursor uint64, steps int, timed bool, yield func(*store.Job) bool) uint64 {
	if timed && q.Body != nil {
		q.began = time.Now()
	}
	for more := true; more && steps != 0 && !q.spent(); {
		var later *store.ID
		batch, seen := scanBatch, 0
		if steps > 0 {
			batch = min(batch, steps)
		}
		runtime.Gosched()
		q.stepsLeft = matchBatch
		cursor = n.scanJobs(cursor, batch, q.Queue, func(s *store.Shard, j *store.Job) bool {
			if seen++; !s.Selects(&q.Filter, j) {
				return true
			}
			switch q.judge(j) {
			case unread:
				id := j.ID
				later = &id
			case wanted:
				j.Key = s.KeyOf(j)
				more = yield(j)
			}
			return more && later == nil
		})
		if later != nil {
			if batch = seen; n.bodyMatches(q, later) {
				n.Sight(later, func(j *store.Job, _ store.Sighting) { more = yield(j) })
			}
		}
		if q.work += batch; steps > 0 {
			steps -= batch
		}
		more = more && cursor != 0
	}
	return cursor
}

// candidate is a job that the filter of a search selects.
type candidate struct {
	position uint64
	id       store.ID
	verdict  verdict
}

// FindJobs returns the jobs from one position to just before next that a search selects, by the State of their Sighting, in the order
// of their positions. It stops after about limit jobs, or after SearchTime.
func (n *Node) FindJobs(q *Search, from uint64, limit int) (ids []store.ID, next uint64) {
	end := uint64(EndPosition)
	if q.Queue != nil {
		start := sectionStart(store.Hash16(q.Queue))
		from, end = max(from, start), start+1<<sumBits
	}
	var batch []candidate
	for q.began = time.Now(); from < end; from = next {
		if len(ids) >= limit || q.spent() {
			return ids, from
		}
		batch, next = n.candidatesFrom(q, from, batch[:0])
		for i, c := range batch {
			if i > 0 && c.position != batch[i-1].position && (len(ids) >= limit || c.verdict == unread && q.spent()) {
				return ids, c.position
			}
			if c.verdict == wanted || n.bodyMatches(q, &c.id) {
				ids = append(ids, c.id)
			}
		}
	}
	return ids, EndPosition
}

// candidatesFrom appends the candidates among the next few hundred jobs from a position on, in order.
func (n *Node) candidatesFrom(q *Search, from uint64, batch []candidate) (_ []candidate, next uint64) {
	first, last := n.shardsAt(from)
	next = (from | math.MaxUint32) + 1
	for i := first; i < last; i++ {
		n.shards[i].read(func(s *store.Shard) { next = min(next, from+s.FindSpan(&q.Filter)) })
	}
	for i := first; i < last; i++ {
		q.read(&n.shards[i], func(s *store.Shard) {
			visited := s.FindBetween(n.clock.Now(), &q.Filter, uint32(from), uint32(next-1), func(j *store.Job) {
				if position := PositionOf(&j.ID); position>>sumBits == from>>sumBits { // a shard may have several sections
					if v := q.judge(j); v != unwanted {
						batch = append(batch, candidate{position, j.ID, v})
					}
				}
			})
			q.work += visited
		})
	}
	slices.SortFunc(batch, func(a, b candidate) int { return cmp.Compare(a.position, b.position) })
	return batch, next
}

// Sight is Get, and also says what this node knows about the state of the job in the cluster.
func (n *Node) Sight(id *store.ID, look func(*store.Job, store.Sighting)) (ok bool) {
	n.byHash(id.Hash()).read(func(s *store.Shard) {
		j, seen, known := s.Sight(n.clock.Now(), id)
		if ok = known; ok {
			look(j, seen)
		}
	})
	return ok
}

// deadVisits is how many dead jobs a call of DeadJobs looks at.
const deadVisits = 1 << 16

// DeadJobs returns about limit dead jobs of a queue that come after a place, the oldest first. If reason is not nil, they have it. With
// more, the result is complete only up to the place until.
func (n *Node) DeadJobs(queue, reason []byte, after store.Place, limit int) (found []store.Place, until store.Place, more bool) {
	until = after
	for visits := 0; visits < deadVisits && len(found) < limit; visits += scanBatch {
		visited := 0
		runtime.Gosched()
		n.byQueue(queue).read(func(s *store.Shard) {
			visited = s.DeadAfter(queue, until, scanBatch, func(j *store.Job, p store.Place) {
				if until = p; reason == nil || string(j.Reason()) == string(reason) {
					found = append(found, p)
				}
			})
		})
		if visited < scanBatch {
			return found, until, false
		}
	}
	return found, until, true
}
