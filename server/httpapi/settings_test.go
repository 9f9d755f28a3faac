package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// testTimeout bounds waits for a broker.
const testTimeout = 30 * time.Second

// requireJSON checks that an answer is this JSON.
func requireJSON(t *testing.T, want string, answer any) {
	t.Helper()
	got, err := json.Marshal(answer)
	require.NoError(t, err)
	require.JSONEq(t, want, string(got))
}

// refusal makes a request that must fail with a status, and returns its code and message.
func (s *site) refusal(status int, method, path, body string) string {
	s.t.Helper()
	problem := field(s.must(status, method, path, body), "error")
	return fmt.Sprint(field(problem, "code"), " ", field(problem, "message"))
}

// GET returns what PUT took, for every option that QSET and OpenAPI know.
func TestSettingsRoundTrip(t *testing.T) {
	t.Parallel()
	s := start(t)
	const all = `{"ttl":600,"retry":30,"maxTries":0,"maxCrashes":3,"backoff":{"base":1,"max":60},"keep":5,"maxJobs":100,"maxBytes":2048,"groupMaxJobs":10,"onExpire":"dead",
		"rate":{"count":50,"seconds":2},"burst":5,"active":4,"groupRate":{"count":3,"seconds":60},"groupActive":1,"ordered":true,"fair":true,"breaker":{"failures":7,"seconds":30}}`
	s.must(204, "PUT", "/v1/settings/mail:*", all)
	setting := s.must(200, "GET", "/v1/settings/mail:*", "")
	requireJSON(t, `{"pattern":"mail:*","options":`+all+`}`, setting)
	requireJSON(t, `{"pattern":"mail:*","mayChange":true,"options":`+all+`}`, s.must(200, "GET", "/v1/queues/mail:eu/settings", ""))
	requireJSON(t, `{"pattern":null,"mayChange":true,"options":{}}`, s.must(200, "GET", "/v1/queues/other/settings", ""))
	s.must(404, "GET", "/v1/settings/mail:eu", "")

	schema := s.must(200, "GET", "/v1/openapi.json", "")
	for _, name := range []string{"components", "schemas", "newOptions", "properties"} {
		schema = field(schema, name)
	}
	require.Len(t, schema, len(field(setting, "options").(map[string]any)))
	require.Len(t, schema, strings.Count(s.c.Do("QSET", "q", "nonsense"), "["), "the usage of QSET has each option in brackets")

	s.must(204, "PUT", "/v1/settings/mail:*", `{"maxbytes": "1mb", "fair": false, "rate": null}`)
	requireJSON(t, `{"maxBytes":1048576}`, field(s.must(200, "GET", "/v1/settings/mail:*", ""), "options"))
	s.must(204, "DELETE", "/v1/settings/mail:*", "")
	s.must(404, "DELETE", "/v1/settings/mail:*", "")
	requireJSON(t, `{"settings":[],"more":false,"mayChange":true}`, s.must(200, "GET", "/v1/settings", ""))
}

func TestPatternsWithAnyBytes(t *testing.T) {
	t.Parallel()
	s := start(t, "--queue", "zz", "ACTIVE", "2")
	patterns := []string{" a ", "*", "a//b/*", "a?#%+&", "a\\*", "é", "\xff*"}
	for _, pattern := range patterns {
		s.must(204, "PUT", "/v1/settings/"+url.PathEscape(pattern), `{"ttl":5}`)
		require.Contains(t, s.c.Do("QGET"), "\r\n"+pattern+"\r\n")
		s.must(200, "GET", "/v1/settings/"+url.PathEscape(pattern), "")
	}
	first := s.must(200, "GET", "/v1/settings?count=1", "")
	require.Equal(t, []any{true, []any{" a "}}, []any{field(first, "more"), column(field(first, "settings"), "pattern")})
	require.Len(t, field(s.must(200, "GET", "/v1/settings?after=+a+", ""), "settings"), len(patterns))
	requireJSON(t, `{"more":false,"mayChange":true,"settings":[{"pattern":"\"\\xff*\"","patternKey":"%FF%2A","options":{"ttl":5}}]}`,
		s.must(200, "GET", "/v1/settings?count=1&after=%C3%A9", ""))
	require.Equal(t, s.c.Self().ID, field(s.must(200, "GET", "/v1/settings/zz", ""), "configuredAt"))
	for _, pattern := range patterns {
		s.must(204, "DELETE", "/v1/settings/"+url.PathEscape(pattern), "")
	}
}

func TestWrongSettings(t *testing.T) {
	t.Parallel()
	s := start(t)
	for body, want := range map[string]string{
		``:                                       "it takes a JSON object",
		`[]`:                                     "it takes a JSON object",
		`{"ttl":1} x`:                            "it takes a JSON object",
		`null`:                                   "give at least one setting",
		`{"fair":false}`:                         "DELETE removes",
		`{"limit":1}`:                            `there is no setting "limit"; known are: ttl, retry`,
		`{"ttl":"5"}`:                            `ttl takes a whole number, not "5"`,
		`{"ttl":1.5}`:                            "ttl takes a whole number",
		`{"ttl":1,"TTL":2}`:                      "TTL is given twice",
		`{"active":0}`:                           "leave it out for no limit",
		`{"active":99999999999999999999}`:        "ACTIVE takes a number of jobs from 1 to",
		`{"fair":1}`:                             "fair takes true or false",
		`{"onExpire":1}`:                         "onExpire takes a text",
		`{"onExpire":"keep"}`:                    "drop or dead",
		`{"maxBytes":"much"}`:                    "MAXBYTES takes a number of bytes",
		`{"rate":50}`:                            "rate takes an object with the whole numbers count and seconds",
		`{"rate":{"count":1}}`:                   "count and seconds",
		`{"rate":{"count":1,"per":1}}`:           "count and seconds",
		`{"rate":{"count":1,"seconds":1,"x":1}}`: "count and seconds",
		`{"burst":1}`:                            "add RATE",
		`{"ordered":true,"retry":0}`:             "ORDERED needs RETRY above 0",
	} {
		require.Contains(t, s.refusal(400, "PUT", "/v1/settings/q", body), want, body)
	}
	require.Contains(t, s.refusal(400, "PUT", "/v1/settings/q?ttl=5", `{"ttl":5}`), "no parameter")
	require.Contains(t, s.refusal(400, "PUT", "/v1/settings/"+strings.Repeat("x", 3000), `{"ttl":5}`), "a pattern has 1 to")
	require.Equal(t, "*0\r\n", s.c.Do("QGET"))
}

func TestSettingsNeedTheirPermission(t *testing.T) {
	t.Parallel()
	s := start(t, "--user", "viewer", "on", ">pw", "~*", "+@inspect")
	s.must(204, "PUT", "/v1/settings/q", `{"ttl":5}`)
	s.base = strings.Replace(s.baseURL(), "://", "://viewer:pw@", 1)
	require.Equal(t, false, field(s.must(200, "GET", "/v1/settings", ""), "mayChange"))
	require.Contains(t, s.refusal(403, "PUT", "/v1/settings/q", `{"ttl":6}`), "NOPERM")
	require.Contains(t, s.refusal(403, "DELETE", "/v1/settings/q", ""), "NOPERM")
}

// Keys are texts of users, so spaces around them count.
func TestKeysStayAsTheyAre(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.add("q", "x", "?unique=+k+&group=+g+")
	job := s.must(200, "GET", "/v1/jobs/"+id, "")
	require.Equal(t, []any{" k ", " g "}, []any{field(job, "unique"), field(job, "group")})
	require.NotEqual(t, id, s.add("q", "x", "?unique=k"))
	require.Equal(t, "%FF", field(s.must(200, "GET", "/v1/jobs/"+s.add("q", "x", "?group=%FF"), ""), "groupKey"))
	require.Contains(t, s.refusal(400, "POST", "/v1/queues/q/jobs?group=", "x"), "GROUP takes a key")

	s.postJSON(201, "/v1/queues/batch/jobs?group=all", []any{"a", map[string]any{"body": "b", "group": " own"}})
	require.ElementsMatch(t, []any{"all", " own"}, column(s.list("/v1/queues/batch/jobs?", "jobs"), "group"))
	code, _ := s.send("POST", "/v1/queues/batch/jobs", "application/json", `[{"body":"b","group":"\ud800"}]`)
	require.Equal(t, 400, code)

	s.must(204, "PUT", "/v1/schedules/s?when=@yearly&queue=q&unique=group&group=+g", "x")
	schedule := s.must(200, "GET", "/v1/schedules/s", "")
	require.Equal(t, []any{"group", " g"}, []any{field(schedule, "unique"), field(schedule, "group")})
	id = field(s.must(200, "POST", "/v1/schedules/s:run", ""), "id").(string)
	require.Equal(t, " g", field(s.must(200, "GET", "/v1/jobs/"+id, ""), "group"))
}

func TestGroupsAndQuotas(t *testing.T) {
	t.Parallel()
	testGroupsAndQuotas(t, start(t))
}

func testGroupsAndQuotas(t *testing.T, s *site) {
	require.Contains(t, s.refusal(400, "GET", "/v1/queues/q/groups", ""), "does not tell its groups apart")
	s.must(204, "PUT", "/v1/settings/q*", `{"groupActive":1,"maxJobs":5,"maxBytes":1000}`)
	for _, query := range []string{"", "?group=a", "?group=a", "?group=b", "?group=c"} {
		s.add("q", "0123456789", query)
	}
	require.Contains(t, s.refusal(409, "POST", "/v1/queues/q/jobs", "x"), "MAXLEN the queue would exceed its quota MAXJOBS 5")
	s.must(201, "POST", "/v1/queues/q2/jobs?followup=true", strings.Repeat("x", 1001))
	s.refusal(409, "POST", "/v1/queues/q2/jobs?followup=false", "x")
	held := map[any]string{}
	for range 4 {
		id := field(s.must(200, "POST", "/v1/queues/q/jobs:get?wait=20s", "").([]any)[0], "id").(string)
		held[field(s.must(200, "GET", "/v1/jobs/"+id+"?cluster=true", ""), "group")] = id
	}
	require.Contains(t, s.refusal(400, "POST", "/v1/jobs/"+held["b"]+":nack?group=true", ""), "add DELAY")
	s.postJSON(400, "/v1/jobs:ack", map[string]any{"ack": []string{held[nil]}, "nack": []any{map[string]any{"id": held["c"], "group": true}}})
	s.must(200, "POST", "/v1/jobs/"+held["b"]+":nack?group=true&delay=1000", "")
	s.postJSON(200, "/v1/jobs:ack", map[string]any{"nack": []any{map[string]any{"id": held["c"], "group": true, "delay": 1000}}})

	requireJSON(t, `{"more":true,"groups":[{"group":"","len":0,"active":1,"jobs":1,"waitsFor":"none"}]}`, s.must(200, "GET", "/v1/queues/q/groups?count=1", ""))
	requireJSON(t, `{"more":true,"groups":[{"group":"a","len":1,"active":1,"jobs":2,"waitsFor":"active"}]}`, s.must(200, "GET", "/v1/queues/q/groups?count=1&after=", ""))
	last := s.must(200, "GET", "/v1/queues/q/groups?count=2&after=a", "")
	require.Equal(t, []any{false, []any{"b", "c"}}, []any{field(last, "more"), column(field(last, "groups"), "group")})

	var queue any
	servertest.Until(t, "the totals have arrived", testTimeout, func() bool {
		queue = s.must(200, "GET", "/v1/queues/q", "")
		cluster := field(queue, "cluster")
		return field(cluster, "waitsFor") == "groups" && field(cluster, "delayed") == 2.0 && field(field(queue, "quota"), "jobs") == 5.0
	})
	require.Equal(t, []any{"q*", 4.0, "groups"}, []any{field(queue, "settings"), field(queue, "groups"), field(queue, "waitsFor")})
	requireJSON(t, `{"jobs":5,"maxJobs":5,"bytes":50,"maxBytes":1000}`, field(queue, "quota"))
	s.events().waitForQueue(func(q map[string]any) bool { return q["waitsFor"] == "groups" })

	s.must(204, "PUT", "/v1/settings/q*", `{"groupActive":1}`)
	s.add("q", "x", "?group=b")
	s.add("q", "x", "?group=c")
	require.Equal(t, []any{"rest", "rest"}, column(field(s.must(200, "GET", "/v1/queues/q/groups?after=a", ""), "groups"), "waitsFor"))
}

// A queue has only the samples that its settings call for.
func TestMetricsOfSettings(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.must(204, "PUT", "/v1/settings/limited", `{"active":1,"fair":true,"maxJobs":10,"maxBytes":100}`)
	s.must(204, "PUT", "/v1/settings/defaults", `{"ttl":100}`)
	for _, queue := range []string{"limited", "defaults", "plain"} {
		s.add(queue, "abc", "?group=a")
		s.add(queue, "de", "?group=b")
		s.must(200, "POST", "/v1/queues/"+queue+"/jobs:get", "")
	}
	got := map[string]float64{}
	for series, value := range s.samples() {
		if name := strings.TrimPrefix(series, "disqo_queue_"); strings.HasPrefix(name, "waits_for") || strings.HasPrefix(name, "quota") || strings.HasPrefix(name, "groups") {
			got[strings.Replace(name, `queue="limited"`, "", 1)] = value
		}
	}
	require.Equal(t, map[string]float64{
		"groups{}": 2, "quota_jobs{}": 10, "quota_used_jobs{}": 2, "quota_bytes{}": 100, "quota_used_bytes{}": 5,
		`waits_for{,reason="active"}`: 1, `waits_for{,reason="pause"}`: 0, `waits_for{,reason="leader"}`: 0,
		`waits_for{,reason="breaker"}`: 0, `waits_for{,reason="rate"}`: 0, `waits_for{,reason="groups"}`: 0,
	}, got)
}

// A node tells of jobs that have expired at another one.
func TestExpiredElsewhere(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	s := &site{t: t, c: nodes[0].Dial(t)}
	nodes[1].Dial(t).Job("q", "x", "TTL", "1", "REPLICATE", "1")
	var expired any
	for e := s.events(); expired == nil; {
		_, data, ok := e.next()
		require.True(t, ok)
		expired = field(data["node"], "expired")
	}
	require.Equal(t, []any{[]any{"q"}, []any{1.0}}, []any{column(expired, "name"), column(expired, "jobs")})
	queue := s.must(200, "GET", "/v1/queues/q?local=true", "")
	require.Equal(t, []any{0.0, 1.0}, []any{field(queue, "expired"), field(field(queue, "cluster"), "expired")})
}
