package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// send makes a request and returns the status and the JSON of the answer.
func (s *site) send(method, path, contentType, body string) (code int, answer any) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.baseURL()+path, strings.NewReader(body))
	require.NoError(s.t, err)
	if contentType != "" {
		r.Header.Set("Content-Type", contentType)
	}
	res, err := http.DefaultClient.Do(r)
	require.NoError(s.t, err)
	defer func() { _ = res.Body.Close() }()
	if res.Header.Get("Content-Type") == "text/event-stream" {
		return res.StatusCode, nil // the stream has no end
	}
	b, err := io.ReadAll(res.Body)
	require.NoError(s.t, err)
	if len(b) > 0 && res.Header.Get("Content-Type") == "application/json" {
		require.NoError(s.t, json.Unmarshal(b, &answer), "%s", b)
	}
	return res.StatusCode, answer
}

// must makes a request and checks the status.
func (s *site) must(status int, method, path, body string) any {
	s.t.Helper()
	code, answer := s.send(method, path, "", body)
	require.Equal(s.t, status, code, "%s %s: %v", method, path, answer)
	return answer
}

func (s *site) add(queue, body, query string) string {
	s.t.Helper()
	return s.must(201, "POST", "/v1/queues/"+queue+"/jobs"+query, body).(map[string]any)["id"].(string)
}

// field returns a field of a JSON object.
func field(v any, name string) any { return v.(map[string]any)[name] }

func TestGatewayLifecycle(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.add("mail", "hello", "?retry=60&priority=3&maxtries=2&backoff=100,200&replicate=1")
	require.Equal(t, ":1\r\n", s.c.Do("QLEN", "mail"))
	got := s.must(200, "POST", "/v1/queues/mail/jobs:get?withcounters=true", "").([]any)
	require.Equal(t, []any{map[string]any{"queue": "mail", "id": id, "body": "hello", "encoding": "text", "nacks": 0.0, "additionalDeliveries": 0.0}}, got)
	s.must(204, "POST", "/v1/queues/mail/jobs:get", "")
	require.Equal(t, 60.0, field(s.must(200, "POST", "/v1/jobs/"+id+":working", ""), "retry"))
	require.Equal(t, 1.0, field(s.must(200, "POST", "/v1/jobs/"+id+":nack?free=true", ""), "changed"))
	s.must(200, "POST", "/v1/queues/mail/jobs:get", "")
	require.Equal(t, 1.0, field(s.must(200, "POST", "/v1/jobs/"+url.PathEscape(id)+":nack?reason=no+way&delay=0", ""), "changed"))
	job := s.must(200, "GET", "/v1/jobs/"+id, "")
	require.Equal(t, []any{"queued", 3.0, 2.0, 1.0, "no way", "hello", "text"},
		[]any{field(job, "state"), field(job, "priority"), field(job, "maxTries"), field(job, "tries"), field(job, "reason"), field(job, "body"), field(job, "encoding")})
	s.must(200, "POST", "/v1/jobs/"+id+":bury?reason=enough", "")
	require.Equal(t, "dead", field(s.must(200, "GET", "/v1/jobs/"+id, ""), "state"))
	require.Equal(t, 1.0, field(s.must(200, "GET", "/v1/queues/mail", ""), "dead"))
	require.Len(t, field(s.must(200, "GET", "/v1/queues/mail/jobs?state=dead&count=1000", ""), "jobs"), 1)
	require.Equal(t, 1.0, field(s.must(200, "POST", "/v1/queues/mail:kick?count=5", ""), "changed"))
	require.Equal(t, 0.0, field(s.must(200, "POST", "/v1/jobs/"+id+":kick", ""), "changed"))
	require.Equal(t, 1.0, field(s.must(200, "POST", "/v1/jobs/"+id+":promote?priority=0", ""), "changed"))
	require.Equal(t, "in", field(s.must(200, "POST", "/v1/queues/mail:pause?direction=in", ""), "pause"))
	code, answer := s.send("POST", "/v1/queues/mail/jobs", "", "x")
	require.Equal(t, 409, code)
	require.Equal(t, "PAUSED", field(field(answer, "error"), "code"))
	require.Equal(t, "none", field(s.must(200, "POST", "/v1/queues/mail:resume", ""), "pause"))
	queues := field(s.must(200, "GET", "/v1/queues", ""), "queues").([]any)
	require.Equal(t, "mail", field(queues[0], "name"))
	require.Len(t, field(field(s.must(200, "GET", "/v1/nodes", ""), "self"), "id"), 40)
	require.Equal(t, s.c.ClusterInfo("cluster_leader"), field(s.must(200, "GET", "/v1/nodes", ""), "leader"))
	s.must(204, "DELETE", "/v1/jobs/"+id, "")
	s.must(404, "DELETE", "/v1/jobs/"+id, "")
	s.must(404, "GET", "/v1/jobs/"+id, "")
	s.must(404, "GET", "/v1/queues/nobody", "")
	s.add("mail", "x", "?delay=100")
	require.Equal(t, 1.0, field(s.must(200, "POST", "/v1/queues/mail:purge?state=delayed", ""), "changed"))
	require.Equal(t, "0", s.c.Info("jobs", "registered_jobs"))
}

// Bodies and names can have any bytes.
func TestGatewayBytes(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, body := range []string{"", "\x00", "\xff\xfe", "<script>&\"'\u2028", strings.Repeat("é", 100_000)} {
		id := s.add("b", body, "")
		got := s.must(200, "POST", "/v1/queues/b/jobs:get", "").([]any)[0]
		require.Equal(t, id, field(got, "id"))
		if field(got, "encoding") == "text" {
			require.Equal(t, body, field(got, "body"))
		} else {
			require.Equal(t, "base64", field(got, "encoding"))
			require.Equal(t, "//4=", field(got, "body"))
		}
	}
	s.add(url.PathEscape("a/b c:d"), "x", "")
	require.Equal(t, ":1\r\n", s.c.Do("QLEN", "a/b c:d"))
	code, _ := s.send("POST", "/v1/queues/big/jobs", "", strings.Repeat("x", 4<<20+1))
	require.Equal(t, 413, code)
}

// A consumer whose job was delivered again changes nothing.
func TestGatewayTokens(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.add("mail", "hello", "")
	get := func() string {
		job := s.must(200, "POST", "/v1/queues/mail/jobs:get?withtoken=true", "").([]any)[0]
		return fmt.Sprintf("%s:%.0f", id, field(job, "token"))
	}
	first := get()
	require.Equal(t, 300.0, field(s.must(200, "POST", "/v1/jobs/"+first+":working", ""), "retry"))
	require.Equal(t, 1.0, field(s.must(200, "POST", "/v1/jobs/"+first+":nack?delay=0", ""), "changed"))
	second := get()
	require.Equal(t, 0.0, field(s.must(200, "POST", "/v1/jobs/"+first+":nack", ""), "changed"))
	s.must(404, "DELETE", "/v1/jobs/"+first, "")
	answer := s.must(200, "POST", "/v1/jobs:ack", fmt.Sprintf(`{"ack":[%q],"nack":[%q]}`, first, first))
	require.Equal(t, map[string]any{"acked": 0.0, "nacked": 0.0}, answer)
	s.must(204, "DELETE", "/v1/jobs/"+second, "")
}

// A job's end is an answer, whether it comes before or after the question.
func TestGatewayWait(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.add("mail", "hello", "")
	s.must(204, "POST", "/v1/jobs/"+id+":wait", "")
	answer := make(chan any)
	go func() {
		_, v := s.send("POST", "/v1/jobs/"+id+":wait?wait=20s", "", "")
		answer <- v
	}()
	servertest.Until(t, "it waits", servertest.Timeout, func() bool { return strings.HasSuffix(s.c.Do("PUBSUB", "NUMSUB", "disqo:job:"+id), ":1\r\n") })
	s.must(204, "DELETE", "/v1/jobs/"+id, "")
	require.Equal(t, map[string]any{"outcome": "done"}, <-answer)
	require.Equal(t, map[string]any{"outcome": "gone"}, s.must(200, "POST", "/v1/jobs/"+id+":wait", ""))
	s.must(400, "POST", "/v1/jobs/x:wait", "")
	s.must(400, "POST", "/v1/jobs/"+id+":wait?wait=tomorrow", "")
}

func TestGatewayUniqueJobs(t *testing.T) {
	t.Parallel()
	s := start(t)
	first := s.add("mail", "hello", "?unique=user+7&for=60")
	s.must(204, "DELETE", "/v1/jobs/"+first, "")
	require.Equal(t, first, s.add("mail", "again", "?unique=user+7"))
	require.NotEqual(t, first, s.add("mail", "other", "?unique=user+8"))
	old := s.add("index", "old", "?unique=page")
	fresh := s.add("index", "new", "?unique=page&replace=true&delay=5&maxdelay=60")
	require.NotEqual(t, old, fresh)
	require.Equal(t, fresh, s.add("index", "ignored", "?unique=page"))
	s.must(400, "POST", "/v1/queues/mail/jobs?for=60", "x")
	code, _ := s.send("POST", "/v1/queues/mail/jobs?unique=user+9", "application/json", `["a","b"]`)
	require.Equal(t, 400, code)
	s.must(400, "POST", "/v1/queues/mail/jobs?unique="+strings.Repeat("x", 513), "x")
}

func TestGatewayRefusesWhatWouldDoNothing(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.add("mail", "hello", "")
	for _, path := range []string{"mail:pause?direction=state", "mail:pause?direction=none", "mail:pause?direction=bcast", "*:pause", "*:resume", "m*:purge", "m*:kick"} {
		s.must(400, "POST", "/v1/queues/"+path, "")
	}
}

func TestGatewayCatchUp(t *testing.T) {
	t.Parallel()
	s := start(t)
	for query, want := range map[string][]any{"": {0.0, nil}, "&catchup=true": {1.0, nil}, "&catchup=false": {0.0, 1.0}} {
		s.must(204, "PUT", "/v1/schedules/s?when=@daily&queue=q"+query, "x")
		one := s.must(200, "GET", "/v1/schedules/s", "")
		require.Equal(t, want, []any{field(one, "catchUp"), field(one, "noCatchUp")}, query)
	}
}

func TestGatewaySchedules(t *testing.T) {
	t.Parallel()
	s := start(t)
	const nightly = "?when=CRON_TZ%3DEurope%2FBerlin+30+3+*+*+*&queue=reports&retry=3600&catchup=true"
	for _, name := range []string{"nightly", "a", "of%20%2Fetc"} {
		s.must(204, "PUT", "/v1/schedules/"+name+nightly, "run it")
	}
	list := field(s.must(200, "GET", "/v1/schedules", ""), "schedules").([]any)
	require.Len(t, list, 3)
	one := list[1]
	require.Equal(t, []any{"nightly", "CRON_TZ=Europe/Berlin 30 3 * * *", 0.0, 0.0, 1.0, "reports", "run it", []any{"retry", "3600"}},
		[]any{field(one, "name"), field(one, "when"), field(one, "last"), field(one, "runs"), field(one, "catchUp"), field(one, "queue"), field(one, "body"), field(one, "options")})
	require.Greater(t, field(one, "next"), 1.7e9)
	list = field(s.must(200, "GET", "/v1/schedules?after=a&count=1", ""), "schedules").([]any)
	require.Len(t, list, 1)
	require.Equal(t, "nightly", field(list[0], "name"))
	require.Equal(t, "+OK\r\n", s.c.Do("SCHEDULE", "z \xff ", "@daily", "q\xff", strings.Repeat("b", 5000), "0"))
	one = field(s.must(200, "GET", "/v1/schedules?after=of+/etc", ""), "schedules").([]any)[0]
	require.Equal(t, []any{`"z \xff "`, `"q\xff"`, "q%FF", 5000.0, true}, []any{field(one, "name"), field(one, "queue"), field(one, "queueKey"), field(one, "bodyBytes"), field(one, "truncated")})
	require.Empty(t, field(s.must(200, "GET", "/v1/schedules?after=z+%FF+", ""), "schedules"))
	s.must(204, "DELETE", "/v1/schedules/"+field(one, "nameKey").(string), "")
	s.must(204, "DELETE", "/v1/schedules/of%20%2Fetc", "")
	s.must(404, "DELETE", "/v1/schedules/of%20%2Fetc", "")
	s.must(400, "PUT", "/v1/schedules/x?when=daily&queue=q", "b")
	s.must(400, "PUT", "/v1/schedules/x?when=@daily", "b")
	s.must(400, "GET", "/v1/schedules?count=none", "")
}

func TestGatewayBatches(t *testing.T) {
	t.Parallel()
	s := start(t)
	code, answer := s.send("POST", "/v1/queues/q/jobs?priority=9", "application/json", `["a", {"body":"Yg==","encoding":"base64"}, {"body":"c"}]`)
	require.Equal(t, 201, code)
	var ids []string
	for _, one := range answer.([]any) {
		ids = append(ids, field(one, "id").(string))
	}
	require.Len(t, ids, 3)
	got := s.must(200, "POST", "/v1/queues/q/jobs:get?count=10", "").([]any)
	require.Len(t, got, 3)
	for i, want := range []string{"a", "b", "c"} {
		require.Equal(t, want, field(got[i], "body"))
	}
	code, answer = s.send("POST", "/v1/jobs:ack", "application/json",
		fmt.Sprintf(`{"ack":[%q],"nack":[%q,{"id":%q,"delay":500,"free":true,"reason":"later"}]}`, ids[0], ids[1], ids[2]))
	require.Equal(t, 200, code)
	require.Equal(t, map[string]any{"acked": 1.0, "nacked": 2.0}, answer)
	require.Equal(t, 1.0, field(s.must(200, "GET", "/v1/jobs/"+ids[1], ""), "nacks"))
	require.Equal(t, 1.0, field(s.must(200, "GET", "/v1/jobs/"+ids[2], ""), "backingOff"))
	require.Equal(t, "+in\r\n", s.c.Do("PAUSE", "q", "in"))
	code, _ = s.send("POST", "/v1/queues/q/jobs", "application/json", `["x","y"]`)
	require.Equal(t, 409, code)
}

// Names and values in a query may have spaces around them.
func TestGatewaySpaces(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.add("q", "b", "?retry=+60&+delay+=%C2%A0500%0A&backoff=5,+50&async=true+")
	job := s.must(200, "GET", "/v1/jobs/"+id+"?body=+false", "")
	require.Equal(t, []any{60.0, 500.0, 5.0, 50.0, nil}, []any{field(job, "retry"), field(job, "delay"), field(job, "backoffBase"), field(job, "backoffMax"), field(job, "body")})
	s.must(204, "POST", "/v1/queues/none/jobs:get?count=+1&wait=+0s", "")
}

// Errors are JSON with a reason.
func TestGatewayErrors(t *testing.T) {
	t.Parallel()
	s := start(t)
	const unknown = "/v1/jobs/D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1"
	for request, want := range map[string]string{
		"POST /v1/queues/q/jobs?retry=x":                `400 ERR RETRY time must be a non negative number`,
		"POST /v1/queues/q/jobs?colour=red":             `400 ERR there is no parameter "colour"`,
		"POST /v1/queues/q/jobs?backoff=5":              `400 ERR backoff takes two times in seconds: backoff=1,3600`,
		"POST /v1/queues/q/jobs?replicate=7":            `503 NOREPL Not enough reachable nodes`,
		"POST /v1/queues/q/jobs:get?wait=1h":            `400 ERR "1h" is no time from 0s to 5m0s`,
		"POST /v1/queues/q/jobs:get?withcounters=maybe": `400 ERR withcounters is true or false`,
		"POST /v1/queues/q/jobs?ASYNC=maybe":            `400 ERR async is true or false`,
		"POST /v1/queues/q/jobs:get?count=0":            `400 ERR COUNT must be a number greater than zero`,
		"POST /v1/queues/q:stop":                        `400 ERR say what to do with the queue: :pause, :resume, :purge or :kick`,
		"POST /v1/queues/q:purge?state=acked":           `400 ERR STATE must be`,
		"POST /v1/jobs/nonsense:nack":                   `400 BADID Invalid Job ID format.`,
		"POST /v1/jobs/x:shred":                         `400 ERR say what to do with the job`,
		"GET /v1/jobs/nonsense":                         `400 BADID Invalid Job ID format.`,
		"GET /v1/queues?count=5000":                     `400 ERR count is 1 to 1000`,
		"GET /v1/queues/q/jobs?state=asleep":            `400 ERR Invalid job state name`,
		"POST /v1/jobs:ack":                             `400 ERR it takes {"ack":`,
		"POST /v1/queues/q/jobs?delay=5;ttl=3":          `400 ERR a query that cannot be read`,
		"POST /v1/queues/q/jobs?delay=%zz":              `400 ERR a query that cannot be read`,
		"POST /v1/queues/q:pause?bcast=maybe":           `400 ERR bcast is true or false`,
		"GET /v1/nodes?colour=red":                      `400 ERR there is no parameter "colour"`,
		"POST " + unknown + ":kick":                     `404 NOJOB no node knows the job`,
		"POST " + unknown + ":nack":                     `404 NOJOB no node knows the job`,
		"GET " + unknown:                                `404 NOJOB no node knows the job`,
	} {
		method, path, _ := strings.Cut(request, " ")
		code, answer := s.send(method, path, "", "")
		p := field(answer, "error")
		require.Contains(t, fmt.Sprint(code, " ", field(p, "code"), " ", field(p, "message")), want, request)
	}
	for _, body := range []string{`[`, `[]`, `[1]`, `[{"body":"x","encoding":"rot13"}]`, `[{"body":"?","encoding":"base64"}]`,
		`[null]`, `[{}]`, `[{"bdy":"x"}]`, `[{"body":null}]`, `["\ud800"]`, "[\"\xff\"]"} {
		code, _ := s.send("POST", "/v1/queues/q/jobs", "application/json", body)
		require.Equal(t, 400, code, body)
	}
	require.Equal(t, "0", s.c.Info("jobs", "registered_jobs"))
	id := s.add("q", "\ufffd is text", "")
	code, answer := s.send("POST", "/v1/jobs:ack", "application/json", fmt.Sprintf(`{"ack":[%q],"nack":["bogus"]}`, id))
	require.Equal(t, 400, code)
	require.Equal(t, "BADID", field(field(answer, "error"), "code"))
	require.Equal(t, "queued", field(s.must(200, "GET", "/v1/jobs/"+id+"?body=false", ""), "state"), "no job was changed")
	require.NotContains(t, s.must(200, "GET", "/v1/jobs/"+id+"?body=false", ""), "body")
}

// Web pages of other sites cannot use a browser to change anything. They also cannot read anything through a domain
// name that points to this machine.
func TestGatewayAndBrowsers(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, headers := range [][]string{{"Sec-Fetch-Site", "cross-site"}, {"Origin", "https://evil.example"}} {
		code, _ := s.request("POST", "/v1/queues/q/jobs", headers...)
		require.Equal(t, 403, code, headers)
	}
	r, err := http.NewRequestWithContext(t.Context(), "GET", s.baseURL()+"/v1/queues", nil)
	require.NoError(t, err)
	machine, err := os.Hostname()
	require.NoError(t, err)
	machine, _, _ = strings.Cut(machine, ".")
	for host, want := range map[string]int{
		machine + ".local": 200, strings.ToUpper(machine) + ".LOCAL.:8711": 200, "x" + machine + ".local": 403,
		"evil.example": 403, "evil.example:8711": 403, "127.0.0.1.evil.example": 403, "localhost": 200, "LOCALHOST.:8711": 200, "disqo:8711": 200,
		"disqo.default.svc.cluster.local": 200, "[::1]:8711": 200, "[fe80::1%25eth0]": 200, "10.0.0.1": 200,
	} {
		r.Host = host
		res, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		require.Equal(t, want, res.StatusCode, host)
	}
	r.Host = "evil.example"
	r.URL.Path = "/readyz"
	res, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.Equal(t, 200, res.StatusCode, "health checks are always allowed")
	require.Equal(t, "0", s.c.Info("jobs", "registered_jobs"))
}

// The answer to each path in the OpenAPI description has a status that the description lists.
func TestOpenAPI(t *testing.T) {
	t.Parallel()
	s := start(t)
	doc := s.must(200, "GET", "/v1/openapi.json", "")
	require.Equal(t, "3.1.0", field(doc, "openapi"))
	paths := field(doc, "paths").(map[string]any)
	require.GreaterOrEqual(t, len(paths), 16)
	id := s.add("q", "b", "")
	for path, methods := range paths {
		path = strings.NewReplacer("{queue}", "q", "{id}", id).Replace(path)
		for method, operation := range methods.(map[string]any) {
			code, answer := s.send(strings.ToUpper(method), path, "", "")
			require.Contains(t, field(operation, "responses").(map[string]any), fmt.Sprint(code), "%s %s: %v", method, path, answer)
		}
	}
}

func TestLongPoll(t *testing.T) { testLongPoll(t, 50) }

// Many clients wait for jobs, and each gets one. A client that disconnects gets none.
func testLongPoll(t *testing.T, clients int) {
	t.Parallel()
	s := start(t)
	gone, leave := context.WithCancel(t.Context())
	r, err := http.NewRequestWithContext(gone, "POST", s.baseURL()+"/v1/queues/q/jobs:get?wait=60s", nil)
	require.NoError(t, err)
	left := make(chan error, 1)
	go func() {
		res, err := http.DefaultClient.Do(r)
		if err == nil {
			_ = res.Body.Close()
		}
		left <- err
	}()
	s.waitForBlocked(1)
	leave()
	require.Error(t, <-left)
	s.waitForBlocked(0)
	var all sync.WaitGroup
	bodies := make(chan string, clients)
	for range clients {
		all.Go(func() {
			res, err := http.Post(s.base+"/v1/queues/q/jobs:get?wait=60s", "", nil)
			if err != nil {
				return
			}
			defer func() { _ = res.Body.Close() }()
			var jobs []map[string]any
			if json.NewDecoder(res.Body).Decode(&jobs) == nil && len(jobs) == 1 {
				bodies <- jobs[0]["body"].(string)
			}
		})
	}
	s.waitForBlocked(clients)
	for i := range clients {
		s.c.Job("q", fmt.Sprint(i), "RETRY", "600")
	}
	all.Wait()
	close(bodies)
	seen := map[string]bool{}
	for b := range bodies {
		seen[b] = true
	}
	require.Len(t, seen, clients)
}

// waitForBlocked waits until n consumers are waiting for jobs.
func (s *site) waitForBlocked(n int) {
	s.t.Helper()
	require.Eventually(s.t, func() bool { return s.c.Info("clients", "blocked_clients") == fmt.Sprint(n) }, 20*time.Second, 2*time.Millisecond)
}

// If a client disconnects before its job comes, the job stays in the queue, and the number of its tries does not
// change.
func TestDisconnectBeforeDelivery(t *testing.T) {
	t.Parallel()
	s := start(t)
	addr := strings.TrimPrefix(s.baseURL(), "http://")
	for range 20 {
		nc, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		_, err = nc.Write([]byte("POST /v1/queues/q/jobs:get?wait=60s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n"))
		require.NoError(t, err)
		s.waitForBlocked(1)
		require.NoError(t, nc.(*net.TCPConn).SetLinger(0))
		require.NoError(t, nc.Close())
		s.waitForBlocked(0)
		id := s.c.Job("q", "b", "MAXTRIES", "1")
		require.Equal(t, ":1\r\n", s.c.Do("QLEN", "q"))
		require.Equal(t, ":1\r\n", s.c.Do("ACKJOB", id))
	}
}
