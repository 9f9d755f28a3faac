package disqotest_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
)

// One hour later the job is retried.
func TestAdvance(t *testing.T) {
	t.Parallel()
	b := disqotest.Start(t)
	c := b.Client(t)
	_, err := c.Add(t.Context(), "mail", []byte("to ann"), client.Delay(24*time.Hour), client.TTL(48*time.Hour), client.Backoff(time.Hour, time.Hour))
	require.NoError(t, err)
	tries := make(chan int, 2)
	w := client.Worker{Client: c, Queues: []string{"mail"}, Handle: func(_ context.Context, j *client.Job) error {
		if j.Tries == 0 {
			return errors.New("busy")
		}
		return nil
	}, Done: func(j *client.Job, _ time.Duration, _ error) { tries <- j.Tries }}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- w.Run(ctx) }()
	before := time.Now()
	b.Advance(23 * time.Hour)
	select {
	case <-tries:
		t.Fatal("the job came too early")
	default:
	}
	b.Advance(time.Hour)
	require.Equal(t, 0, <-tries)
	b.Advance(2 * time.Hour)
	require.Equal(t, 1, <-tries)
	stop()
	require.NoError(t, <-done)
	t.Log(time.Since(before))
}

// Start returns when the start is over. Its last step, the start of gossip, reads os.Stderr, which go test -json sets
// after TestMain has begun. The test is not parallel, because it looks at all goroutines of the process.
func TestStartIsOver(t *testing.T) {
	gossips := func() int {
		stacks := make([]byte, 1<<20)
		return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte("created by github.com/hashicorp/memberlist.newMemberlist"))
	}
	for range 5 {
		before := gossips()
		disqotest.Start(t)
		require.Greater(t, gossips(), before, "the new broker's gossip runs")
	}
	stderr := os.Stderr
	os.Stderr = os.Stdout // the race detector reports it if a broker still reads the variable
	os.Stderr = stderr
}

// The limit of the garbage collector is for the whole process, so the broker does not change it.
func TestMemoryLimitOfTheProcessStays(t *testing.T) {
	const limit = 1 << 40
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	disqotest.Start(t)
	require.EqualValues(t, limit, debug.SetMemoryLimit(-1))
}
