package tombstone

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

func numberedStone(n int, why Cause) Stone {
	var id jobid.ID
	binary.LittleEndian.PutUint64(id[8:], uint64(n))
	return Of(&id, why, 0)
}

func TestTombstonesEvictOnlyTheirOwnCause(t *testing.T) {
	t.Parallel()
	var all Set
	all.Add(numberedStone(0, TakenOver))
	for n := range 3 * perCause {
		all.Add(numberedStone(n, AckedEarly))
	}
	require.True(t, all.Has(numberedStone(0, TakenOver)))
	require.False(t, all.Has(numberedStone(2*perCause-1, AckedEarly)))
	require.True(t, all.Has(numberedStone(2*perCause, AckedEarly)))
	require.Len(t, all.count, perCause+1)
}

func TestTombstoneLastsFromItsLatestAddition(t *testing.T) {
	t.Parallel()
	var all Set
	repeated := numberedStone(-1, AckedEarly)
	all.Add(repeated)
	all.Add(repeated)
	for n := range perCause - 1 {
		all.Add(numberedStone(n, AckedEarly))
	}
	require.True(t, all.Has(repeated))

	all.Add(repeated)
	all.Remove(repeated)
	require.False(t, all.Has(repeated))
	require.NotContains(t, all.byAge[AckedEarly], repeated)
}
