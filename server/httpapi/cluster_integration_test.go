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
	nodes := servertest.Cluster(t, 3, "--http-port", "any")
	s := &site{t: t, c: nodes[0].Dial(t)}
	c := nodes[1].Dial(t)
	add := func(body string, options ...string) string {
		return c.Job("q", body, append(options, "REPLICATE", "1")...)
	}
	active := add("active")
	queued := add("queued")
	delayed := add("delayed", "DELAY", "1000")
	dead := []string{add("dead"), add("dead"), add("dead")}
	c.Do("CLIENT", "SETNAME", "w")
	require.Contains(t, c.Do("GETJOB", "FROM", "q"), active)
	c.Do("BURY", dead[0], dead[1], "REASON", "one")
	c.Do("BURY", dead[2], "REASON", "\xff")

	require.Empty(t, s.list("/v1/jobs?local=true", "jobs"))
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
	s.c.ConfigSet("command-scope", "node") // otherwise the stopped node is excused, because it had no jobs
	require.Equal(t, map[string]any{"count": 1.0, "incomplete": silent}, s.postJSON(200, "/v1/jobs:delete", map[string]any{"ids": []string{active, queued}}))
}

// The first node holds none of the jobs, and no request waits for the totals.
func TestClusterScopeOverHTTP(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, "--http-port", "any")
	s := &site{t: t, c: nodes[0].Dial(t)}
	c := nodes[1].Dial(t)
	add := func(queue string) string { return c.Job(queue, "x", "REPLICATE", "1") }
	get := func(path, name string) any { return field(s.must(200, "GET", path, ""), name) }
	post := func(path string) any { return s.must(200, "POST", path, "") }
	queued := add("q")
	c.Do("BURY", add("q"))

	for path, name := range map[string]string{"/v1/queues?": "queues", "/v1/jobs?state=queued&": "jobs", "/v1/queues/q/reasons?": "reasons"} {
		require.Len(t, s.list(path, name), 1, path)
		require.Empty(t, s.list(path+"local=true", name), path)
		require.Empty(t, s.list(path+"cluster=false", name), path)
		s.must(400, "GET", path+"local=true&cluster=true", "")
	}
	require.Equal(t, []any{1.0, 1.0, 1.0}, []any{get("/v1/queues/q", "len"), field(get("/v1/queues/q", "cluster"), "dead"), get("/stats/q", "len")})
	require.Len(t, get("/v1/queues/q/jobs:peek", "jobs"), 1)
	require.Empty(t, get("/v1/queues/q/jobs:peek?local=true", "jobs"))
	require.Equal(t, "queued", get("/v1/jobs/"+queued, "state"))
	s.must(404, "GET", "/v1/jobs/"+queued+"?local=true", "")
	s.must(404, "GET", "/v1/queues/unknown", "")

	require.Equal(t, map[string]any{"count": 0.0}, s.postJSON(200, "/v1/jobs:delete?local=true", map[string]any{"ids": []string{queued}}))
	require.Equal(t, map[string]any{"changed": 0.0}, post("/v1/queues/q:kick?local=true"))
	require.Equal(t, map[string]any{"changed": 1.0}, post("/v1/queues/q:kick"))
	post("/v1/queues/q:pause?direction=out")
	require.Equal(t, 0.0, get("/v1/queues/q?local=true", "len"))
	post("/v1/queues/q:resume?local=true")
	require.Equal(t, "+out\r\n", c.Do("PAUSE", "q", "state", "LOCAL"))
	post("/v1/queues/q:resume")
	require.Equal(t, map[string]any{"changed": 0.0}, post("/v1/queues/q:purge?local=true"))
	require.Equal(t, map[string]any{"changed": 2.0}, post("/v1/queues/q:purge"))
	add("purged")
	require.Equal(t, 1.0, field(s.must(200, "DELETE", "/q/purged", ""), "status"))
	add("far")
	s.must(204, "POST", "/v1/queues/far/jobs:get?local=true", "")

	add("left")
	fetched := add("fetched")
	silent := []any{nodes[2].Dial(t).Self().ID}
	for _, queue := range []string{"left", "unknown"} { // only that node has these jobs
		nodes[2].Dial(t).Job(queue, "x", "REPLICATE", "1", "DELAY", "600")
	}
	nodes[2].Stop(t)
	for _, path := range []string{"/v1/jobs", "/v1/queues", "/v1/workers", "/v1/queues/left", "/v1/queues/left/jobs:peek"} {
		require.Equal(t, silent, get(path, "incomplete"), path)
	}
	for _, path := range []string{"/v1/queues", "/v1/workers", "/v1/queues/left/times"} {
		require.Nil(t, get(path+"?local=true", "incomplete"), path)
	}
	require.Equal(t, "roundrobin", get("/p/left", "value"))
	require.Equal(t, []any{fetched}, column(post("/v1/queues/fetched/jobs:get"), "id"))
	require.Equal(t, silent, field(s.must(503, "GET", "/v1/queues/unknown", ""), "incomplete"))
	post("/v1/queues/q:pause")
	require.Equal(t, map[string]any{"changed": 1.0, "incomplete": silent}, post("/v1/queues/left:purge"))
}

// follower returns a node of a new cluster that is not its leader.
func follower(t *testing.T) *site {
	t.Helper()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	a := nodes[0].Dial(t)
	b := nodes[1].Dial(t)
	servertest.Until(t, "both know the leader", testTimeout, func() bool {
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
