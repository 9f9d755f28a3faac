//go:build integration

package durable

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A restart does not change when the RETRY and the DELAY of a job end.
func TestRestartKeepsClocks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := startWithLog(t, dir, "always")
	c := p.Dial(t)
	started := time.Now()
	c.Job("q", "delivered", "RETRY", "4")
	require.Equal(t, "delivered", get(c, "q"))
	c.Job("d", "delayed", "DELAY", "4")
	c.Job("x", "gone", "TTL", "1", "RETRY", "1")
	c.Job("sync", "")
	p.Kill(t)

	c = startWithLog(t, dir, "always").Dial(t)
	require.Equal(t, "", get(c, "q"), "a consumer has the job")
	for _, q := range []string{"q", "d"} {
		eventually(t, q, func() bool { return get(c, q) != "" })
		took := time.Since(started)
		require.Greater(t, took, 3900*time.Millisecond)
		require.Less(t, took, 10*time.Second, "the time must not start again")
	}
	require.Equal(t, "", get(c, "x"))
}

// With shutdown-delay, a broker still serves clients for some time after SIGTERM, because load balancers still send
// them. Then it closes the connections of blocked consumers.
func TestShutdownDelay(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t, "--shutdown-delay", "2")
	waiting := p.Dial(t)
	waiting.Send("GETJOB FROM nothing\r\n")
	begun := time.Now()
	ended := make(chan int, 1)
	go func() { ended <- p.Terminate(t) }()
	servertest.Until(t, "the broker has got the signal", 10*time.Second, func() bool { return strings.Contains(p.Log(), "told to stop") })
	late := p.Dial(t)
	id := late.Job("q", "x")
	require.Contains(t, late.Do("GETJOB", "FROM", "q"), id)
	waiting.Closed()
	require.Equal(t, 0, <-ended)
	require.GreaterOrEqual(t, time.Since(begun), 2*time.Second)
}
