//go:build integration

package clustered

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A node is killed, and no other one can take its copies. INFO says how many jobs have too few. A new node comes at the
// same address, with another id. It is linked without CLUSTER FORGET, and gets the copies.
func TestNewNodeReplacesALostOne(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		const n = 50
		directives := []string{"--replace-lost-after", "1", "--cluster-node-timeout", "1000"}
		s := cluster(t, 3, directives...)
		var ids []string
		s.c[0].Send(servertest.AddJobs(n, "q", "REPLICATE", "3", "RETRY", "300"))
		for range n {
			ids = append(ids, servertest.JobID(t, s.c[0].Raw()))
		}
		require.Zero(t, tooFewCopies(t, s.c...))
		s.nodes[2].Kill(t)
		s.eventually("the jobs have too few copies", func() bool { return tooFewCopies(t, s.c[:2]...) == n })

		for _, c := range s.c[:2] {
			s.eventually("the node has failed", func() bool { return slices.ContainsFunc(c.Rows(), func(r servertest.Row) bool { return r.Is("fail") }) })
		}
		s.nodes[2].Dir = t.TempDir()
		s.restart(2)
		s.c[2].Meet(s.c[0])
		for _, c := range s.c {
			s.eventually("the new node is linked", func() bool { return c.InfoNumber("cluster_linked_nodes") == 2 })
		}
		s.eventually("all jobs have their copies", func() bool { return tooFewCopies(t, s.c...) == 0 && s.c[2].InfoNumber("registered_jobs") == n })
		for _, id := range ids {
			require.Equal(t, 3, s.copies(id))
		}
		// The others still look for the lost node at this address. That does not end the links of the new one.
		for end := time.Now().Add(2 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
			for _, c := range s.c {
				require.Equal(t, 2, c.InfoNumber("cluster_linked_nodes"))
			}
		}
	})
}
