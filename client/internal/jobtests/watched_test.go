package jobtests

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// watched is a worker for the queue q, with its log and its monitor.
type watched struct {
	*client.Worker
	t   *testing.T
	log servertest.Log
}

func watch(t *testing.T, w client.Worker) *watched {
	x := &watched{Worker: &w, t: t}
	w.Queues = []string{"q"}
	w.Log = slog.New(slog.NewTextHandler(&x.log, nil))
	return x
}

// start runs the worker. stop waits until Run has returned.
func (w *watched) start() (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	returned := make(chan error, 1)
	go func() {
		defer close(returned)
		returned <- w.Run(ctx)
	}()
	stop = func() {
		cancel()
		require.NoError(w.t, next(w.t, returned))
	}
	w.t.Cleanup(stop)
	return stop
}

func (w *watched) get(path string) (status int, body string) {
	reply := httptest.NewRecorder()
	w.Monitor().ServeHTTP(reply, httptest.NewRequest(http.MethodGet, path, nil))
	return reply.Code, reply.Body.String()
}

func (w *watched) metrics() string {
	_, body := w.get("/metrics")
	return body
}

func (w *watched) awaitMetric(line string) {
	w.t.Helper()
	servertest.Until(w.t, line, testTimeout, func() bool { return strings.Contains(w.metrics(), line+"\n") })
}

func (w *watched) awaitLog(text string) {
	w.t.Helper()
	servertest.Until(w.t, text, testTimeout, func() bool { return w.log.Has(text) })
}

func (w *watched) requireProbe(status int, body string) {
	w.t.Helper()
	gotStatus, got := w.get("/healthz")
	require.JSONEq(w.t, body, got)
	require.Equal(w.t, status, gotStatus)
}

// gate holds up handlers that ignore their context, at the latest until the test has ended.
type gate struct {
	entered chan *client.Job
	opened  context.Context
	open    context.CancelFunc
}

func newGate(t *testing.T) *gate {
	g := &gate{entered: make(chan *client.Job, 100)}
	g.opened, g.open = context.WithCancel(t.Context())
	return g
}

func (g *gate) handle(_ context.Context, j *client.Job) error {
	g.entered <- j
	<-g.opened.Done()
	return nil
}

func awaitField(t *testing.T, c *client.Client, id, field string, value any) {
	t.Helper()
	servertest.Until(t, field+" has its value", testTimeout, func() bool { return show(t, c, id)[field] == value })
}
