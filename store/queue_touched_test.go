package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatsAreReadOnlyAfterChanges(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Rate: Rate{1, 3600}})
	round := func() []QueueStat {
		r.s.BeginStats()
		return r.s.ReadStats(r.now, nil, 10)
	}
	changed := func() QueueStat {
		t.Helper()
		list := round()
		require.Len(t, list, 1)
		require.Equal(t, list, round(), "once more, for the rates")
		require.Empty(t, round())
		return list[0]
	}
	id := r.addTo("ann", "a")
	r.addTo("ann", "b")
	require.Equal(t, 2, changed().Len)
	require.Len(t, r.takeAll(), 1)
	require.Equal(t, 1, changed().Leased)
	r.s.Ack(r.now, &id, &r.fx)
	require.Equal(t, ByRate, changed().Obstacle)
	r.pass(3601)
	require.Equal(t, ByRate, changed().Obstacle, "it stays for a moment")
	r.pass(obstacleLasts / 1000)
	require.Equal(t, NoObstacle, changed().Obstacle)
	r.s.Flush(r.now, 0, 0xffff, &r.fx)
	require.Equal(t, []QueueStat{{Name: "q"}}, round())
	require.Empty(t, round())
}
