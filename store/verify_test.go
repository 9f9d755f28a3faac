package store

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// shardWithEverything returns a shard that has something of everything that Verify checks.
func shardWithEverything(t testing.TB) *testShard {
	r, _ := shardWithAllStates(t)
	big := r.spec("q", string(bytes.Repeat([]byte("b"), 16<<10)))
	big.Delay = 50
	r.add(big)
	for _, name := range []string{"w1", "w2", "w2"} {
		_, err := r.s.Block(r.now, []byte(name), Taking{}, &testWaiter{}, &r.fx)
		require.NoError(t, err)
	}
	require.NoError(t, r.s.Receive(r.now, 1, wire.Wrap(&wire.NeedJobs{Queue: []byte("h"), Count: 1}), &r.fx))
	require.NoError(t, r.s.SetPause(r.now, []byte("p"), PauseIn, false, &r.fx))
	index := r.s.limits.Nodes.(*nodeset.List)
	for n := len(*index); n <= 70; n++ {
		*index = append(*index, nodeset.ID{byte(n), 1})
	}
	far := r.add(r.spec("q", "far"))
	require.NoError(t, r.s.Receive(r.now, 1, wire.Wrap(&wire.Holders{ID: far, Holders: nodeset.Of(1, 70)}), &r.fx))
	r.check()
	return r
}

// findJob returns the first job for which is returns true.
func (r *testShard) findJob(is func(j *slot, c *copies) bool) (uint32, *slot, *copies) {
	for h := range r.s.slots.all {
		if j, c := r.s.slots.get(h), r.s.slots.copies(h); is(j, c) {
			return h, j, c
		}
	}
	require.Fail(r.t, "no such job")
	return 0, nil, nil
}

func (r *testShard) jobInState(state jobState) (uint32, *slot, *copies) {
	return r.findJob(func(j *slot, _ *copies) bool { return j.state == state })
}

// Verify finds each of these faults, and its error describes the fault.
func TestVerifyFindsFaults(t *testing.T) {
	t.Parallel()
	again := func(j *slot, _ *copies) bool { return j.state == stateQueued && j.retry > 0 }
	leased := func(j *slot, c *copies) bool { return j.isActive() && j.retry > 0 && c == nil }
	shared := func(j *slot, c *copies) bool { return j.isActive() && j.retry > 0 && c != nil }
	has := func(flag uint16) func(*slot, *copies) bool {
		return func(_ *slot, c *copies) bool { return c != nil && c.flags&flag != 0 }
	}
	counts := map[string]func(r *testShard){ // VerifyCounts finds them too
		`queue "q": it should be removed`: func(r *testShard) { r.s.names["q"].refs = -1 },
		`jobs, the queues count`:          func(r *testShard) { r.s.names["q"].refs++ },
		`queues are live`:                 func(r *testShard) { r.s.liveQueues++ },
		`has jobs and waiters`: func(r *testShard) {
			q := r.s.names["q"]
			q.waiters.push(&Ticket{waiter: &testWaiter{}, queue: q})
		},
		`"w2": its place among`:               func(r *testShard) { r.s.names["w2"].waitedPrev = r.s.names["q"] },
		`2 queues have waiters, 0 are listed`: func(r *testShard) { r.s.waited = nil },
		`listed with those that have`:         func(r *testShard) { r.s.names["q"].waitedNext = r.s.names["w1"] },
		`names, 1 free of`:                    func(r *testShard) { r.s.freeQueues = append(r.s.freeQueues, 0) },
		`its name belongs to another queue`:   func(r *testShard) { r.s.names["w1"] = r.s.names["w2"] },
		`bytes accounted, `:                   func(r *testShard) { r.s.used = 1 },
		`-5 live bytes in segment 1`:          func(r *testShard) { r.s.liveBytes.bytes[0] = -5 },
		`in the index`:                        func(r *testShard) { h, _, _ := r.jobInState(stateQueued); r.s.index.Remove(&r.s.slots.get(h).id) },
		`ends of its list of waiters`:         func(r *testShard) { r.s.names["w1"].waiters.last = nil },
		`is not visible`: func(r *testShard) {
			q := r.s.names["q"]
			q.live, q.jobs, q.pause = false, nil, PauseIn
		},
	}
	jobs := map[string]func(r *testShard){
		`bytes are used`:              func(r *testShard) { r.s.used++ },
		`bytes are live in segment 1`: func(r *testShard) { r.s.liveBytes.bytes[0]++ },
		`are live in segment 1, none`: func(r *testShard) { r.s.liveBytes = tally{} },
		`is not in the index`:         func(r *testShard) { _, j, _ := r.jobInState(stateQueued); j.id.Random()[5]++ },
		`"q": it has`:                 func(r *testShard) { r.s.names["q"].refs--; r.s.names["p"].refs++ },
		`of its jobs are queued`:      func(r *testShard) { r.s.names["q"].jobs.PopMin() },
		`where it does not belong`:    func(r *testShard) { h, _, _ := r.findJob(leased); r.s.names["q"].jobs.Load(h) },
		`out of order`:                func(r *testShard) { h, _, _ := r.jobInState(stateQueued); r.s.slots.get(h).ctime = 1 << 62 },
		`jobs are evictable`:          func(r *testShard) { r.s.evictable.PopMin() },
		`its TTL was over`: func(r *testShard) {
			h, j, _ := r.jobInState(stateQueued)
			r.s.wheel.stop(h)
			j.etime = r.now - 1
			r.s.wheel.start(h)
		},
		`it has no timer`: func(r *testShard) { h, _, _ := r.jobInState(stateQueued); r.s.wheel.stop(h) },
		`its deadline is`: func(r *testShard) { _, j, _ := r.jobInState(stateQueued); j.etime = r.now + 1 },
		`was due at`: func(r *testShard) {
			h, j, _ := r.jobInState(stateQueued)
			w := &r.s.wheel
			w.stop(h)
			now := int(w.cur>>(5*wheelBits)) & wheelMask
			w.set[5] |= 1 << now
			w.push(5<<wheelBits|now, h, j)
		},
		`has no job, or is there twice`:    func(r *testShard) { h, j, _ := r.jobInState(stateQueued); j.next = h },
		`but the bitmap says`:              func(r *testShard) { r.s.wheel.set[3] = ^r.s.wheel.set[3] },
		`its adder waits, but it does not`: func(r *testShard) { h, _, _ := r.jobInState(stateQueued); r.s.adders[h] = adder{} },
		`jobs have adders, of`:             func(r *testShard) { r.s.adders[999] = adder{} },
		`its wide sets are missing`:        func(r *testShard) { h, _, _ := r.findJob(has(flagWide)); delete(r.s.wide, h) },
		`its wide sets are not sorted`: func(r *testShard) {
			h, _, _ := r.findJob(has(flagWide))
			r.s.wide[h] = wide{holders: &nodeset.High{71, 70}}
		},
		`this node is no holder`: func(r *testShard) {
			_, _, c := r.findJob(func(_ *slot, c *copies) bool { return c != nil && c.flags == flagPresent })
			c.holders &^= 1
		},
		`its body is missing`: func(r *testShard) { _, j, _ := r.jobInState(stateQueued); j.body += 1 << 20 },
		`or belongs to another job`: func(r *testShard) {
			_, a, _ := r.jobInState(stateQueued)
			_, b, _ := r.findJob(func(j *slot, _ *copies) bool { return j != a && j.bodyLen == a.bodyLen && j.flags&flagDelay == 0 })
			b.body = a.body
		},
		`large body 1 belongs to no job`: func(r *testShard) { r.s.arena.Alloc(1 << 20) },
		`1 chunks belong to no job`:      func(r *testShard) { r.s.arena.Alloc(4) },
		`slab 0: the list of free slots`: func(r *testShard) { r.s.slots.slabs[0].free = 1 },
		`slab 0: slot`:                   func(r *testShard) { h, j, _ := r.findJob(leased); r.s.wheel.stop(h); *j = slot{} },
		`slots are live,`:                func(r *testShard) { r.s.slots.partial = append(r.s.slots.partial, 0) },
		`has no state or no queue`:       func(r *testShard) { _, j, _ := r.jobInState(stateQueued); j.queue = 99 },
		`has a wrong link`:               func(r *testShard) { r.s.names["w2"].waiters.first.queue = nil },
		`its list has 2 waiters`:         func(r *testShard) { r.s.names["w2"].waiters.len = 3 },
		`before the next look`:           func(r *testShard) { r.s.orphanNext = maxTime },
		`is known, but has an orphan acknowledgement`: func(r *testShard) {
			h, _, _ := r.jobInState(stateQueued)
			r.s.orphanAcks[r.s.slots.get(h).id] = &orphanAck{etime: maxTime, ptime: maxTime}
			r.s.account(&r.s.usage.Other, orphanAckCost)
		},
		`no node needs its jobs`:     func(r *testShard) { r.s.demand["x"] = nil },
		`these nodes need its jobs`:  func(r *testShard) { r.s.setDemand("x", []need{{node: 1}, {node: 2}, {node: 1}}) },
		`or its RETRY`:               func(r *testShard) { _, j, _ := r.findJob(again); j.retry, j.qtime = 0, 0 },
		`will never be queued again`: func(r *testShard) { _, j, _ := r.findJob(leased); j.qtime = 0 },
		`may be evicted, but also delivered`: func(r *testShard) {
			h, j, _ := r.findJob(leased)
			j.state = stateSpent
			r.s.evictable.Load(h)
		},
		`cannot be evicted`: func(r *testShard) {
			h, _ := r.s.evictable.PopMin()
			r.s.reschedule(h, func() { r.s.slots.get(h).state = stateSetAside })
		},
		`but its other fields deny it`: func(r *testShard) { _, j, _ := r.findJob(again); j.qtime = 0 },
		`may be delivered only once`: func(r *testShard) {
			_, j, _ := r.findJob(func(j *slot, _ *copies) bool { return j.state == stateQueued && j.retry == 0 })
			j.flags |= flagDelivered
		},
		`needs other holders`: func(r *testShard) {
			h, j, _ := r.findJob(leased)
			r.s.count(h, -1)
			j.state, j.qtime = stateWaitRepl, 0
			r.s.count(h, 1)
		},
		`jobs are counted as`: func(r *testShard) { r.s.names["q"].counts.Jobs[ClassDelayed]++ },
		`but has a body`: func(r *testShard) {
			h, j, _ := r.jobInState(stateAcked)
			j.bodyLen = 4
			j.body, _ = r.s.arena.Alloc(4)
			r.s.used += int64(arena.ChunkSize(4))
			r.s.liveBytes.add(r.s.slots.recordedIn(h), 4)
		},
		`flags of a live job`:          func(r *testShard) { _, _, c := r.jobInState(stateAcked); c.flags |= flagDraining },
		`acknowledged everywhere`:      func(r *testShard) { _, _, c := r.jobInState(stateAcked); c.pending = 0 },
		`this node makes none`:         func(r *testShard) { _, _, c := r.jobInState(stateWaitRepl); c.flags &^= flagSpreading },
		`waits for copies that it has`: func(r *testShard) { _, _, c := r.jobInState(stateWaitRepl); c.sync = 0 },
		`has no time for the next attempt`: func(r *testShard) {
			_, _, c := r.findJob(func(j *slot, c *copies) bool { return c != nil && j.state == stateQueued && c.flags&flagSpreading != 0 })
			c.actAt = 0
		},
		`no deadline for the answer`: func(r *testShard) { _, _, c := r.jobInState(copyInTransit); c.actAt = 0 },
		`announced something else`: func(r *testShard) {
			h, j, c := r.findJob(shared)
			r.s.reschedule(h, func() { j.state, c.location = stateLeased, locationQueued })
		},
	}
	for says, spoil := range counts {
		r := shardWithEverything(t)
		spoil(r)
		require.ErrorContains(t, r.s.VerifyCounts(), says)
		require.ErrorContains(t, r.s.Verify(r.now), says)
	}
	for says, spoil := range jobs {
		r := shardWithEverything(t)
		require.NoError(t, r.s.VerifyCounts())
		spoil(r)
		require.ErrorContains(t, r.s.Verify(r.now), says)
	}
}

// Whatever is in the memory of a shard, Verify must end and must not panic.
func TestVerifyOfCorruptMemory(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(5, 6))
	found := 0
	const rounds = 1000 / stride
	for range rounds {
		r := shardWithEverything(t)
		s := r.s
		sl := s.slots.slabs[0]
		spoil := []func(){
			func() { changeByte(rnd, sl.slot[:min(40, slabSlots)]) },
			func() { changeByte(rnd, sl.copies[:min(40, slabSlots)]) },
			func() { changeByte(rnd, s.wheel.head[:]) },
			func() { changeByte(rnd, s.wheel.set[:]) },
			func() { sl.free, sl.bump, sl.at = rnd.Uint32N(2000), rnd.Uint32N(2000), rnd.IntN(3)-1 },
			func() { s.wheel.cur = rnd.Int64() },
		}
		for range 1 + rnd.IntN(3) {
			spoil[rnd.IntN(len(spoil))]()
		}
		if s.Verify(r.now) != nil {
			found++
		}
	}
	require.Greater(t, found, rounds/2)
}

// changeByte changes a random byte of values that hold no pointers.
func changeByte[T any](rnd *rand.Rand, values []T) {
	mem := unsafe.Slice((*byte)(unsafe.Pointer(&values[0])), len(values)*int(unsafe.Sizeof(values[0])))
	mem[rnd.IntN(len(mem))] = byte(rnd.Uint32())
}
