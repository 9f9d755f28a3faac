package httpapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const form = "application/x-www-form-urlencoded"

func (s *site) restMQ(status int, method, path, contentType, body string) map[string]any {
	s.t.Helper()
	code, answer := s.send(method, path, contentType, body)
	require.Equal(s.t, status, code, "%s %s: %v", method, path, answer)
	return answer.(map[string]any)
}

func TestRestMQ(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := s.restMQ(200, "POST", "/q/test", form, "value=foo+bar")["key"]
	require.Equal(t, 1.0, s.restMQ(200, "GET", "/stats/test", "", "")["len"])
	require.Equal(t, map[string]any{"queue": "test", "key": key, "value": "foo bar", "count": 1.0}, s.restMQ(200, "GET", "/q/test", "", ""))
	require.Equal(t, map[string]any{"error": "Null resultset"}, s.restMQ(404, "GET", "/q/test", "", ""))
	require.Equal(t, "0", s.c.Info("jobs", "registered_jobs"), "a taken element is gone")

	s.restMQ(200, "POST", "/queue", "", `{"cmd":"add","queue":"genesis","value":{"composer":"phil collins"}}`)
	s.restMQ(200, "POST", "/queue", form, "body="+url.QueryEscape(`{"cmd":"add","queue":"genesis","value":"turn it on"}`))
	require.Equal(t, `{"composer":"phil collins"}`, s.restMQ(200, "POST", "/queue", "", `{"cmd":"take","queue":"genesis"}`)["value"])
	got := s.restMQ(200, "POST", "/queue", "", `{"cmd":"get","queue":"genesis"}`)
	require.Equal(t, "turn it on", got["value"])
	require.Equal(t, "1", s.c.Info("jobs", "registered_jobs"), "it stays until it is deleted")
	require.Equal(t, 1.0, s.restMQ(200, "POST", "/queue", "", `{"cmd":"del","queue":"genesis","key":"`+got["key"].(string)+`"}`)["value"])
	s.restMQ(404, "POST", "/queue", "", `{"cmd":"get","queue":"genesis"}`)
	s.restMQ(400, "POST", "/queue", "", `{"cmd":"steal","queue":"genesis"}`)
	s.restMQ(400, "POST", "/queue", "", `nonsense`)
	s.restMQ(400, "POST", "/q/test", form, "other=1")

	require.Equal(t, "start", s.restMQ(200, "GET", "/control/test", "", "")["status"])
	require.Equal(t, "stop", s.restMQ(200, "POST", "/control/test", form, "status=stop")["status"])
	s.restMQ(200, "POST", "/q/test", form, "value=waits")
	s.restMQ(404, "GET", "/q/test", "", "")
	require.Equal(t, "start", s.restMQ(200, "POST", "/control/test", form, "status=start")["status"])
	s.restMQ(400, "POST", "/control/test", form, "status=perhaps")
	require.Equal(t, 1.0, s.restMQ(200, "DELETE", "/q/test", "", "")["status"])
}

// POST / takes a form, as in RestMQ, and answers with the key. It also takes commands, and answers them like RestMQ.
func TestRestMQRoot(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, test := range []struct{ query, body, want string }{
		{"", "queue=a/b&value=x", "x"},
		{"", "queue=a/b&msg=x%26y", "x&y"},
		{"", "queue=a/b&value=x&ttl=60", "x"},
		{"?queue=a/b", "value=x", "x"},
		{"?queue=a/b&value=x", "", "x"},
	} {
		code, key := s.post("/"+test.query, test.body)
		require.Equal(t, 200, code, key)
		require.Regexp(t, `^D-\S+\r\n$`, key)
		got := s.restMQ(200, "GET", "/?queue=a/b", "", "")
		require.Equal(t, []any{"a/b", strings.TrimSpace(key), test.want}, []any{got["queue"], got["key"], got["value"]})
	}
	s.restMQ(404, "GET", "/?queue=a/b", "", "")
	for _, body := range []string{"queue=q", "value=x", "queue=&value=x", "queue=q&value=x&other=1", "msg=x", "queue=q&value=x&ttl=soon", "queue=q&value=x&msg=y", "queue=q&value=x&body=y", ""} {
		code, answer := s.post("/", body)
		require.Equal(t, 400, code, "%s: %s", body, answer)
	}

	command := func(c string) map[string]any { return s.restMQ(200, "POST", "/", form, "msg="+url.QueryEscape(c)) }
	require.Equal(t, map[string]any{"error": "empty queue"}, command(`{"cmd":"take","queue":"q"}`))
	key := command(`{"cmd":"add","queue":"q","value":"x"}`)["key"]
	require.Equal(t, map[string]any{"queue": "q", "key": key, "value": "x", "count": 1.0}, command(`{"cmd":"get","queue":"q"}`))
	del := `{"cmd":"del","queue":"q","key":"` + key.(string) + `"}`
	require.Equal(t, true, command(del)["deleted"])
	require.Equal(t, false, s.restMQ(200, "POST", "/", "", del)["deleted"])
}

// post sends a form and returns the answer as text.
func (s *site) post(path, body string) (code int, answer string) {
	s.t.Helper()
	res, err := http.Post(s.baseURL()+path, form, strings.NewReader(body))
	require.NoError(s.t, err)
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(res.Body)
	require.NoError(s.t, err)
	return res.StatusCode, string(text)
}

// GET /q/ lists all queues that the user may access.
func TestRestMQList(t *testing.T) {
	t.Parallel()
	s := start(t)
	const n = 1100 // more than a page of QSCAN
	for i := range n {
		s.c.Job(fmt.Sprint("q", i), "b")
	}
	s.c.Job("a/b <\xff>", "b")
	code, page := s.get("/q/")
	require.Equal(t, 200, code)
	require.Equal(t, n+1, strings.Count(page, "<li>"))
	require.Contains(t, page, `<li><a href="/q/q7">/q/q7</a></li>`)
	require.Contains(t, page, `<li><a href="/q/a%2Fb%20%3C%FF%3E">/q/&#34;a/b &lt;\xff&gt;&#34;</a></li>`)
	code, _ = s.get("/q/a%2Fb%20%3C%FF%3E")
	require.Equal(t, 200, code, "the link works")
}

// Forms are accepted in the variants that people type. For others, the error says what is wrong.
func TestRestMQForms(t *testing.T) {
	t.Parallel()
	s := start(t)
	const multipart = "multipart/form-data; boundary=--x"
	part := func(name, value string) string {
		return "----x\r\nContent-Disposition: form-data; name=\"" + name + "\"\r\n\r\n" + value + "\r\n"
	}
	order := `{"cmd":"add","queue":"q","value":"a;b & c"}`
	for _, test := range []struct{ path, contentType, body, want string }{
		{"/q/q", form, "value=a;b", "a;b"},
		{"/q/q", form, "value=100%25+%26", "100% &"},
		{"/q/q", form, "queue=q&value=%FF", "/w=="}, // base64, because the value is not valid UTF-8
		{"/q/q", form, "\ufeffvalue=marked&", "marked"},
		{"/q/q", "", "value=no type", "no type"},
		{"/q/q", form, "msg=message", "message"},
		{"/q/q", multipart, part("value", "100%;&\r\n") + "----x--\r\n", "100%;&\r\n"},
		{"/queue", multipart, part("body", order) + "----x--\r\n", "a;b & c"},
		{"/queue", form, "body=" + url.QueryEscape("\ufeff"+order), "a;b & c"},
		{"/queue", form, "msg=" + url.QueryEscape(order), "a;b & c"},
		{"/queue", form, "\ufeff" + order, "a;b & c"},
		{"/queue", "application/json", encodeUTF16("\ufeff" + order), "a;b & c"},
		{"/queue", "application/json; charset=latin1", "{\"cmd\":\"add\",\"queue\":\"q\",\"value\":\"\xe9\"}", "é"},
	} {
		s.restMQ(200, "POST", test.path, test.contentType, test.body)
		require.Equal(t, test.want, s.restMQ(200, "GET", "/q/q", "", "")["value"], test.body)
	}
	s.restMQ(200, "POST", "/control/q", multipart, part("status", "Start ")+"----x--\r\n")
	for _, test := range []struct{ path, contentType, body, want string }{
		{"/q/q", form, "value=100%", "parameter value of the form cannot be read: invalid URL escape \"%\"; write a % as %25"},
		{"/q/q", form, "value=http://x/?a=1&b=2", `has a parameter "b", but it takes only value, msg, ttl and queue; write an ampersand in its value as %26`},
		{"/q/q", form, "value=a&value=b", "the parameter value twice"},
		{"/q/q", form, "", "has no parameter value"},
		{"/q/q", "multipart/form-data", part("value", "a"), "has no boundary"},
		{"/q/q", multipart, part("value", "a"), "multipart form cannot be read"},
		{"/q/q", multipart, part("valeu", "a") + "----x--\r\n", `has a parameter "valeu"`},
		{"/control/q", form, "status=100%", "parameter status of the form cannot be read"},
		{"/queue", form, "body=%zz", "parameter body of the form cannot be read"},
		{"/queue", form, `{"cmd":“add”}`, "line 1: JSON has no '“' (U+201C) here"},
		{"/queue", form, `{"cmd":"add","queue":"q","value":"\ud800"}`, "no Unicode text"},
		{"/queue", form, `{"cmd":"add"}`, "there is no queue"},
	} {
		require.Contains(t, s.restMQ(400, "POST", test.path, test.contentType, test.body)["error"], test.want, test.body)
	}
	require.Equal(t, "0", s.c.Info("jobs", "registered_jobs"))
}

// A stream returns each element once. Elements that come after the client has left stay in the queue.
func TestRestMQStream(t *testing.T) {
	t.Parallel()
	s := start(t)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	r, err := http.NewRequestWithContext(ctx, "GET", s.baseURL()+"/c/test", nil)
	require.NoError(t, err)
	res, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer func() { _ = res.Body.Close() }()
	lines := bufio.NewScanner(res.Body)
	for _, value := range []string{"a", "b", strings.Repeat("c", 10_000)} {
		s.restMQ(200, "POST", "/q/test", form, "value="+value)
		require.True(t, lines.Scan())
		var e map[string]any
		require.NoError(t, json.Unmarshal(lines.Bytes(), &e))
		require.Equal(t, value, e["value"])
	}
	s.waitForBlocked(1)
	require.Equal(t, "0", s.c.Info("jobs", "registered_jobs"))
	leave()
	s.waitForBlocked(0)
	s.restMQ(200, "POST", "/q/test", form, "value=later")
	require.Equal(t, ":1\r\n", s.c.Do("QLEN", "test"))
}

// If a stream is refused, the status says so.
func TestRestMQStreamIsRefused(t *testing.T) {
	t.Parallel()
	s := start(t, "--user", "worker", "on", ">s3cret", "~mail", "+@consume")
	s.restMQ(200, "POST", "/q/mail", form, "value=a")
	stream := func(queue, password string) *http.Response {
		r, err := http.NewRequestWithContext(t.Context(), "GET", s.baseURL()+"/c/"+queue, nil)
		require.NoError(t, err)
		r.SetBasicAuth("worker", password)
		res, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		t.Cleanup(func() { _ = res.Body.Close() })
		return res
	}
	require.Equal(t, 401, stream("mail", "secret").StatusCode)
	res := stream("sms", "s3cret")
	require.Equal(t, 403, res.StatusCode)
	var refused map[string]string
	require.NoError(t, json.NewDecoder(res.Body).Decode(&refused))
	require.Equal(t, "User worker has no permissions to access the queue 'sms'", refused["error"])

	res = stream("mail", "s3cret")
	require.Equal(t, 200, res.StatusCode)
	line, err := bufio.NewReader(res.Body).ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, line, `"value":"a"`)
}
