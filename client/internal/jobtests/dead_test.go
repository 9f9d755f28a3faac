package jobtests

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
)

var errCause = errors.New("HTTP 503")

// runOne lets a worker run one job, and returns when it has stopped.
func (w *watched) runOne() {
	running, stop := context.WithCancel(w.t.Context())
	defer stop()
	handle := w.Handle
	w.Handle = func(ctx context.Context, j *client.Job) error {
		stop()
		return handle(ctx, j)
	}
	require.NoError(w.t, w.Run(running))
	w.Handle = handle
}

// deaths sets the hook. The channel has the errors that it gets.
func (w *watched) deaths() <-chan error {
	errs := make(chan error, 100)
	w.OnDead = func(_ context.Context, _ *client.Job, err error) error {
		errs <- err
		return nil
	}
	return errs
}

func TestRetryAfter(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		wait          time.Duration
		option        client.Option
		state, reason string
	}{
		"in place of the back-off": {time.Hour, client.Backoff(time.Second, time.Second), "delayed", "HTTP 503"},
		"at once":                  {0, client.Backoff(time.Hour, time.Hour), "queued", "HTTP 503"},
		"beyond the TTL":           {72 * time.Hour, client.TTL(24 * time.Hour), "delayed", "HTTP 503"},
		"for ever":                 {1<<63 - 1, client.MaxTries(2), "delayed", "HTTP 503"},
		"beyond a deadline":        {time.Hour, client.TTL(time.Minute * 30), "dead", "retried beyond its TTL: HTTP 503"},
		"on the last try":          {time.Hour, client.MaxTries(1), "dead", "HTTP 503"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := disqotest.Start(t).Client(t)
			id := add(t, c, "q", tt.option)
			w := watch(t, client.Worker{Client: c, Handle: returning(client.RetryAfter(tt.wait, errCause))})
			deaths := w.deaths()
			w.runOne()
			reply, err := c.Do(t.Context(), "SHOW", id, "CLUSTER")
			require.NoError(t, err)
			require.Contains(t, reply, tt.state)
			shown := show(t, c, id)
			require.Equal(t, tt.reason, shown["reason"])
			if tt.state == "dead" {
				require.Len(t, deaths, 1)
				require.ErrorIs(t, <-deaths, errCause)
				return
			}
			require.Empty(t, deaths)
			require.Equal(t, int64(1), shown["tries"])
			if tt.state == "delayed" {
				due := shown["next-requeue-within"].(int64)
				require.Greater(t, due, (min(tt.wait, 1000*time.Hour) - testTimeout).Milliseconds())
				require.Greater(t, shown["ttl"], due/1000)
			}
		})
	}
}

func TestIsLastTry(t *testing.T) {
	t.Parallel()
	var shows atomic.Int32
	var forbidden atomic.Bool
	c := refusing(t, disqotest.Start(t).Addr, func(request string) string {
		if strings.Contains(request, "SHOW") && shows.Add(1) > 0 && forbidden.Load() {
			return "NOPERM no SHOW"
		}
		return ""
	})
	var last bool
	var err error
	w := watch(t, client.Worker{Client: c, Handle: func(ctx context.Context, j *client.Job) error {
		_, _ = j.IsLastTry(ctx)
		if last, err = j.IsLastTry(ctx); last || err != nil {
			return nil
		}
		return client.RetryAfter(0, nil)
	}})
	expect := func(wantLast bool, wantShows int32) {
		t.Helper()
		w.runOne()
		require.NoError(t, err)
		require.Equal(t, wantLast, last)
		require.Equal(t, wantShows, shows.Swap(0))
	}
	add(t, c, "q", client.Retry(0), client.Replicate(1))
	expect(true, 0)
	_, err = c.Do(t.Context(), "QSET", "q", "MAXTRIES", 2)
	require.NoError(t, err)
	add(t, c, "q")
	expect(false, 1)
	expect(true, 1)

	forbidden.Store(true)
	add(t, c, "q")
	w.runOne()
	require.ErrorContains(t, err, "NOPERM")

	last, err = new(client.Job).IsLastTry(t.Context())
	require.NoError(t, err)
	require.False(t, last)
}

func TestOnDead(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		err    error
		option client.Option
		calls  int
	}{
		"Bury":              {client.Bury(errCause), client.MaxTries(5), 1},
		"Fail":              {client.Fail(errCause), client.MaxTries(5), 1},
		"last try":          {errCause, client.MaxTries(1), 1},
		"Retry 0":           {errCause, client.Retry(0), 1},
		"beyond a deadline": {client.Postpone(time.Hour), client.TTL(30 * time.Minute), 1},
		"earlier try":       {errCause, client.MaxTries(2), 0},
		"no limit":          {errCause, client.Priority(1), 0},
		"Postpone":          {client.Postpone(time.Hour), client.MaxTries(1), 0},
		"success":           {nil, client.MaxTries(1), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := disqotest.Start(t).Client(t)
			add(t, c, "q", tt.option, client.Replicate(1))
			w := watch(t, client.Worker{Client: c, Handle: returning(tt.err)})
			deaths := w.deaths()
			w.runOne()
			require.Len(t, deaths, tt.calls)
		})
	}
}

func TestOnDeadAtTimeLimit(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	id := add(t, c, "q", client.MaxTries(1))
	w := watch(t, client.Worker{Client: c, TimeLimit: time.Millisecond, Handle: newGate(t).handle})
	deaths := w.deaths()
	w.start()
	require.ErrorIs(t, next(t, deaths), client.ErrTimeLimit)
	require.Equal(t, "dead", show(t, c, id)["state"])
}

func TestNoOnDeadAfterReplyOfZero(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	add(t, c, "q")
	w := watch(t, client.Worker{Client: c, Handle: func(ctx context.Context, j *client.Job) error {
		_, err := c.Cancel(ctx, j.ID)
		return client.Bury(err)
	}})
	deaths := w.deaths()
	w.runOne()
	require.Empty(t, deaths)
}

// The hook waits for a report that must be repeated, and learns only then that it was the last try.
func TestOnDeadAfterOutage(t *testing.T) {
	t.Parallel()
	var refused atomic.Int32
	c := refusing(t, disqotest.Start(t).Addr, func(request string) string {
		aboutJob := strings.Contains(request, "SHOW") || strings.Contains(request, "NACK")
		if aboutJob && refused.Add(1) <= 3 {
			return "TRYAGAIN some node does not answer"
		}
		return ""
	})
	id := add(t, c, "q", client.MaxTries(1))
	w := watch(t, client.Worker{Client: c, Handle: returning(errCause)})
	deaths := w.deaths()
	w.runOne()
	require.Len(t, deaths, 1)
	require.Equal(t, "dead", show(t, c, id)["state"])
}

func TestFaultInOnDeadHarmsNothing(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	for range 4 {
		add(t, c, "q")
	}
	w := watch(t, client.Worker{Client: c, Handle: returning(client.Bury(nil))})
	calls := 0
	w.OnDead = func(context.Context, *client.Job, error) error {
		switch calls++; calls {
		case 1:
			panic("no pager")
		case 2:
			runtime.Goexit()
		}
		return errCause
	}
	w.start()
	w.awaitMetric(`outcome="failed"} 4`)
	require.Contains(t, w.log.String(), "no pager")
	require.Regexp(t, "OnDead has failed.*HTTP 503", w.log.String())
}
