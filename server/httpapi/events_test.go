package httpapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// stream reads the events of a broker.
type stream struct {
	s    *site
	body *bufio.Scanner
}

func (s *site) events() *stream {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 30*time.Second)
	s.t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, "GET", s.baseURL()+"/v1/events", nil)
	require.NoError(s.t, err)
	res, err := http.DefaultClient.Do(r)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = res.Body.Close() })
	require.Equal(s.t, 200, res.StatusCode)
	require.Equal(s.t, "text/event-stream", res.Header.Get("Content-Type"))
	body := bufio.NewScanner(res.Body)
	body.Buffer(nil, 1<<20)
	return &stream{s, body}
}

// next returns the next event. ok is false at the end of the stream.
func (e *stream) next() (name string, data map[string]any, ok bool) {
	for e.body.Scan() {
		line := e.body.Text()
		if text, found := strings.CutPrefix(line, "event: "); found {
			name = text
		}
		if text, found := strings.CutPrefix(line, "data: "); found {
			require.NoError(e.s.t, json.Unmarshal([]byte(text), &data))
			return name, data, true
		}
	}
	return "", nil, false
}

// waitForQueue waits for an event that has a queue for which holds returns true.
func (e *stream) waitForQueue(holds func(q map[string]any) bool) {
	e.s.t.Helper()
	for {
		_, data, ok := e.next()
		require.True(e.s.t, ok)
		for _, q := range data["queues"].([]any) {
			if holds(q.(map[string]any)) {
				return
			}
		}
	}
}

func TestEvents(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.c.Job("a/b", "x", "REPLICATE", "1")
	e := s.events()
	name, data, ok := e.next()
	require.True(t, ok)
	require.Equal(t, "state", name)
	require.Equal(t, s.c.Self().ID, field(data["node"], "id"))
	require.Len(t, data["queues"], 1)
	q := data["queues"].([]any)[0]
	require.Equal(t, []any{"a%2Fb", "a/b", 1.0}, []any{field(q, "key"), field(q, "name"), field(q, "queued")})
	s.c.Job("a/b", "y", "REPLICATE", "1")
	e.waitForQueue(func(q map[string]any) bool { return q["queued"] == 2.0 })
	s.c.Job("night", "z", "REPLICATE", "1", "DELAY", "3600")
	e.waitForQueue(func(q map[string]any) bool { return q["name"] == "night" && q["delayed"] == 1.0 && q["live"] == false })
	require.Equal(t, "+out\r\n", s.c.Do("PAUSE", "a/b", "out"))
	e.waitForQueue(func(q map[string]any) bool { return q["pause"] == "out" })
}

// A listed queue is not replaced by one that needs no attention.
func TestListedQueuesStay(t *testing.T) {
	t.Parallel()
	const most, more = 1000, 500
	s := start(t)
	createEmpty := func(from, to int) {
		get := []string{"GETJOB", "TIMEOUT", "1", "FROM"}
		for i := from; i < to; i++ {
			get = append(get, fmt.Sprint("q", i))
		}
		require.Equal(t, "*-1\r\n", s.c.Do(get...))
	}
	createEmpty(0, most+more)
	e := s.events()
	listed := map[any]bool{}
	var gone []any
	readEvent := func() (queueCount any) {
		_, data, ok := e.next()
		require.True(t, ok)
		for _, q := range data["queues"].([]any) {
			listed[field(q, "key")] = true
		}
		keys, _ := data["gone"].([]any)
		gone = append(gone, keys...)
		return field(data["node"], "queueCount")
	}
	for len(listed) < most {
		readEvent()
	}
	createEmpty(most+more, most+3*more)
	for readEvent() != float64(most+3*more) {
	}
	require.Empty(t, gone)
	require.Len(t, listed, most)

	require.Equal(t, "+OK\r\n", s.c.Do("DEBUG", "FLUSHALL"))
	for len(gone) < len(listed) {
		readEvent()
	}
	for _, key := range gone {
		require.True(t, listed[key], key)
	}
}

// After a password was set, clients without it get no more events.
func TestEventsAndPassword(t *testing.T) {
	t.Parallel()
	s := start(t)
	e := s.events()
	_, _, ok := e.next()
	require.True(t, ok)
	require.Equal(t, "+OK\r\n", s.c.Do("CONFIG", "SET", "requirepass", "s3cret"))
	for ok {
		_, _, ok = e.next()
	}
	code, _ := s.get("/v1/events")
	require.Equal(t, 401, code)
}

func TestNamesOfClientsStayText(t *testing.T) {
	t.Parallel()
	s := start(t)
	require.Equal(t, "+OK\r\n", s.c.Do("ACL", "SETUSER", "007", "on", ">secret", "+@all"))
	require.Equal(t, "+OK\r\n", s.c.Do("AUTH", "007", "secret"))
	require.Equal(t, "+OK\r\n", s.c.Do("CLIENT", "SETNAME", "08"))
	client := field(s.must(200, "GET", "/v1/clients", ""), "clients").([]any)[0]
	require.Equal(t, "007", field(client, "user"))
	require.Equal(t, "08", field(client, "name"))
}

func TestAdminPages(t *testing.T) {
	t.Parallel()
	s := start(t, "--slowlog-log-slower-than", "0")
	s.c.Do("CLIENT", "SETNAME", "me")
	clients := field(s.must(200, "GET", "/v1/clients", ""), "clients").([]any)
	require.Len(t, clients, 1)
	require.Equal(t, "me", field(clients[0], "name"))
	entries := field(s.must(200, "GET", "/v1/slowlog", ""), "entries").([]any)
	require.Equal(t, []any{"CLIENT", "SETNAME", "me"}, field(entries[len(entries)-1], "command"))
	log := s.must(200, "GET", "/v1/aof", "")
	require.Equal(t, "on", field(log, "state"))
	require.Nil(t, field(log, "lastRewriteSeconds"))
	require.Equal(t, "+OK\r\n", s.c.Do("CONFIG", "SET", "requirepass", "s3cret"))
	_, body := s.get("/v1/config", "Authorization", "Bearer s3cret")
	require.Contains(t, body, `{"name":"requirepass","value":"(hidden)"}`)
	require.NotContains(t, body, "s3cret")
	_, body = s.get("/v1/nodes", "Authorization", "Bearer s3cret")
	require.Contains(t, body, s.c.Conn.RemoteAddr().String())
	require.Contains(t, body, `"jobsWithTooFewCopies":0`)
}

// Lists have only the start of large bodies.
func TestListsShortenBodies(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.add("q", strings.Repeat("€", 10_000), "")
	s.add("q", "\xff"+strings.Repeat("x", 9999), "")
	s.add("q", "short", "")
	for _, path := range []string{"/v1/queues/q/jobs:peek?count=3", "/v1/queues/q/jobs?state=queued"} {
		jobs := field(s.must(200, "GET", path, ""), "jobs").([]any)
		require.Len(t, jobs, 3)
		for _, j := range jobs {
			switch size := field(j, "bodyBytes"); size {
			case 30000.0:
				require.Equal(t, strings.Repeat("€", 1365), field(j, "body"), "characters are not cut")
				require.Equal(t, true, field(j, "truncated"))
			case 10000.0:
				require.Equal(t, "base64", field(j, "encoding"))
				require.Equal(t, true, field(j, "truncated"))
			default:
				require.Equal(t, "short", field(j, "body"))
				require.NotContains(t, j, "truncated")
			}
		}
	}
	require.Equal(t, ":3\r\n", s.c.Do("QLEN", "q"), "the jobs stay in the queue")
	last := field(s.must(200, "GET", "/v1/queues/q/jobs:peek?count=-1", ""), "jobs").([]any)
	require.Len(t, last, 1)
	require.Equal(t, "short", field(last[0], "body"))
	for _, count := range []string{"0", "x", "1001"} {
		s.must(400, "GET", "/v1/queues/q/jobs:peek?count="+count, "")
	}
}

// GET requests of RestMQ remove elements. So they are refused for pages of other sites, and for HEAD.
func TestRestMQAndBrowsers(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.add("q", "x", "")
	for _, path := range []string{"/q/q", "/c/q"} {
		code, _ := s.get(path, "Sec-Fetch-Site", "cross-site")
		require.Equal(t, 403, code, path)
		code, _ = s.get(path, "User-Agent", "Mozilla/5.0") // over plain HTTP, browsers may not send Sec-Fetch-Site
		require.Equal(t, 403, code, path)
		code, _ = s.request("HEAD", path)
		require.Equal(t, 405, code, path)
	}
	require.Equal(t, ":1\r\n", s.c.Do("QLEN", "q"))
	code, body := s.get("/q/q", "Sec-Fetch-Site", "none") // the URL was typed into the browser
	require.Equal(t, 200, code)
	require.Contains(t, body, `"value":"x"`)
}

// The pages cannot load anything from other sites, and browsers can cache them.
func TestPages(t *testing.T) {
	t.Parallel()
	s := start(t)
	for path, kind := range map[string]string{"/": "text/html", "/dashboard/main.js": "text/javascript", "/dashboard/style.css": "text/css", "/dashboard/icon.svg": "image/svg+xml"} {
		r, err := http.NewRequestWithContext(t.Context(), "GET", s.baseURL()+path, nil)
		require.NoError(t, err)
		res, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		require.Equal(t, 200, res.StatusCode, path)
		require.Contains(t, res.Header.Get("Content-Type"), kind)
		require.Contains(t, res.Header.Get("Content-Security-Policy"), "default-src 'none'")
		code, _ := s.get(path, "If-None-Match", res.Header.Get("ETag"))
		require.Equal(t, 304, code, path)
	}
	for _, path := range []string{"/dashboard/none.js", "/dashboard/", "/dashboard/..%2Fdoc.go"} {
		code, body := s.get(path)
		require.GreaterOrEqual(t, code, 400, path)
		require.NotContains(t, body, "package")
	}
	for value, want := range map[string]int{"no": 404, "ro": 200, "yes": 200} {
		require.Equal(t, "+OK\r\n", s.c.Do("CONFIG", "SET", "dashboard", value))
		for _, path := range []string{"/", "/dashboard/main.js"} {
			code, _ := s.get(path)
			require.Equal(t, want, code, path)
		}
	}
}

// The links of the page begin with the path that a proxy names, unless that could lead elsewhere.
func TestPageUnderAPath(t *testing.T) {
	t.Parallel()
	s := start(t)
	for prefix, want := range map[string]string{
		"": "", "/": "", "/disqo": "/disqo/", "/ops/disqo/": "/ops/disqo/", "//example.com": "", `/\example.com`: "", "http://example.com": "", `/a"><b`: "",
	} {
		_, body := s.get("/", "X-Forwarded-Prefix", prefix)
		require.Contains(t, body, `src="`+want+`dashboard/main.js"`, prefix)
	}
	_, body := s.get("/v1/openapi.json", "X-Forwarded-Prefix", "/disqo")
	require.Contains(t, body, `"servers":[{"url":"/disqo"}]`)
}
