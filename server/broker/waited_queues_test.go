package broker

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
)

// Workers that start together all find that their queues do not exist yet.
func TestWaitedQueuesCountOnce(t *testing.T) {
	t.Parallel()
	names := func(prefix string) map[string]bool {
		missing := map[string]bool{}
		for i := range 1000 {
			missing[prefix+strconv.Itoa(i)] = true
		}
		return missing
	}
	var w waitedQueues
	cfg := &config.Config{MaxMemory: 8 * mb, MaxQueues: 1_000_000}
	require.Empty(t, w.add(names("a"), cfg))
	require.Empty(t, w.add(names("a"), cfg))
	require.Contains(t, w.add(names("b"), cfg), "maxmemory")
}
