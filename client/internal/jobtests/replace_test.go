package jobtests

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
)

func TestReplaceConflicts(t *testing.T) {
	t.Parallel()
	c := disqotest.Start(t).Client(t)
	replace := client.Replace("k")
	for advice, options := range map[string][]client.Option{
		"only one of them": {replace, client.Unique("k", time.Hour)},
		"use FollowUp":     {replace, new(client.Job).Step("next")},
		"needs Replace":    {client.MaxDelay(time.Minute)},
		"ASYNC":            {replace, client.Async()},
		"RETRY 0":          {replace, client.Retry(0)},
	} {
		_, err := c.Add(t.Context(), "q", nil, options...)
		require.ErrorContains(t, err, advice)
	}
	_, err := c.AddBatch(t.Context(), "q", [][]byte{nil, nil}, replace)
	require.ErrorContains(t, err, "use Add for each")
	require.ErrorContains(t, c.Schedule(t.Context(), "s", "@daily", "q", nil, replace), "REPLACE")
}

// The job outlives a delay that exceeds the default TTL.
func TestReplaceWithLongDelay(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	add(t, c, "q", client.Replace("k"), client.Delay(2*day))
	b.Advance(day)
	id := add(t, c, "q", client.Replace("k"), client.Delay(3*day))
	b.Advance(3*day + time.Hour)
	require.Equal(t, id, next(t, ended(t, c, returning(nil))).ID)
}

// Even a follow-up, which gets no key of its own here, is repeated only with Repeat.
func TestReplaceWithLostReply(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		options []client.Option
		want    error
	}{
		"plain":              {nil, client.ErrUnanswered},
		"follow-up":          {[]client.Option{client.FollowUp()}, client.ErrUnanswered},
		"repeated":           {[]client.Option{client.Repeat()}, nil},
		"repeated follow-up": {[]client.Option{client.FollowUp(), client.Repeat()}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := losingReply(t, disqotest.Start(t).Addr, "REPLACE")
			add(t, c, "q")
			var err error
			next(t, ended(t, c, func(ctx context.Context, _ *client.Job) error {
				_, err = c.Add(ctx, "index", nil, append(test.options, client.Replace("k"))...)
				return nil
			}))
			require.ErrorIs(t, err, test.want)
			jobs, err := c.Do(t.Context(), "QLEN", "index")
			require.NoError(t, err)
			require.EqualValues(t, 1, jobs)
		})
	}
}
