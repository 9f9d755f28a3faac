package client_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A handler that ignores the end of its context keeps its job while it runs.
func TestLeaseAfterStopTime(t *testing.T) {
	t.Parallel()
	srv := servertest.StartVirtual(t)
	beats := make(chan struct{}, 100)
	var cut atomic.Bool
	c := refusing(t, srv.Addr, func(request string) string {
		if cut.Load() && strings.Contains(request, "WORKING") {
			beats <- struct{}{}
		}
		return ""
	})
	add(t, c, "q", client.Retry(time.Second))
	running, stop := context.WithCancel(t.Context())
	defer stop()
	w := client.Worker{Client: c, Queues: []string{"q"}, StopTime: time.Millisecond, Handle: func(ctx context.Context, _ *client.Job) error {
		stop()
		<-ctx.Done()
		cut.Store(true)
		next(t, beats)
		next(t, beats)
		return nil
	}}
	require.NoError(t, w.Run(running))
	require.Equal(t, "1", srv.Dial(t).Info("stats", "total_jobs_acked"))
}

func TestOrderOfQueues(t *testing.T) {
	t.Parallel()
	for roundRobin, want := range map[bool]string{false: "aaaabbcc", true: "abcabcaa"} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			c := disqotest.Start(t).Client(t)
			for _, queue := range strings.Split("ccbbaaaa", "") {
				add(t, c, queue)
			}
			queues := make(chan string, len(want))
			start(t, client.Worker{Client: c, Queues: []string{"a", "empty", "b", "c"}, RoundRobin: roundRobin, Handle: func(_ context.Context, j *client.Job) error {
				queues <- j.Queue
				return nil
			}})
			var got string
			for range want {
				got += next(t, queues)
			}
			require.Equal(t, want, got)
		})
	}
}
