//go:build integration

package released

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// These are the cases of mixedCases for new bodies and failures.

// longReason is a reason with a trace.
var longReason = "KeyError\n" + strings.Repeat("x", 8000)

// awaitRevision waits until a node has the body and the TTL that revise has given to a job.
func awaitRevision(t *testing.T, c *servertest.Client, id string) {
	t.Helper()
	awaitField(t, c, id, "body", "second")
	require.Greater(t, jobFields(t, c, id)["ttl"], int64(90_000))
}

// revise fetches a job, and gives it back with a new body, a longer life and a long reason.
func revise(t *testing.T, c *servertest.Client, queue, id string) {
	t.Helper()
	got, _ := fetch(t, c, queue)
	require.Equal(t, id, got)
	require.Equal(t, one, c.Do("NACK", id, "DELAY", "3600", "REASON", longReason, "TTL", "95000", "BODY", "second"))
}

func mixedRevisions(_ *testing.T, nodes []*servertest.Client) mixedSteps {
	id := nodes[0].Job("revised", "first", "REPLICATE", "3", "TTL", "900", "RETRY", "600", "UNIQUE", "key")
	return mixedSteps{
		act:   func(t *testing.T, origin *servertest.Client) { revise(t, origin, "revised", id) },
		check: func(t *testing.T, _, other *servertest.Client) { awaitRevision(t, other, id) },
		finish: func(t *testing.T, nodes []*servertest.Client) {
			require.Equal(t, id, nodes[2].Job("revised", "again", "UNIQUE", "key"))
			require.Equal(t, one, nodes[2].Do("ENQUEUE", id))
			require.Contains(t, nodes[2].Do("GETJOB", "FROM", "revised"), "second")
		},
	}
}

func mixedFailures(_ *testing.T, nodes []*servertest.Client) mixedSteps {
	buried := nodes[0].Job("traced", "job", "REPLICATE", "3")
	failed := nodes[0].Job("traced", "job", "REPLICATE", "3", "KEEP", "600")
	return mixedSteps{
		act: func(t *testing.T, origin *servertest.Client) {
			require.Equal(t, one, origin.Do("BURY", buried, "REASON", longReason))
			require.Equal(t, one, origin.Do("ACKJOB", failed, "FAILED", "why"))
		},
		check: func(t *testing.T, origin, other *servertest.Client) {
			awaitField(t, other, buried, "state", "dead")
			require.Contains(t, jobFields(t, other, buried)["reason"], longReason[:512], "a node that was down gets no more")
			copied := origin.Job("traced copies", "job", "REPLICATE", "3")
			revise(t, origin, "traced copies", copied)
			awaitField(t, other, copied, "reason", longReason)
			awaitReply(t, other, string(servertest.Command("dead", "why")), "WAITJOB", failed, "1", "WITHRESULT")
			require.Contains(t, other.Do("QTIMES", "traced", "CLUSTER"), "waiting-p50")

			alone := other.Job("traced alone", "job", "REPLICATE", "1")
			require.Equal(t, one, origin.Do("BURY", alone, "REASON", longReason), "at a node without a copy")
			awaitField(t, other, alone, "reason", longReason)
			require.Contains(t, origin.Do("JSCAN", "BUSYLOOP", "QUEUE", "traced alone", "SEARCH", "keyerror", "CLUSTER"), alone)
		},
	}
}
