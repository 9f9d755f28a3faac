//go:build integration

package compose_test

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// backlogTTL is long enough to fill the container and to fail each job.
const backlogTTL = 25 * time.Second

// A full container with 128 MiB survives when each job fails with a different trace of 8 KiB and then expires. It restarts afterwards,
// and a small queue works throughout.
func TestEveryJobFails(t *testing.T) {
	p := newProject(t)
	p.checkOut()
	p.build(root)
	id := p.docker("run", "-d", "--memory", "128m", "--memory-swap", "128m", "-p", "127.0.0.1::7711", p.name)
	t.Cleanup(func() { p.docker("rm", "-f", "-v", id) })
	c := dialContainer(t, p, id)
	jobs := addUntilFull(t, c, func(body string) []any {
		return []any{"ADDJOB", "mail", body, 0, "TTL", int(backlogTTL.Seconds()), "RETRY", 300}
	})
	first, last := failEach(t, c, jobs)
	eventually(t, 2*backlogTTL, "the backlog expires", func() string {
		requireSmallQueueWorks(t, c)
		if stat := fieldsOf(t, c, "QSTAT", "mail", "FULL"); stat["dead"] != int64(jobs) {
			return fmt.Sprint(stat)
		}
		return ""
	})

	requireSurvival := func(when string) {
		requireSmallQueueWorks(t, c)
		require.EqualValues(t, jobs, fieldsOf(t, c, "QSTAT", "mail", "FULL")["dead"])
		require.Equal(t, "expired", fieldsOf(t, c, "SHOW", first, "FULL")["reason"])
		require.Equal(t, traceOf(first), fieldsOf(t, c, "SHOW", first, "FULL")["last-error"])
		require.Contains(t, fieldsOf(t, c, "SHOW", last, "FULL")["texts-dropped"], "trace")
		require.Equal(t, "true false", p.docker("inspect", "-f", "{{.State.Running}} {{.State.OOMKilled}}", id))
		status, _ := os.ReadFile("/proc/" + p.docker("inspect", "-f", "{{.State.Pid}}", id) + "/status") // only if Docker runs here
		t.Logf("%s: %d jobs, used_memory %d; peak resident memory: %s", when, jobs, usedMemory(t, c), strings.TrimSpace(field(string(status), "VmHWM")))
	}
	requireSurvival("after the expiry")
	p.docker("kill", id)
	p.start(id)
	c = dialContainer(t, p, id)
	requireSurvival("after the restart")
}

// failEach takes all jobs of the queue "mail", and gives each back with a trace of its own. It returns the first and the last one.
func failEach(t *testing.T, c *redis.Client, jobs int) (first, last string) {
	t.Helper()
	for failed := 0; failed < jobs; {
		taken, err := c.Do(t.Context(), "GETJOB", "NOHANG", "COUNT", 200, "WITHTOKEN", "FROM", "mail").Slice()
		require.NoError(t, err, "%d of %d jobs have failed before they expired", failed, jobs)
		batch := c.Pipeline()
		for _, job := range taken {
			last = job.([]any)[1].(string)
			first = cmp.Or(first, last)
			batch.Do(t.Context(), "NACK", last, "DELAY", int(backlogTTL.Seconds()), "REASON", traceOf(last))
		}
		_, err = batch.Exec(t.Context())
		require.NoError(t, err)
		failed += len(taken)
		requireSmallQueueWorks(t, c)
	}
	return first, last
}

// traceOf returns 8 KiB in which each line differs from those of other jobs.
func traceOf(id string) string { return strings.Repeat("KeyError in "+id+"\n", 200)[:8<<10] }

func requireSmallQueueWorks(t *testing.T, c *redis.Client) {
	t.Helper()
	id, err := c.Do(t.Context(), "ADDJOB", "payments", "order", 0).Text()
	require.NoError(t, err)
	require.NoError(t, c.Do(t.Context(), "GETJOB", "NOHANG", "FROM", "payments").Err())
	require.NoError(t, c.Do(t.Context(), "ACKJOB", id).Err())
	require.Less(t, usedMemory(t, c), 64<<20)
}

func usedMemory(t *testing.T, c *redis.Client) int {
	t.Helper()
	used, err := strconv.Atoi(field(c.Info(t.Context(), "memory").Val(), "used_memory"))
	require.NoError(t, err)
	return used
}

// fieldsOf runs a command whose reply has names and values.
func fieldsOf(t *testing.T, c *redis.Client, command ...any) map[any]any {
	t.Helper()
	pairs, err := c.Do(t.Context(), command...).Slice()
	require.NoError(t, err)
	fields := map[any]any{}
	for i := 0; i < len(pairs); i += 2 {
		fields[pairs[i]] = pairs[i+1]
	}
	return fields
}
