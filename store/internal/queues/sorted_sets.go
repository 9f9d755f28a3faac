package queues

import (
	"bytes"
	"hash/crc32"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/internal/ranked"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// A queue is a sorted set while members are queued in it. Its order has them in two indexes instead of a line. Another job
// can get there only by returning, or after a fault. It waits until the set is empty.
//
// A score never changes. If two jobs with the same member meet, the earlier one is superseded: it leaves the indexes at once, and
// protocol/sorted_sets.go deletes it. That covers both a new score and the end of a fault.

// SortedSet has the indexes of a queue. A nil set is empty. It is valid until the next change of its shard.
type SortedSet struct {
	registry *Registry
	byScore  ranked.Tree // then by member; the tag is the member's hash
	byMember ranked.Tree // first by its hash
	queued   int         // members, also superseded ones
	sought   []byte      // the member of the entry without a job
}

// setCost is what Used counts for an empty SortedSet, in bytes.
const setCost = 400

func (s *Registry) newSet() *SortedSet {
	set := &SortedSet{registry: s}
	set.clear()
	s.table.AccountQueues(setCost)
	return set
}

// clear gives a set empty indexes.
func (set *SortedSet) clear() {
	compare := func(a, b jobid.Handle) int { return bytes.Compare(set.memberOf(a), set.memberOf(b)) }
	set.byScore = ranked.New(compare)
	set.byMember = ranked.New(compare)
}

func (q *Queue) setBytes() int64 {
	if !q.live || q.jobs.set == nil {
		return 0
	}
	return setCost
}

// IsSet reports whether a queue is a sorted set.
func (q *Queue) IsSet() bool { return q.live && q.jobs.set != nil && q.jobs.set.queued > 0 }

// HasOtherJobs reports whether this node owns jobs of a queue that members would hide. Popped elements do not count, because
// their clients take them for gone. q may be nil.
func (q *Queue) HasOtherJobs() bool {
	if q == nil || q.IsSet() {
		return false
	}
	jobs := q.countsOf().Jobs
	hasLeases := q.leased > q.list.popped
	return hasLeases || jobs[model.ClassQueued]+jobs[model.ClassDelayed]+jobs[model.ClassDead]+jobs[model.ClassWaiting] > 0
}

// HasOtherJobs reports whether jobs at this node keep a queue from becoming a sorted set.
func (s *Registry) HasOtherJobs(name []byte) bool { return s.Lookup(name).HasOtherJobs() }

// FollowersHaveJobs reports whether HasOtherJobs was true at a follower when this node last gathered a queue.
func (s *Registry) FollowersHaveJobs(name []byte) bool {
	m := s.markOf(name)
	return m != nil && m.jobsLeft && s.table.View().Role.Leads()
}

// FollowersMayHaveJobs reports whether the leader must gather a queue again to know FollowersHaveJobs. Followers do not say
// when their jobs end, and may have got new ones from this node.
func (s *Registry) FollowersMayHaveJobs(name []byte) bool {
	q := s.Lookup(name)
	if q != nil && q.IsSet() {
		return false
	}
	hasCopies := q != nil && q.list.elements == q.list.popped && q.countsOf().Jobs[model.ClassActive] > int(q.leased)
	return hasCopies || s.FollowersHaveJobs(name)
}

// ForSet is a value of the argument forSet.
const ForSet = true

// CheckType returns ErrWrongType if a queue has queued jobs that are not of the kind that a command is for.
func (q *Queue) CheckType(forSet bool) error {
	if q.IsSet() != forSet && q.live && q.jobs.Len() > 0 {
		return model.ErrWrongType
	}
	return nil
}

func (set *SortedSet) memberOf(h jobid.Handle) []byte {
	if h == 0 {
		return set.sought
	}
	return set.registry.table.BodyOf(set.registry.table.Slot(h))
}

func (set *SortedSet) scoreEntry(h jobid.Handle) ranked.Entry {
	score, _ := set.registry.table.ScoreOf(h)
	return ranked.Entry{Key: score, Job: h}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// memberEntry uses a hash that is the same at all nodes, because it is the cursor of Scan.
func (set *SortedSet) memberEntry(h jobid.Handle) ranked.Entry {
	return ranked.Entry{Key: float64(crc32.Checksum(set.memberOf(h), castagnoli)), Job: h}
}

// byHash returns the entry in byMember for one in byScore.
func byHash(e ranked.Entry) ranked.Entry { return ranked.Entry{Key: float64(e.Tag), Job: e.Job} }

// loadMember puts a member into the indexes. It returns the job that is superseded by that and belongs into a line, or 0.
func (o *order) loadMember(h jobid.Handle) (superseded jobid.Handle) {
	if o.set == nil {
		o.set = o.s.newSet()
	}
	set := o.set
	set.queued++
	hashed := set.memberEntry(h)
	scored := set.scoreEntry(h)
	scored.Tag = uint32(hashed.Key)
	switch twin, met := set.byMember.Set(hashed); {
	case !met:
		set.byScore.Set(scored)
		o.members++
		return 0
	case o.s.table.Before(h, twin.Job):
		set.byMember.Set(twin)
		superseded = h
	default:
		set.byScore.Delete(set.scoreEntry(twin.Job))
		set.byScore.Set(scored)
		superseded = twin.Job
	}
	o.s.superseded = append(o.s.superseded, superseded)
	return superseded
}

// deleteMember takes a member out of the indexes. It returns false if the job was superseded, and so is in a line.
func (o *order) deleteMember(h jobid.Handle) bool {
	set := o.set
	set.queued--
	if set.queued == 0 && o.Len() > 1 {
		o.s.revealJobs(o.s.queues[o.s.table.Slot(h).Queue()])
	}
	e, found := set.byScore.Delete(set.scoreEntry(h))
	if e.Job == h {
		set.byMember.Delete(byHash(e))
		o.members--
	} else if found {
		set.byScore.Set(e)
	}
	return e.Job == h
}

// revealJobs is called when a set loses its last member, and other jobs have waited behind it. The next ticks serve their consumers.
func (s *Registry) revealJobs(q *Queue) {
	if q.waiters.len > 0 {
		q.unserved = true
		s.beginRebuild(nil)
	}
}

// has reports whether a job is in the indexes.
func (set *SortedSet) has(h jobid.Handle) bool { return set.Find(set.memberOf(h)) == h }

// Find returns the job with a member, or 0.
func (set *SortedSet) Find(member []byte) jobid.Handle {
	if set == nil {
		return 0
	}
	set.sought = member
	e := set.byMember.Get(set.memberEntry(0))
	set.sought = nil
	return e.Job
}

// at returns the job with a rank, which counts from Lowest or Highest.
func (set *SortedSet) at(from model.Side, rank int) jobid.Handle {
	if from == model.Highest {
		rank = set.Len() - 1 - rank
	}
	return set.byScore.At(rank).Job
}

// cachedMembers is how many members take about 5 MB. A smaller set that is in use stays in the processor's cache.
const cachedMembers = 1 << 14

// ExpectScore says that a live queue is about to get a member. So the two indexes wait for the memory at the same time.
func (q *Queue) ExpectScore(score float64) {
	if q.jobs.members > cachedMembers {
		q.jobs.set.byScore.Expect(score)
	}
}

// expectPops loads what the next pops of the lowest members need into the processor's cache. Unlike the elements of a list, they lie all
// over the memory. A slot comes one pop earlier than the places that it names.
//
// With a million members, this saves 9% of the CPU time in BenchmarkSortedSetCycle, and 26% of that of ZPOPMIN alone.
func (set *SortedSet) expectPops() {
	next := set.byScore.First()
	s := set.registry
	if set.Len() <= cachedMembers || len(next) < 2 {
		return
	}
	s.table.ExpectMember(next[1].Job)
	j := s.table.Slot(next[0].Job)
	set.byMember.Expect(byHash(next[0]).Key)
	s.table.ExpectStop(j)
	if body := s.table.BodyOf(j); len(body) > 0 {
		memory.Prefetch(&body[0])
		memory.Prefetch(&body[len(body)-1])
	}
}

// expectedJobs is how many jobs expectRemovals takes.
const expectedJobs = 16

// expectRemovals loads what the removal of some jobs from a queue needs into the processor's cache. Each loop needs what the one before
// has loaded. The handles may be out of date, and q may be nil.
func (s *Registry) expectRemovals(q *Queue, handles []jobid.Handle) {
	jobs := make([]jobid.Handle, 0, expectedJobs)
	for _, h := range handles {
		if h < s.table.HandleLimit() && s.table.InUse(h) {
			jobs = append(jobs, h)
		}
	}
	for _, h := range jobs {
		s.table.Expect(s.table.Slot(h).ID())
	}
	if q == nil || !q.IsSet() || q.jobs.members <= cachedMembers {
		return
	}
	for _, h := range jobs {
		s.table.ExpectMember(h)
		if body := s.table.BodyOf(s.table.Slot(h)); len(body) > 0 {
			memory.Prefetch(&body[0])
			memory.Prefetch(&body[len(body)-1])
		}
	}
	for _, h := range jobs {
		if j := s.table.Slot(h); j.State() == jobstate.Queued {
			s.table.ExpectStop(j)
			q.jobs.set.byMember.Expect(q.jobs.set.memberEntry(h).Key)
		}
	}
}

// SortedSet returns a sorted set, or ErrWrongType.
func (s *Registry) SortedSet(name []byte) (*SortedSet, error) {
	if q := s.Lookup(name); q != nil && q.live {
		return q.jobs.set, q.CheckType(ForSet)
	}
	return nil, nil
}

// IsSortedSet reports whether members are queued under a name.
func (s *Registry) IsSortedSet(name []byte) bool {
	q := s.Lookup(name)
	return q != nil && q.IsSet()
}

// Len returns the number of members.
func (set *SortedSet) Len() int {
	if set == nil {
		return 0
	}
	return set.byScore.Len()
}

// Score returns the score of a member.
func (set *SortedSet) Score(member []byte) (score float64, ok bool) {
	if h := set.Find(member); h != 0 {
		return set.registry.table.ScoreOf(h)
	}
	return 0, false
}

// Rank returns how many members come before one.
func (set *SortedSet) Rank(member []byte) (rank int, ok bool) {
	h := set.Find(member)
	if h == 0 {
		return 0, false
	}
	return set.byScore.Rank(set.scoreEntry(h)), true
}

// Below returns how many members have a lower score than this one.
func (set *SortedSet) Below(score float64) int {
	return set.count(func(other float64) bool { return other < score })
}

// UpTo returns how many members have at most this score.
func (set *SortedSet) UpTo(score float64) int {
	return set.count(func(other float64) bool { return other <= score })
}

// count returns the number of the first members, for whose scores early is true.
func (set *SortedSet) count(early func(score float64) bool) int {
	if set == nil {
		return 0
	}
	return set.byScore.Count(early)
}

// Range calls yield with the members from a rank on, which must exist, until yield returns false.
func (set *SortedSet) Range(from model.Side, rank int, yield func(member []byte, score float64) bool) {
	step := 1
	if from == model.Highest {
		rank = set.Len() - 1 - rank
		step = -1
	}
	set.byScore.Walk(rank, step, func(e ranked.Entry) bool { return yield(set.memberOf(e.Job), e.Key) })
}

// Scan calls yield with the members from a cursor on, until soon after yield has returned false. It returns the next cursor, or 0 at
// the end. A member keeps its place when its score changes.
func (set *SortedSet) Scan(cursor uint64, yield func(member []byte, score float64) bool) (next uint64) {
	more := true
	last := 0.0
	from := set.byMember.Count(func(hash float64) bool { return hash < float64(cursor) })
	set.byMember.Walk(from, 1, func(e ranked.Entry) bool {
		if !more && e.Key != last {
			next = uint64(e.Key)
			return false
		}
		more = yield(set.memberOf(e.Job), set.scoreEntry(e.Job).Key) && more
		last = e.Key
		return true
	})
	return next
}

// Member returns the job with a member of a live queue, or 0.
func (q *Queue) Member(name []byte) jobid.Handle { return q.jobs.set.Find(name) }

// HasSuperseded reports whether TakeSuperseded may be called.
func (s *Registry) HasSuperseded() bool { return len(s.superseded) > 0 }

// TakeSuperseded returns the job that was superseded last, which the caller must delete, and the one that has its member now. Each is
// 0 if it has left the queue since.
func (s *Registry) TakeSuperseded() (h, later jobid.Handle) {
	h = s.superseded[len(s.superseded)-1]
	s.superseded = s.superseded[:len(s.superseded)-1]
	if !s.table.InUse(h) || s.table.Slot(h).State() != jobstate.Queued || !s.table.IsMember(h) || s.IsDetached(h) {
		return 0, 0
	}
	set := s.queues[s.table.Slot(h).Queue()].jobs.set
	later = set.Find(set.memberOf(h))
	if later == h { // another job has got the slot
		return 0, 0
	}
	return h, later
}
