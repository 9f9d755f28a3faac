package jobtests

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
)

func TestAddEach(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	_, err := c.Do(t.Context(), "PAUSE", "paused", "in")
	require.NoError(t, err)
	ids, errs := c.AddEach(t.Context(), []client.NewJob{
		{Queue: "a", Body: []byte("1"), Options: []client.Option{client.Unique("k", 0)}},
		{Queue: "paused", Body: []byte("2")},
		{Queue: "a", Body: []byte("3"), Options: []client.Option{client.MaxDelay(time.Second)}},
		{Queue: "b", Body: []byte("4"), Options: []client.Option{client.Priority(7)}},
		{Queue: "a", Body: []byte("5"), Options: []client.Option{client.Unique("k", 0)}},
	})
	require.NoError(t, errs[0])
	require.ErrorIs(t, errs[1], client.ErrPaused)
	require.ErrorContains(t, errs[2], "MaxDelay needs Replace")
	require.Equal(t, []string{"", ""}, ids[1:3])
	require.Subset(t, show(t, c, ids[3]), map[string]any{"queue": "b", "body": "4", "priority": int64(7)})
	require.Equal(t, ids[0], ids[4])
}

func TestAddEachWithoutABroker(t *testing.T) {
	t.Parallel()
	unreachable := func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no network") }
	c := connectWith(t, redis.UniversalOptions{Dialer: unreachable})
	ids, errs := c.AddEach(t.Context(), make([]client.NewJob, 1500))
	require.Equal(t, make([]string, 1500), ids)
	for _, err := range errs {
		require.ErrorContains(t, err, "no network")
		require.NotErrorIs(t, err, client.ErrUnanswered)
	}
}

func TestNoRepeat(t *testing.T) {
	t.Parallel()
	var sent atomic.Int64
	c := refusing(t, disqotest.Start(t).Addr, func(request string) string {
		if !strings.Contains(request, "ADDJOB") {
			return ""
		}
		sent.Add(1)
		return "NOREPL too few copies"
	})
	_, err := c.Add(t.Context(), "q", nil, client.Unique("k", time.Minute), client.NoRepeat())
	require.ErrorIs(t, err, client.ErrUnanswered)
	require.EqualValues(t, 1, sent.Load())
}
