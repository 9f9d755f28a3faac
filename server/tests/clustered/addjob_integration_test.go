//go:build integration

package clustered

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// If a node does not confirm its copy within 50 ms, another node gets one.
func TestOneNodeMore(t *testing.T) {
	t.Parallel()
	s, proxies := proxiedCluster(t, 5)
	for _, c := range s.c {
		configSet(t, c, "cluster-node-timeout", "600000") // the replies must come although no node has failed
	}
	isolate(proxies, 1, true)
	isolate(proxies, 2, true)
	for range 10 {
		id := s.c[0].Job("q", "b", "REPLICATE", "3")
		require.GreaterOrEqual(t, s.copies(id), 3)
		require.Empty(t, s.state(1, id)+s.state(2, id))
	}
}
