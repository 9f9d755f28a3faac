package tasktests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

// fanOut registers a task whose batch step has these calls. Its trail has a word for each time that they are listed, and then the counts.
func (s *shop) fanOut(calls []task.Call, options ...task.Option) *trail {
	ran := &trail{}
	s.register(func(ctx context.Context) error {
		counts, err := task.BatchStep(ctx, "all", func(context.Context) ([]task.Call, error) {
			ran.add("list")
			return calls, nil
		}, options...)
		if err == nil {
			ran.add(fmt.Sprint(counts))
		}
		return err
	})
	return ran
}

// batchEntry is what the step of fanOut has saved.
type batchEntry struct {
	Batch string
	Yield bool
}

func (s *shop) batchOf(h *task.Handle) batchEntry {
	s.t.Helper()
	var steps struct{ All batchEntry }
	require.NoError(s.t, json.Unmarshal([]byte(s.stepsOf(h.ID)), &steps))
	return steps.All
}

// unserved is a call that no worker runs.
var unserved = []task.Call{work.Call(item{}, task.Queue("images"))}

func TestBatchStepNeedsOneHandler(t *testing.T) {
	s := newShop(t)
	work.Register(s.App, func(_ context.Context, i item) error {
		if i.N == 2 {
			return client.Bury(errBroken)
		}
		return nil
	})
	ran := s.fanOut([]task.Call{work.Call(item{N: 1}), work.Call(item{N: 2}), work.Call(item{N: 3})})
	s.enqueue(flow, 1, task.MaxTries(1))
	s.work()
	s.until("the task has its counts", func() bool { return strings.Contains(ran.String(), "{") })
	require.Equal(t, "list {3 2 1 0}", ran.String())
}

func TestBatchStepSavesItsCounts(t *testing.T) {
	for want, calls := range map[string][]task.Call{
		`^{"all":{"value":{"total":0,"done":0,"dead":0,"unknown":0}}}$`:                                                         nil,
		`^{"all":{"batch":"D-[^"]+","total":1,"since":[\d.]+,"yield":true,"value":{"total":1,"done":1,"dead":0,"unknown":0}}}$`: {work.Call(item{})},
	} {
		t.Run(fmt.Sprint(len(calls)), func(t *testing.T) {
			s := newShop(t)
			s.record(work)
			lists := 0
			s.register(func(ctx context.Context) error {
				counts, err := task.BatchStep(ctx, "all", func(context.Context) ([]task.Call, error) {
					lists++
					return calls, nil
				})
				return errors.Join(err, fmt.Errorf("%d are done", counts.Done))
			})
			h := s.enqueue(flow, 1, task.MaxTries(2))
			for range 2 {
				require.EqualError(t, s.run(), fmt.Sprint(len(calls), " are done"))
			}
			require.Regexp(t, want, s.stepsOf(h.ID))
			require.Equal(t, 1, lists)
		})
	}
}

func TestBatchStepHasTheOptionsOfABatch(t *testing.T) {
	s := newShop(t)
	s.OnEnqueue = []task.Middleware{func(ctx context.Context, m *task.Message, next func(context.Context) error) error {
		m.Headers["trace"] = "abc"
		return next(ctx)
	}}
	var key string
	s.OnRun = []task.Middleware{func(ctx context.Context, _ *task.Message, next func(context.Context) error) error {
		key = task.IdempotencyKey(ctx, "all")
		return next(ctx)
	}}
	s.fanOut(unserved, task.Queue("batches"), task.Priority(7), task.CleanUp())
	s.do("QSET", "batches", "MAXJOBS", 1)
	s.do("ADDJOB", "batches", "uses up the quota", 0)
	h := s.enqueue(flow, 1)
	require.NoError(t, s.runFor(0))
	shown := s.show(s.batchOf(h).Batch)
	require.Subset(t, shown, map[string]any{"queue": "batches", "priority": int64(7), "unique": key, "max-tries": int64(25), "keep": int64(86400)})
	require.Contains(t, shown["body"], `"clean_up":true`)
	require.Contains(t, shown["body"], "abc")
	s.requireState(h, task.StateDelayed)
}

func TestBatchStepRefusesAKey(t *testing.T) {
	s := newShop(t)
	s.fanOut(unserved, task.Unique("mine", 0))
	s.enqueue(flow, 1)
	require.ErrorContains(t, s.run(), "leave out Unique")
}

func TestBatchStepLooksLessOftenWithTime(t *testing.T) {
	s := newShop(t)
	s.fanOut(unserved, task.Queue("batches"))
	h := s.enqueue(flow, 1)
	require.NoError(t, s.runFor(0))
	for _, look := range []struct{ after, sleeps time.Duration }{{time.Minute, 15 * time.Second}, {time.Hour, 30 * time.Second}} {
		s.broker.Advance(look.after)
		require.NoError(t, s.runFor(0))
		require.InDelta(t, look.sleeps.Milliseconds(), s.show(h.ID)["next-requeue-within"], 4000)
	}
}

func TestBatchStepInAnOrderedQueue(t *testing.T) {
	for _, test := range []struct {
		name, own, ofCall string
		yields            bool
	}{
		{"other group", "a", "b", false},
		{"same group", "a", "a", true},
		{"no group, like the batch", "", "b", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newShop(t)
			s.do("QSET", "default", "ORDERED")
			s.record(work)
			ran := s.fanOut([]task.Call{work.Call(item{}, task.Group(test.ofCall))})
			h := s.enqueue(flow, 1, task.Group(test.own))
			require.NoError(t, s.runFor(0))
			require.Equal(t, test.yields, s.batchOf(h).Yield)
			require.NoError(t, s.run())
			require.Equal(t, "list {1 1 0 0}", ran.String())
		})
	}
}

func TestBatchStepWaitsForAPausedQueue(t *testing.T) {
	s := newShop(t)
	s.do("PAUSE", "batches", "in")
	s.fanOut(unserved, task.Queue("batches"))
	h := s.enqueue(flow, 1, task.MaxTries(1))
	require.NoError(t, s.runFor(12*time.Second))
	require.Equal(t, "{}", s.stepsOf(h.ID))
	s.do("PAUSE", "batches", "none")
	require.NoError(t, s.runFor(6*time.Second))
	require.NotEmpty(t, s.batchOf(h).Batch)
}

func TestCancelledBatchCountsAsUnknown(t *testing.T) {
	s := newShop(t)
	ran := s.fanOut(unserved)
	h := s.enqueue(flow, 1)
	require.NoError(t, s.runFor(5*time.Second))
	require.NoError(t, second(s.BatchHandle(s.batchOf(h).Batch).Cancel(t.Context())))
	require.NoError(t, s.run())
	require.Equal(t, "list {1 0 0 1}", ran.String())
}

func TestDeadBatchFailsTheTask(t *testing.T) {
	s := newShop(t)
	s.record(work)
	ran := s.fanOut([]task.Call{work.Call(item{})}, task.Delay(time.Hour))
	h := s.enqueue(flow, 1, task.MaxTries(1))
	require.NoError(t, s.runFor(0))
	batch := s.batchOf(h).Batch
	s.do("BURY", batch, "REASON", "no rights")
	require.ErrorContains(t, s.run(), "retry job "+batch+" first, and then this task: no rights")
	s.broker.RetryDead(t, batch)
	s.broker.RetryDead(t, h.ID)
	require.NoError(t, s.run())
	require.Equal(t, "list {1 1 0 0}", ran.String())
}

func TestBatchStepSleepsOnIfNoNodeCanTell(t *testing.T) {
	s := newShop(t)
	s.script(redis.UniversalOptions{}, func(written string) string {
		switch {
		case strings.Contains(written, "\r\nSHOW\r\n"):
			return "-INCOMPLETE a node does not answer"
		case strings.Contains(written, "\r\nWAITJOB\r\n"):
			return "$-1"
		}
		return passOn
	})
	ran := s.fanOut(nil)
	body := `{"task":"flow","steps":{"all":{"batch":"D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1","total":1,"since":1,"yield":true}}}`
	s.do("ADDJOB", "default", body, 0)
	require.ErrorIs(t, s.work().next(), task.ErrSuspended)
	require.Empty(t, ran.String())
}
