package jobtests

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Wait tells how a job ends at another node. The job may end before that node has heard that somebody waits, and be
// forgotten: then the next one shows it.
func TestWait(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3)
	c := connect(t, nodes[0].Addr)
	other := nodes[2].Dial(t)
	first := nodes[0].Dial(t)
	for command, want := range map[string]string{"ACKJOB": client.Done, "BURY": client.Dead} {
		servertest.Until(t, command+" is "+want, testTimeout, func() bool {
			id := other.Job("q", "b")
			ends := make(chan string)
			go func() {
				outcome, err := c.Wait(context.Background(), id)
				if err != nil {
					outcome = err.Error()
				}
				ends <- outcome
			}()
			servertest.Until(t, "it waits", servertest.Timeout, func() bool {
				return strings.Contains(first.Do("CLIENT", "LIST"), "cmd=waitjob")
			})
			require.Equal(t, ":1\r\n", other.Do(command, id))
			outcome := <-ends
			require.Contains(t, []string{want, client.Gone}, outcome)
			return outcome == want
		})
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := c.Wait(ctx, other.Job("q", "b"))
	require.ErrorIs(t, err, context.DeadlineExceeded)
	_, err = c.Wait(t.Context(), "x")
	require.ErrorContains(t, err, "BADID")
}

// A schedule adds its job each time until it is deleted.
func TestSchedule(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	require.NoError(t, c.Schedule(t.Context(), "nightly", "@every 1h", "reports", []byte("run"), client.Retry(time.Minute), client.CatchUp()))
	got := make(chan string, 2)
	start(t, client.Worker{
		Client: c, Queues: []string{"reports"},
		Handle: func(context.Context, *client.Job) error { return nil },
		Done:   func(j *client.Job, _ time.Duration, _ error) { got <- string(j.Body) },
	})
	for range 2 {
		b.Advance(time.Hour)
		require.Equal(t, "run", next(t, got))
	}
	require.NoError(t, c.Unschedule(t.Context(), "nightly"))
	list, err := c.Do(t.Context(), "SCHEDULES")
	require.NoError(t, err)
	require.Empty(t, list)
	require.ErrorContains(t, c.Schedule(t.Context(), "nightly", "daily", "reports", nil), "@every 90s")
}

// The later of the two options counts, and Add refuses both.
func TestNoCatchUp(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	require.NoError(t, c.Schedule(t.Context(), "nightly", "@daily", "q", nil, client.CatchUp(), client.NoCatchUp()))
	list, err := c.Do(t.Context(), "SCHEDULES")
	require.NoError(t, err)
	require.Contains(t, list.([]any)[0], "no-catch-up")
	for _, option := range []client.Option{client.CatchUp(), client.NoCatchUp()} {
		_, err := c.Add(t.Context(), "q", nil, option)
		require.ErrorContains(t, err, "CATCHUP")
	}
}

// When its connection ends, a held job goes to another consumer at once, and its handler hears of that.
func TestHeld(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := connect(t, srv.Addr)
	d := srv.Dial(t)
	id := d.Job("q", "b", "RETRY", "600", "MAXTRIES", "1")
	began := make(chan string)
	lost := make(chan error)
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Held: true, Handle: func(ctx context.Context, j *client.Job) error {
		began <- j.ID
		<-ctx.Done()
		lost <- context.Cause(ctx)
		return nil
	}})
	require.Equal(t, id, <-began)
	d.Send("CLIENT KILL SKIPME yes TYPE normal\r\nGETJOB TIMEOUT 20000 FROM q\r\n")
	require.NotEqual(t, ":0\r\n", d.Raw())
	require.Contains(t, d.Raw(), id)
	require.ErrorIs(t, <-lost, client.ErrLeaseLost)
}
