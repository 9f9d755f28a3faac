//go:build integration

package compare

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Waits, and the errors and failovers that they cause, are a matter of speed, so they are not checked.
func TestEventsRun(t *testing.T) {
	t.Parallel()
	r, err := Events(t.Context(), EventOptions{Server: servertest.Binary(t), Dir: t.TempDir(), Only: "all", Backlogs: []int{50}, Sample: 10 * time.Millisecond})
	require.NoError(t, err)
	require.Len(t, r, len(events))
	for _, e := range r {
		require.Equal(t, e.WantedCount, e.Count, e.Name)
		require.Equal(t, e.WantedCount < e.Backlog, e.Own.Rounds > 0, e.Name)
		require.Positive(t, min(e.Queue.Rounds, e.List.Rounds), e.Name)
		require.Equal(t, e.Name == "queue: AOF rewrite", e.RateShare > 0, e.Name)
	}
}
