//go:build integration

package clustered

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// All nodes are stopped or killed at the same time, and started again. Consumers get the jobs at once, not after RETRY,
// and each job once.
func TestAllRestart(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"stopped", "killed"} {
		servertest.RunVirtual(t, how, func(t *testing.T) {
			const n = 100
			directives := []string{"--appendonly", "yes", "--appendfsync", "always", "--aof-segment-size", "1mb"}
			s := cluster(t, 3, directives...)
			s.c[0].Send(servertest.AddJobs(n, "q", "REPLICATE", "3", "RETRY", "300"))
			for range n {
				servertest.JobID(t, s.c[0].Raw())
			}
			for _, c := range s.c {
				require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "SAVECONFIG"))
			}
			for _, p := range s.nodes {
				if how == "killed" {
					p.Kill(t)
				} else {
					p.Broker.Shutdown()
				}
			}
			for i, p := range s.nodes {
				p.Stop(t)
				s.restart(i)
			}
			start := time.Now()
			seen := map[string]bool{}
			for at := 0; len(seen) < n; at++ {
				j := s.c[at%3].GetOne("q")
				if at == 0 {
					require.Less(t, time.Since(start), 5*time.Second)
				}
				require.False(t, seen[j.ID], "twice")
				seen[j.ID] = true
				require.Equal(t, ":1\r\n", s.c[at%3].Do("ACKJOB", j.ID))
			}
			s.waitEmpty()
		})
	}
}
