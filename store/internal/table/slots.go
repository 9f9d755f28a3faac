package table

import (
	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// slots has the jobs of a shard. The handle of a job is the number of its slot plus one; 0 is none. Slots come in slabs
// of 1,024. A slab that becomes empty goes back to the runtime.
type slots struct {
	slabs      []*slab
	free       []uint32 // numbers of slabs that went back to the runtime
	partial    []uint32 // slabs with free slots
	live       int
	attributed int // jobs with attributes
	trailers   int // their histories and scores, which messages have in a trailer

	paused    map[uint32]tree.Of[suspension] // by queue; see SuspendClock
	revisions map[jobid.Handle]uint64        // by job; see revisions.go
	informed  map[jobid.Handle]informing     // by job; see informing.go
	runs      map[jobid.Handle]unit.Millis   // by job: when a lease began that WORKING has renewed
}

// slab has its slots in a separate allocation. These 81,920 bytes are a size that the runtime does not round up.
type slab struct {
	slot        *[SlabSlots]Slot
	recordedIn  *[SlabSlots]uint32            // see the method; nil until a job of the slab is recorded
	copies      *[SlabSlots]Copies            // nil until a job of the slab has some
	attributes  *[SlabSlots]Attributes        // nil until a job of the slab has some
	failures    *[SlabSlots]failure           // nil until a job of the slab has one
	standings   *[SlabSlots]Standing          // nil until a job of the slab has one
	yields      *[SlabSlots]wire.Yield        // nil until a job of the slab has yielded
	headStarts  *[SlabSlots]unit.Nanos        // nil until a job of the slab has one
	histories   *[SlabSlots]wire.History      // nil until a job of the slab is tracked
	scores      *scores                       // nil until a job of the slab is a member
	kinds       *[SlabSlots]jobkind.Kind      // nil until the leader serves a job of the slab
	defaultRepl [(SlabSlots + 63) / 64]uint64 // a bit for each job; see growth.go
	retrying    [(SlabSlots + 63) / 64]uint64 // a bit for each job that queue.retrying counts
	counted     [SlabSlots]CopyCount
	free        uint32 // the first free slot plus one; slot.next links them
	oldest      uint32 // no job needs an AOF segment before this one, so Rewrite may skip the slab
	bump        uint32
	used        uint32
	at          int // index in partial, -1 if full
}

var emptySlabs memory.Pool[[SlabSlots]Slot]

// Slot returns the slot of a job.
func (s *slots) Slot(h jobid.Handle) *Slot {
	h--
	return &s.slabs[h/SlabSlots].slot[h%SlabSlots]
}

// CopyCount says with how many copies a queue counts a job; see queues/scarce.go.
type CopyCount struct {
	Copies   uint8 // 0: the job is not counted
	Expected bool  // some of them are still on their way
}

// Counted returns the CopyCount of a job. It must be zero when the job is removed.
func (s *slots) Counted(h jobid.Handle) *CopyCount {
	h--
	return &s.slabs[h/SlabSlots].counted[h%SlabSlots]
}

// hasDefaultRepl reports whether the number of copies of a job follows the default.
func (s *slots) hasDefaultRepl(h jobid.Handle) bool {
	h--
	return s.slabs[h/SlabSlots].defaultRepl[h%SlabSlots/64]>>(h%SlabSlots%64)&1 != 0
}

// SetDefaultRepl is for a new job.
func (s *slots) SetDefaultRepl(h jobid.Handle, on bool) {
	h--
	if on {
		s.slabs[h/SlabSlots].defaultRepl[h%SlabSlots/64] |= 1 << (h % SlabSlots % 64)
	}
}

// MarkRetrying sets or clears the bit of a job in slab.retrying, and returns by how much that changes their number.
func (s *slots) MarkRetrying(h jobid.Handle, on bool) int32 {
	h--
	word := &s.slabs[h/SlabSlots].retrying[h%SlabSlots/64]
	bit := uint64(1) << (h % SlabSlots % 64)
	if on == (*word&bit != 0) {
		return 0
	}
	*word ^= bit
	if on {
		return 1
	}
	return -1
}

// recordedIn returns the AOF segment with the newest record that has all of a job, or a later segment. It is 0 if there
// is none, and freeSlot if the slot is free.
func (s *slots) recordedIn(h jobid.Handle) uint32 {
	h--
	if homes := s.slabs[h/SlabSlots].recordedIn; homes != nil {
		return homes[h%SlabSlots]
	}
	return 0
}

func (s *slots) setRecordedIn(h jobid.Handle, segment uint32) {
	h--
	sl := s.slabs[h/SlabSlots]
	if sl.recordedIn == nil {
		sl.recordedIn = new([SlabSlots]uint32)
	}
	sl.recordedIn[h%SlabSlots] = segment
}

// freeSlot is higher than every segment, so that Rewrite skips free slots.
const freeSlot = 1<<32 - 1

// InUse reports whether a slot has a job.
func (s *slots) InUse(h jobid.Handle) bool {
	return s.slabs[(h-1)/SlabSlots] != nil && s.Slot(h).id != jobid.ID{}
}

// HandleLimit returns one more than the highest handle that was ever used in the last slab.
func (s *slots) HandleLimit() jobid.Handle {
	k := len(s.slabs)
	if k == 0 {
		return 1
	}
	last := uint32(0)
	if sl := s.slabs[k-1]; sl != nil {
		last = sl.bump
	}
	return jobid.Handle(uint32(k-1)*SlabSlots + last + 1)
}

// alloc returns an empty slot.
func (s *slots) alloc() (jobid.Handle, *Slot) {
	num, sl := s.slabWithSpace()
	i := sl.free
	if i != 0 {
		sl.free = uint32(sl.slot[i-1].next)
	} else {
		sl.bump++
		i = sl.bump
	}
	sl.used++
	s.live++
	if sl.used == SlabSlots {
		s.detach(sl)
	}
	sl.slot[i-1] = Slot{}
	sl.defaultRepl[(i-1)/64] &^= 1 << ((i - 1) % 64)
	if sl.recordedIn != nil {
		sl.recordedIn[i-1] = 0
	}
	return jobid.Handle(num*SlabSlots + i), &sl.slot[i-1]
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
func (s *slots) release(h jobid.Handle) {
	num := uint32((h - 1) / SlabSlots)
	i := uint32((h - 1) % SlabSlots)
	sl := s.slabs[num]
	sl.slot[i] = Slot{next: jobid.Handle(sl.free)}
	if sl.recordedIn != nil {
		sl.recordedIn[i] = freeSlot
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

// Standing is what a job means to its limiter: some flags, and above them the number of its group. 0: the job has none.
type Standing uint32

// StandingOf returns what SetStanding has stored for a job, or 0.
func (s *slots) StandingOf(h jobid.Handle) Standing {
	if all := s.slabs[(h-1)/SlabSlots].standings; all != nil {
		return all[(h-1)%SlabSlots]
	}
	return 0
}

// SetStanding stores the standing of a job. The caller must set it to 0 before the job is removed.
func (s *slots) SetStanding(h jobid.Handle, st Standing) {
	sl := s.slabs[(h-1)/SlabSlots]
	if sl.standings == nil {
		sl.standings = new([SlabSlots]Standing)
	}
	sl.standings[(h-1)%SlabSlots] = st
}

// SlotAt returns the slot at a position, which is its handle minus one, and the next position of a scan. A free slot has a zero id.
// j is nil if its whole slab is free.
func (s *slots) SlotAt(pos int64) (j *Slot, next int64) {
	sl := s.slabs[pos/SlabSlots]
	if sl == nil {
		return nil, (pos/SlabSlots + 1) * SlabSlots
	}
	return &sl.slot[pos%SlabSlots], pos + 1
}
