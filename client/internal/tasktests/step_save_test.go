package tasktests

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

func TestUnconfirmedSaveGivesTheJobBack(t *testing.T) {
	for _, reply := range []string{"-NOPERM no permission", "-TRYAGAIN no leader", "-LEAVING This node is stopping", "-MISCONF the disk is full", drop} {
		t.Run(reply, func(t *testing.T) {
			s := newShop(t)
			var ran trail
			s.script(redis.UniversalOptions{ReadTimeout: time.Second}, func(written string) string {
				if hasBody(written, "WORKING") {
					ran.add("save")
					return reply
				}
				return passOn
			})
			s.register(func(ctx context.Context) error { return ran.steps(ctx, "a", "b") })
			s.enqueue(flow, 1, task.MaxTries(1))
			w := s.work()
			require.ErrorIs(t, w.next(), task.ErrSuspended)
			require.ErrorIs(t, w.next(), task.ErrSuspended)
			require.NoError(t, w.next())
			require.Equal(t, "a save b save", ran.String())
			require.Contains(t, w.log.String(), "has not confirmed their save")
			require.NotContains(t, w.log.String(), "ERROR")
		})
	}
}

func TestTaskGoesOnInAFullBroker(t *testing.T) {
	s := newShop(t)
	s.script(redis.UniversalOptions{}, func(written string) string {
		if hasBody(written, "WORKING") {
			return "-OOM no memory"
		}
		return passOn
	})
	var ran trail
	s.register(func(ctx context.Context) error { return errors.Join(ran.steps(ctx, "a", "b"), errBroken) })
	h := s.enqueue(flow, 1, task.MaxTries(1))
	w := s.work()
	require.ErrorIs(t, w.next(), errBroken)
	require.Equal(t, `{"a":{"value":null},"b":{"value":null}}`, s.stepsOf(h.ID))
	require.Equal(t, 1, strings.Count(w.log.String(), "the broker is full"))
}

func TestRefusedStateFailsTheTry(t *testing.T) {
	for name, end := range map[string]func(context.Context) error{
		"sleep":    func(ctx context.Context) error { return task.Sleep(ctx, "nap", 3*day) },
		"postpone": func(context.Context) error { return client.Postpone(3 * day) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			s.script(redis.UniversalOptions{}, func(written string) string {
				if hasBody(written, "WORKING") || hasBody(written, "NACK") {
					return "-OOM no memory"
				}
				return passOn
			})
			s.register(func(ctx context.Context) error { return errors.Join(second(task.Step(ctx, "a", give(1))), end(ctx)) })
			h := s.enqueue(flow, 1, task.MaxTries(1))
			const reason = "the steps of the task could not be saved: OOM no memory"
			dead := make(chan error, 1)
			w := s.work(func(w *client.Worker) {
				w.OnDead = func(_ context.Context, _ *client.Job, err error) error {
					dead <- err
					return nil
				}
				w.Done = func(*client.Job, time.Duration, error) {}
			})
			require.EqualError(t, receive(s, dead), reason)
			w.stop()
			require.Subset(t, s.show(h.ID), map[string]any{"state": "dead", "reason": reason})
		})
	}
}

func TestSleepBeyondMaxJobSizeFailsTheRun(t *testing.T) {
	s := newShop(t)
	s.do("CONFIG", "SET", "max-job-size", "1kb")
	s.register(func(ctx context.Context) error { return task.Sleep(ctx, "nap", day) })
	require.NoError(t, second(flow.Enqueue(t.Context(), s.App, item{Text: strings.Repeat("x", 980)})))
	require.ErrorContains(t, s.run(), "could not be saved: ERR job of")
}

func TestStaleTokenSavesNothing(t *testing.T) {
	s := newShop(t)
	var ran trail
	s.register(func(ctx context.Context) error {
		s.do("ENQUEUE", task.Current(ctx).ID)
		s.do("GETJOB", "WITHTOKEN", "FROM", "default")
		_ = ran.steps(ctx, "a", "b")
		return nil
	})
	h := s.enqueue(flow, 1)
	err := s.work().next()
	require.ErrorIs(t, err, task.ErrSuspended)
	require.ErrorIs(t, err, client.ErrLeaseLost)
	require.NotContains(t, ran.String(), "b")
	require.Equal(t, "active", s.show(h.ID)["state"])
	require.Empty(t, s.stepsOf(h.ID))
}

func TestCancelledTaskRunsNoFurtherStep(t *testing.T) {
	s := newShop(t)
	var ran trail
	s.register(func(ctx context.Context) error {
		_ = task.Do(ctx, "a", func(ctx context.Context) error { return second(s.Handle(task.Current(ctx).ID).Cancel(ctx)) })
		return ran.steps(ctx, "b")
	})
	s.enqueue(flow, 1)
	require.NoError(t, s.run())
	require.Empty(t, ran.String())
}

func TestStopWaitsForOneStep(t *testing.T) {
	s := newShop(t)
	var ran trail
	reached := make(chan struct{})
	goOn := make(chan struct{})
	s.register(func(ctx context.Context) error {
		close(reached)
		<-goOn
		return ran.steps(ctx, "saved", "a", "b")
	})
	id := s.do("ADDJOB", "default", `{"task":"flow","steps":{"saved":{"value":null}}}`, 0).(string)
	w := s.work()
	receive(s, reached)
	w.cancel()
	close(goOn)
	require.ErrorIs(t, w.next(), task.ErrSuspended)
	require.Equal(t, "a", ran.String())
	require.Subset(t, s.show(id), map[string]any{"state": "queued", "tries": int64(0)})
	require.Contains(t, s.stepsOf(id), `"a"`)
}

func TestStepThatReturnsAfterTheTimeLimit(t *testing.T) {
	for name, watches := range map[string]bool{"has given up": true, "has finished": false} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			var saves atomic.Int64
			s.script(redis.UniversalOptions{}, func(written string) string {
				if strings.Contains(written, "\r\nBODY\r\n") {
					saves.Add(1)
				}
				return passOn
			})
			goOn := make(chan struct{})
			s.register(func(ctx context.Context) error {
				_ = task.Do(ctx, "a", func(ctx context.Context) error {
					task.Current(ctx).LimitTime(time.Millisecond)
					<-goOn
					if watches {
						assert.Error(t, ctx.Err())
					}
					return nil
				})
				return nil
			})
			h := s.enqueue(flow, 1, task.Backoff(time.Hour, time.Hour), task.Keep(time.Hour))
			w := s.work()
			s.until("the try has failed", func() bool { return s.show(h.ID)["tries"] == int64(1) })
			close(goOn)
			if err := w.next(); watches {
				require.ErrorIs(t, err, client.ErrTimeLimit)
				s.requireState(h, task.StateRetrying)
			} else {
				s.requireState(h, task.StateDone)
			}
			require.Zero(t, saves.Load())
		})
	}
}

func TestReportWaitsForASave(t *testing.T) {
	s := newShop(t)
	var sent trail
	var handling context.Context
	s.script(redis.UniversalOptions{}, func(written string) string {
		if hasBody(written, "WORKING") {
			assert.Error(t, outlastLimit(handling)) // the task's own goroutine writes the save
			s.do("PING")                            // gives a report that does not wait the time to come first
			sent.add("save")
		} else if strings.Contains(written, "\r\nNACK\r\n") {
			sent.add("NACK")
		}
		return passOn
	})
	s.register(func(ctx context.Context) error {
		handling = ctx
		return second(task.Step(ctx, "a", give[any](nil)))
	})
	h := s.enqueue(flow, 1, task.Backoff(time.Hour, time.Hour))
	require.ErrorIs(t, s.work().next(), client.ErrTimeLimit)
	require.Equal(t, "save NACK", sent.String())
	s.requireState(h, task.StateRetrying)
	require.Equal(t, `{"a":{"value":null}}`, s.stepsOf(h.ID))
}

func TestSleepOutlastsAnOutage(t *testing.T) {
	s := newShop(t)
	var refusals atomic.Int64
	s.script(redis.UniversalOptions{}, func(written string) string {
		if hasBody(written, "NACK") && refusals.Add(1) <= 5 {
			return "-TRYAGAIN no leader"
		}
		return passOn
	})
	s.sleeper(day)
	h := s.enqueue(flow, 1)
	s.work(func(w *client.Worker) { w.Done = func(*client.Job, time.Duration, error) {} })
	s.until("the task sleeps", func() bool { return strings.Contains(s.stepsOf(h.ID), "until") })
	require.Subset(t, s.show(h.ID), map[string]any{"state": "delayed", "tries": int64(0)})
}
