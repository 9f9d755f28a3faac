//go:build integration

package table

import (
	"math/rand/v2"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Target is the table of a shard that a test damages. The tests are in package table_test, because their rig imports this package.
type Target struct {
	T          testing.TB
	S          *Table
	Now        unit.Millis
	Reschedule func(h jobid.Handle, change func())
}

// findJob returns the first job for which is returns true.
func findJob(r *Target, is func(j *Slot, c *Copies) bool) (jobid.Handle, *Slot, *Copies) {
	for h := range r.S.Handles {
		j := r.S.Slot(h)
		c := r.S.Copies(h)
		if is(j, c) {
			return h, j, c
		}
	}
	require.Fail(r.T, "no such job")
	return 0, nil, nil
}

func findInState(r *Target, state jobstate.State) (jobid.Handle, *Slot, *Copies) {
	return findJob(r, func(j *Slot, _ *Copies) bool { return j.state == state })
}

// Faults returns ways to damage a table, by what Verify must say about them.
func Faults() (counts, jobs map[string]func(r *Target)) {
	again := func(j *Slot, _ *Copies) bool { return j.state == jobstate.Queued && j.retry > 0 }
	leased := func(j *Slot, c *Copies) bool { return j.IsActive() && j.retry > 0 && c == nil }
	shared := func(j *Slot, c *Copies) bool { return j.IsActive() && j.retry > 0 && c != nil }
	has := func(flag Flags) func(*Slot, *Copies) bool {
		return func(_ *Slot, c *Copies) bool { return c != nil && c.flags&flag != 0 }
	}
	counts = map[string]func(r *Target){ // VerifyCounts finds them too
		`bytes accounted, `:          func(r *Target) { r.S.used = 1 },
		`-5 live bytes in segment 1`: func(r *Target) { r.S.liveBytes.bytes[0] = -5 },
		`in the index`: func(r *Target) {
			h, _, _ := findInState(r, jobstate.Queued)
			r.S.index.Remove(&r.S.Slot(h).id)
		},
	}
	jobs = map[string]func(r *Target){
		`bytes are used`:              func(r *Target) { r.S.used++ },
		`the jobs of queue 0 use`:     func(r *Target) { r.S.byQueue.jobs[0]++ },
		`keys and finished jobs use`:  func(r *Target) { r.S.byQueue.finished.add("q", 1) },
		`bytes are live in segment 1`: func(r *Target) { r.S.liveBytes.bytes[0]++ },
		`are live in segment 1, none`: func(r *Target) { r.S.liveBytes = tally{} },
		`is not in the index`:         func(r *Target) { _, j, _ := findInState(r, jobstate.Queued); j.id.Random()[5]++ },
		`out of order`: func(r *Target) {
			h, _, _ := findInState(r, jobstate.Queued)
			r.S.Slot(h).ctime = 1 << 62
		},
		`jobs are evictable`: func(r *Target) { r.S.evictable.PopMin() },
		`its TTL was over`: func(r *Target) {
			h, j, _ := findInState(r, jobstate.Queued)
			r.S.wheel.stop(r.S.Slot(h))
			j.etime = r.Now - 1
			r.S.wheel.start(h, r.S.Slot(h))
		},
		`it has no timer`: func(r *Target) { h, _, _ := findInState(r, jobstate.Queued); r.S.wheel.stop(r.S.Slot(h)) },
		`its deadline is`: func(r *Target) { _, j, _ := findInState(r, jobstate.Queued); j.etime = r.Now + 1 },
		`was due at`: func(r *Target) {
			h, j, _ := findInState(r, jobstate.Queued)
			w := &r.S.wheel
			w.stop(w.slots.Slot(h))
			now := int(w.cur>>(5*wheelBits)) & wheelMask
			w.set[5] |= 1 << now
			w.push(5<<wheelBits|now, h, j)
		},
		`has no job, or is there twice`: func(r *Target) { h, j, _ := findInState(r, jobstate.Queued); j.next = h },
		`but the bitmap says`:           func(r *Target) { r.S.wheel.set[3] = ^r.S.wheel.set[3] },
		`its wide sets are missing`:     func(r *Target) { h, _, _ := findJob(r, has(flagWide)); delete(r.S.wide, h) },
		`its wide sets are not sorted`: func(r *Target) {
			h, _, _ := findJob(r, has(flagWide))
			r.S.wide[h] = wide{holders: &nodeset.High{71, 70}}
		},
		`this node is no holder`: func(r *Target) {
			_, _, c := findJob(r, func(_ *Slot, c *Copies) bool { return c != nil && c.flags == flagPresent })
			c.holders &^= 1
		},
		`its body is missing`: func(r *Target) { _, j, _ := findInState(r, jobstate.Queued); j.body += 1 << 20 },
		`or belongs to another job`: func(r *Target) {
			_, a, _ := findInState(r, jobstate.Queued)
			_, b, _ := findJob(r, func(j *Slot, _ *Copies) bool {
				return j != a && j.bodyLen == a.bodyLen && j.flags&flagDelay == 0
			})
			b.body = a.body
		},
		`large body 1 belongs to no job`: func(r *Target) { r.S.arena.Alloc(1 << 20) },
		`1 chunks belong to no job`:      func(r *Target) { r.S.arena.Alloc(4) },
		`slab 0: the list of free slots`: func(r *Target) { r.S.slots.slabs[0].free = 1 },
		`slab 0: slot`:                   func(r *Target) { h, j, _ := findJob(r, leased); r.S.wheel.stop(r.S.Slot(h)); *j = Slot{} },
		`slots are live,`:                func(r *Target) { r.S.slots.partial = append(r.S.slots.partial, 0) },
		`has no state or no queue`:       func(r *Target) { _, j, _ := findInState(r, jobstate.Queued); j.queue = 99 },
		`or its RETRY`: func(r *Target) {
			_, j, _ := findJob(r, again)
			j.retry = 0
			j.qtime = 0
		},
		`will never be queued again`: func(r *Target) { _, j, _ := findJob(r, leased); j.qtime = 0 },
		`may be evicted, but also delivered`: func(r *Target) {
			h, j, _ := findJob(r, leased)
			j.state = jobstate.Spent
			r.S.evictable.Load(h)
		},
		`cannot be evicted`: func(r *Target) {
			h, _ := r.S.evictable.PopMin()
			r.Reschedule(h, func() { r.S.Slot(h).state = jobstate.SetAside })
		},
		`but its other fields deny it`: func(r *Target) { _, j, _ := findJob(r, again); j.qtime = 0 },
		`may be delivered only once`: func(r *Target) {
			_, j, _ := findJob(r, func(j *Slot, _ *Copies) bool { return j.state == jobstate.Queued && j.retry == 0 })
			j.flags |= flagDelivered
		},
		`needs other holders`: func(r *Target) {
			h, j, _ := findJob(r, leased)
			r.Reschedule(h, func() {
				j.state = jobstate.WaitRepl
				j.qtime = 0
			})
		},
		`but has a body`: func(r *Target) {
			h, j, _ := findInState(r, jobstate.Acked)
			j.bodyLen = 4
			j.body, _ = r.S.arena.Alloc(4)
			r.S.charge(j, int64(arena.ChunkSize(4)))
			r.S.liveBytes.add(r.S.recordedIn(h), 4)
		},
		`flags of a live job`:     func(r *Target) { _, _, c := findInState(r, jobstate.Acked); c.flags |= FlagDraining },
		`acknowledged everywhere`: func(r *Target) { _, _, c := findInState(r, jobstate.Acked); c.pending = 0 },
		`this node makes none`: func(r *Target) {
			_, _, c := findInState(r, jobstate.WaitRepl)
			c.flags &^= FlagSpreading
		},
		`waits for copies that it has`: func(r *Target) { _, _, c := findInState(r, jobstate.WaitRepl); c.sync = 0 },
		`has no time for the next attempt`: func(r *Target) {
			_, _, c := findJob(r, func(j *Slot, c *Copies) bool {
				return c != nil && j.state == jobstate.Queued && c.flags&FlagSpreading != 0
			})
			c.actAt = 0
		},
		`no deadline for the answer`: func(r *Target) { _, _, c := findInState(r, jobstate.CopyInTransit); c.actAt = 0 },
		`announced something else`: func(r *Target) {
			h, j, c := findJob(r, shared)
			r.Reschedule(h, func() {
				j.state = jobstate.Leased
				c.OnQueued()
			})
		},
	}
	return counts, jobs
}

// Corrupt changes the memory of a table at random.
func (s *Table) Corrupt(rnd *rand.Rand) {
	sl := s.slots.slabs[0]
	spoil := []func(){
		func() { changeByte(rnd, sl.slot[:min(40, SlabSlots)]) },
		func() { changeByte(rnd, sl.copies[:min(40, SlabSlots)]) },
		func() { changeByte(rnd, s.wheel.head[:]) },
		func() { changeByte(rnd, s.wheel.set[:]) },
		func() {
			sl.free = rnd.Uint32N(2000)
			sl.bump = rnd.Uint32N(2000)
			sl.at = rnd.IntN(3) - 1
		},
		func() { s.wheel.cur = unit.Millis(rnd.Int64()) },
	}
	for range 1 + rnd.IntN(3) {
		spoil[rnd.IntN(len(spoil))]()
	}
}

// changeByte changes a random byte of values that hold no pointers.
func changeByte[T any](rnd *rand.Rand, values []T) {
	mem := unsafe.Slice((*byte)(unsafe.Pointer(&values[0])), len(values)*int(unsafe.Sizeof(values[0])))
	mem[rnd.IntN(len(mem))] = byte(rnd.Uint32())
}
