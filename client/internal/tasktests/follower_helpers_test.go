package tasktests

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
	"github.com/disqo/disqo/server/tests/servertest"
)

// following is a running worker of the queue "default". Nothing serves the queue "images", so its tasks wait until the test ends them.
type following struct {
	deliveries atomic.Int64 // of batches
	log        servertest.Log
	stop       func()
}

// follow runs a worker with one handler until its stop, or the end of the test.
func (s *shop) follow(app *task.App) *following {
	f := &following{}
	w := app.Worker()
	w.Queues = []string{"default"}
	w.Handlers = 1
	w.Log = slog.New(slog.NewTextHandler(&f.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	handle := w.Handle
	w.Handle = func(ctx context.Context, j *client.Job) error {
		err := handle(ctx, j)
		if j.Task() == "disqo.batch" {
			f.deliveries.Add(1)
		}
		return err
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- w.Run(ctx) }()
	f.stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(s.t, <-stopped)
	})
	s.t.Cleanup(f.stop)
	return f
}

// appWith returns another app for the broker, which has no tasks.
func (s *shop) appWith(o redis.UniversalOptions) *task.App {
	o.Addrs = []string{s.broker.Addr}
	c := client.New(&o)
	c.Log = slog.New(slog.DiscardHandler)
	s.t.Cleanup(func() { require.NoError(s.t, c.Close()) })
	return &task.App{Client: c}
}

// tappedConn shows each write to a function, which says whether it reaches the broker.
type tappedConn struct {
	net.Conn
	passes func(written string) bool
}

func (c tappedConn) Write(b []byte) (int, error) {
	if !c.passes(string(b)) {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func tap(passes func(written string) bool) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return tappedConn{conn, passes}, err
	}
}

type savedPart struct {
	First  int
	Bodies []string
}

type savedState struct {
	task.Counts
	Parts           []savedPart
	Waiting, Failed []string
}

// saved returns the state in the body of a batch. Unlike Progress, it has only what a worker has counted.
func (s *shop) saved(b *task.BatchHandle) savedState {
	s.t.Helper()
	var body struct{ Args savedState }
	require.NoError(s.t, json.Unmarshal([]byte(s.show(b.ID)["body"].(string)), &body))
	return body.Args
}

// added waits until a batch has so many uncounted tasks, and returns their IDs.
func (s *shop) added(b *task.BatchHandle, tasks int) (ids []string) {
	s.t.Helper()
	s.until("the tasks are added", func() bool {
		ids = s.saved(b).Waiting
		return len(ids) == tasks
	})
	return ids
}

// onEach sends a command for some jobs.
func (s *shop) onEach(command string, ids []string) {
	s.t.Helper()
	words := []any{command}
	for _, id := range ids {
		words = append(words, id)
	}
	s.do(words...)
}

func (s *shop) wait(b *task.BatchHandle) task.Counts {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), testTimeout)
	defer cancel()
	counts, err := b.Wait(ctx)
	require.NoError(s.t, err)
	return counts
}

// countRuns registers a task that counts its runs.
func (s *shop) countRuns(which *task.Task[item]) *atomic.Int64 {
	var runs atomic.Int64
	which.Register(s.App, func(context.Context, item) error {
		runs.Add(1)
		return nil
	})
	return &runs
}
