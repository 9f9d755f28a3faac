package store

import (
	"unsafe"

	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// Flags of a slot.
const (
	flagDelivered    = record.Delivered // this node has delivered the job at some time, or has given an at-most-once job away
	flagLeaderServes = 1 << 1           // see table_kinds.go
	flagEndless      = 1 << 2           // the job never expires, and etime says when it was added
	flagDelay        = 1 << 3           // the arena has the four bytes of DELAY before the body

	seqShift = 4 // the bits above the flags count the deliveries, modulo 16
)

// slot has what every job has. It contains no pointers, so that the garbage collector need not look at ten million of
// them. Times are in milliseconds, except ctime.
type slot struct {
	id           jobid.ID
	ctime        int64 // creation time in nanoseconds, unique in the shard; see table_places.go
	etime        int64 // when the TTL ends
	qtime        int64 // its meaning depends on the state; see jobState
	queue        uint32
	body         uint32 // where the arena has delay and body
	bodyLen      uint32 // bytes
	retry        uint32 // seconds; 0: at most once
	next         uint32 // timer list
	prev         uint32 // timer list; for the first one the bucket, with bucketTag
	nacks        uint16
	redeliveries uint16 // additional deliveries
	repl         uint16
	state        jobState
	flags        uint8
}

const slotSize = 80 // bytes; a test checks it

// slots has the jobs of a shard. The handle of a job is the number of its slot plus one; 0 is none. Slots come in slabs
// of 1,024. A slab that becomes empty goes back to the runtime.
type slots struct {
	slabs      []*slab
	free       []uint32 // numbers of slabs that went back to the runtime
	partial    []uint32 // slabs with free slots
	live       int
	attributed int // jobs with attributes
	annexes    int // their histories and scores, which messages have in an annex

	paused    map[uint32]map[uint32]int64 // by queue and job: the qtime that fell into a pause; see waitForPause
	revisions map[uint32]uint64           // by job; see table_revisions.go
	failures  map[uint32]*wire.Failure    // by job; see table_failures.go
	runs      map[uint32]int64            // by job: when a lease began that WORKING has renewed
}

// slab has its slots in a separate allocation. These 81,920 bytes are a size that the runtime does not round up.
type slab struct {
	slot        *[slabSlots]slot
	recordedIn  *[slabSlots]uint32            // see the method; nil until a job of the slab is recorded
	copies      *[slabSlots]copies            // nil until a job of the slab has some
	attributes  *[slabSlots]attributes        // nil until a job of the slab has some
	standings   *[slabSlots]standing          // nil until a job of the slab has one
	yields      *[slabSlots]wire.Yield        // nil until a job of the slab has yielded
	histories   *[slabSlots]wire.History      // nil until a job of the slab is tracked
	scores      *scores                       // nil until a job of the slab is a member
	kinds       *[slabSlots]jobkind.Kind      // nil until the leader serves a job of the slab
	defaultRepl [(slabSlots + 63) / 64]uint64 // a bit for each job; see protocol_growth.go
	retrying    [(slabSlots + 63) / 64]uint64 // a bit for each job that queue.retrying counts
	free        uint32                        // the first free slot plus one; slot.next links them
	oldest      uint32                        // no job needs an AOF segment before this one, so Rewrite may skip the slab
	bump        uint32
	used        uint32
	at          int // index in partial, -1 if full
}

var emptySlabs memory.Pool[[slabSlots]slot]

// get returns the slot of a job. An index expression would test for nil by reading the slab's first slot, which is rarely in the cache.
func (s *slots) get(h uint32) *slot {
	h--
	return (*slot)(unsafe.Add(unsafe.Pointer(s.slabs[h/slabSlots].slot), h%slabSlots*uint32(unsafe.Sizeof(slot{}))))
}

// hasDefaultRepl reports whether the number of copies of a job follows the default.
func (s *slots) hasDefaultRepl(h uint32) bool {
	h--
	return s.slabs[h/slabSlots].defaultRepl[h%slabSlots/64]>>(h%slabSlots%64)&1 != 0
}

// setDefaultRepl is for a new job.
func (s *slots) setDefaultRepl(h uint32, on bool) {
	if h--; on {
		s.slabs[h/slabSlots].defaultRepl[h%slabSlots/64] |= 1 << (h % slabSlots % 64)
	}
}

// markRetrying sets or clears the bit of a job in slab.retrying, and returns by how much that changes their number.
func (s *slots) markRetrying(h uint32, on bool) int32 {
	h--
	word, bit := &s.slabs[h/slabSlots].retrying[h%slabSlots/64], uint64(1)<<(h%slabSlots%64)
	if on == (*word&bit != 0) {
		return 0
	}
	if *word ^= bit; on {
		return 1
	}
	return -1
}

// recordedIn returns the AOF segment with the newest record that has all of a job, or a later segment. It is 0 if there
// is none, and neverRecorded if the slot is free.
func (s *slots) recordedIn(h uint32) uint32 {
	h--
	if homes := s.slabs[h/slabSlots].recordedIn; homes != nil {
		return homes[h%slabSlots]
	}
	return 0
}

func (s *slots) setRecordedIn(h, segment uint32) {
	h--
	sl := s.slabs[h/slabSlots]
	if sl.recordedIn == nil {
		sl.recordedIn = new([slabSlots]uint32)
	}
	sl.recordedIn[h%slabSlots] = segment
}

// neverRecorded is higher than every segment, so that Rewrite skips free slots.
const neverRecorded = 1<<32 - 1

// has reports whether a slot has a job.
func (s *slots) has(h uint32) bool {
	return s.slabs[(h-1)/slabSlots] != nil && s.get(h).id != jobid.ID{}
}

// limit returns one more than the highest handle that was ever used in the last slab.
func (s *slots) limit() uint32 {
	k := len(s.slabs)
	if k == 0 {
		return 1
	}
	last := uint32(0)
	if sl := s.slabs[k-1]; sl != nil {
		last = sl.bump
	}
	return uint32(k-1)*slabSlots + last + 1
}

// alloc returns an empty slot.
func (s *slots) alloc() (uint32, *slot) {
	num, sl := s.slabWithSpace()
	i := sl.free
	if i != 0 {
		sl.free = sl.slot[i-1].next
	} else {
		sl.bump++
		i = sl.bump
	}
	sl.used++
	s.live++
	if sl.used == slabSlots {
		s.detach(sl)
	}
	sl.slot[i-1] = slot{}
	sl.defaultRepl[(i-1)/64] &^= 1 << ((i - 1) % 64)
	if sl.recordedIn != nil {
		sl.recordedIn[i-1] = 0
	}
	return num*slabSlots + i, &sl.slot[i-1]
}

func (s *slots) slabWithSpace() (uint32, *slab) {
	if k := len(s.partial); k > 0 {
		return s.partial[k-1], s.slabs[s.partial[k-1]]
	}
	sl := &slab{slot: emptySlabs.Get(s.live > 0)}
	var num uint32
	if k := len(s.free); k > 0 {
		num = s.free[k-1]
		s.free = s.free[:k-1]
		s.slabs[num] = sl
	} else {
		num = uint32(len(s.slabs))
		s.slabs = append(s.slabs, sl)
	}
	s.partial = append(s.partial, num)
	return num, sl
}

// detach takes a slab out of the list of those with free slots.
func (s *slots) detach(sl *slab) {
	last := s.partial[len(s.partial)-1]
	s.partial[sl.at] = last
	s.slabs[last].at = sl.at
	s.partial = s.partial[:len(s.partial)-1]
	sl.at = -1
}

// release frees a slot.
func (s *slots) release(h uint32) {
	num, i := (h-1)/slabSlots, (h-1)%slabSlots
	sl := s.slabs[num]
	sl.slot[i] = slot{next: sl.free}
	if sl.recordedIn != nil {
		sl.recordedIn[i] = neverRecorded
	}
	sl.free = i + 1
	sl.used--
	s.live--
	if sl.at < 0 {
		sl.at = len(s.partial)
		s.partial = append(s.partial, num)
	}
	if sl.used == 0 && len(s.partial) > 1 {
		s.detach(sl)
		clear(sl.slot[:])
		emptySlabs.Put(sl.slot)
		s.slabs[num] = nil
		s.free = append(s.free, num)
	}
}

func (j *slot) counts() wire.Counts { return wire.Counts{Nacks: j.nacks, Redeliveries: j.redeliveries} }

// raiseCounts takes over the counts of another node where they are higher.
func (j *slot) raiseCounts(c wire.Counts) {
	j.nacks, j.redeliveries = max(j.nacks, c.Nacks), max(j.redeliveries, c.Redeliveries)
}

func (j *slot) retryMillis() int64 { return int64(j.retry) * 1000 }
