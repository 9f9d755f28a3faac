package store

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// Used counts about what the heap grows by, for all that clients and other nodes can make a shard keep. The test is not
// parallel, because it measures the heap.
func TestUsedIsWhatTheHeapTakes(t *testing.T) {
	const count = 10_000
	name := func(i, size int) []byte { return fmt.Appendf(nil, "%0*d", size, i) }
	keep := func(queue string) func(r *testShard, i int) {
		return func(r *testShard, i int) {
			id := r.id(queue, false)
			r.s.setKey(&id, unique.Name{Queue: strings.Clone(queue), Text: string(name(i, 12))}, r.now, r.now+60_000, &r.fx)
			r.s.endKey(&id, true)
		}
	}
	for what, grow := range map[string]func(r *testShard, i int){
		"keys":                  keep("q"),
		"keys of a long queue":  keep(strings.Repeat("q", 1000)),
		"settings":              func(r *testShard, i int) { r.s.NotePurge(name(i, 12), Purgeable, r.now, &r.fx) },
		"settings of long ones": func(r *testShard, i int) { r.s.NotePurge(name(i, 1000), Purgeable, r.now, &r.fx) },
		"deleted schedules":     func(r *testShard, i int) { r.s.SetSchedule(r.now, string(name(i, 12)), "", r.now, &r.fx) },
		"purges": func(r *testShard, i int) {
			r.s.PurgeLater(r.now, 1, &wire.Purge{Queue: name(i, 12), Classes: uint8(Purgeable), Until: r.now}, 0)
		},
		"orphan acks": func(r *testShard, _ int) { r.s.Ack(r.now, new(r.id("q", false)), &r.fx) },
		"watches":     func(r *testShard, _ int) { r.s.Watch(new(r.id("q", false)), &r.fx) },
		"demand":      func(r *testShard, i int) { r.s.noteDemand(1, &wire.NeedJobs{Queue: name(i, 24), Count: 1}) },
		"claims": func(r *testShard, i int) {
			sp := r.spec("q", strings.Repeat("b", 200))
			sp.Unique = name(i, 12)
			_, _ = r.s.Add(r.now, sp, &r.fx)
		},
		"finished jobs": func(r *testShard, i int) {
			sp := r.spec("q", strings.Repeat("b", 100))
			sp.Attributes = &wire.Attributes{Keep: 60}
			sp.ID = r.id("q", false)
			_, _ = r.s.Add(r.now, sp, &r.fx)
			_, _ = r.s.AckWithResult(r.now, &sp.ID, 0, name(i, 50), &r.fx)
		},
		"groups": func(r *testShard, i int) {
			if i == 0 {
				r.setRules(&Rules{Groups: GroupRules{Fair: true, Rate: Rate{1, 3600}}})
			}
			id := r.addTo(string(name(i, 12)), "body")
			r.takeAll()
			r.s.Ack(r.now, &id, &r.fx)
		},
		"limiters": func(r *testShard, i int) {
			if i == 0 {
				r.setRules(&Rules{Active: 1})
			}
			_, _ = r.s.Fetch(r.now, name(i, 12), Taking{}, 1, &r.fx, nil)
		},
		"paused queues": func(r *testShard, i int) { _ = r.s.SetPause(r.now, name(i, 12), PauseIn, false, &r.fx) },
		"polled queues": func(r *testShard, i int) { _, _ = r.s.Fetch(r.now, name(i, 12), Taking{}, 1, &r.fx, nil) },
	} {
		r := newTestShard(t)
		r.s.limits.Nodes = &nodeset.List{{1}, {2}, {3}}
		r.s.SetView(peers)
		before := liveHeap()
		for i := range count {
			grow(r, i)
			r.fx = Effects{}
		}
		taken := liveHeap() - before
		t.Logf("%s: %d bytes each, %d are counted", what, taken/count, r.s.Used()/count)
		if ratio := float64(r.s.Used()) / float64(taken); ratio < 0.85 || ratio > 1.4 {
			t.Errorf("%s take %d bytes, but %d are counted", what, taken, r.s.Used())
		}
		require.NoError(t, r.s.Verify(0), what)
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // for what pools have kept
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// Above maxmemory, commands that would make a shard keep more are refused. Consumers and operators can still empty its
// queues.
func TestExceededMemoryStopsGrowth(t *testing.T) {
	t.Parallel()
	for what, grow := range map[string]func(r *testShard, name []byte) error{
		"PAUSE":            func(r *testShard, name []byte) error { return r.s.SetPause(r.now, name, PauseIn, false, &r.fx) },
		"PAUSE none bcast": func(r *testShard, name []byte) error { return r.s.SetPause(r.now, name, 0, true, &r.fx) },
		"GETJOB of new queues": func(r *testShard, name []byte) error {
			r.fetch(string(name), 1)
			return errorOf(r.s.Block(r.now, name, Taking{}, &testWaiter{}, &r.fx))
		},
		"ACKJOB": func(r *testShard, _ []byte) error {
			return errorOf(r.s.AckDelivery(r.now, new(r.id("q", false)), 0, &r.fx))
		},
	} {
		r := newLoggedShard(t, 1).testShard
		r.checkRarely = true
		id := r.add(r.spec("q", "b"))
		r.s.SetPressure(MemoryExceeded)
		for i := 0; grow(r, fmt.Append(nil, i)) == nil; i++ {
			require.Less(t, r.s.Used(), int64(3*partReserve), what)
		}
		require.NoError(t, r.s.SetPause(r.now, []byte("q"), PauseIn, true, &r.fx), what)
		w := &testWaiter{}
		require.NoError(t, errorOf(r.s.Block(r.now, []byte("q"), Taking{}, w, &r.fx)), what)
		require.Equal(t, id, w.id, what)
		require.True(t, r.s.Ack(r.now, &id, &r.fx), what)
	}
}
