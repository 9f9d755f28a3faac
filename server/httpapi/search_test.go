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

// list returns the items of all pages. path has a query.
func (s *site) list(path, name string) (items []any) {
	s.t.Helper()
	for cursor := "0"; ; {
		page := s.must(200, "GET", path+"&cursor="+url.QueryEscape(cursor), "")
		items = append(items, field(page, name).([]any)...)
		cursor = field(page, "cursor").(string)
		if cursor == "0" {
			return items
		}
	}
}

// column returns a field of each item.
func column(items any, name string) (values []any) {
	for _, item := range items.([]any) {
		values = append(values, field(item, name))
	}
	return values
}

// postJSON sends JSON, and checks the status.
func (s *site) postJSON(status int, path string, body any) any {
	s.t.Helper()
	raw, err := json.Marshal(body)
	require.NoError(s.t, err)
	code, answer := s.send("POST", path, "application/json", string(raw))
	require.Equal(s.t, status, code, "%s: %v", path, answer)
	return answer
}

func TestSearch(t *testing.T) {
	t.Parallel()
	s := start(t)
	odd := s.add("a", `5 * [x]? \ y`, "")
	plain := s.add("b", "5 and xy", "?unique=k&delay=100")
	spaced := s.add("b", "z", "")
	bare := s.add("b", "z", "")
	s.c.Do("BURY", spaced, "REASON", " why ")
	s.c.Do("BURY", bare)
	for query, want := range map[string][]any{
		"queue=&state=&text=&match=&unique=": {odd, plain, spaced, bare},
		"text=5":                             {odd, plain},
		"text=*":                             {odd},
		"text=?":                             {odd},
		"text=[x]":                           {odd},
		"text=%5C":                           {odd},
		"text=+y":                            {odd},
		"match=5*xy":                         {plain},
		"unique=k":                           {plain},
		"queue=b&state=delayed,+dead":        {plain, spaced, bare},
		"reason=+why+":                       {spaced},
		"reason=why":                         nil,
		"state=dead&reason=":                 {bare},
	} {
		require.ElementsMatch(t, want, column(s.list("/v1/jobs?"+query, "jobs"), "id"), query)
	}
	require.Equal(t, []any{plain}, column(s.list("/v1/queues/b/jobs?text=5", "jobs"), "id"))
	require.Equal(t, 1.0, field(s.must(200, "POST", "/v1/queues/b:kick?reason=+why+", ""), "changed"))
	require.Equal(t, []any{map[string]any{"reason": "", "count": 1.0}}, s.list("/v1/queues/b/reasons?", "reasons"))
}

// Pages have at most count jobs, and each job is on one of them, also if the matches follow a long gap.
func TestPagesOfASearch(t *testing.T) {
	t.Parallel()
	s := start(t)
	var bodies []string
	for i := range 3000 {
		bodies = append(bodies, fmt.Sprint(i%1000 >= 950))
	}
	servertest.Each(s.c, bodies, func(body string) []string { return []string{"ADDJOB", "q", body, "0"} })
	for _, cluster := range []string{"false", "true"} {
		seen := map[any]bool{}
		for cursor, more := "0", true; more; more = cursor != "0" {
			page := s.must(200, "GET", "/v1/jobs?text=true&count=7&cluster="+cluster+"&cursor="+url.QueryEscape(cursor), "")
			require.LessOrEqual(t, len(field(page, "jobs").([]any)), 7)
			for _, id := range column(field(page, "jobs"), "id") {
				require.False(t, seen[id])
				seen[id] = true
			}
			cursor = field(page, "cursor").(string)
		}
		require.Len(t, seen, 150)
	}
}

func TestParametersThatWouldBeIgnored(t *testing.T) {
	t.Parallel()
	s := start(t)
	job := "POST /v1/jobs/" + s.add("q", "x", "")
	for request, want := range map[string]string{
		job + ":kick?group=true":                          `no parameter "group" for :kick; known are: cluster`,
		job + ":nack?cluster=true":                        `no parameter "cluster" for :nack`,
		job + ":working?cluster=1":                        `for :working; known are: newbody, progress`,
		"POST /v1/queues/q:purge?reason=x":                `no parameter "reason" for :purge`,
		job + ":bury?delay=5":                             `no parameter "delay" for :bury`,
		"POST /v1/queues/q/jobs?priority=1&priority=7":    `"priority" has several values`,
		"POST /v1/jobs:kick?cluster=1":                    `it takes none`,
		"POST /v1/queues/q:kick?reason=a&Reason=b":        `"reason" has several values`,
		"POST /v1/queues/q:kick?bcast=true&cluster=false": `mean the same`,
		"GET /v1/jobs?text=a&match=b":                     `not for both`,
		"GET /v1/jobs?cluster=maybe":                      `cluster is true or false`,
		"GET /v1/queues/q/jobs?queue=other":               `no parameter "queue"`,
		"POST /v1/schedules/s":                            `say what to do`,
	} {
		method, path, _ := strings.Cut(request, " ")
		require.Contains(t, field(field(s.must(400, method, path, ""), "error"), "message"), want, request)
	}
	id := s.add("q", "x", "")
	for _, body := range []string{`{}`, `{"ids":[]}`, `{"ids":["$","x"]}`, `{"ids":["$"],"queue":"q"}`, `{"ids":["$"]} {}`} {
		s.must(400, "POST", "/v1/jobs:delete", strings.ReplaceAll(body, "$", id))
	}
	for _, body := range []string{`{"akc":["$"]}`, `{"ack":[{"id":"$","reslt":"x"}]}`, `{"ack":[{"id":"$","result":1}]}`,
		`{"ack":[{"id":"$","result":"\ud800"}]}`, `{"ack":["$"],"nack":[{"id":"$","delay":"1"}]}`} {
		s.must(400, "POST", "/v1/jobs:ack", strings.ReplaceAll(body, "$", id))
	}
	require.Equal(t, ":2\r\n", s.c.Do("QLEN", "q"))
}

func TestResults(t *testing.T) {
	t.Parallel()
	s := start(t)
	text := s.add("q", "x", "?keep=60")
	binary := s.add("q", "x", "?keep=60")
	none := s.add("q", "x", "?keep=60")
	dead := s.add("q", "x", "")
	long := strings.Repeat("é", 3000)
	s.postJSON(413, "/v1/jobs:ack", map[string]any{"ack": []any{none, map[string]any{"id": text, "result": strings.Repeat("x", 1<<20+1)}}})
	require.Equal(t, 3.0, field(s.postJSON(200, "/v1/jobs:ack", map[string]any{"ack": []any{
		map[string]any{"id": text, "result": long}, map[string]any{"id": binary, "result": "/w==", "resultEncoding": "base64"}, map[string]any{"id": none},
	}}), "acked"))
	s.must(200, "POST", "/v1/jobs/"+dead+":bury?reason=why", "")
	for id, want := range map[string]map[string]any{
		text:   {"outcome": "done", "result": long, "resultEncoding": "text"},
		binary: {"outcome": "done", "result": "/w==", "resultEncoding": "base64"},
		none:   {"outcome": "done"},
		dead:   {"outcome": "dead", "reason": "why"},
	} {
		require.Equal(t, want, s.must(200, "POST", "/v1/jobs/"+id+":wait?wait=20s", ""))
	}
	job := s.must(200, "GET", "/v1/jobs/"+text, "")
	require.Equal(t, []any{"finished", "done", 60.0, long}, []any{field(job, "state"), field(job, "outcome"), field(job, "keep"), field(job, "result")})
	require.Positive(t, field(job, "endedAt"))
	require.Positive(t, field(s.must(200, "GET", "/v1/jobs/"+dead, ""), "diedAt"))
	listed := s.list("/v1/jobs?state=finished", "jobs")
	require.ElementsMatch(t, []any{long[:4096], "/w==", nil}, column(listed, "result"))
	require.ElementsMatch(t, []any{true, nil, nil}, column(listed, "resultTruncated"))
}

func TestOneSchedule(t *testing.T) {
	t.Parallel()
	s := start(t)
	body := strings.Repeat("x", 5000)
	s.must(204, "PUT", "/v1/schedules/a:run?when=@yearly&queue=q&priority=3", body)
	one := s.must(200, "GET", "/v1/schedules/a:run", "")
	require.Equal(t, []any{"a:run", body, []any{"priority", "3"}}, []any{field(one, "name"), field(one, "body"), field(one, "options")})
	id := field(s.must(200, "POST", "/v1/schedules/a:run:run", ""), "id").(string)
	require.Equal(t, body, field(s.must(200, "GET", "/v1/jobs/"+id, ""), "body"))
	s.must(404, "GET", "/v1/schedules/a", "")
	s.must(404, "POST", "/v1/schedules/a:run", "")

	times := field(s.must(200, "GET", "/v1/schedules:preview?when=@every+90s&count=3", ""), "times").([]any)
	require.Equal(t, []any{times[0], times[0].(float64) + 90_000, times[0].(float64) + 180_000}, times)
	require.NotEmpty(t, field(s.must(200, "GET", "/v1/schedules:preview?when=*/90+*+*+*+*", ""), "warning"))
	for _, query := range []string{"", "when=soon", "when=0+0+30+2+*", "when=@daily&count=101"} {
		s.must(400, "GET", "/v1/schedules:preview?"+query, "")
	}
}

// The requests of one HTTP connection are one worker.
func TestWorkerOverHTTP(t *testing.T) {
	t.Parallel()
	s := start(t)
	ids := []any{s.add("%FF", "x", ""), s.add("%FF", "x", "")}
	workers := func() []any { return field(s.must(200, "GET", "/v1/workers", ""), "workers").([]any) }
	c := servertest.Dial(t, strings.TrimPrefix(s.baseURL(), "http://"))
	c.Send(strings.Repeat("POST /v1/queues/%FF/jobs:get?wait=60s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n", 3))
	s.waitForBlocked(1)
	require.Len(t, workers(), 1)
	w := workers()[0]
	addr := c.Conn.LocalAddr().String()
	require.Equal(t, []any{addr, true, 2.0, []any{"%FF"}}, []any{field(w, "addr"), field(w, "waiting"), field(w, "jobCount"), field(w, "queueKeys")})
	require.ElementsMatch(t, ids, column(field(w, "jobs"), "id"))
	require.NoError(t, c.Conn.Close())
	servertest.Until(t, "the worker has gone", 20*time.Second, func() bool { return len(workers()) == 0 })
}

func TestJobsByDueTime(t *testing.T) {
	t.Parallel()
	s := start(t)
	late := s.add("q", "x", "?delay=7200")
	s.add("q", "x", "")
	soon := s.add("q", "x", "?delay=3600")
	require.Equal(t, []any{soon, late}, column(s.list("/v1/queues/q/jobs?soonest=true&count=1", "jobs"), "id"))
	for _, query := range []string{"perhaps", "true&latest=true", "true&search=x", "true&state=dead"} {
		s.must(400, "GET", "/v1/jobs?soonest="+query, "")
	}
}
