//go:build integration

package fleet

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const unknownID = "D-fdf6e553-9saZ3LXh9y0l+k9D4FMoBlz6-05a1"

// requireState checks what the package's show says about a job. nil means that there is none.
func (a *app) requireState(want any, id string) {
	a.t.Helper()
	if a.driver != "go" {
		require.Equal(a.t, want, a.call(request{Call: "state", ID: id}))
	}
}

// The package's node has only copies of the jobs, and another node is down.
func TestAnswersWhileNodeIsDown(t *testing.T) {
	t.Parallel()
	for name, directives := range map[string]string{
		"default":     "",
		"node-scope":  "--command-scope node",
		"no-majority": "--cluster-require-majority no",
	} {
		for _, end := range []string{"stopped", "killed"} {
			t.Run(name+"-"+end, func(t *testing.T) {
				checkAnswersWithoutLeader(t, startCluster(t, strings.Fields(directives)...), end)
			})
		}
	}
}

// awaitFirstReport waits until a new member has run for long enough to report on its copies. Before that, no node can stand in for it.
// No command shows the report, so a delayed job measures the node's own time.
func awaitFirstReport(t *testing.T, n *node) {
	c := n.Dial(t)
	id := c.Job("clock", "", "DELAY", "1")
	c.Await("1", "QLEN clock")
	c.Expect("1", "ACKJOB "+id)
}

func checkAnswersWithoutLeader(t *testing.T, nodes []*node, end string) {
	awaitFirstReport(t, nodes[0])
	s := newScenario(t, languages, nodes[1:]...)
	s.step("add", func(_ *testing.T, a *app) {
		for _, key := range []string{"waits", "ends"} {
			a.requireState("queued", a.do("ADDJOB", a.name, "ok", "0", "UNIQUE", key, "REPLICATE", "3", "SYNC", "3").(string))
		}
	})
	if end == "stopped" {
		require.Zero(t, nodes[0].Terminate(t))
	} else {
		nodes[0].Kill(t)
	}
	awaitLeader(t, nodes[1:]...)
	s.step("ask", func(t *testing.T, a *app) {
		until(t, "the others stand in for the node", func() bool { return a.try(request{Call: "progress", ID: unknownID}) == "ok null" })
		ended := a.call(request{Call: "find", Key: "ends"}).(string)
		require.EqualValues(t, 1, a.do("ACKJOB", ended))
		for _, id := range []string{ended, unknownID} {
			a.requireState(nil, id)
			require.Nil(t, a.call(request{Call: "progress", ID: id}))
			require.Equal(t, false, a.call(request{Call: "cancel", ID: id}))
		}
		a.requireState("queued", a.call(request{Call: "find", Key: "waits"}).(string))
		require.Equal(t, true, a.call(request{Call: "cancel_key", Key: "waits"}))
		require.Equal(t, false, a.call(request{Call: "cancel_key", Key: "waits"}))
		require.Nil(t, a.call(request{Call: "find", Key: "waits"}))
	})
}
