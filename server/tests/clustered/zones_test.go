package clustered

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Three nodes of one zone have jobs. A node of another zone joins: it gets a copy of each, and the others drop one. New jobs
// are there when ADDJOB is answered.
func TestJobsSpreadToAnotherZone(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		const n = 30
		nodes := servertest.Cluster(t, 3, "--zone", "a")
		first := nodes[0].Dial(t)
		var ids []string
		first.Send(servertest.AddJobs(n, "q", "REPLICATE", "2", "RETRY", "300"))
		for range n {
			ids = append(ids, servertest.JobID(t, first.Raw()))
		}
		nodes = append(nodes, servertest.Start(t, "--zone", "b"))
		servertest.Join(t, nodes...)
		s := connect(t, nodes)
		for _, id := range ids {
			s.eventually("the job is in both zones", func() bool { return s.state(3, id) == "active" && s.copies(id) == 2 })
		}
		for range n {
			require.Equal(t, "active", s.state(3, servertest.JobID(t, first.Do("ADDJOB", "q", "x", "0"))))
		}

		require.Equal(t, "b", s.c[3].Info("cluster", "zone"))
		require.Regexp(t, `,zone=a$`, s.c[3].Info("cluster", "peer0"))
		require.Equal(t, 2, first.InfoNumber("cluster_zones"))
		require.Zero(t, first.InfoNumber("cluster_nodes_without_zone"))
		require.Contains(t, first.Do("CONFIG", "SET", "zone", "b"), "-ERR")
	})
}
