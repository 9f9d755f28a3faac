//go:build integration

package durable

import (
	"slices"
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
	long := []string{c.Job("long", "delivered", "RETRY", "300"), c.Job("long", "delayed", "DELAY", "300")}
	require.Equal(t, "delivered", get(c, "long"))
	c.Job("sync", "")
	added := time.Now()
	p.Kill(t)
	eventually(t, "time passes", func() bool { return time.Since(added) > 2*time.Second })

	c = startWithLog(t, dir, "always").Dial(t)
	restarted := time.Since(added)
	for _, id := range long {
		job := servertest.Decode(t, c.Do("SHOW", id)).([]any)
		left := job[slices.Index(job, any("next-requeue-within"))+1].(int64)
		require.Positive(t, left)
		require.Less(t, left, (301*time.Second - restarted).Milliseconds(), "the time must not start again")
	}
	for _, q := range []string{"q", "d"} {
		eventually(t, q, func() bool { return get(c, q) != "" })
		require.Greater(t, time.Since(started), 3900*time.Millisecond)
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
	servertest.Until(t, "the broker has got the signal", servertest.Timeout, func() bool { return strings.Contains(p.Log(), "told to stop") })
	late := p.Dial(t)
	id := late.Job("q", "x")
	require.Contains(t, late.Do("GETJOB", "FROM", "q"), id)
	waiting.Closed()
	require.Equal(t, 0, <-ended)
	require.GreaterOrEqual(t, time.Since(begun), 2*time.Second)
}
