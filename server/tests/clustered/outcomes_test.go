package clustered

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Each node sends one of the failures, so at least one of them has no copy.
func TestFailedJobsOpenTheBreaker(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.c[0].Expect("OK", "QSET q BREAKER 3 3600")
		reason := "x" + strings.Repeat("é", 255) // as much as WAITJOB returns
		for _, c := range s.c {
			s.eventually("the node has the settings", func() bool { return strings.Contains(c.Do("QGET", "q"), "breaker") })
		}
		for _, c := range s.c {
			id := c.Job("q", "body", "REPLICATE", "1", "KEEP", "3600")
			require.True(t, strings.HasSuffix(c.Do("GETJOB", "WITHKICKS", "WITHTRIES", "FROM", "q"), "kicks\r\n:0\r\n"))
			servertest.Replied(t, "-ERR FAILED belongs to one job...", c.Do("ACKJOB", id, id, "FAILED", "why"))
			c.Expect("1", "ACKJOB "+id+" FAILED "+reason+"éé")
			for _, other := range s.c {
				require.Equal(t, "*2\r\n$4\r\ndead\r\n$511\r\n"+reason+"\r\n", other.Do("WAITJOB", id, "0", "WITHRESULT"))
			}
			require.Regexp(t, `(?s)reason\s+\$515.*outcome\s+\$6\s+failed.*result\s+\$-1`, c.Do("SHOW", id, "FULL", "CLUSTER"))
		}
		require.Regexp(t, `waits-for\s+\$7\s+breaker`, s.c[0].Do("QSTAT", "q", "FULL"))
	})
}

// The leader serves the queue with a limit, so followers forward that GETJOB.
func TestGetJobWithCrashes(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.c[0].Expect("OK", "QSET q ACTIVE 1")
		for _, c := range s.c {
			s.eventually("the node has the settings", func() bool { return strings.Contains(c.Do("QGET", "q"), "active") })
		}
		s.c[0].Job("q", "body")
		for crashes, c := range s.c {
			reply := c.Do("GETJOB", "WITHCRASHES", "WITHTRIES", "HELD", "FROM", "q")
			require.Contains(t, reply, fmt.Sprintf("tries\r\n:0\r\n$7\r\ncrashes\r\n:%d\r\n", crashes))
			require.NoError(t, c.Conn.Close())
		}
	})
}
