//go:build integration

package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The first node holds none of the jobs.
func TestClusterOverHTTP(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, "--http-port", "0")
	s, c := &site{t: t, c: nodes[0].Dial(t)}, nodes[1].Dial(t)
	add := func(body string, options ...string) string {
		return c.Job("q", body, append(options, "REPLICATE", "1")...)
	}
	active, queued, delayed, dead := add("active"), add("queued"), add("delayed", "DELAY", "1000"), []string{add("dead"), add("dead"), add("dead")}
	c.Do("CLIENT", "SETNAME", "w")
	require.Contains(t, c.Do("GETJOB", "FROM", "q"), active)
	c.Do("BURY", dead[0], dead[1], "REASON", "one")
	c.Do("BURY", dead[2], "REASON", "\xff")

	require.Empty(t, s.list("/v1/jobs?", "jobs"))
	require.Len(t, s.list("/v1/jobs?cluster=true&count=2", "jobs"), 6)
	require.Equal(t, []any{"q"}, column(s.list("/v1/queues?cluster=true", "queues"), "name"))
	require.Equal(t, []any{queued}, column(field(s.must(200, "GET", "/v1/queues/q/jobs:peek?cluster=true", ""), "jobs"), "id"))
	job := s.must(200, "GET", "/v1/jobs/"+active+"?cluster=true", "")
	require.Equal(t, []any{c.Self().ID, "w"}, []any{field(job, "node"), field(field(job, "worker"), "name")})
	require.Equal(t, []any{field(job, "worker")}, column(s.list("/v1/queues/q/jobs?cluster=true&state=active", "jobs"), "worker"))
	require.Equal(t, []any{map[string]any{"reason": "one", "count": 2.0}, map[string]any{"reason": `"\xff"`, "reasonKey": "%FF", "count": 1.0}},
		s.list("/v1/queues/q/reasons?cluster=true", "reasons"))
	s.events().waitForQueue(func(q map[string]any) bool { return field(q["cluster"], "dead") == 3.0 })

	require.Equal(t, map[string]any{"changed": 1.0}, s.must(200, "POST", "/v1/queues/q:kick?bcast=true&reason=%FF", ""))
	require.Equal(t, map[string]any{"count": 1.0}, s.postJSON(200, "/v1/jobs:kick", map[string]any{"ids": []string{dead[0], queued}}))
	require.Equal(t, map[string]any{"count": 1.0}, s.postJSON(200, "/v1/jobs:run", map[string]any{"ids": []string{delayed, active}}))
	require.Equal(t, map[string]any{"changed": 1.0}, s.must(200, "POST", "/v1/jobs/"+queued+":promote?cluster=true&priority=1", ""))
	require.Equal(t, map[string]any{"changed": 0.0}, s.must(200, "POST", "/v1/jobs/"+queued+":kick?cluster=true", ""))
	require.Equal(t, map[string]any{"count": 1.0}, s.postJSON(200, "/v1/jobs:delete", map[string]any{"ids": []string{queued}}))
	s.must(404, "POST", "/v1/jobs/"+queued+":bury?cluster=true", "")

	silent := []any{nodes[2].Dial(t).Self().ID}
	nodes[2].Stop(t)
	for _, path := range []string{"/v1/jobs", "/v1/queues", "/v1/workers", "/v1/queues/q/reasons", "/v1/queues/q/jobs:peek"} {
		require.Equal(t, silent, field(s.must(200, "GET", path+"?cluster=true", ""), "incomplete"), path)
	}
	require.Equal(t, silent, field(s.must(http.StatusServiceUnavailable, "GET", "/v1/jobs/"+queued+"?cluster=true", ""), "incomplete"))
	require.Equal(t, map[string]any{"changed": 1.0, "incomplete": silent}, s.must(200, "POST", "/v1/queues/q:kick?cluster=true", ""))
	require.Equal(t, map[string]any{"count": 1.0, "incomplete": silent}, s.postJSON(200, "/v1/jobs:delete", map[string]any{"ids": []string{active, queued}}))
}

// follower returns a node of a new cluster that is not its leader.
func follower(t *testing.T) *site {
	t.Helper()
	nodes := servertest.Cluster(t, 2, "--http-port", "0")
	a, b := nodes[0].Dial(t), nodes[1].Dial(t)
	servertest.Until(t, "both know the leader", patience, func() bool {
		leader := a.ClusterInfo("cluster_leader")
		return len(leader) == len(a.Self().ID) && leader == b.ClusterInfo("cluster_leader")
	})
	if a.ClusterInfo("cluster_leader") == a.Self().ID {
		a = b
	}
	return &site{t: t, c: a}
}

func TestGroupsAndQuotasAtAFollower(t *testing.T) {
	t.Parallel()
	testGroupsAndQuotas(t, follower(t))
}
