package tasktests

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

type stateful interface {
	State(context.Context) (task.State, error)
}

func (s *shop) state(h stateful) task.State {
	s.t.Helper()
	state, err := h.State(s.t.Context())
	require.NoError(s.t, err)
	return state
}

func TestStatesOfATask(t *testing.T) {
	s := newShop(t)
	job := task.New[item]("job", task.Keep(time.Hour), task.Backoff(time.Minute, time.Minute))
	var h *task.Handle
	var outcome error
	var during task.State
	job.Register(s.App, func(ctx context.Context, _ item) error {
		during, _ = h.State(ctx)
		return outcome
	})
	h = s.enqueue(job, 1, task.Delay(time.Minute))
	require.Equal(t, task.StateDelayed, s.state(h))
	s.broker.Advance(time.Minute + time.Second)
	require.Equal(t, task.StateQueued, s.state(h))
	outcome = errors.New("busy")
	require.Error(t, s.run())
	require.Equal(t, task.StateRunning, during)
	require.Equal(t, task.StateRetrying, s.state(h))
	outcome = nil
	require.NoError(t, s.run())
	require.Equal(t, task.StateDone, s.state(h))

	for _, outcome = range []error{client.Bury(nil), client.Fail(nil)} {
		h = s.enqueue(job, 2)
		require.Error(t, s.run())
		require.Equal(t, task.StateDead, s.state(h))
	}

	outcome = nil
	h = s.enqueue(job, 3, task.Keep(0))
	require.NoError(t, s.run())
	require.Equal(t, task.StateGone, s.state(h))

	h = s.enqueue(job, 4)
	_, err := h.Cancel(t.Context())
	require.NoError(t, err)
	require.Equal(t, task.StateGone, s.state(h))
}

func TestStatesOfABatch(t *testing.T) {
	s := newShop(t)
	child := task.New[item]("child")
	last := task.New[item]("last")
	s.record(last)
	b, err := s.Batch(t.Context(), []task.Call{child.Call(item{})}, last.Call(item{}))
	require.NoError(t, err)
	var during task.State
	child.Register(s.App, func(ctx context.Context, _ item) (err error) {
		during, err = b.State(ctx) // the only handler runs this task, so no worker has the batch
		return err
	})
	require.Equal(t, task.StateQueued, s.state(b))
	require.NoError(t, s.run())
	require.Equal(t, task.StateRunning, during)
	require.Equal(t, task.StateDone, s.state(b))
}

func TestBatchRunsBeforeItsFirstSave(t *testing.T) {
	s := newShop(t)
	b := s.batch(calls(1))
	s.do("GETJOB", "FROM", "default")
	s.do("NACK", b.ID, "FREE", "DELAY", 15)
	require.Equal(t, task.StateRunning, s.state(b))
	require.Equal(t, task.StateDelayed, s.state(s.batch(calls(1), task.Delay(time.Hour))))
}

func TestDamagedIDs(t *testing.T) {
	s := newShop(t)
	job := task.New[item]("job")
	id := ""
	for !strings.Contains(id, "+") {
		id = s.enqueue(job, 1).ID
	}
	spaced := strings.ReplaceAll(id, "+", " ")
	require.Equal(t, task.StateQueued, s.state(s.Handle(spaced)))
	require.Equal(t, id, s.BatchHandle(spaced).ID)
	for _, damaged := range []string{strings.ReplaceAll(id, "+", "%2B"), id[:20], id + " ", ""} {
		_, err := s.Handle(damaged).State(t.Context())
		require.ErrorContains(t, err, "BADID", damaged)
	}
}
