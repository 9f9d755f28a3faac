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

func TestBatchKeepsTheOptionsAndOrderOfItsTasks(t *testing.T) {
	s := newShop(t)
	s.do("QSET", "images", "MAXTRIES", 3)
	tasks := calls(600)
	tasks[1] = resize.Call(item{N: 1}, task.Group("ann"), task.Priority(5), task.At(time.Now().Add(time.Hour)))
	b := s.batch(tasks)
	s.follow(s.App)
	s.added(b, 600)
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
		"only Queue, Delay, At, Prio": {options: []task.Option{task.MaxTries(1)}},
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

func TestPriorityOfABatch(t *testing.T) {
	s := newShop(t)
	own := task.Queue("default")
	for _, c := range []struct {
		name    string
		tasks   []task.Call
		options []task.Option
		want    int64
	}{
		{"none", calls(1), nil, 1024},
		{"its own", calls(1), []task.Option{task.Priority(7)}, 7},
		{"its own, above the default", calls(1, own), []task.Option{task.Priority(2000)}, 2000},
		{"of a task in its queue", calls(1, own, task.Priority(3)), []task.Option{task.Priority(7)}, 3},
		{"not of a lazy task", calls(1, own, task.Priority(2000)), nil, 1024},
		{"not of a task in another queue", calls(1, task.Priority(3)), nil, 1024},
	} {
		require.Equal(t, c.want, s.show(s.batch(c.tasks, c.options...).ID)["priority"], c.name)
	}
	b, err := s.Batch(t.Context(), nil, notify.Call(item{}, task.Priority(0)))
	require.NoError(t, err)
	require.Equal(t, int64(0), s.show(b.ID)["priority"], "of its final task")
}

func TestUrgentBatchPassesABacklog(t *testing.T) {
	s := newShop(t)
	ran := s.record(work)
	s.enqueue(work, 1)
	tasks := []task.Call{work.Call(item{N: 2}), work.Call(item{N: 3}, task.Priority(2000))}
	_, err := s.Batch(t.Context(), tasks, work.Call(item{N: 4}, task.Queue("later")), task.Queue("default"), task.Priority(5))
	require.NoError(t, err)
	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 2}, {N: 1}, {N: 3}}, *ran)
	final := disqotest.Jobs(t, s.broker, work)
	require.Len(t, final, 1)
	require.Equal(t, uint32(5), final[0].Priority)
}

func TestFailedTasks(t *testing.T) {
	s := newShop(t)
	ids := map[int]string{}
	resize.Register(s.App, func(ctx context.Context, args item) error {
		ids[args.N] = task.Current(ctx).ID
		none, err := task.Current(ctx).FailedTasks(ctx)
		assert.NoError(t, err)
		assert.Empty(t, none)
		return []error{nil, client.Bury(errors.New("corrupt")), client.Fail(errors.New("refused")), client.Bury(nil)}[args.N]
	})
	var failed []task.FailedTask
	notify.Register(s.App, func(ctx context.Context, _ item) (err error) {
		for range 2 { // the first time leaves a finished job
			s.do("DELJOB", ids[3])
		}
		failed, err = task.Current(ctx).FailedTasks(ctx)
		return err
	})
	s.batch(calls(4))
	require.Equal(t, 3, s.runThroughFailures())
	require.Equal(t, []task.FailedTask{
		{ID: ids[1], Number: 1, Task: "resize", Args: []byte(`{"n":1}`), Reason: "corrupt"},
		{ID: ids[2], Number: 2, Task: "resize", Args: []byte(`{"n":2}`), Reason: "refused"},
		{ID: ids[3], Number: -1},
	}, failed)

	failed, err := task.Current(t.Context()).FailedTasks(t.Context())
	require.NoError(t, err)
	require.Empty(t, failed)
}

func TestRunTasksFinishesABatchBeforeALaterTask(t *testing.T) {
	s := newShop(t)
	ran := s.record(work)
	s.enqueue(work, 3, task.Delay(10*time.Second))
	_, err := s.Batch(t.Context(), []task.Call{work.Call(item{N: 1})}, work.Call(item{N: 2}))
	require.NoError(t, err)
	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 1}, {N: 2}, {N: 3}}, *ran)
}

func TestCancelOfABatchCanBeRepeated(t *testing.T) {
	s := newShop(t)
	s.recordCounts()
	b := s.batch(calls(3))
	s.follow(s.App)
	s.added(b, 3)
	s.do("DELJOB", b.ID, "UNFINISHED", "CLUSTER") // all that an interrupted call has done
	cancelled, err := b.Cancel(t.Context())
	require.NoError(t, err)
	require.False(t, cancelled)
	require.Empty(t, disqotest.Enqueued(t, s.broker, resize))
}
