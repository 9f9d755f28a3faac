package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/internal/table"
)

func TestRestartTellsLeasesFromBackOffs(t *testing.T) {
	t.Parallel()
	for _, copies := range []uint16{1, 3} {
		l := storetest.NewLoggedShard(t, 1)
		spec := l.Spec("q", "b")
		spec.TTL, spec.Retry, spec.Delay, spec.Repl, spec.Sync = 3600, 60, 0, copies, 1
		id := l.Add(spec)
		requireLoaded := func(want table.JobState) {
			l.SaveRecords()
			fresh, _ := l.Restart(protocol.Trust{Complete: true})
			require.Equal(t, want, fresh.S.Slot(fresh.S.Handle(&id)).State(), "%d copies", copies)
		}
		for range 2 {
			require.Len(t, l.Fetch("q", 1), 1)
			requireLoaded(table.StateLeased)
			require.True(t, l.Nack(id, &protocol.Refusal{Delay: 5}))
			requireLoaded(table.StateBackingOff)
			for range 20 {
				l.Pass(1)
			}
		}
	}
}
