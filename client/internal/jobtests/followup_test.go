package jobtests

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Steps are added once, however often their handler runs. Plain follow-ups are added each time.
func TestStep(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := connect(t, srv.Addr)
	d := srv.Dial(t)
	add(t, c, "q", client.MaxTries(2))
	jobs := ended(t, c, func(ctx context.Context, j *client.Job) error {
		_, batch := c.AddBatch(ctx, "steps", make([][]byte, 2), j.Step("pack"))
		_, single := c.Add(ctx, "steps", nil, j.Step("ship"))
		_, plain := c.Add(ctx, "plain", nil, client.FollowUp(), client.Retry(0), client.Async())
		return errors.Join(batch, single, plain, errors.New("again"))
	})
	next(t, jobs)
	next(t, jobs)
	require.Equal(t, ":3\r\n", d.Do("QLEN", "steps"))
	require.Equal(t, ":2\r\n", d.Do("QLEN", "plain"))
}

// Only a step keeps its key for long.
func TestKeysOfFollowUps(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	d := servertest.Dial(t, b.Addr)
	add(t, c, "q")
	next(t, ended(t, c, func(ctx context.Context, j *client.Job) error {
		_, plain := c.AddBatch(ctx, "next", make([][]byte, 100), client.FollowUp())
		_, step := c.Add(ctx, "next", nil, j.Step("ship"))
		return errors.Join(plain, step)
	}))
	jobs := servertest.Decode(t, d.Do("GETJOB", "COUNT", "200", "FROM", "next")).([]any)
	require.Len(t, jobs, 101)
	for _, j := range jobs {
		d.Do("ACKJOB", j.([]any)[1].(string))
	}
	b.Advance(time.Minute)
	servertest.Until(t, "one key is left", testTimeout, func() bool {
		bytes, err := strconv.Atoi(d.Info("memory", "used_memory_keys"))
		return err == nil && 0 < bytes && bytes < 500
	})
}

// A follow-up whose replies are lost is repeated until the worker stops, also after the end of the lease. It is added once.
func TestFollowUpIsRepeated(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	d := srv.Dial(t)
	c := connect(t, srv.Addr)
	sent := make(chan struct{}, 100)
	errs := make(chan error, 1)
	lossy := refusing(t, silentProxy(t, srv.Addr), func(request string) string {
		if strings.Contains(request, "ADDJOB") {
			sent <- struct{}{}
		}
		return ""
	})
	add(t, c, "q")
	stop := start(t, client.Worker{Client: c, Queues: []string{"q"}, StopTime: time.Millisecond, Handle: func(ctx context.Context, j *client.Job) error {
		if _, err := c.Do(ctx, "DELJOB", j.ID); err == nil {
			<-ctx.Done()
		}
		_, err := lossy.Add(ctx, "next", nil, client.FollowUp())
		errs <- err
		return err
	}})
	for range 3 {
		next(t, sent)
	}
	stop()
	require.ErrorIs(t, next(t, errs), client.ErrStopped)
	require.Equal(t, ":1\r\n", d.Do("QLEN", "next"))
}
