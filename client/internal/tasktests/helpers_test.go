package tasktests

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/client/internal/pace"
	"github.com/disqo/disqo/client/task"
	"github.com/disqo/disqo/server/tests/servertest"
)

const testTimeout = time.Minute

func TestMain(m *testing.M) {
	pace.Fetch = 200 * time.Millisecond // each worker waits so long at its end
	servertest.MainParallel(m, 8)       // batches mostly pause
}

type item struct {
	N    int    `json:"n"`
	Text string `json:"text,omitempty"`
}

// shop is an application with its own broker.
type shop struct {
	*task.App
	t      *testing.T
	broker *disqotest.Broker
}

func newShop(t *testing.T) *shop {
	t.Parallel()
	s := &shop{t: t, broker: disqotest.Start(t)}
	s.App = s.newApp()
	return s
}

func (s *shop) newApp() *task.App {
	app := &task.App{Client: s.broker.Client(s.t)}
	app.Client.Log = slog.New(slog.DiscardHandler)
	return app
}

func (s *shop) run() error {
	ctx, cancel := context.WithTimeout(s.t.Context(), testTimeout)
	defer cancel()
	return s.broker.RunTasks(ctx, s.App)
}

// runThroughFailures runs all tasks, and returns how often they failed.
func (s *shop) runThroughFailures() (failures int) {
	for ; s.run() != nil; failures++ {
		require.Less(s.t, failures, 100)
	}
	return failures
}

func (s *shop) do(words ...any) any {
	s.t.Helper()
	reply, err := s.Client.Do(s.t.Context(), words...)
	require.NoError(s.t, err)
	return reply
}

func (s *shop) show(id string) map[string]any {
	s.t.Helper()
	fields := map[string]any{}
	for list := s.do("SHOW", id, "FULL", "CLUSTER").([]any); len(list) > 0; list = list[2:] {
		fields[list[0].(string)] = list[1]
	}
	return fields
}

func (s *shop) enqueue(which *task.Task[item], n int, options ...task.Option) *task.Handle {
	s.t.Helper()
	h, err := which.Enqueue(s.t.Context(), s.App, item{N: n}, options...)
	require.NoError(s.t, err)
	return h
}

// record registers a task that notes its arguments. Read them after run.
func (s *shop) record(which *task.Task[item]) *[]item {
	var ran []item
	which.Register(s.App, func(_ context.Context, args item) error {
		ran = append(ran, args)
		return nil
	})
	return &ran
}

// start runs a worker until the end of the test.
func (s *shop) start(w *client.Worker) {
	stopped := make(chan error)
	go func() { stopped <- w.Run(s.t.Context()) }()
	s.t.Cleanup(func() { require.NoError(s.t, <-stopped) })
}

func (s *shop) until(what string, holds func() bool) {
	s.t.Helper()
	servertest.Until(s.t, what, testTimeout, holds)
}
