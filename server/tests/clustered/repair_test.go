//go:build integration

package clustered

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// tooFewCopies returns how many jobs have too few copies, as these nodes say.
func tooFewCopies(t *testing.T, nodes ...*servertest.Client) (sum int) {
	t.Helper()
	for _, c := range nodes {
		sum += infoNumber(t, c, "jobs_with_too_few_copies")
	}
	return sum
}

// A node is killed, and no other one can take its copies. INFO says how many jobs have too few. A new node comes at the
// same address, with another id. It is linked without CLUSTER FORGET, and gets the copies.
func TestNewNodeReplacesALostOne(t *testing.T) {
	t.Parallel()
	const n = 50
	directives := []string{"--replace-lost-after", "1", "--cluster-node-timeout", "1000"}
	list := startProcesses(t, 3, directives...)
	s := dialAll(t, list)
	var ids []string
	s.c[0].Send(addjobs(n, "q", "REPLICATE", "3", "RETRY", "300"))
	for range n {
		ids = append(ids, jobID(t, s.c[0].Raw()))
	}
	require.Zero(t, tooFewCopies(t, s.c...))
	list[2].Kill(t)
	s.eventually("the jobs have too few copies", func() bool { return tooFewCopies(t, s.c[:2]...) == n })

	for _, c := range s.c[:2] {
		s.eventually("the node has failed", func() bool { return slices.ContainsFunc(c.Rows(), func(r servertest.Row) bool { return r.Is("fail") }) })
	}
	for _, c := range s.c[:2] {
		configSet(t, c, "cluster-node-timeout", "15000") // from here on, no link may end because the machine is slow
	}
	list[2].Dir = t.TempDir()
	list[2] = restartProcess(t, list[2])
	s = dialAll(t, list)
	s.c[2].Meet(s.c[0])
	for _, c := range s.c {
		s.eventually("the new node is linked", func() bool { return infoNumber(t, c, "cluster_linked_nodes") == 2 })
	}
	s.eventually("all jobs have their copies", func() bool { return tooFewCopies(t, s.c...) == 0 && infoNumber(t, s.c[2], "registered_jobs") == n })
	for _, id := range ids {
		require.Equal(t, 3, s.copies(id))
	}
	// The others still look for the lost node at this address. That does not end the links of the new one.
	for end := time.Now().Add(2 * time.Second); time.Now().Before(end); {
		for _, c := range s.c {
			require.Equal(t, 2, infoNumber(t, c, "cluster_linked_nodes"))
		}
	}
}
