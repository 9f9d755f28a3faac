package disqotest_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/client/task"
)

// RunTasks skips the broker's back-off, and RunTasksFor stops within it.
func TestDefaultBackoff(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	app := &task.App{Client: b.Client(t)}
	app.Client.Log = slog.New(slog.DiscardHandler)
	errBusy := errors.New("busy")
	var runs []time.Time
	flaky := task.New[struct{}]("flaky")
	flaky.Register(app, func(context.Context, struct{}) error {
		runs = append(runs, b.Now())
		if len(runs) <= 10 {
			return errBusy
		}
		return nil
	})
	_, err := flaky.Enqueue(t.Context(), app, struct{}{})
	require.NoError(t, err)
	for range 10 {
		require.ErrorIs(t, b.RunTasks(t.Context(), app), errBusy)
	}
	require.Greater(t, runs[1].Sub(runs[0]), 800*time.Millisecond, "even the first retry waits")

	require.NoError(t, b.RunTasksFor(t.Context(), app, time.Minute))
	require.Len(t, runs, 10)
	require.Len(t, disqotest.Enqueued(t, b, flaky), 1)
	require.NoError(t, b.RunTasksFor(t.Context(), app, 5*time.Minute))
	require.Len(t, runs, 11)
	require.Empty(t, disqotest.Enqueued(t, b, flaky))
}

func TestExpiredJobIsDead(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	id, err := c.Add(t.Context(), "mail", nil, client.TTL(time.Hour))
	require.NoError(t, err)
	b.Advance(time.Hour + time.Minute)
	outcome, err := c.WaitResult(t.Context(), id)
	require.NoError(t, err)
	require.Equal(t, client.Outcome{Status: client.Dead, Reason: "expired"}, outcome)
}

func TestNoFileIsLeft(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("TMPDIR", dir)
	b, err := disqotest.New()
	require.NoError(t, err)
	_, err = b.Client(t).Add(t.Context(), "mail", nil)
	require.NoError(t, err)
	require.NoError(t, b.Close())
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}
