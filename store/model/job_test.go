package model

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/unit"
)

func TestOnlyAQueuedJobHasRetryPeriods(t *testing.T) {
	t.Parallel()
	const due = 1_700_000_000_000
	for state, want := range map[State]unit.Millis{Queued: due + 300_000, Delayed: due, Active: due} {
		j := Job{State: state, NextQueue: due, Retry: 300}
		require.EqualValues(t, due, j.Requeue(due-1), state)
		require.Equal(t, want, j.Requeue(due), state)
		require.Equal(t, want, j.Requeue(due+5), state)
	}
}
