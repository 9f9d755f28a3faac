//go:build integration

package clustered

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Each node in turn is killed as soon as the check allows it, and returns without its data.
func TestAllNodesAreReplacedInTurn(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		nodes    int
		newID    bool
		majority string
	}{
		"same ID":    {3, false, "no"},
		"majority":   {3, true, "yes"},
		"five nodes": {5, true, "no"},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			const backlog, kept = 1000, 30
			s := cluster(t, tc.nodes, "--cluster-require-majority", tc.majority)
			c := s.c[0]
			awaitCanStop(t, c)
			var ids, finished []string
			c.Send(servertest.AddJobs(backlog, "q", "REPLICATE", "3"))
			for range backlog {
				ids = append(ids, servertest.JobID(t, c.Raw()))
			}
			for i := range kept {
				finished = append(finished, c.Job("kept", "x", "KEEP", "600", "UNIQUE", fmt.Sprint(i), "FOR", "600"))
				require.Equal(t, ":1\r\n", c.Do("ACKJOB", finished[i], "RESULT", "the result"))
			}
			dead := c.Job("buried", "x")
			ids = append(ids, dead)
			require.Equal(t, ":1\r\n", c.Do("BURY", dead))
			require.Equal(t, "+OK\r\n", c.Do("SCHEDULE", "report", "@yearly", "reports", "x", "0"))
			require.Equal(t, "+all\r\n", c.Do("PAUSE", "q", "all", "bcast"))
			awaitCanStop(t, c)

			for i := range s.nodes {
				next := (i + 1) % len(s.nodes)
				s.nodes[i].Kill(t)
				require.Contains(t, s.c[next].Do("CLUSTER", "CANSTOP"), "-NOTSAFE node "+s.ids[i])
				others := slices.Delete(slices.Clone(s.c), i, i+1)
				missing := lackingCopies(ids, others)
				s.eventually("each missing copy counts once", func() bool { return tooFewCopies(t, others...) == missing })
				if tc.newID {
					s.nodes[i].Dir = t.TempDir()
				}
				s.restart(i, "--join", s.nodes[0].Addr) // the first one names only itself
				awaitCanStop(t, s.c[i])
				require.Zero(t, lackingCopies(ids, s.c))
			}

			c = s.c[0]
			for i, id := range finished {
				require.Contains(t, c.Do("SHOW", id, "FULL", "CLUSTER"), "the result")
				require.Contains(t, c.Do("ADDJOB", "kept", "x", "0", "UNIQUE", fmt.Sprint(i)), id)
			}
			require.Contains(t, c.Do("SHOW", dead, "CLUSTER"), "\r\ndead\r\n")
			require.Contains(t, c.Do("SCHEDULES"), "report")
		})
	}
}
