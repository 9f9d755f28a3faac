package tasktests

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

// sleeper registers a task that sleeps between two steps.
func (s *shop) sleeper(d time.Duration) *trail {
	ran := &trail{}
	s.register(func(ctx context.Context) error {
		ran.add("start")
		return errors.Join(ran.steps(ctx, "before"), task.Sleep(ctx, "nap", d), ran.steps(ctx, "after"))
	})
	return ran
}

func (s *shop) requireState(h *task.Handle, want task.State) {
	s.t.Helper()
	state, err := h.State(s.t.Context())
	require.NoError(s.t, err)
	require.Equal(s.t, want, state)
}

func TestSleepUsesNoTryAndOutlastsTheTTL(t *testing.T) {
	s := newShop(t)
	ran := s.sleeper(3 * day)
	h := s.enqueue(flow, 1, task.MaxTries(1), task.TTL(time.Hour))
	require.NoError(t, s.runFor(0))
	shown := s.show(h.ID)
	require.Equal(t, int64(0), shown["tries"])
	require.InDelta(t, (3*day + 61*time.Minute).Seconds(), shown["ttl"], 30)
	require.Regexp(t, `^{"before":{"value":null},"nap":{"until":\d{10}(\.\d{1,3})?}}$`, s.stepsOf(h.ID))
	s.requireState(h, task.StateDelayed)

	require.NoError(t, s.runFor(2*day))
	s.do("ENQUEUE", h.ID)
	require.NoError(t, s.runFor(day-time.Minute))
	require.Equal(t, "start before start", ran.String())
	require.NoError(t, s.runFor(2*time.Minute))
	require.Equal(t, "start before start start after", ran.String())
}

func TestEarlierTasksRunDuringASleep(t *testing.T) {
	s := newShop(t)
	ran := s.sleeper(day)
	work.Register(s.App, func(ctx context.Context, _ item) error { return ran.steps(ctx, "other") })
	s.enqueue(flow, 1)
	s.enqueue(work, 1, task.Delay(time.Hour))
	require.NoError(t, s.run())
	require.Equal(t, "start before other start after", ran.String())
}

func TestSleeperBlocksItsOrderedGroup(t *testing.T) {
	s := newShop(t)
	s.do("QSET", "default", "ORDERED")
	ran := s.sleeper(day)
	work.Register(s.App, func(ctx context.Context, i item) error { return ran.steps(ctx, fmt.Sprint("job", i.N)) })
	s.enqueue(flow, 1, task.Group("a"))
	s.enqueue(work, 2, task.Group("a"), task.TTL(9*day))
	s.enqueue(work, 3, task.Group("b"))
	require.NoError(t, s.runFor(time.Hour))
	require.Equal(t, "start before job3", ran.String())
	require.NoError(t, s.run())
	require.Equal(t, "start before job3 start after job2", ran.String())
}

func TestSleepThatIsOverEndsNoDelivery(t *testing.T) {
	for _, d := range []time.Duration{0, -day, math.MinInt64} {
		t.Run(d.String(), func(t *testing.T) {
			s := newShop(t)
			ran := s.sleeper(d)
			s.enqueue(flow, 1)
			require.NoError(t, s.run())
			require.Equal(t, "start before after", ran.String())
		})
	}
}

func TestSleepBeyondTheLongestDelay(t *testing.T) {
	s := newShop(t)
	s.register(func(ctx context.Context) error {
		return task.SleepUntil(ctx, "nap", time.Date(9999, 1, 1, 0, 0, 0, 250e6, time.UTC))
	})
	h := s.enqueue(flow, 1)
	require.NoError(t, s.runFor(0))
	require.Equal(t, `{"nap":{"until":253370764800.25}}`, s.stepsOf(h.ID))
	s.requireState(h, task.StateDelayed)
}

func TestSleeperCanBeCancelled(t *testing.T) {
	s := newShop(t)
	ran := s.sleeper(day)
	h := s.enqueue(flow, 1)
	require.NoError(t, s.runFor(time.Hour))
	require.NoError(t, second(h.Cancel(t.Context())))
	require.NoError(t, s.run())
	require.Equal(t, "start before", ran.String())
}

func TestNothingUndoesASleep(t *testing.T) {
	for name, after := range map[string]func(context.Context) error{
		"nil":        func(context.Context) error { return nil },
		"error":      breakDown,
		"bury":       func(context.Context) error { return client.Bury(errBroken) },
		"postpone":   func(context.Context) error { return client.Postpone(0) },
		"panic":      func(context.Context) error { panic("oops") },
		"sleep":      func(ctx context.Context) error { return task.Sleep(ctx, "short", time.Second) },
		"time limit": outlastLimit,
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			var ran trail
			s.register(func(ctx context.Context) error {
				_ = task.Sleep(ctx, "nap", day)
				_ = ran.steps(ctx, "after")
				return after(ctx)
			})
			h := s.enqueue(flow, 1, task.MaxTries(1))
			w := s.work(func(w *client.Worker) {
				w.OnDead = func(context.Context, *client.Job, error) error { return errBroken }
			})
			require.ErrorIs(t, w.next(), task.ErrSuspended)
			shown := s.show(h.ID)
			require.Subset(t, shown, map[string]any{"state": "delayed", "tries": int64(0)})
			require.InDelta(t, day.Milliseconds(), shown["next-requeue-within"], 30_000)
			require.Empty(t, ran.String())
			require.Contains(t, w.log.String(), "outcome=postponed")
			require.NotRegexp(t, "WARN|ERROR", w.log.String())
		})
	}
}

// outlastLimit lets the time of a task run out.
func outlastLimit(ctx context.Context) error {
	task.Current(ctx).LimitTime(time.Millisecond)
	<-ctx.Done()
	return ctx.Err()
}

func TestSleepAfterTheTimeLimitIsAFailure(t *testing.T) {
	s := newShop(t)
	s.register(func(ctx context.Context) error { return errors.Join(outlastLimit(ctx), task.Sleep(ctx, "nap", day)) })
	h := s.enqueue(flow, 1, task.MaxTries(1))
	require.ErrorIs(t, s.run(), client.ErrTimeLimit)
	require.Equal(t, "dead", s.show(h.ID)["state"])
}

func TestFailureAfterASleepIsRetrying(t *testing.T) {
	s := newShop(t)
	s.register(func(ctx context.Context) error { return errors.Join(task.Sleep(ctx, "nap", day), errBroken) })
	h := s.enqueue(flow, 1, task.Backoff(time.Hour, time.Hour))
	require.ErrorIs(t, s.run(), errBroken)
	s.requireState(h, task.StateRetrying)
}

func TestFreeHourOfADeployBeginsAfterTheSleep(t *testing.T) {
	s := newShop(t)
	s.record(work)
	woke := s.broker.Now().Add(5 * time.Hour)
	s.do("ADDJOB", "default", fmt.Sprintf(`{"task":"flow","steps":{"a":{"until":%d},"b":{"until":1}}}`, woke.Unix()), 0, "MAXTRIES", 1)
	s.broker.Advance(5 * time.Hour)
	require.Greater(t, s.runThroughFailures(), 10)
	require.InDelta(t, 63, s.broker.Now().Sub(woke).Minutes(), 4)
}
