package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Steps are added once, however often their handler runs. Plain follow-ups are added each time.
func TestStep(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c, d := connect(t, srv.Addr), srv.Dial(t)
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

// A follow-up whose replies are lost is repeated until the worker stops, also after the end of the lease. It is added once.
func TestFollowUpIsRepeated(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	d, c := srv.Dial(t), connect(t, srv.Addr)
	sent, errs := make(chan struct{}, 100), make(chan error, 1)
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
