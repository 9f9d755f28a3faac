package jobtests

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
)

func qset(t *testing.T, c *client.Client, words ...any) {
	t.Helper()
	_, err := c.Do(t.Context(), append([]any{"QSET", "q"}, words...)...)
	require.NoError(t, err)
}

func TestGroupOfBatchesAndSchedules(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	_, err := c.AddBatch(t.Context(), "q", make([][]byte, 2), client.Group("ann"))
	require.NoError(t, err)
	add(t, c, "q")
	require.NoError(t, c.Schedule(t.Context(), "s", "@every 1s", "q", nil, client.Group("bob")))
	_, err = c.Add(t.Context(), "q", nil, client.Group(""))
	require.ErrorContains(t, err, "1 to 512 bytes")
	groups := make(chan string, 100)
	ended(t, c, func(ctx context.Context, j *client.Job) error {
		group, err := j.Group(ctx)
		groups <- group
		return err
	})
	for _, want := range []string{"ann", "ann", "", "bob"} {
		require.Equal(t, want, next(t, groups))
	}
}

func TestQuotaIsErrMaxLen(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	qset(t, c, "MAXJOBS", 1)
	add(t, c, "q")
	_, err := c.Add(t.Context(), "q", nil)
	require.ErrorIs(t, err, client.ErrMaxLen)
	_, err = c.Add(t.Context(), "q", nil, client.FollowUp())
	require.NoError(t, err)
}

func TestPostponeGroup(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	qset(t, c, "FAIR")
	first := add(t, c, "q", client.Group("ann"))
	add(t, c, "q", client.Group("ann"))
	rests := true
	jobs := ended(t, c, func(context.Context, *client.Job) error {
		if rests {
			rests = false
			return client.PostponeGroup(time.Minute)
		}
		return nil
	})
	require.Equal(t, first, next(t, jobs).ID)
	other := add(t, c, "q", client.Group("bob"))
	require.Equal(t, other, next(t, jobs).ID)
	b.Advance(time.Minute)
	require.Zero(t, next(t, jobs).Tries+next(t, jobs).Tries)
}

func TestYield(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	qset(t, c, "ORDERED")
	first := add(t, c, "q")
	second := add(t, c, "q")
	for _, command := range []string{"BURY", "KICKJOB"} {
		_, err := c.Do(t.Context(), command, first)
		require.NoError(t, err)
	}
	jobs := ended(t, c, returning(client.Yield(time.Hour)))
	require.Equal(t, 1, next(t, jobs).Kicks)
	require.Equal(t, second, next(t, jobs).ID)
}

// On a queue that does not tell its groups apart, the job still waits.
func TestPostponeGroupWithoutGroups(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	var log strings.Builder
	c.Log = slog.New(slog.NewTextHandler(&log, nil))
	id := add(t, c, "q", client.Group("ann"))
	next(t, ended(t, c, returning(client.PostponeGroup(time.Minute))))
	require.EqualValues(t, 1, show(t, c, id)["backing-off"])
	require.Contains(t, log.String(), "FAIR")
}

func TestSuccessorKeepsGroup(t *testing.T) {
	t.Parallel()
	c := withoutRevisions(t)
	c.Log = slog.New(slog.DiscardHandler)
	id := add(t, c, "q", client.Group("ann"))
	next(t, ended(t, c, returning(client.Postpone(2*day))))
	reply, err := c.Do(t.Context(), "JSCAN", "BUSYLOOP", "STATE", "active")
	require.NoError(t, err)
	successor := reply.([]any)[1].([]any)[0].(string)
	require.NotEqual(t, id, successor)
	require.Equal(t, "ann", show(t, c, successor)["group"])
}

// The TTL of the queue takes the place of the day, unless the broker refuses QGET.
func TestTTLOfQueue(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	qset(t, c, "TTL", 600)
	require.InDelta(t, 600, show(t, c, add(t, c, "q"))["ttl"], 60)
	require.InDelta(t, 4200, show(t, c, add(t, c, "q", client.Delay(time.Hour)))["ttl"], 60)
	refused := refusing(t, b.Addr, func(request string) string {
		if strings.Contains(request, "QGET") {
			return "ERR unknown command 'QGET'"
		}
		return ""
	})
	require.InDelta(t, 90_000, show(t, c, add(t, refused, "q", client.Delay(time.Hour)))["ttl"], 60)
}
