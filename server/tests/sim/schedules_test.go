package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// A purge can delete the job of a run before any message has named it.
func TestWaitingRunIsIdentified(t *testing.T) {
	t.Parallel()
	c := &newSim(Options{Seed: 1, Time: time.Millisecond}).clients
	waiting, unborn := &job{spec: &store.Spec{ID: jobid.ID{1}}}, &job{spec: &store.Spec{}}
	c.schedule.attempts = []*attempt{{j: waiting}, {j: unborn}}
	c.identifyRuns()
	require.Equal(t, jobid.ID{1}, waiting.id)
	require.Len(t, c.byID, 1)
}
