//go:build integration

package released

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Version 0.2 holds, buries and acknowledges jobs with KEEP like any others, and reads the log that has them.
func TestKeepWithTheLastRelease(t *testing.T) {
	t.Parallel()
	old, today := releasedBinary(t, latest), servertest.Binary(t)
	nodes := startCluster(t, withLog, today, today, old)
	c := nodes.dial(t)
	add := func(queue string) string { return c[0].Job(queue, "b", "REPLICATE", "3", "KEEP", "600") }
	done, doneAtOld, dead, waiting := add("done"), add("done"), add("dead"), add("waiting")
	require.Equal(t, ":1\r\n", c[0].Do("ACKJOB", done, "RESULT", "42"))
	require.Equal(t, ":1\r\n", c[2].Do("ACKJOB", doneAtOld))
	require.Equal(t, ":1\r\n", c[0].Do("BURY", dead, "REASON", "why"))
	awaitEmpty(t, c[2:], "done")
	awaitReply(t, c[2], "$4\r\ndead\r\n", "WAITJOB", dead, "1")
	awaitReply(t, c[1], string(servertest.Command("done", "42")), "WAITJOB", done, "1", "WITHRESULT")
	awaitReply(t, c[1], "*2\r\n$4\r\ndone\r\n$-1\r\n", "WAITJOB", doneAtOld, "1", "WITHRESULT")
	require.Contains(t, c[0].Do("JSCAN", "BUSYLOOP", "CLUSTER"), "incomplete: no answer from "+c[2].Self().ID)
	require.Contains(t, c[0].Do("SCHEDULE", "s", "@daily", "q", "b", "0", "KEEP", "60"), "upgrade all nodes first")

	for _, n := range nodes[:2] {
		n.restart(t, old)
		nodes.awaitLinks(t)
	}
	c = nodes.dial(t)
	awaitEmpty(t, c, "done")
	require.Contains(t, c[0].Do("SHOW", dead, "FULL"), "why")
	require.Contains(t, c[1].Do("GETJOB", "FROM", "waiting"), waiting)
}
