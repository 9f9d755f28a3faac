package tasktests

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/client/task"
)

var (
	resize = task.New[item]("resize", task.Queue("images"))
	notify = task.New[item]("notify")
)

// recordCounts registers the final task.
func (s *shop) recordCounts() *[]task.Counts {
	var got []task.Counts
	notify.Register(s.App, func(ctx context.Context, args item) error {
		require.Equal(s.t, 7, args.N)
		got = append(got, *task.Current(ctx).Counts)
		return nil
	})
	return &got
}

func calls(n int, options ...task.Option) (all []task.Call) {
	for i := range n {
		all = append(all, resize.Call(item{N: i}, options...))
	}
	return all
}

func (s *shop) batch(tasks []task.Call, options ...task.Option) *task.BatchHandle {
	s.t.Helper()
	b, err := s.Batch(s.t.Context(), tasks, notify.Call(item{N: 7}), options...)
	require.NoError(s.t, err)
	return b
}

// deliver gives a batch to the handler once, as a worker does that is killed before it reports.
func (s *shop) deliver(id, body string) error {
	return s.Worker().Handle(s.t.Context(), &client.Job{ID: id, Body: []byte(body)})
}

func TestBatchCounts(t *testing.T) {
	s := newShop(t)
	got := s.recordCounts()
	resize.Register(s.App, func(ctx context.Context, args item) error {
		run := task.Current(ctx)
		switch {
		case args.N == 0:
			return errors.New("always")
		case args.N == 1:
			return client.Bury(errors.New("corrupt"))
		case args.N == 2:
			return client.Fail(errors.New("refused"))
		case args.N == 3:
			s.do("DELJOB", run.ID)
		case args.N == 4 && run.Tries == 0:
			return errors.New("once")
		}
		return nil
	})
	b := s.batch(calls(1200, task.MaxTries(3)))
	require.Equal(t, 3+1+1+1, s.runThroughFailures())
	want := task.Counts{Total: 1200, Done: 1196, Dead: 3, Unknown: 1}
	require.Equal(t, []task.Counts{want}, *got)
	counts, err := s.BatchHandle(b.ID).Wait(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, counts)
	counts, err = b.Progress(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, counts)
	cancelled, err := b.Cancel(t.Context())
	require.NoError(t, err)
	require.False(t, cancelled)
}

func TestEmptyBatch(t *testing.T) {
	s := newShop(t)
	got := s.recordCounts()
	first := s.batch(nil, task.Unique("upload", 0), task.Delay(30*24*time.Hour))
	require.Equal(t, first.ID, s.batch(nil, task.Unique("upload", 0)).ID)
	require.NoError(t, s.run())
	require.Equal(t, []task.Counts{{}}, *got)
}

func TestRepeatedDeliveriesOfABatch(t *testing.T) {
	s := newShop(t)
	got := s.recordCounts()
	ran := s.record(resize)
	b := s.batch(calls(20))
	first := s.show(b.ID)["body"].(string)
	for range 2 {
		require.ErrorContains(t, s.deliver(b.ID, first), "postponed")
	}
	id, err := s.Client.Find(t.Context(), "images", b.ID+":19")
	require.NoError(t, err)
	require.Equal(t, int64(10), s.show(id)["max-tries"], "a failing task ends")
	require.NoError(t, s.run())
	require.ErrorContains(t, s.deliver(b.ID, first), "postponed") // from a node that has missed everything
	require.NoError(t, s.run())
	require.Len(t, *ran, 20)
	require.Equal(t, []task.Counts{{Total: 20, Done: 20}}, *got)
}

func TestCancelledBatchDoesNotFinish(t *testing.T) {
	s := newShop(t)
	got := s.recordCounts()
	b := s.batch(calls(3))
	w := s.Worker()
	handle := w.Handle
	deliveries := 0
	ended := make(chan struct{})
	w.Handlers = 1
	w.Handle = func(ctx context.Context, j *client.Job) error {
		deliveries++
		if deliveries == 2 { // the first one has added the tasks
			defer close(ended)
			cancelled, err := b.Cancel(ctx)
			assert.NoError(t, err)
			assert.True(t, cancelled)
		}
		return handle(context.WithoutCancel(ctx), j)
	}
	s.start(w)
	<-ended
	require.Empty(t, disqotest.Enqueued(t, s.broker, notify))
	require.Empty(t, *got)
}

func TestBatchKeepsTheOptionsAndOrderOfItsTasks(t *testing.T) {
	s := newShop(t)
	s.do("QSET", "images", "MAXTRIES", 3)
	tasks := calls(600)
	tasks[1] = resize.Call(item{N: 1}, task.Group("ann"), task.Priority(5), task.At(time.Now().Add(time.Hour)))
	b := s.batch(tasks)
	require.ErrorContains(t, s.deliver(b.ID, s.show(b.ID)["body"].(string)), "postponed")
	enqueued := disqotest.Enqueued(t, s.broker, resize)
	require.Len(t, enqueued, 600)
	for n, args := range enqueued {
		require.Equal(t, n, args.N)
	}
	id, err := s.Client.Find(t.Context(), "images", b.ID+":1")
	require.NoError(t, err)
	shown := s.show(id)
	require.Subset(t, shown, map[string]any{"group": "ann", "priority": int64(5), "max-tries": int64(3), "keep": int64(86400)})
	require.InDelta(t, 3600, shown["delay"], 60)
}

func TestBatchProgressPassesSlowTasks(t *testing.T) {
	s := newShop(t)
	s.recordCounts()
	s.record(resize)
	tasks := calls(800)
	for i := 0; i < len(tasks); i += 5 {
		tasks[i] = resize.Call(item{N: i}, task.Delay(time.Hour))
	}
	b := s.batch(tasks)
	w := s.Worker()
	w.Handlers = 1
	s.start(w)
	s.until("the progress shows all quick tasks", func() bool {
		counts, err := b.Progress(t.Context())
		require.NoError(t, err)
		s.broker.Advance(time.Second)
		return counts == task.Counts{Total: 800, Done: 640}
	})

	cancelled, err := b.Cancel(t.Context())
	require.NoError(t, err)
	require.True(t, cancelled)
	require.Empty(t, disqotest.Enqueued(t, s.broker, resize))
	require.Empty(t, disqotest.Enqueued(t, s.broker, notify))
	_, err = b.Wait(t.Context())
	require.ErrorIs(t, err, task.ErrGone)
}

func TestBatchWaitsForAPausedQueue(t *testing.T) {
	s := newShop(t)
	got := s.recordCounts()
	paused := s.record(resize)
	others := s.record(work)
	s.do("PAUSE", "images", "in")
	b := s.batch(append(calls(700), work.Call(item{})))
	for range 30 { // more than its tries
		require.ErrorIs(t, s.run(), client.ErrPaused)
	}
	require.Len(t, *others, 1)
	counts, err := b.Progress(t.Context())
	require.NoError(t, err)
	require.Equal(t, task.Counts{Total: 701, Done: 1}, counts)

	s.do("PAUSE", "images", "none")
	require.NoError(t, s.run())
	require.Len(t, *paused, 700)
	require.Len(t, *others, 1)
	require.Equal(t, []task.Counts{{Total: 701, Done: 701}}, *got)
}

func TestBatchInAnOrderedQueue(t *testing.T) {
	s := newShop(t)
	got := s.recordCounts()
	ran := s.record(resize)
	s.do("QSET", "images", "ORDERED")
	s.batch(calls(3), task.Queue("images"))
	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 0}, {N: 1}, {N: 2}}, *ran)
	require.Equal(t, []task.Counts{{Total: 3, Done: 3}}, *got)
}

func TestBatchFailsIfAQueueRefusesItsTasks(t *testing.T) {
	s := newShop(t)
	got := s.recordCounts()
	s.do("ZADD", "images", 1, "member")
	b := s.batch(calls(2))
	require.Equal(t, 25, s.runThroughFailures())
	_, err := b.Wait(t.Context())
	require.ErrorIs(t, err, task.ErrDead)
	require.ErrorContains(t, err, `queue "images": WRONGTYPE`)

	s.do("DEL", "images")
	s.do("KICKJOB", b.ID)
	s.record(resize)
	require.NoError(t, s.run())
	require.Equal(t, []task.Counts{{Total: 2, Done: 2}}, *got)
}

func TestRefusedBatches(t *testing.T) {
	s := newShop(t)
	for want, c := range map[string]struct {
		tasks   []task.Call
		options []task.Option
	}{
		"at most 10000 tasks":         {tasks: calls(task.MaxBatch + 1)},
		"max-job-size":                {tasks: []task.Call{resize.Call(item{Text: strings.Repeat("x", 4<<20)})}},
		"give the key to the batch":   {tasks: calls(1, task.Replace("k"))},
		"a Call is empty":             {tasks: make([]task.Call, 1)},
		"longer than the delay":       {tasks: calls(1, task.Delay(time.Hour), task.TTL(time.Minute))},
		"at most 512 bytes":           {tasks: calls(1, task.Group(strings.Repeat("g", 513)))},
		"between 1 and 65535":         {tasks: calls(1, task.MaxTries(-1))},
		"at most the longest one":     {tasks: calls(1, task.Backoff(time.Hour, time.Second))},
		"only Queue, Delay, At and U": {options: []task.Option{task.MaxTries(1)}},
	} {
		_, err := s.Batch(t.Context(), c.tasks, notify.Call(item{}), c.options...)
		require.ErrorContains(t, err, want)
	}
	require.Equal(t, int64(0), s.do("QLEN", "default"))
	other := s.BatchHandle(s.enqueue(work, 1, task.Keep(time.Hour)).ID)
	_, err := other.Progress(t.Context())
	require.ErrorContains(t, err, "is not a batch")
	s.do("ACKJOB", other.ID)
	_, err = other.Wait(t.Context())
	require.ErrorContains(t, err, "without the counts of a batch")
}
