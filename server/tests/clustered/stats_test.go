package clustered

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Every node knows how many jobs and consumers a queue has in the cluster, also over HTTP.
func TestStatsOfCluster(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--http-port", "any")
		for range 5 {
			s.c[0].Job("q", "x")
			s.c[1].Job("q", "x")
		}
		require.Equal(t, ":1\r\n", s.c[1].Do("BURY", s.c[1].Job("q", "x")))
		servertest.Decode(t, s.c[0].Do("GETJOB", "COUNT", "2", "FROM", "q"))
		consumer := s.nodes[2].Dial(t)
		consumer.Send(string(servertest.Command("GETJOB", "FROM", "other")))
		for i, c := range s.c {
			s.eventually("the node knows the totals", func() bool {
				return strings.Contains(c.Do("QSTAT", "q", "CLUSTER"), "nodes\r\n:3\r\n") && c.Do("QLEN", "q", "CLUSTER") == ":8\r\n"
			})
			s.eventually("the node knows the consumer", func() bool { return httpQueue(t, c, "other")["blocked"] == 1.0 })
			q := httpQueue(t, c, "q")
			for name, want := range map[string]float64{"len": 8, "active": 2, "dead": 1, "delayed": 0, "blocked": 0, "jobsIn": 11, "jobsOut": 3, "nodes": 3} {
				require.Equal(t, want, q[name], "node %d, %s", i, name)
			}
		}
	})
}

// httpQueue returns the totals of a queue, as the node says over HTTP.
func httpQueue(t *testing.T, c *servertest.Client, queue string) map[string]any {
	t.Helper()
	_, text, _ := strings.Cut(c.Web("GET", "/v1/queues/"+queue), " ")
	var q struct{ Cluster map[string]any }
	require.NoError(t, json.Unmarshal([]byte(text), &q), text)
	return q.Cluster
}
