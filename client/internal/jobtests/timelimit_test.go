package jobtests

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// limited runs a worker with a short time limit for the queue q. The channel has the errors that Done gets.
func limited(t *testing.T, w client.Worker) <-chan error {
	errs := make(chan error, 100)
	w.Queues = []string{"q"}
	w.TimeLimit = 10 * time.Millisecond
	w.Log = slog.New(slog.DiscardHandler)
	w.Done = func(_ *client.Job, _ time.Duration, err error) { errs <- err }
	start(t, w)
	return errs
}

// Whatever a handler returns after it has seen the limit, its job has failed once, and waits for its back-off.
func TestTimeLimit(t *testing.T) {
	t.Parallel()
	for name, returned := range map[string]error{"nil": nil, "error": context.Canceled, "Postpone": client.Postpone(0), "Bury": client.Bury(nil)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := disqotest.Start(t).Client(t)
			id := add(t, c, "q", client.Backoff(time.Hour, time.Hour))
			var cause error
			errs := limited(t, client.Worker{Client: c, Handle: func(ctx context.Context, j *client.Job) error {
				<-ctx.Done()
				cause = context.Cause(ctx)
				j.SetBody([]byte("too late"))
				return returned
			}})
			require.ErrorIs(t, next(t, errs), client.ErrTimeLimit)
			require.ErrorIs(t, cause, client.ErrTimeLimit)
			require.Subset(t, show(t, c, id), map[string]any{
				"tries": int64(1), "backing-off": int64(1), "body": "body", "reason": "the handler exceeded its time limit of 0.01 s",
			})
		})
	}
}

// A held job fails while its handler hangs. The handler keeps its place, and its late success counts.
func TestLateSuccessAfterTimeLimit(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	id := add(t, c, "q", client.Backoff(time.Hour, time.Hour), client.Keep(time.Hour))
	waiting := add(t, c, "q")
	hanging, proceed := context.WithCancel(t.Context())
	defer proceed()
	errs := limited(t, client.Worker{Client: c, Held: true, Handle: func(_ context.Context, j *client.Job) error {
		<-hanging.Done()
		j.SetResult([]byte("late"))
		return nil
	}})
	servertest.Until(t, "the job has failed", testTimeout, func() bool { return show(t, c, id)["tries"] == int64(1) })
	require.Equal(t, "queued", show(t, c, waiting)["state"])
	proceed()
	require.NoError(t, next(t, errs))
	require.Equal(t, client.Outcome{Status: client.Done, Result: []byte("late")}, waitResult(t, c, id))
}

func TestNegativeTimeLimit(t *testing.T) {
	t.Parallel()
	w := client.Worker{Client: disqotest.Start(t).Client(t), Queues: []string{"q"}, Handle: returning(nil), TimeLimit: -1}
	require.ErrorContains(t, w.Run(t.Context()), "TimeLimit")
}
