package tasktests

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/client/task"
)

var work = task.New[item]("work")

func TestFormat(t *testing.T) {
	s := newShop(t)
	h, err := work.Enqueue(t.Context(), s.App, item{7, `<é "\>`})
	require.NoError(t, err)
	shown := s.show(h.ID)
	require.Equal(t, "default", shown["queue"])
	require.Equal(t, `{"task":"work","args":{"n":7,"text":"<é \"\\>"}}`, shown["body"])
}

func TestBodiesOfOtherProducers(t *testing.T) {
	s := newShop(t)
	ran := s.record(work)
	for _, body := range []string{
		`{"args": {"n": 1, "new": true}, "task": "work", "version": 2}`,
		"\ufeff{\"task\":\"work\",\r\n\"args\":{\"n\":9007199254740993}}\r\n",
		`{"task":"work"}`,
		`{"task":"work","args":null,"headers":{"traceparent":null,"hops":3}}`,
	} {
		s.do("ADDJOB", "default", body, 0)
	}
	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 1}, {N: 9007199254740993}, {}, {}}, *ran)
}

func TestCallOverridesDefaults(t *testing.T) {
	s := newShop(t)
	mail := task.New[item]("mail", task.Queue("mail"), task.MaxTries(5), task.Priority(7), task.Delay(time.Hour), task.Group("ann"),
		task.Backoff(time.Second, time.Minute), task.Retry(9*time.Second), task.Keep(time.Minute))
	shown := s.show(s.enqueue(mail, 1).ID)
	for field, want := range map[string]int64{"max-tries": 5, "priority": 7, "delay": 3600, "backoff-max": 60, "retry": 9, "keep": 60} {
		require.Equal(t, want, shown[field], field)
	}
	shown = s.show(s.enqueue(mail, 2, task.Priority(0), task.Delay(0), task.Group("bob"), task.Queue("fast"), task.TTL(time.Minute)).ID)
	require.Subset(t, shown, map[string]any{"priority": int64(0), "state": "queued", "group": "bob", "queue": "fast", "max-tries": int64(5)})
	require.LessOrEqual(t, shown["ttl"], int64(60))

	require.InDelta(t, 3*86400, s.show(s.enqueue(mail, 3, task.At(time.Now().Add(72*time.Hour))).ID)["delay"], 60)
	require.Equal(t, "queued", s.show(s.enqueue(mail, 4, task.At(time.Now().Add(-time.Hour))).ID)["state"])
}

func TestMistakes(t *testing.T) {
	s := newShop(t)
	ctx := t.Context()
	_, err := work.Enqueue(ctx, s.App, item{}, task.TimeLimit(time.Second))
	require.ErrorContains(t, err, "give it to task.New")
	_, err = work.Enqueue(ctx, s.App, item{}, task.Replace(""))
	require.ErrorContains(t, err, "needs a key")
	_, err = task.New[int]("number").Enqueue(ctx, s.App, 7)
	require.ErrorContains(t, err, "must be a struct or a map, not int")
	_, err = task.New[struct{ C chan int }]("channel").Enqueue(ctx, s.App, struct{ C chan int }{})
	require.ErrorContains(t, err, `cannot encode the arguments of task "channel"`)
	require.ErrorContains(t, work.Schedule(ctx, s.App, "s", "@daily", item{}, task.At(time.Now())), "leave out At")
	require.ErrorContains(t, s.enqueue(work, 1).Wait(ctx, nil), "task.Keep")
	require.Panics(t, func() { task.New[item]("disqo.batch") })
	s.record(work)
	require.Panics(t, func() { s.record(work) })
}

func TestKeys(t *testing.T) {
	s := newShop(t)
	ran := s.record(work)
	for n := range 3 {
		s.enqueue(work, n, task.MaxDelay(time.Hour), task.Replace("page"), task.Delay(time.Minute))
	}
	first := s.enqueue(work, 10, task.Unique("order", 0), task.Delay(time.Hour))
	require.Equal(t, first.ID, s.enqueue(work, 11, task.Unique("order", 0)).ID)
	require.Equal(t, []item{{N: 2}, {N: 10}}, disqotest.Enqueued(t, s.broker, work))

	found, err := work.Find(t.Context(), s.App, "order")
	require.NoError(t, err)
	require.Equal(t, first.ID, found.ID)
	cancelled, err := work.Cancel(t.Context(), s.App, "order")
	require.NoError(t, err)
	require.True(t, cancelled)
	found, err = work.Find(t.Context(), s.App, "order")
	require.NoError(t, err)
	require.Nil(t, found)

	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 2}}, *ran)
}

func TestSchedule(t *testing.T) {
	s := newShop(t)
	ran := s.record(work)
	require.NoError(t, work.Schedule(t.Context(), s.App, "hourly", "@every 1h", item{N: 7}))
	s.broker.Advance(time.Hour + time.Second)
	s.until("the schedule has added a job", func() bool { return s.do("QLEN", "default") == int64(1) })
	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 7}}, *ran)
}

func TestWait(t *testing.T) {
	s := newShop(t)
	double := task.New[item]("double", task.Keep(time.Hour), task.MaxTries(1))
	double.Register(s.App, func(ctx context.Context, args item) error {
		if args.N < 0 {
			return errors.New("negative")
		}
		return task.Current(ctx).SetResult(item{N: 2 * args.N})
	})
	done := s.enqueue(double, 21)
	dead := s.enqueue(double, -1)
	gone := s.enqueue(double, 1)
	cancelled, err := gone.Cancel(t.Context())
	require.NoError(t, err)
	require.True(t, cancelled)
	require.EqualError(t, s.run(), "negative")

	var result item
	require.NoError(t, s.Handle(done.ID).Wait(t.Context(), &result))
	require.Equal(t, 42, result.N)
	require.ErrorContains(t, done.Wait(t.Context(), new(string)), "cannot decode")
	err = dead.Wait(t.Context(), nil)
	require.ErrorIs(t, err, task.ErrDead)
	require.ErrorContains(t, err, "negative")
	require.ErrorIs(t, gone.Wait(t.Context(), nil), task.ErrGone)
}

func TestProgressAndCancel(t *testing.T) {
	s := newShop(t)
	cause := make(chan error, 1)
	work.Register(s.App, func(ctx context.Context, _ item) error {
		task.Current(ctx).Progress("42%")
		<-ctx.Done()
		cause <- context.Cause(ctx)
		return ctx.Err()
	})
	h := s.enqueue(work, 1, task.Retry(3*time.Second))
	s.start(s.Worker())
	s.until("the progress shows", func() bool {
		text, err := h.Progress(t.Context())
		return err == nil && text == "42%"
	})
	cancelled, err := h.Cancel(t.Context())
	require.NoError(t, err)
	require.True(t, cancelled)
	require.ErrorIs(t, <-cause, client.ErrLeaseLost)
}

func TestTimeLimitReplacesThatOfTheWorker(t *testing.T) {
	s := newShop(t)
	hang := task.New[item]("hang", task.TimeLimit(10*time.Millisecond), task.MaxTries(1), task.Keep(time.Hour))
	hang.Register(s.App, func(ctx context.Context, _ item) error {
		<-ctx.Done()
		return nil
	})
	w := s.Worker()
	w.TimeLimit = time.Hour
	s.start(w)
	require.ErrorContains(t, s.enqueue(hang, 1).Wait(t.Context(), nil), "exceeded its time limit of 0.01 s")
}

func TestMiddleware(t *testing.T) {
	s := newShop(t)
	var calls []string
	noting := func(name string) task.Middleware {
		return func(ctx context.Context, m *task.Message, next func(context.Context) error) error {
			m.Headers["path"] += name
			calls = append(calls, m.Task+" "+m.Headers["path"])
			return next(ctx)
		}
	}
	s.OnEnqueue = []task.Middleware{noting("a"), noting("b")}
	s.OnRun = []task.Middleware{noting("c"), noting("d")}
	ran := s.record(work)
	s.enqueue(work, 1)
	require.NoError(t, s.run())
	require.Equal(t, []string{"work a", "work ab", "work abc", "work abcd"}, calls)
	require.Len(t, *ran, 1)

	s.OnEnqueue = []task.Middleware{func(context.Context, *task.Message, func(context.Context) error) error { return nil }}
	_, err := work.Enqueue(t.Context(), s.App, item{})
	require.ErrorContains(t, err, "was not enqueued")
}

func TestDirectCall(t *testing.T) {
	run := task.Current(t.Context())
	run.Progress("1%")
	run.LimitTime(time.Second)
	require.NoError(t, run.SetResult(1))
	require.Error(t, run.SetResult(make(chan int)))
	require.Nil(t, run.Counts)
}
