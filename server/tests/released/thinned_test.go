//go:build integration

package released

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The release opens a log whose segments behind a backlog were thinned, after a kill.
func TestReleaseOpensThinnedLog(t *testing.T) {
	t.Parallel()
	const backlog, segment = 500, 1 << 20
	n := startNode(t, servertest.Binary(t), []string{"--appendonly", "yes", "--aof-segment-size", "1mb", "--auto-aof-rewrite-min-size", "0"})
	c := n.dial(t)
	body := strings.Repeat("x", 8<<10)
	var waiting []string
	for range backlog {
		waiting = append(waiting, c.Job("backlog", body))
	}
	servertest.Until(t, "three segments are thinned", upgradeWithin, func() bool {
		for range 20 {
			require.Equal(t, ":1\r\n", c.Do("ACKJOB", c.Job("q", body)))
		}
		if len(waiting) > backlog/2 {
			require.Equal(t, ":1\r\n", c.Do("ACKJOB", waiting[len(waiting)-1]))
			waiting = waiting[:len(waiting)-1]
		}
		files, err := filepath.Glob(filepath.Join(n.dir, "appendonlydir", "*.aof"))
		require.NoError(t, err)
		return len(slices.DeleteFunc(files, func(path string) bool {
			info, err := os.Stat(path)
			return err != nil || info.Size() > segment/4
		})) >= 3
	})
	n.Kill()
	n.start(t, releasedBinary(t))
	c = n.dial(t)
	require.ElementsMatch(t, waiting, scan(t, c, "backlog"))
	require.Empty(t, scan(t, c, "q"))
}
