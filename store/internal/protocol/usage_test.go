package protocol_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// Used counts about what the heap grows by, for all that clients and other nodes can make a shard keep. The test is not
// parallel, because it measures the heap.
func TestUsedIsWhatTheHeapTakes(t *testing.T) {
	const count = 10_000
	name := func(i, size int) []byte { return fmt.Appendf(nil, "%0*d", size, i) }
	keep := func(queue string) func(r *storetest.Shard, i int) {
		return func(r *storetest.Shard, i int) {
			id := r.ID(queue, false)
			r.S.Table.SetKey(&id, unique.Name{Queue: strings.Clone(queue), Text: string(name(i, 12))}, r.Now, r.Now+60_000, &r.Fx)
			r.S.Table.EndKey(&id, table.JobForgotten)
		}
	}
	for what, grow := range map[string]func(r *storetest.Shard, i int){
		"keys":                  keep("q"),
		"keys of a long queue":  keep(strings.Repeat("q", 1000)),
		"settings":              func(r *storetest.Shard, i int) { r.S.NotePurge(name(i, 12), model.Purgeable, r.Now, &r.Fx) },
		"settings of long ones": func(r *storetest.Shard, i int) { r.S.NotePurge(name(i, 1000), model.Purgeable, r.Now, &r.Fx) },
		"deleted schedules":     func(r *storetest.Shard, i int) { r.S.SetSchedule(r.Now, string(name(i, 12)), "", r.Now, &r.Fx) },
		"purges": func(r *storetest.Shard, i int) {
			r.S.PurgeLater(r.Now, 1, &wire.Purge{Queue: name(i, 12), Classes: uint8(model.Purgeable), Until: r.Now}, 0, &r.Fx)
		},
		"orphan acks": func(r *storetest.Shard, _ int) { r.S.Ack(r.Now, new(r.ID("q", false)), &r.Fx) },
		"watches":     func(r *storetest.Shard, _ int) { r.S.Watch(new(r.ID("q", false)), &r.Fx) },
		"demand": func(r *storetest.Shard, i int) {
			protocol.NoteDemand(r.S, r.Now, 1, &wire.NeedJobs{Queue: name(i, 24), Count: 1})
		},
		"claims": func(r *storetest.Shard, i int) {
			sp := r.Spec("q", strings.Repeat("b", 200))
			sp.Unique = name(i, 12)
			_, _ = r.S.Add(r.Now, sp, &r.Fx)
		},
		"finished jobs": func(r *storetest.Shard, i int) {
			sp := r.Spec("q", strings.Repeat("b", 100))
			sp.Attributes = &wire.Attributes{Keep: 60}
			sp.ID = r.ID("q", false)
			_, _ = r.S.Add(r.Now, sp, &r.Fx)
			_, _ = r.S.AckWithResult(r.Now, &sp.ID, 0, name(i, 50), &r.Fx)
		},
		"groups": func(r *storetest.Shard, i int) {
			if i == 0 {
				r.SetRules(&model.Rules{Groups: model.GroupRules{Fair: true, Rate: model.Rate{Count: 1, Seconds: 3600}}})
			}
			id := r.AddTo(string(name(i, 12)), "body")
			r.TakeAll()
			r.S.Ack(r.Now, &id, &r.Fx)
		},
		"limiters": func(r *storetest.Shard, i int) {
			if i == 0 {
				r.SetRules(&model.Rules{Active: 1})
			}
			_, _ = r.S.Fetch(r.Now, name(i, 12), model.FetchOptions{}, 1, &r.Fx, nil)
		},
		"paused queues": func(r *storetest.Shard, i int) { _ = r.S.SetPause(r.Now, name(i, 12), model.PauseIn, false, &r.Fx) },
		"polled queues": func(r *storetest.Shard, i int) {
			_, _ = r.S.Fetch(r.Now, name(i, 12), model.FetchOptions{}, 1, &r.Fx, nil)
		},
	} {
		r := storetest.NewShard(t)
		r.S.Table.Limits().Nodes = &nodeset.List{{1}, {2}, {3}}
		r.S.SetView(storetest.Peers)
		before := liveHeap()
		for i := range count {
			grow(r, i)
			r.Fx = model.Effects{}
		}
		taken := liveHeap() - before
		t.Logf("%s: %d bytes each, %d are counted", what, taken/count, r.S.Table.Used()/count)
		if ratio := float64(r.S.Table.Used()) / float64(taken); ratio < 0.85 || ratio > 1.4 {
			t.Errorf("%s take %d bytes, but %d are counted", what, taken, r.S.Table.Used())
		}
		require.NoError(t, r.S.Verify(0), what)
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
	for what, grow := range map[string]func(r *storetest.Shard, name []byte) error{
		"PAUSE": func(r *storetest.Shard, name []byte) error {
			return r.S.SetPause(r.Now, name, model.PauseIn, false, &r.Fx)
		},
		"PAUSE none bcast": func(r *storetest.Shard, name []byte) error { return r.S.SetPause(r.Now, name, 0, true, &r.Fx) },
		"GETJOB of new queues": func(r *storetest.Shard, name []byte) error {
			r.Fetch(string(name), 1)
			return storetest.ErrorOf(r.S.Block(r.Now, name, model.FetchOptions{}, &storetest.Waiter{}, &r.Fx))
		},
		"ACKJOB": func(r *storetest.Shard, _ []byte) error {
			return storetest.ErrorOf(r.S.AckDelivery(r.Now, new(r.ID("q", false)), 0, &r.Fx))
		},
	} {
		r := storetest.NewLoggedShard(t, 1).Shard
		r.CheckRarely = true
		id := r.Add(r.Spec("q", "b"))
		r.S.Table.SetPressure(model.MemoryExceeded)
		for i := 0; grow(r, fmt.Append(nil, i)) == nil; i++ {
			require.Less(t, r.S.Table.Used(), int64(3*table.PartReserve), what)
		}
		require.NoError(t, r.S.SetPause(r.Now, []byte("q"), model.PauseIn, true, &r.Fx), what)
		w := &storetest.Waiter{}
		require.NoError(t, storetest.ErrorOf(r.S.Block(r.Now, []byte("q"), model.FetchOptions{}, w, &r.Fx)), what)
		require.Equal(t, id, w.ID, what)
		require.True(t, r.S.Ack(r.Now, &id, &r.Fx), what)
	}
}
