package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
)

func TestRestartTellsLeasesFromBackOffs(t *testing.T) {
	t.Parallel()
	for _, copies := range []uint16{1, 3} {
		l := storetest.NewLoggedShard(t, 1)
		spec := l.Spec("q", "b")
		spec.TTL = 3600
		spec.Retry = 60
		spec.Delay = 0
		spec.Repl = copies
		spec.Sync = 1
		id := l.Add(spec)
		requireLoaded := func(want jobstate.State) {
			l.SaveRecords()
			fresh, _ := l.Restart(model.Trust{Complete: true})
			require.Equal(t, want, fresh.S.Table.Slot(fresh.S.Table.Handle(&id)).State(), "%d copies", copies)
		}
		for range 2 {
			require.Len(t, l.Fetch("q", 1), 1)
			requireLoaded(jobstate.Leased)
			require.True(t, l.Nack(id, &protocol.Refusal{Delay: 5}))
			requireLoaded(jobstate.BackingOff)
			for range 20 {
				l.Pass(1)
			}
		}
	}
}
