//go:build integration

package compose_test

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// A container with 128 MiB survives a full memory, a reserve that is used up, and pollers that read the whole backlog.
func TestFullContainer(t *testing.T) {
	p := newProject(t)
	p.checkOut()
	p.build(root)
	id := p.docker("run", "-d", "--memory", "128m", "--memory-swap", "128m", "-p", "127.0.0.1::7711", p.name)
	t.Cleanup(func() { p.docker("rm", "-f", "-v", id) })
	c := dialContainer(t, p, id)
	require.Equal(t, "67108864", field(c.Info(t.Context(), "memory").Val(), "maxmemory"))

	due := addUntilFull(t, c, func(body string) []any { return []any{"ZADD", "later", 1, body} })
	require.Equal(t, pollers, pollTogether(t, c, due), "a full node returns its whole backlog")

	addUntilFull(t, c, func(body string) []any { return []any{"ADDJOB", "small" + body[len(body)-2:], body, 0} })
	addUntilFull(t, c, func(body string) []any { return []any{"ADDJOB", "small" + body[len(body)-2:], body, 0, "FOLLOWUP"} })
	used := usedMemory(t, c)
	require.Greater(t, used, 64<<20*84/100, "the reserve is used up")
	require.NoError(t, c.BgRewriteAOF(t.Context()).Err())
	served := pollTogether(t, c, due)
	for _, part := range []int{due / 2, due / 10, 1500} {
		require.Equal(t, pollers, pollTogether(t, c, part))
	}

	require.Equal(t, "true false", p.docker("inspect", "-f", "{{.State.Running}} {{.State.OOMKilled}}", id))
	status, _ := os.ReadFile("/proc/" + p.docker("inspect", "-f", "{{.State.Pid}}", id) + "/status") // only if Docker runs here
	t.Logf("%d due tasks; %d pollers got them with used_memory %d; peak resident memory: %s",
		due, served, used, strings.TrimSpace(field(string(status), "VmHWM")))
}

const pollers = 6

// dialContainer waits until the node of a container has loaded its jobs, and returns a client.
func dialContainer(t *testing.T, p *project, id string) *redis.Client {
	t.Helper()
	c := redis.NewClient(&redis.Options{Addr: p.docker("port", id, "7711/tcp"), PoolSize: pollers, MaxRetries: -1, ReadTimeout: toolTimeout})
	t.Cleanup(func() { _ = c.Close() })
	eventually(t, startTimeout, "the node starts", func() string {
		if _, err := ask(c.Options().Addr, "ZCARD", "later"); err != nil {
			return err.Error()
		}
		return ""
	})
	return c
}

// addUntilFull adds jobs of 1 KB until one is refused, and returns how many were accepted.
func addUntilFull(t *testing.T, c *redis.Client, command func(body string) []any) (added int) {
	t.Helper()
	for full := false; !full; {
		batch := c.Pipeline()
		for i := range 200 {
			batch.Do(t.Context(), command(fmt.Sprintf("%01000d", added+i))...)
		}
		replies, _ := batch.Exec(t.Context()) // each reply has its error
		for _, reply := range replies {
			if err := reply.Err(); err != nil {
				require.Regexp(t, "^(OOM|NOREPL)", err.Error())
				full = true
			} else {
				added++
			}
		}
	}
	return added
}

// pollTogether lets all pollers read n tasks at once, and returns how many got them. The others must be told to use LIMIT.
func pollTogether(t *testing.T, c *redis.Client, n int) (served int) {
	t.Helper()
	var replies [pollers]*redis.StringSliceCmd
	var all sync.WaitGroup
	for i := range replies {
		all.Go(func() { replies[i] = c.ZRange(t.Context(), "later", 0, int64(n-1)) })
	}
	all.Wait()
	for _, reply := range replies {
		if reply.Err() != nil {
			require.ErrorContains(t, reply.Err(), "LIMIT")
			continue
		}
		got := len(reply.Val())
		require.Equal(t, n, got)
		served++
	}
	return served
}
