package tasktests

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
	"github.com/disqo/disqo/server/tests/servertest"
)

var flow = task.New[item]("flow")

const day = 24 * time.Hour

// register lets a function be the task flow.
func (s *shop) register(run func(ctx context.Context) error) {
	flow.Register(s.App, func(ctx context.Context, _ item) error { return run(ctx) })
}

// deploy replaces the app with one that has another function for the task flow.
func (s *shop) deploy(run func(ctx context.Context) error) {
	s.App = s.newApp()
	s.register(run)
}

func (s *shop) runFor(d time.Duration) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), testTimeout)
	defer cancel()
	return s.broker.RunTasksFor(ctx, s.App, d)
}

// stepsOf returns the text of the field steps in the body of a job, or "".
func (s *shop) stepsOf(id string) string {
	s.t.Helper()
	_, steps, _ := strings.Cut(s.show(id)["body"].(string), `"steps":`)
	return strings.TrimSuffix(steps, "}")
}

// trail is a list of events that is safe for concurrent use.
type trail struct {
	mu     sync.Mutex
	events []string
}

func (t *trail) add(event string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events = append(t.events, event)
}

func (t *trail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.events, " ")
}

// steps runs steps that only add their names.
func (t *trail) steps(ctx context.Context, names ...string) error {
	for _, name := range names {
		err := task.Do(ctx, name, func(context.Context) error {
			t.add(name)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// stepWorker is a running worker with one handler.
type stepWorker struct {
	s      *shop
	log    servertest.Log
	ends   chan error // of the deliveries
	cancel func()     // begins the stop
	stop   func()     // also waits for it
}

// work runs a worker until its stop, or the end of the test. The functions may change it first.
func (s *shop) work(changes ...func(*client.Worker)) *stepWorker {
	sw := &stepWorker{s: s, ends: make(chan error, 1000)}
	w := s.Worker()
	w.Handlers = 1
	w.LogOutcomes = true
	w.Log = slog.New(slog.NewTextHandler(&sw.log, nil))
	w.Done = func(_ *client.Job, _ time.Duration, err error) { sw.ends <- err }
	for _, change := range changes {
		change(w)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- w.Run(ctx) }()
	sw.cancel = cancel
	sw.stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(s.t, <-stopped)
	})
	s.t.Cleanup(sw.stop)
	return sw
}

// next waits for the end of a delivery, and returns its error.
func (w *stepWorker) next() error {
	w.s.t.Helper()
	return receive(w.s, w.ends)
}

func receive[T any](s *shop, from <-chan T) (value T) {
	s.t.Helper()
	select {
	case value = <-from:
	case <-time.After(testTimeout):
		s.t.Fatal("nothing has arrived in time")
	}
	return value
}

// Replies of a script that are none.
const (
	passOn = ""
	drop   = "drop"
)

// scriptedConn lets a function answer in place of the broker.
type scriptedConn struct {
	net.Conn
	script  func(written string) (reply string)
	replies bytes.Buffer
}

func (c *scriptedConn) Write(b []byte) (int, error) {
	switch reply := c.script(string(b)); reply {
	case passOn:
		return c.Conn.Write(b)
	case drop:
	default:
		c.replies.WriteString(reply + "\r\n")
	}
	return len(b), nil
}

func (c *scriptedConn) Read(b []byte) (int, error) {
	if c.replies.Len() > 0 {
		return c.replies.Read(b)
	}
	return c.Conn.Read(b)
}

// script replaces the app with one whose commands go through a function. Its client takes the broker for two nodes.
func (s *shop) script(o redis.UniversalOptions, script func(written string) (reply string)) {
	o.Addrs = []string{s.broker.Addr, "127.0.0.2:1"}
	o.Dialer = func(ctx context.Context, network, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, s.broker.Addr)
		return &scriptedConn{Conn: conn, script: script}, err
	}
	c := client.New(&o)
	c.NoDiscovery = true
	c.Log = slog.New(slog.DiscardHandler)
	s.t.Cleanup(func() { require.NoError(s.t, c.Close()) })
	s.App = &task.App{Client: c}
}

// hasBody reports whether a write is this command with the option BODY.
func hasBody(written, command string) bool {
	return strings.Contains(written, "\r\n"+command+"\r\n") && strings.Contains(written, "\r\nBODY\r\n")
}
