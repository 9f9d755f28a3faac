package httpapi

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/stats"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// fakeBroker is a broker whose state is set by the test.
type fakeBroker struct {
	mu sync.Mutex
	f  brokerState
}

// brokerState is what fakeBroker returns.
type brokerState struct {
	Stats
	Queues  []model.QueueStat
	cluster map[string]stats.Queue
	absent  int // nodes that the totals lack
}

func (s *fakeBroker) Ready() error                  { return NotReady("it is a test") }
func (s *fakeBroker) PeerHealth() map[string]Health { return nil }
func (s *fakeBroker) Full() string                  { return "" }
func (s *fakeBroker) Admits(string) bool            { return true }
func (s *fakeBroker) Open() bool                    { return true }
func (s *fakeBroker) MaySeeStats(Login, bool) error { return nil }
func (s *fakeBroker) Stats() Stats {
	return s.update(func(f *brokerState) { f.Now = time.Now().UnixMilli() }).Stats
}
func (s *fakeBroker) Queues() []model.QueueStat { return s.update(func(*brokerState) {}).Queues }
func (s *fakeBroker) Overview(scope Scope) *stats.Overview {
	f := s.update(func(*brokerState) {})
	o := &stats.Overview{Totals: maps.Clone(f.cluster), Expired: map[string]int64{}, Nodes: 2 - f.absent}
	maps.DeleteFunc(o.Totals, func(name string, _ stats.Queue) bool { return scope.limited() && !scope.Has(name) })
	for name, q := range o.Totals {
		o.Sum.Add(q)
		o.Queues++
		o.Expired[name] = q.Expired
	}
	return o
}
func (s *fakeBroker) EachQueue(do func(*model.QueueStat)) {
	for _, q := range s.Queues() {
		do(&q)
	}
}
func (s *fakeBroker) Scope(Login) Scope   { return Scope{} }
func (s *fakeBroker) Dashboard() string   { return "ro" }
func (s *fakeBroker) CoversCluster() bool { return false }

func (s *fakeBroker) MayMissJobs(...string) bool { return false }
func (s *fakeBroker) MaxJob() int64              { return 1 }

func (s *fakeBroker) Totals(string) stats.Queue          { return stats.Queue{} }
func (s *fakeBroker) OperatorPause(string) model.Pause   { return 0 }
func (s *fakeBroker) Rules(string) *model.Rules          { return nil }
func (s *fakeBroker) HiddenBy(string) (string, []string) { return "", nil }
func (s *fakeBroker) MayChangeSettings(Login) bool       { return false }

func (s *fakeBroker) Broadcasts(string) bool                          { return false }
func (s *fakeBroker) SetBroadcasts(Login, string, string, bool) error { return nil }
func (s *fakeBroker) Check(Login, string, [][]byte) error             { return nil }

func (s *fakeBroker) Login(string, string, string) Login { return nil }

// Call returns no job after callDuration.
func (s *fakeBroker) Call(ctx context.Context, _ Login, _ string, _ ...[][]byte) (*Answer, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(callDuration):
	}
	return &Answer{Values: []any{nil}, Done: func(bool, bool) {}}, nil
}

const callDuration = 2 * time.Second

// update changes the state and returns a copy of it.
func (s *fakeBroker) update(f func(f *brokerState)) brokerState {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(&s.f)
	out := s.f
	out.Queues = slices.Clone(s.f.Queues)
	return out
}

// setTraffic sets how many jobs came to the first queue and left it.
func (s *fakeBroker) setTraffic(in, out uint64) {
	s.update(func(f *brokerState) {
		for _, c := range []*model.Counts{&f.Queues[0].Counts, &f.Jobs} {
			c.Events[model.EventQueued] = in
			c.Events[model.EventLeft] = out
		}
	})
}

// nextFrame returns the next event of a subscriber.
func nextFrame(t *testing.T, sub *subscriber) (name string, f frame) {
	t.Helper()
	text := string(<-sub.events)
	name, data, ok := strings.Cut(strings.TrimPrefix(text, "event: "), "\ndata: ")
	require.True(t, ok, text)
	require.True(t, strings.HasSuffix(data, "\n\n"))
	require.NoError(t, json.Unmarshal([]byte(data), &f), data)
	return name, f
}

// inVirtualTime runs a broadcaster in virtual time.
func inVirtualTime(t *testing.T, do func(t *testing.T, b *fakeBroker, w *broadcaster)) {
	synctest.Test(t, func(t *testing.T) {
		b := &fakeBroker{f: brokerState{Queues: []model.QueueStat{{Name: "a b", Created: unit.Millis(time.Now().UnixMilli())}}}}
		w := newBroadcaster(b)
		done := make(chan struct{})
		go func() {
			w.run()
			close(done)
		}()
		defer func() {
			close(w.quit)
			<-done
		}()
		do(t, b, w)
	})
}

func TestStateAndChanges(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, b *fakeBroker, w *broadcaster) {
		b.setTraffic(100, 90)
		sub := w.subscribe(Scope{})
		name, f := nextFrame(t, sub)
		require.Equal(t, "state", name)
		require.Equal(t, 5, f.Step)
		require.Equal(t, "not ready: it is a test", f.Node.NotReady)
		require.Equal(t, "ro", f.Node.Dashboard)
		require.Equal(t, []queueFrame{{Key: "a%20b", Name: "a b", Pause: "none"}}, f.Queues, "earlier jobs do not count for the rate")
		require.Equal(t, map[string]series{"": nil}, f.History)

		b.setTraffic(120, 95)
		b.update(func(f *brokerState) { f.Queues[0].Counts.Jobs[model.ClassQueued] = 3 })
		name, f = nextFrame(t, sub)
		require.Equal(t, "change", name)
		require.Equal(t, 20.0, f.Queues[0].In)
		require.Equal(t, 5.0, f.Queues[0].Out)
		require.Equal(t, 20.0, f.Node.In)
		_, f = nextFrame(t, sub)
		require.Equal(t, 0.0, f.Queues[0].In)
		_, f = nextFrame(t, sub)
		require.Empty(t, f.Queues, "nothing changed")
		require.False(t, f.Sampled)
		_, _ = nextFrame(t, sub)
		_, f = nextFrame(t, sub)
		require.True(t, f.Sampled)
		require.Equal(t, map[string]sample{"a%20b": {20, 5, 3, 20, 5, 3}, "": {20, 5, 0, 20, 5, 0}}, f.Sample)

		b.update(func(f *brokerState) { f.Queues[0].Pause = model.PauseIn })
		_, f = nextFrame(t, sub)
		require.Equal(t, "in", f.Queues[0].Pause)
		b.update(func(f *brokerState) { f.Queues = nil })
		_, f = nextFrame(t, sub)
		require.Equal(t, []string{"a%20b"}, f.Gone)
	})
}

// In a cluster, events have the totals of all queues, also of those that only other nodes have.
func TestClusterInEvents(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, b *fakeBroker, w *broadcaster) {
		time.Sleep(tickInterval / 2) // between two ticks
		set := func(in int64) {
			b.update(func(f *brokerState) {
				f.cluster = map[string]stats.Queue{"a b": {Queued: 7, In: in, InRate: 3}, "far": {Dead: 2, Consumers: 1}}
			})
		}
		set(100)
		sub := w.subscribe(Scope{})
		_, f := nextFrame(t, sub)
		require.Equal(t, clusterFrame{Queued: 7, Dead: 2, Consumers: 1, In: 3, Nodes: 2, Queues: 2}, f.Node.Cluster)
		slices.SortFunc(f.Queues, func(a, b queueFrame) int { return strings.Compare(a.Key, b.Key) })
		require.Equal(t, []queueFrame{
			{Key: "a%20b", Name: "a b", Pause: "none", Cluster: clusterFrame{Queued: 7, In: 3}},
			{Key: "far", Name: "far", Pause: "none", Cluster: clusterFrame{Dead: 2, Consumers: 1}},
		}, f.Queues)
		for range ticksPerSample {
			_, f = nextFrame(t, sub)
		}
		require.Equal(t, map[string]sample{"a%20b": {3: 15, 5: 7}, "": {3: 15, 5: 7}}, f.Sample, "earlier jobs do not count, but the rate does")
		for range settleTime / tickInterval {
			_, _ = nextFrame(t, sub)
		}
		set(117)
		for range ticksPerSample {
			_, f = nextFrame(t, sub)
		}
		require.Equal(t, map[string]sample{"a%20b": {3: 17, 5: 7}, "": {3: 17, 5: 7}}, f.Sample)
		b.update(func(f *brokerState) { f.cluster = nil })
		_, f = nextFrame(t, sub)
		require.Equal(t, []string{"far"}, f.Gone)
		require.Zero(t, f.Node.Cluster)
	})
}

// Without subscribers, samples of the last 15 minutes are kept.
func TestHistoryWithoutSubscribers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, b *fakeBroker, w *broadcaster) {
		time.Sleep(ticksPerSample*tickInterval + tickInterval/2) // between two ticks
		const samples = samplesMax + 20
		for i := range uint64(samples) {
			b.setTraffic((i+1)*10, i+1)
			time.Sleep(ticksPerSample * tickInterval)
		}
		_, f := nextFrame(t, w.subscribe(Scope{}))
		require.Equal(t, samplesMax, f.Samples)
		for _, key := range []string{"", "a%20b"} {
			require.Equal(t, slices.Repeat(series{{10, 1, 0, 10, 1, 0}}, samplesMax), f.History[key])
		}

		// If a queue is dropped and created again, its counters begin at 0.
		b.update(func(f *brokerState) { f.Queues[0].Created = unit.Millis(time.Now().UnixMilli() + 1) })
		b.setTraffic(3, 2)
		sub := w.subscribe(Scope{})
		_, _ = nextFrame(t, sub)
		_, f = nextFrame(t, sub)
		require.InDelta(t, 3, f.Queues[0].In, 0.01)
	})
}

// A slow subscriber gets the whole state when it continues to read. It does not delay others.
func TestSlowSubscriber(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, b *fakeBroker, w *broadcaster) {
		time.Sleep(tickInterval / 2) // between two ticks
		slow := w.subscribe(Scope{})
		fast := w.subscribe(Scope{})
		for range 3 * subscriberQueue {
			time.Sleep(tickInterval)
			for len(fast.events) > 0 {
				<-fast.events
			}
		}
		require.True(t, slow.behind)
		require.False(t, fast.behind)
		b.setTraffic(7, 0)
		for range subscriberQueue {
			<-slow.events
		}
		name, f := nextFrame(t, slow)
		require.Equal(t, "state", name)
		require.EqualValues(t, 7, f.Queues[0].In)
		w.unsubscribe(slow)
		w.unsubscribe(fast)
		for range subscribersMax {
			require.NotNil(t, w.subscribe(Scope{}))
		}
		require.Nil(t, w.subscribe(Scope{}))
	})
}
