//go:build integration

package released

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A node of 0.5 refuses the options that it does not know, so no search omits its jobs silently. KICK needs only the
// client's node.
func TestMixedClusterSearches(t *testing.T) {
	t.Parallel()
	inBothDirections(t, oldestPeer, func(t *testing.T, origin, other string) {
		nodes := startCluster(t, withLog, origin, other).dial(t)
		for _, reason := range []string{"HTTP 410", "HTTP 503"} {
			require.Equal(t, ":1\r\n", nodes[0].Do("BURY", nodes[0].Job("q", "body", "REPLICATE", "1"), "REASON", reason))
		}
		var kicked []string
		for _, c := range nodes {
			require.Regexp(t, "^-ERR ", c.Do("JSCAN", "0", "SOONEST", "CLUSTER"))
			require.Regexp(t, "^-ERR ", c.Do("JSCAN", "0", "SAMECAUSE", "HTTP 410", "CLUSTER"))
			kicked = append(kicked, c.Do("KICK", "q", "SAMECAUSE", "HTTP 410", "CLUSTER")[:2])
		}
		require.ElementsMatch(t, []string{":1", "-E"}, kicked)
	})
}
