//go:build integration

package beanstalk

import (
	"bufio"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestMain(m *testing.M) { servertest.Main(m) }

// testTimeout is the most time that a test waits for anything.
const testTimeout = time.Minute

func withPort(directives ...string) []string {
	return append([]string{"--beanstalk-port", "any"}, directives...)
}

func start(t *testing.T, directives ...string) *servertest.Server {
	return servertest.Start(t, withPort(directives...)...)
}

func addrOf(s *servertest.Server) string { return s.Broker.BeanstalkAddr().String() }

// steady keeps the leader in office on a busy machine.
var steady = []string{"--cluster-node-timeout", "120000"}

// aloneAndForwarded runs a test at a single node, and at two followers of a cluster.
func aloneAndForwarded(t *testing.T, test func(t *testing.T, a, b *servertest.Server), directives ...string) {
	t.Parallel()
	t.Run("one node", func(t *testing.T) {
		t.Parallel()
		s := start(t, directives...)
		test(t, s, s)
	})
	t.Run("followers", func(t *testing.T) {
		t.Parallel()
		followers := servertest.StartNodes(t, 3, append(withPort(directives...), steady...)...).Followers(t)
		test(t, followers[0], followers[1])
	})
}

// client is a connection. Its requests and replies lack their last line end.
type client struct {
	t   *testing.T
	raw *servertest.Client
	r   *bufio.Reader
}

func dial(t *testing.T, addr string) *client {
	raw := servertest.Dial(t, addr)
	return &client{t, raw, bufio.NewReader(raw.Conn)}
}

func connect(t *testing.T, s *servertest.Server) *client { return dial(t, addrOf(s)) }

func (c *client) send(requests ...string) { c.raw.Send(strings.Join(requests, "\r\n") + "\r\n") }

var announcesBody = regexp.MustCompile(`^(?:OK|RESERVED \d+|FOUND \d+) (\d+)\r\n$`)

func (c *client) read() string {
	c.t.Helper()
	require.NoError(c.t, c.raw.Conn.SetReadDeadline(time.Now().Add(testTimeout)))
	text, err := c.r.ReadString('\n')
	require.NoError(c.t, err)
	if m := announcesBody.FindStringSubmatch(text); m != nil {
		size, _ := strconv.Atoi(m[1])
		body := make([]byte, size+2)
		_, err = io.ReadFull(c.r, body)
		require.NoError(c.t, err)
		text += string(body)
	}
	text, ends := strings.CutSuffix(text, "\r\n")
	require.True(c.t, ends, text)
	return text
}

func (c *client) do(request string) string {
	c.t.Helper()
	c.send(request)
	return c.read()
}

// is checks the reply to a request, as servertest.Replied does.
func (c *client) is(request, want string) {
	c.t.Helper()
	servertest.Replied(c.t, want, c.do(request), request)
}

// ends checks all that comes until the broker closes the connection.
func (c *client) ends(want string) {
	c.t.Helper()
	require.NoError(c.t, c.raw.Conn.SetReadDeadline(time.Now().Add(testTimeout)))
	rest, err := io.ReadAll(c.r)
	require.NoError(c.t, err)
	require.Equal(c.t, want, string(rest))
}

// only uses and watches a tube instead of the default one.
func (c *client) only(tube string) *client {
	c.is("use "+tube, "USING "+tube)
	c.is("watch "+tube, "WATCHING 2")
	c.is("ignore default", "WATCHING 1")
	return c
}

const (
	poll = "reserve-with-timeout 0"
	hour = 3600
)

func put(priority, delay, ttr int, body string) string {
	return fmt.Sprintf("put %d %d %d %d\r\n%s", priority, delay, ttr, len(body), body)
}

var plainPut = put(1024, 0, hour, "x")

// insert sends a put, and returns the number of the job.
func (c *client) insert(request string) string {
	c.t.Helper()
	job, ok := strings.CutPrefix(c.do(request), "INSERTED ")
	require.True(c.t, ok, job)
	return job
}

// reserved returns the reply with a job whose body is x.
func reserved(job string) string { return "RESERVED " + job + " 1\r\nx" }

// shows checks some lines of statistics.
func (c *client) shows(request string, lines ...string) {
	c.t.Helper()
	require.Subset(c.t, strings.Split(c.do(request), "\n"), lines)
}

// awaits waits for a line of statistics.
func (c *client) awaits(request, line string) {
	c.t.Helper()
	servertest.Until(c.t, request+" shows "+line, testTimeout, func() bool { return strings.Contains(c.do(request), "\n"+line+"\n") })
}
