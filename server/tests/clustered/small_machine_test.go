//go:build integration

package clustered

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Clients get only the memory that jobs leave. That is enough to read the whole backlog.
func TestClientsOfASmallMachine(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "128MiB")
	s := dialAll(t, startProcesses(t, 1, "--appendonly", "no"))
	c, body := s.c[0], strings.Repeat("x", 100_000)
	largestMulti := func() (bytes int) {
		c.Do("MULTI")
		for strings.HasPrefix(c.Do("RPUSH", "list", body), "+QUEUED") {
			bytes += len(body)
		}
		require.Regexp(t, "^-EXECABORT", c.Do("EXEC"))
		return bytes
	}
	require.InDelta(t, 16<<20, largestMulti(), 1<<20)

	backlog := 0
	for strings.HasPrefix(c.Do("RPUSH", "list", body), ":") {
		backlog += len(body)
	}
	s.eventually("the limit shrinks", func() bool { return infoNumber(t, c, "maxmemory_clients") < 64<<20 })
	require.InDelta(t, 8<<20, largestMulti(), 1<<20)
	replyBytes := len(c.Do("LRANGE", "list", "0", "-1"))
	require.Greater(t, replyBytes, backlog)

	configSet(t, c, "maxmemory-clients", "64mb")
	require.InDelta(t, 32<<20, largestMulti(), 1<<20, "the operator decides")
}
