package tasktests

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

// looper registers a task with a step that loops over five pages. It calls visit for each one.
func (s *shop) looper(visit func(ctx context.Context, page int) error) {
	s.register(func(ctx context.Context) error {
		return task.Do(ctx, "loop", func(ctx context.Context) error {
			c, err := task.NewCursor(ctx, "page", 0)
			for err == nil && c.Value() < 5 {
				if err = visit(ctx, c.Value()); err == nil {
					err = c.Set(ctx, c.Value()+1)
				}
			}
			return err
		})
	})
}

func TestCursorOutlastsTheDelivery(t *testing.T) {
	for name, end := range map[string]func(context.Context) error{
		"failure":    breakDown,
		"retry":      func(context.Context) error { return client.RetryAfter(3*day, errBroken) },
		"postpone":   func(context.Context) error { return client.Postpone(3 * day) },
		"bury":       func(context.Context) error { return client.Bury(errBroken) },
		"panic":      func(context.Context) error { panic("oops") },
		"time limit": outlastLimit,
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			var pages []int
			s.looper(func(ctx context.Context, page int) error {
				pages = append(pages, page)
				if len(pages) == 4 {
					return end(ctx)
				}
				return nil
			})
			h := s.enqueue(flow, 1, task.Backoff(time.Minute, time.Minute))
			s.runThroughFailures()
			if name == "bury" {
				s.broker.RetryDead(t, h.ID)
				require.NoError(t, s.run())
			}
			require.Equal(t, []int{0, 1, 2, 3, 3, 4}, pages)
		})
	}
}

func TestCursorEndsTheDeliveryAtAStop(t *testing.T) {
	s := newShop(t)
	reached := make(chan struct{})
	goOn := make(chan struct{})
	s.looper(func(_ context.Context, page int) error {
		if page == 2 {
			close(reached)
			<-goOn
		}
		return nil
	})
	h := s.enqueue(flow, 1)
	w := s.work()
	receive(s, reached)
	w.cancel()
	close(goOn)
	require.ErrorIs(t, w.next(), task.ErrSuspended)
	require.Subset(t, s.show(h.ID), map[string]any{"state": "queued", "tries": int64(0)})
	require.Equal(t, `{"page":{"cursor":3}}`, s.stepsOf(h.ID))
	require.Contains(t, w.log.String(), "outcome=interrupted")
}

func TestCursorOfAnAbandonedTaskIsSaved(t *testing.T) {
	s := newShop(t)
	reached := make(chan struct{})
	goOn := make(chan struct{})
	defer close(goOn)
	s.looper(func(_ context.Context, page int) error {
		if page == 2 {
			close(reached)
			<-goOn
		}
		return nil
	})
	h := s.enqueue(flow, 1)
	w := s.work(func(w *client.Worker) { w.StopTime = time.Millisecond })
	receive(s, reached)
	w.stop()
	require.Subset(t, s.show(h.ID), map[string]any{"state": "queued", "tries": int64(0)})
	require.Equal(t, `{"page":{"cursor":2}}`, s.stepsOf(h.ID))
}

func TestCursorIsSavedOnceASecond(t *testing.T) {
	s := newShop(t)
	var saved []string
	s.looper(func(ctx context.Context, page int) error {
		if page == 1 {
			s.broker.Advance(time.Second)
		}
		if page == 4 {
			saved = append(saved, s.stepsOf(task.Current(ctx).ID))
		}
		return nil
	})
	s.enqueue(flow, 1)
	require.NoError(t, s.run())
	require.Equal(t, []string{`{"page":{"cursor":2}}`}, saved)
}

func TestCursorKeepsItsValueAfterAStepError(t *testing.T) {
	s := newShop(t)
	s.register(func(ctx context.Context) error {
		c, err := task.NewCursor(ctx, "token", "")
		if err != nil {
			return err
		}
		err = errors.Join(c.Set(ctx, "good"), c.Set(ctx, strings.Repeat("x", 256<<10)))
		assert.Equal(t, "good", c.Value())
		return err
	})
	h := s.enqueue(flow, 1)
	require.ErrorIs(t, s.run(), task.ErrStep)
	require.Equal(t, `{"token":{"cursor":"good"}}`, s.stepsOf(h.ID))
}

func TestCursorsOfSeveralGoroutines(t *testing.T) {
	s := newShop(t)
	s.register(func(ctx context.Context) error {
		var all sync.WaitGroup
		for _, name := range []string{"a", "b"} {
			all.Go(func() {
				c, err := task.NewCursor(ctx, name, 0)
				for err == nil && c.Value() < 20 {
					s.broker.Advance(300 * time.Millisecond)
					err = c.Set(ctx, c.Value()+1)
				}
				assert.NoError(t, err)
			})
		}
		all.Wait()
		return client.Bury(errBroken)
	})
	h := s.enqueue(flow, 1)
	require.ErrorIs(t, s.run(), errBroken)
	require.JSONEq(t, `{"a":{"cursor":20},"b":{"cursor":20}}`, s.stepsOf(h.ID))
}
