package jobtests

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// However often the text changes, the broker gets at most one a second. An empty text clears it.
func TestProgress(t *testing.T) {
	t.Parallel()
	var beats atomic.Int64
	c := refusing(t, disqotest.Start(t).Addr, func(request string) string {
		if strings.Contains(request, "WORKING") {
			beats.Add(1)
		}
		return ""
	})
	id := add(t, c, "q")
	running := make(chan *client.Job, 1)
	began := time.Now()
	ended(t, c, func(_ context.Context, j *client.Job) error {
		running <- j
		<-t.Context().Done()
		return nil
	})
	j := next(t, running)
	shown := func() string {
		text, err := c.Progress(t.Context(), id)
		require.NoError(t, err)
		return text
	}
	step := 0
	servertest.Until(t, "a text is shown", testTimeout, func() bool {
		step++
		j.Progress(strconv.Itoa(step))
		return shown() != ""
	})
	j.Progress("")
	servertest.Until(t, "the text is cleared", testTimeout, func() bool { return shown() == "" })
	require.LessOrEqual(t, beats.Load(), 1+int64(time.Since(began)/time.Second))
}

// A test can give its handler a job that no worker has got.
func TestProgressWithoutWorker(t *testing.T) {
	t.Parallel()
	require.NotPanics(t, func() { new(client.Job).Progress("1%") })
}
