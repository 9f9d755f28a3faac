package session_test

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/store/model"
)

const (
	waitFor   = 30 * time.Second
	pollEvery = time.Millisecond
)

// client is a session without a socket.
type client struct {
	session.Session
	info broker.Client
}

// newSession returns a session on a server that does not run.
func newSession(t testing.TB, directives ...string) *client {
	t.Helper()
	s := newSessionWithoutTimers(t, directives...)
	s.Node.Start()
	return s
}

func newSessionWithoutTimers(t testing.TB, directives ...string) *client {
	t.Helper()
	set, err := config.Load(append([]string{"--bind", "127.0.0.1", "--port", "any", "--dir", t.TempDir()}, directives...))
	require.NoError(t, err)
	srv, err := server.New(server.Options{Config: set, Log: slog.New(slog.NewTextHandler(io.Discard, nil)), Embedded: true})
	require.NoError(t, err)
	if set.Get().AppendOnly {
		require.NoError(t, srv.Load(t.Context()))
		srv.Loaded()
	}
	t.Cleanup(func() { require.NoError(t, srv.Close()) })
	commands, err := command.New(nil)
	require.NoError(t, err)
	return connect(srv.Broker, commands)
}

func connect(b *broker.Broker, commands *session.Commands) *client {
	c := &client{}
	c.info.OnWake(func() {}, nil)
	c.Init(b, commands, &c.info, func() {})
	return c
}

// another returns another session on the same server.
func (c *client) another() *client { return connect(c.Broker, c.Commands) }

// do executes a command and returns the new replies.
func (c *client) do(line string) string {
	from := len(c.Reply.B)
	c.Execute(words(line))
	return string(c.Reply.B[min(from, len(c.Reply.B)):])
}

func words(line string) (args [][]byte) {
	for w := range strings.FieldsSeq(line) {
		args = append(args, []byte(w))
	}
	return args
}

func (c *client) queued(queue string) int { return c.Node.Shards.QueueLen([]byte(queue)) }

func start(d output.Delivery) uint64 {
	at, _ := d.Span()
	return at
}

func end(d output.Delivery) uint64 {
	_, at := d.Span()
	return at
}

// A session remembers where each delivered job is among the bytes of the replies.
func TestPositionsOfDeliveredJobs(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	for i := range 12 {
		s.do(fmt.Sprintf("addjob q body%d 0", i))
	}
	s.Out.Sent(len(s.Reply.B), 0)
	sent := s.Out.SentBytes()
	s.do("getjob from q")                 // one job
	s.do("getjob count 10 from q")        // ten jobs, as many as asked for
	s.do("getjob count 100 from q other") // one job, so the array header is replaced
	require.Len(t, s.Out.Deliveries(), 12)
	all := string(s.Reply.B)
	for i, d := range s.Out.Deliveries() {
		start, end := d.Span()
		part := all[start-sent : end-sent]
		require.True(t, strings.HasPrefix(part, "*3\r\n$1\r\nq\r\n$40\r\n"+d.ID().String()), "job %d: %q", i, part)
		require.True(t, strings.HasSuffix(part, fmt.Sprintf("body%d\r\n", i)), "job %d: %q", i, part)
	}
	_, end := s.Out.Deliveries()[4].Span()
	s.Out.Confirm(end)
	require.Len(t, s.Out.Deliveries(), 7)
	s.Out.Confirm(sent + uint64(len(all)))
	require.Empty(t, s.Out.Deliveries())
}

// Jobs return to their queue if their reply was not sent. An at-most-once job returns only if no byte of its reply was
// sent.
func TestUnsentJobsReturnToQueue(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		once      bool
		sent      func(d []output.Delivery) uint64
		want      int
		condition string
	}{
		{false, func([]output.Delivery) uint64 { return 0 }, 2, "nothing was sent"},
		{false, func(d []output.Delivery) uint64 { return end(d[0]) }, 1, "the first was sent"},
		{false, func(d []output.Delivery) uint64 { return end(d[1]) - 1 }, 1, "all but a byte was sent"},
		{false, func(d []output.Delivery) uint64 { return end(d[1]) }, 0, "all was sent"},
		{true, func([]output.Delivery) uint64 { return 0 }, 2, "nothing was sent"},
		{true, func(d []output.Delivery) uint64 { return start(d[0]) + 1 }, 1, "a byte of the first was sent"},
		{true, func(d []output.Delivery) uint64 { return start(d[1]) }, 1, "the first was sent"},
		{true, func(d []output.Delivery) uint64 { return start(d[1]) + 1 }, 0, "a byte of the second was sent"},
	} {
		s := newSession(t)
		option := ""
		if c.once {
			option = " retry 0"
		}
		s.do("addjob q a 0" + option)
		s.do("addjob q b 0" + option)
		s.do("getjob count 2 from q")
		require.Zero(t, s.queued("q"))
		s.Close(c.sent(s.Out.Deliveries()), c.sent(s.Out.Deliveries()))
		require.Equal(t, c.want, s.queued("q"), "at most once %t, %s", c.once, c.condition)
		st, _ := s.Node.Shards.QueueStat([]byte("q"))
		events := &st.Counts.Events
		require.EqualValues(t, 2, events[model.EventDelivered], "returned jobs still count as delivered")
		require.EqualValues(t, 2, events[model.EventLeft])
		require.EqualValues(t, 2+c.want, events[model.EventQueued])
		require.EqualValues(t, c.want, events[model.EventReturned])
	}
}

// A client may get a job at the moment when its connection ends. The job then returns to its queue.
func TestJobForClosedConnectionReturnsToQueue(t *testing.T) {
	t.Parallel()
	for _, retry := range []string{"0", "60"} {
		s := newSession(t)
		require.Empty(t, s.do("getjob from q"))
		require.True(t, s.Waits() && s.MustWait())
		other := s.another()
		other.do("addjob q x 0 retry " + retry)
		require.Zero(t, s.queued("q"), "the waiting client got the job")
		s.Close(0, 0)
		require.Equal(t, 1, s.queued("q"), "the job returned to its queue")
		require.Zero(t, s.Stats.Blocked.Load())
	}
}

func TestNoJobAfterTimeout(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.do("getjob timeout 1 from q")
	require.True(t, s.Halt())
	require.False(t, s.Deadline().IsZero())
	require.Eventually(t, s.Settle, waitFor, pollEvery)
	require.Equal(t, "*-1\r\n", string(s.Reply.B))
	require.False(t, s.MustWait())
	other := s.another()
	other.do("addjob q x 0")
	require.Equal(t, 1, s.queued("q"), "the client no longer waits")
}

func TestStopEndsWaitingGetJob(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.do("getjob from q")
	s.Stop()
	s.Stop()
	require.Empty(t, string(s.Reply.B), "the connection is closed")
	require.True(t, s.Closing)
	require.False(t, s.Waits())
}

func TestClientReply(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	require.Empty(t, s.do("client reply off"))
	require.Empty(t, s.do("ping"))
	s.do("addjob q x 0")
	require.Empty(t, s.do("getjob from q"))
	require.Empty(t, s.Out.Deliveries(), "a job without a reply does not return to its queue")
	require.Equal(t, "+OK\r\n", s.do("client reply on"))
	require.Empty(t, s.do("client reply skip"))
	require.Empty(t, s.do("nonsense"))
	require.Equal(t, "+PONG\r\n", s.do("ping"))
}

// A reply is limited to the number of bytes that a client may leave unread.
func TestFetchStopsAtTheOutputLimit(t *testing.T) {
	t.Parallel()
	s := newSession(t, "--client-output-buffer-limit", "normal", "65536", "0", "0")
	body := strings.Repeat("x", 10_000)
	for range 20 {
		s.do("addjob q " + body + " 0")
	}
	s.Out.Sent(len(s.Reply.B), 0)
	require.Less(t, len(s.do("getjob count 20 from q")), 90_000)
	require.Len(t, s.Out.Deliveries(), 7)
	require.Equal(t, 13, s.queued("q"), "the rest stays in the queue")
	require.Less(t, len(s.do("qpeek q 100")), 90_000)
	require.Contains(t, s.do("jscan busyloop reply all"), "-ERR the reply would exceed 65536 bytes")
}

// If the server stops, it executes what paused clients have sent, without waiting for the end of the pause.
func TestStopEndsPause(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.do("debug sleep 60")
	s.do("client pause 60000")
	require.True(t, s.MustWait())
	require.False(t, s.Settle())
	s.BeginStopping()
	require.True(t, s.Settle(), "the session executes what was received")
	require.False(t, s.MustWait())
}

func TestHelloAuth(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	require.Contains(t, s.do("hello 3 auth bob x"), "-WRONGPASS")
	require.Equal(t, 2, s.Reply.Proto, "a refused HELLO must not change the protocol")
	require.Contains(t, s.do("hello 3 auth default x"), "%7")
}

// A web page can make a browser send lines to a port of its own machine. So a line that looks like HTTP ends the
// connection before the body is read.
func TestHTTPRequestClosesConnection(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"POST / HTTP/1.1", "host: 127.0.0.1:7711"} {
		s := newSession(t)
		require.Contains(t, s.do(line), "-ERR unknown command")
		require.True(t, s.Closing, line)
	}
}

func TestLatencyLatestDuringReset(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 3000 {
			s.Latency.Note(1, "fast-command", 5e6)
			s.Latency.Reset(nil)
		}
	}()
	for running := true; running; {
		select {
		case <-done:
			running = false
		default:
		}
		require.Contains(t, []string{"*0", "*1"}, s.do("latency latest")[:2])
		s.Out.Sent(0, 0)
	}
}
