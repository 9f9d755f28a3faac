package httpapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// readFor limits how long a test waits for an element.
const readFor = 30 * time.Second

// mqReader is a client that reads a queue. next returns the next value, and leave disconnects.
type mqReader struct {
	next  func() (string, error)
	leave func()
}

func (r mqReader) gets(t *testing.T, want string) {
	t.Helper()
	value, err := r.next()
	require.NoError(t, err)
	require.Equal(t, want, value)
}

// stream reads /c/{queue}.
func (s *site) stream(queue string) mqReader {
	s.t.Helper()
	ctx, leave := context.WithCancel(s.t.Context())
	s.t.Cleanup(leave)
	r, err := http.NewRequestWithContext(ctx, "GET", s.baseURL()+"/c/"+queue, nil)
	require.NoError(s.t, err)
	res, err := http.DefaultClient.Do(r)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = res.Body.Close() })
	require.Equal(s.t, 200, res.StatusCode)
	lines := bufio.NewReader(res.Body)
	return mqReader{func() (string, error) { return valueOf(lines.ReadBytes('\n')) }, leave}
}

// dial opens a WebSocket for /ws/{queue}.
func (s *site) dial(queue string, headers ...string) (*websocket.Conn, *http.Response, error) {
	s.t.Helper()
	h := http.Header{}
	for i := 0; i < len(headers); i += 2 {
		h.Set(headers[i], headers[i+1])
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), readFor)
	defer cancel()
	c, res, err := websocket.Dial(ctx, s.baseURL()+"/ws/"+queue, &websocket.DialOptions{HTTPHeader: h})
	if err == nil {
		c.SetReadLimit(-1)
		s.t.Cleanup(func() { _ = c.CloseNow() })
	}
	return c, res, err
}

// read returns the next message of a WebSocket.
func read(c *websocket.Conn) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), readFor)
	defer cancel()
	_, text, err := c.Read(ctx)
	return text, err
}

func (s *site) socket(queue string) mqReader {
	s.t.Helper()
	c, _, err := s.dial(queue)
	require.NoError(s.t, err)
	return mqReader{func() (string, error) { return valueOf(read(c)) }, func() { _ = c.CloseNow() }}
}

// valueOf returns the value of an element in JSON.
func valueOf(text []byte, err error) (string, error) {
	var e struct{ Value string }
	if err == nil {
		err = json.Unmarshal(text, &e)
	}
	return e.Value, err
}

func (s *site) setPolicy(queue, policy string) {
	s.t.Helper()
	code, _ := s.send("POST", "/p/"+queue, form, "policy="+policy)
	require.Equal(s.t, 200, code)
	require.Equal(s.t, policy, s.restMQ(200, "GET", "/p/"+queue, "", "")["value"])
}

// noJobs waits until all elements were acknowledged.
func (s *site) noJobs() {
	s.t.Helper()
	servertest.Until(s.t, "all elements were acknowledged", readFor, func() bool { return s.c.Info("jobs", "registered_jobs") == "0" })
}

// With roundrobin, an element goes to the reader that has waited the longest. With broadcast, all readers get all
// elements in the same order. The policy can change while readers wait.
func TestRestMQPolicies(t *testing.T) {
	t.Parallel()
	s := start(t)
	readers := []mqReader{s.stream("q"), s.socket("q"), s.stream("q"), s.socket("q")}
	type element struct {
		reader int
		value  string
	}
	got := make(chan element)
	for i, r := range readers {
		go func() {
			for {
				value, err := r.next()
				if err != nil {
					return
				}
				got <- element{i, value}
			}
		}()
	}
	for range 2 {
		var turns []int
		for i := range 3 * len(readers) {
			s.waitForBlocked(len(readers))
			s.restMQ(200, "POST", "/q/q", form, "value="+fmt.Sprint(i))
			e := <-got
			require.Equal(t, fmt.Sprint(i), e.value)
			turns = append(turns, e.reader)
		}
		slices.Sort(turns[:len(readers)])
		require.Equal(t, []int{0, 1, 2, 3}, turns[:len(readers)])
		require.Equal(t, turns[len(readers):2*len(readers)], turns[2*len(readers):])
		s.noJobs()

		s.setPolicy("q", "broadcast")
		s.restMQ(200, "POST", "/q/q", form, "value=first") // when all have got it, no reader waits as before
		for range readers {
			require.Equal(t, "first", (<-got).value)
		}
		var values []string
		for i := range 200 {
			values = append(values, fmt.Sprint("all", i))
			s.restMQ(200, "POST", "/q/q", form, "value="+values[i])
		}
		all := make([][]string, len(readers))
		for range len(readers) * len(values) {
			e := <-got
			all[e.reader] = append(all[e.reader], e.value)
		}
		for i := range readers {
			require.Equal(t, values, all[i])
		}
		s.noJobs()
		s.setPolicy("q", "roundrobin")
	}
	s.restMQ(400, "POST", "/p/q", form, "policy=perhaps")
	s.restMQ(400, "POST", "/p/q", form, "")
}

// The reader that has waited for all keeps its place when the policy becomes roundrobin.
func TestRestMQReaderKeepsItsPlace(t *testing.T) {
	t.Parallel()
	s := start(t)
	for i := range 20 {
		queue := fmt.Sprint("q", i)
		s.setPolicy(queue, "broadcast")
		first := s.socket(queue)
		s.waitForBlocked(1)
		others := []mqReader{s.socket(queue), s.socket(queue)}
		s.setPolicy(queue, "roundrobin")
		s.waitForBlocked(3)
		s.restMQ(200, "POST", "/q/"+queue, form, "value=a")
		first.gets(t, "a")
		s.noJobs()
		for _, r := range append(others, first) {
			r.leave()
		}
		s.waitForBlocked(0)
	}
}

// Without a reader, elements stay in the queue. The first reader gets them.
func TestRestMQBroadcastWithoutReaders(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.setPolicy("q", "broadcast")
	first := s.stream("q")
	second := s.socket("q")
	s.restMQ(200, "POST", "/q/q", form, "value=a")
	first.gets(t, "a")
	second.gets(t, "a")
	s.noJobs()
	s.waitForBlocked(1)
	first.leave()
	second.leave()
	s.waitForBlocked(0)
	s.restMQ(200, "POST", "/q/q", form, "value=b")
	require.Equal(t, ":1\r\n", s.c.Do("QLEN", "q"))
	s.socket("q").gets(t, "b")
	s.noJobs()
}

// PAUSE stops a queue with either policy.
func TestRestMQBroadcastIsPaused(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.setPolicy("q", "broadcast")
	s.restMQ(200, "POST", "/control/q", form, "status=stop")
	readers := []mqReader{s.stream("q"), s.socket("q")}
	s.restMQ(200, "POST", "/q/q", form, "value=a")
	s.waitForBlocked(1)
	require.Equal(t, ":1\r\n", s.c.Do("QLEN", "q"))
	s.restMQ(200, "POST", "/control/q", form, "status=start")
	for _, r := range readers {
		r.gets(t, "a")
	}
}

// The policy is the same after a restart.
func TestRestMQPolicyIsKept(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	open := func() (*servertest.Server, *site) {
		server := servertest.Start(t, "--http-port", "any", "--dir", dir)
		return server, &site{t, server.Dial(t), ""}
	}
	server, s := open()
	s.setPolicy("q", "broadcast")
	s.setPolicy("%FF%0A", "broadcast")
	s.setPolicy("other", "broadcast")
	s.setPolicy("other", "roundrobin")
	server.Stop(t)
	_, s = open()
	for queue, want := range map[string]string{"q": "broadcast", "%FF%0A": "broadcast", "other": "roundrobin", "new": "roundrobin"} {
		require.Equal(t, want, s.restMQ(200, "GET", "/p/"+queue, "", "")["value"], queue)
	}
}

// A WebSocket gets elements in the format of /c/{queue}, and sends back what it receives.
func TestRestMQSocket(t *testing.T) {
	t.Parallel()
	s := start(t)
	c, _, err := s.dial("q")
	require.NoError(t, err)
	key := s.restMQ(200, "POST", "/q/q", form, "value=a")["key"].(string)
	text, err := read(c)
	require.NoError(t, err)
	require.JSONEq(t, `{"queue":"q","key":"`+key+`","value":"a","count":1}`, string(text))
	require.NoError(t, c.Write(t.Context(), websocket.MessageText, []byte("hello")))
	text, err = read(c)
	require.NoError(t, err)
	require.Equal(t, "hello", string(text))
	s.noJobs()
	require.NoError(t, c.Close(websocket.StatusNormalClosure, ""))
	s.waitForBlocked(0)
	s.restMQ(200, "POST", "/q/q", form, "value=later")
	require.Equal(t, ":1\r\n", s.c.Do("QLEN", "q"))
	code, _ := s.send("GET", "/ws/q", "", "")
	require.Equal(t, 426, code, "this is no WebSocket")
	require.Equal(t, ":1\r\n", s.c.Do("QLEN", "q"))
}

// Pages of other sites cannot open a WebSocket. The page of this node can, also in browsers that send no
// Sec-Fetch-Site.
func TestRestMQSocketChecksOrigin(t *testing.T) {
	t.Parallel()
	s := start(t)
	const browser = "Mozilla/5.0"
	for _, test := range []struct {
		status  int
		headers []string
	}{
		{101, nil},
		{101, []string{"User-Agent", browser, "Origin", s.baseURL()}},
		{101, []string{"User-Agent", browser, "Origin", s.baseURL(), "Sec-Fetch-Site", "same-origin"}},
		{403, []string{"User-Agent", browser, "Origin", "http://evil.example"}},
		{403, []string{"User-Agent", browser, "Origin", "null"}},
		{403, []string{"User-Agent", browser, "Origin", s.baseURL(), "Sec-Fetch-Site", "cross-site"}},
		{403, []string{"User-Agent", browser}},
	} {
		_, res, _ := s.dial("q", test.headers...)
		require.NotNil(t, res, test.headers)
		require.Equal(t, test.status, res.StatusCode, "%v", test.headers)
	}
}

// A reader needs the permission for its queue all the time, also for elements that another reader has fetched.
func TestRestMQReadersNeedPermission(t *testing.T) {
	t.Parallel()
	s := start(t, "--user", "worker", "on", ">s3cret", "~mail", "+@consume")
	for _, test := range []struct {
		queue, cookie string
		status        int
	}{{"mail", "auth=worker:secret", 401}, {"sms", "auth=worker:s3cret", 403}, {"mail", "auth=worker:s3cret", 101}} {
		_, res, _ := s.dial(test.queue, "Cookie", test.cookie)
		require.NotNil(t, res)
		require.Equal(t, test.status, res.StatusCode)
	}
	s.setPolicy("mail", "broadcast")
	c, _, err := s.dial("mail", "Cookie", "auth=worker:s3cret")
	require.NoError(t, err)
	other := s.stream("mail")
	s.restMQ(200, "POST", "/q/mail", form, "value=a")
	text, err := read(c)
	require.NoError(t, err)
	require.Contains(t, string(text), `"value":"a"`)
	other.gets(t, "a")
	require.Equal(t, "+OK\r\n", s.c.Do("ACL", "SETUSER", "worker", "resetkeys"))
	s.restMQ(200, "POST", "/q/mail", form, "value=b")
	other.gets(t, "b")
	_, err = read(c)
	require.Equal(t, websocket.StatusGoingAway, websocket.CloseStatus(err), "%v", err)

	r, err := http.NewRequestWithContext(t.Context(), "POST", s.baseURL()+"/p/mail", strings.NewReader("policy=roundrobin"))
	require.NoError(t, err)
	r.SetBasicAuth("worker", "s3cret")
	res, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.Equal(t, 403, res.StatusCode)
}
