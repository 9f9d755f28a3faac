package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// A reply that arrives late does not say where its job is now.
func TestDeliveryFromBeforeAMove(t *testing.T) {
	t.Parallel()
	j := &job{id: jobid.ID{2}, queue: "new", movedAt: 20}
	j.noteReceived(&delivery{id: jobid.ID{1}, queue: "old", sentAt: 10})
	require.Equal(t, "new", j.queue)
	j.noteReceived(&delivery{id: jobid.ID{1}, queue: "old", sentAt: 30})
	require.Equal(t, "old", j.queue)
}
