package jobtests

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Without a TTL, a job lives a day longer than it has to wait.
func TestDefaultTTL(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	for want, options := range map[time.Duration][]client.Option{
		day:                {client.Delay(-time.Hour)},
		day + 23*time.Hour: {client.Delay(23 * time.Hour)},
		366 * day:          {client.Delay(365 * day)},
		2 * time.Hour:      {client.TTL(2 * time.Hour), client.Delay(time.Hour)},
		12 * day:           {client.Backoff(2*day, 4*day), client.MaxTries(4)},
		23 * day:           {client.Backoff(time.Second, 20*day)},
	} {
		require.InDelta(t, want.Seconds(), show(t, c, add(t, c, "q", options...))["ttl"], 60)
	}
	require.NoError(t, c.Schedule(t.Context(), "late", "@daily", "q", nil, client.Delay(2*day)))
}

// The ids of a batch say which jobs were added, over several round trips.
func TestBatchPartlyRefused(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	ids, err := c.AddBatch(t.Context(), "q", make([][]byte, 2500), client.MaxLen(1500))
	require.ErrorIs(t, err, client.ErrMaxLen)
	require.NotErrorIs(t, err, client.ErrUnanswered)
	require.Equal(t, 1500, slices.Index(ids, ""))
	require.Equal(t, make([]string, 1000), ids[1500:])
}

func TestFullNode(t *testing.T) {
	t.Parallel()
	c := connect(t, servertest.Start(t, "--maxmemory", "8mb").Addr)
	_, err := c.AddBatch(t.Context(), "q", slices.Repeat([][]byte{make([]byte, 10_000)}, 1000))
	require.ErrorIs(t, err, client.ErrMemory)
}

// The error says that a job may exist, even if the node that was tried last could not be reached at all.
func TestLostReplyThenNoNode(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	_, err := connect(t, silentProxy(t, b.Addr), t.TempDir()+"/none.sock").Add(t.Context(), "q", nil, client.Repeat())
	require.ErrorIs(t, err, client.ErrUnanswered)
}
