//go:build integration

package clustered

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// If a node does not confirm its copy within 50 ms, another node gets one.
func TestOneNodeMore(t *testing.T) {
	t.Parallel()
	s, proxies := proxiedCluster(t, 5)
	isolate(proxies, 1, true)
	isolate(proxies, 2, true)
	for range 10 {
		start := time.Now()
		id := s.c[0].Job("q", "b", "REPLICATE", "3")
		require.Less(t, time.Since(start), promptly)
		require.GreaterOrEqual(t, s.copies(id), 3)
		require.Empty(t, s.state(1, id)+s.state(2, id))
	}
}
