package broker

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCollectorLimit(t *testing.T) {
	t.Parallel()
	require.EqualValues(t, math.MaxInt64, collectorLimit(0, 5, 0, 0))
	require.EqualValues(t, math.MaxInt64, collectorLimit(math.MaxInt64, 5, 0, 0))
	require.EqualValues(t, 1250+collectorExtra, collectorLimit(1000, 5, 0, 0))
	require.EqualValues(t, 1250+collectorExtra, collectorLimit(1, 1000, 0, 0), "never below the used memory")
	require.EqualValues(t, 1257+collectorExtra, collectorLimit(1000, 5, 7, 0), "a higher maxmemory-clients")
	require.EqualValues(t, 175<<20, collectorLimit(100<<20, 0, 0, 200<<20), "a container")
	require.EqualValues(t, 175<<20, collectorLimit(0, 0, 0, 200<<20), "a container without maxmemory")
}
