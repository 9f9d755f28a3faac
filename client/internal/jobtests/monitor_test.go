package jobtests

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestMonitorCoversAllRuns(t *testing.T) {
	t.Parallel()
	const notRunning = `{"healthy":false,"handlers":0,"busy":0,"stuck":[],"error":"the worker is not running"}`
	w := watch(t, client.Worker{Client: disqotest.Start(t).Client(t), Handlers: 2, Handle: returning(nil)})
	w.requireProbe(http.StatusServiceUnavailable, notRunning)
	stopFirst := w.start()
	stopSecond := w.start()
	copied := &watched{Worker: new(*w.Worker), t: t}
	w.awaitMetric("disqo_worker_handlers 4")
	copied.requireProbe(http.StatusServiceUnavailable, notRunning)
	for path, want := range map[string]int{"/a/b/healthz": 200, "/a/metrics?x": 200, "/": 404, "/mymetrics": 404, "/healthz/x": 404} {
		status, _ := w.get(path)
		require.Equal(t, want, status, path)
	}
	stopFirst()
	w.requireProbe(http.StatusOK, `{"healthy":true,"handlers":2,"busy":0,"stuck":[]}`)
	stopSecond()
	w.requireProbe(http.StatusServiceUnavailable, notRunning)
}

func TestOutcomesInMetricsAndLog(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		handle  client.Handler
		outcome string
	}{
		"nil":        {returning(nil), "done"},
		"error":      {returning(errors.New("no")), "failed"},
		"Bury":       {returning(client.Bury(nil)), "failed"},
		"Fail":       {returning(client.Fail(nil)), "failed"},
		"RetryAfter": {returning(client.RetryAfter(time.Hour, nil)), "failed"},
		"Postpone":   {returning(client.Postpone(time.Hour)), "postponed"},
		"NotReady":   {returning(client.NotReady(nil)), "postponed"},
		"stop":       {func(ctx context.Context, _ *client.Job) error { <-ctx.Done(); return ctx.Err() }, "interrupted"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := disqotest.Start(t).Client(t)
			id := add(t, c, "q")
			running, stop := context.WithCancel(t.Context())
			defer stop()
			w := watch(t, client.Worker{Client: c, LogOutcomes: true, Handle: func(ctx context.Context, j *client.Job) error {
				stop()
				return tt.handle(ctx, j)
			}})
			if name == "stop" {
				w.StopTime = time.Millisecond
			}
			require.NoError(t, w.Run(running))
			metrics := w.metrics()
			require.Contains(t, metrics, fmt.Sprintf("disqo_worker_tasks_total{queue=\"q\",task=\"\",outcome=%q} 1\n", tt.outcome))
			require.Equal(t, 4, strings.Count(metrics, "disqo_worker_tasks_total{"))
			require.Contains(t, metrics, `_bucket{queue="q",task="",le="3600"} 1`+"\n")
			require.Contains(t, metrics, "disqo_worker_longest_run_seconds 0\n")
			require.Contains(t, w.log.String(), fmt.Sprintf(`level=INFO msg="disqo: a job has run" id=%s queue=q try=1 outcome=%s duration=`, id, tt.outcome))
			require.NotContains(t, w.log.String(), "body")
		})
	}
}

type largeError struct{ _ [1 << 10]byte }

func (*largeError) Error() string { return "large" }

// An idle worker keeps nothing of its last job.
func TestWorkerKeepsNothingOfJob(t *testing.T) {
	t.Parallel()
	for _, wrap := range []func(error) error{
		func(error) error { return nil },
		func(err error) error { return err },
		func(err error) error { return errors.Join(err, client.Postpone(48*time.Hour)) },
	} {
		c := disqotest.Start(t).Client(t)
		add(t, c, "q", client.Backoff(time.Hour, time.Hour))
		freed := make(chan func() bool, 1)
		w := watch(t, client.Worker{Client: c, TimeLimit: 2 * time.Hour, Handle: func(_ context.Context, j *client.Job) error {
			err := &largeError{}
			job := weak.Make(j)
			failure := weak.Make(err)
			freed <- func() bool { return job.Value() == nil && failure.Value() == nil }
			return wrap(err)
		}})
		w.start()
		isFreed := next(t, freed)
		servertest.Until(t, "the job and its error are freed", testTimeout, func() bool {
			runtime.GC()
			return isFreed()
		})
	}
}
