package clustered

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const smallMemory = 512 << 10

func smallCluster(t *testing.T, nodes int) *testCluster {
	return cluster(t, nodes, "--maxmemory", strconv.Itoa(smallMemory), "--appendfsync", "always", "--aof-segment-size", "1mb")
}

// fillQueue adds jobs of 100 bytes to the queue "large" until one is refused.
func fillQueue(c *servertest.Client, options ...string) (ids []string) {
	for {
		id, added := strings.CutPrefix(c.Do(append([]string{"ADDJOB", "large", strings.Repeat("x", 100), "0"}, options...)...), "+")
		if !added {
			return ids
		}
		ids = append(ids, strings.TrimSpace(id))
	}
}

func (s *testCluster) requireRoomForSmallQueues(t *testing.T) {
	t.Helper()
	for _, c := range s.c {
		require.Less(t, c.InfoNumber("used_memory"), smallMemory)
		c.Expect("1", "ACKJOB "+c.Job("small", "x"))
	}
}

func differentTrace(i int) string {
	return fmt.Sprintf("error %d\n%s", i, strings.Repeat("  at render (mail.py:120)\n", 40))
}

func TestFailuresLeaveRoomForSmallQueues(t *testing.T) {
	for name, how := range map[string]struct {
		options []string
		command string
		more    []string
	}{
		"NACK":     {nil, "NACK", []string{"DELAY", "300", "REASON"}},
		"MAXTRIES": {[]string{"MAXTRIES", "1"}, "NACK", []string{"REASON"}},
		"BURY":     {nil, "BURY", []string{"REASON"}},
		"KEEP":     {[]string{"KEEP", "600"}, "ACKJOB", []string{"FAILED"}},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := smallCluster(t, 3)
			c := s.c[0]
			for i := range fillQueue(c, how.options...) {
				c.Expect("OK", fmt.Sprintf("CLIENT SETNAME %0200d", i))
				job := servertest.DecodeJobs(t, c.Do("GETJOB", "HELD", "FROM", "large"))[0]
				command := append([]string{how.command, job.ID}, how.more...)
				require.Equal(t, ":1\r\n", c.Do(append(command, differentTrace(i))...))
			}
			s.requireRoomForSmallQueues(t)
			held := s.c[1].InfoNumber("registered_jobs")
			s.nodes[1].Kill(t)
			s.restart(1)
			servertest.Whole(t, s.c...)
			require.InDelta(t, held, s.c[1].InfoNumber("registered_jobs"), 3)
			s.requireRoomForSmallQueues(t)
		})
	}
}

func TestExpiredBacklogKeepsItsMemoryAndErrors(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := smallCluster(t, 3)
		c := s.c[0]
		ids := fillQueue(c, "TTL", "60", "RETRY", "300")
		require.Contains(t, c.Do("ADDJOB", "large", "x", "0"), "memory is unfinished jobs: start workers")
		failed := c.GetOne("large").ID
		require.Equal(t, ":1\r\n", c.Do("NACK", failed, "REASON", differentTrace(1)))
		used := c.InfoNumber("used_memory")
		time.Sleep(70 * time.Second)
		require.InDelta(t, used, c.InfoNumber("used_memory"), smallMemory/100)
		s.requireRoomForSmallQueues(t)
		require.Regexp(t, `^-OOM no room in the queue "large": .* memory is dead jobs: retry`, c.Do("ADDJOB", "large", strings.Repeat("x", 1000), "0"))

		s.nodes[1].Kill(t)
		s.restart(1)
		servertest.Whole(t, s.c...)
		for _, each := range s.c {
			job := each.Fields("SHOW", failed, "FULL", "LOCAL")
			require.Equal(t, []any{"dead", "expired", differentTrace(1)}, []any{job["state"], job["reason"], job["last-error"]})
			require.NotContains(t, each.Fields("SHOW", ids[len(ids)-1], "FULL"), "last-error")
		}
		require.Contains(t, c.Do("JSCAN", "BUSYLOOP", "SEARCH", "mail.py"), failed)
	})
}
