package tasktests

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
	"github.com/disqo/disqo/server/tests/servertest"
)

func metricsOf(w *client.Worker) string {
	reply := httptest.NewRecorder()
	w.Monitor().ServeHTTP(reply, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return reply.Body.String()
}

// Names stay text in the log and in labels. Only registered tasks and batches have a label.
func TestNamesInLogAndMetrics(t *testing.T) {
	s := newShop(t)
	const odd = "größe %s%d{}\"\\\n\x1b[31m"
	const logged = `größe %s%d{}\"\\\n\x1b[31m`
	const label = "größe %s%d{}\\\"\\\\\\n\x1b[31m"
	queue := task.Queue("q\n\xff")
	known := task.New[item](odd, queue)
	known.Register(s.App, func(context.Context, item) error { return client.Bury(nil) })
	last := task.New[item]("last")
	s.record(last)
	_, err := known.Enqueue(t.Context(), s.App, item{Text: "secret"})
	require.NoError(t, err)
	s.enqueue(task.New[item](odd+"new", queue), 1)
	_, err = s.Batch(t.Context(), nil, last.Call(item{}))
	require.NoError(t, err)

	var log servertest.Log
	w := s.Worker()
	w.Log = slog.New(slog.NewTextHandler(&log, nil))
	w.LogOutcomes = true
	dead := make(chan string, 1)
	w.OnDead = func(_ context.Context, j *client.Job, _ error) error {
		dead <- j.Task()
		return nil
	}
	s.start(w)
	for _, series := range []string{
		`{queue="q\n�",task="` + label + `",outcome="failed"} 1`,
		`{queue="q\n�",task="",outcome="postponed"} `,
		`{queue="default",task="disqo.batch",outcome="postponed"} 1`,
	} {
		s.until(series, func() bool { return strings.Contains(metricsOf(w), series) })
	}
	require.Equal(t, odd, <-dead)
	require.Contains(t, log.String(), `task="`+logged+`" try=1 outcome=failed`)
	require.Contains(t, log.String(), `task="`+logged+`new" error=`)
	require.NotContains(t, log.String(), "\x1b")
	require.NotContains(t, log.String(), "secret")
	for line := range strings.Lines(log.String()) {
		require.Regexp(t, `^time=.* task=`, line)
	}
}

// RunTasks treats RetryAfter as a failure, and moves the clock to the retry.
func TestRetryAfterUntilLastTry(t *testing.T) {
	s := newShop(t)
	flaky := task.New[item]("flaky", task.MaxTries(3))
	run := func(ctx context.Context, _ item) error {
		if last, err := task.Current(ctx).IsLastTry(ctx); last || err != nil {
			return err
		}
		return client.RetryAfter(time.Hour, errors.ErrUnsupported)
	}
	require.ErrorIs(t, run(t.Context(), item{}), errors.ErrUnsupported, "called directly, it needs no broker")
	flaky.Register(s.App, run)
	s.enqueue(flaky, 1)
	began := s.broker.Now()
	require.Equal(t, 2, s.runThroughFailures())
	require.GreaterOrEqual(t, s.broker.Now().Sub(began), 2*time.Hour)
}
