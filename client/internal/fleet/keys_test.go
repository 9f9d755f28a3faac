//go:build integration

package fleet

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// call asks the producer to call a method, and returns its result.
func (a *app) call(r request) (result any) {
	a.t.Helper()
	answer := a.try(r)
	encoded, ok := strings.CutPrefix(answer, "ok ")
	require.True(a.t, ok, "%+v: %s", r, answer)
	require.NoError(a.t, json.Unmarshal([]byte(encoded), &result), answer)
	return result
}

// addWithKey adds a job with the key "k".
func (a *app) addWithKey(r request) {
	a.t.Helper()
	r.Key = "k"
	require.Equal(a.t, "ok", a.try(r), "adding %+v", r)
}

// The last body runs, although its predecessors were waiting or running. A running one is not retried.
func TestReplace(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("replace", func(t *testing.T, a *app) {
		a.MaxTries = 1000
		a.addWithKey(request{Body: "ok displaced", Replace: true})
		a.addWithKey(request{Body: "holdfail a", Replace: true})
		a.work()
		a.await("start a")
		b := request{Body: "ok b", Replace: true, MaxDelay: 1}
		if slices.Contains(languages, a.driver) {
			b.Delay = 3600
		}
		a.addWithKey(b)
		a.open("a")
		a.await("done b")
		a.awaitAcknowledged()
		require.Equal(t, []string{"a", "b"}, a.noted("start"))
	})
}

// A repetition could displace a later body.
func TestReplaceIsNotRepeated(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("add", func(t *testing.T, a *app) {
		p := a.behindProxy()
		for _, row := range errorTable {
			if row.action != repeatWithKey {
				continue
			}
			before := len(p.seen(`^ADDJOB `))
			p.setRule(once(`^ADDJOB `, row.fault))
			require.Regexp(t, `^(unanswered|error)`, a.try(request{Body: "ok a", Key: "k", Replace: true}), row.name)
			require.Len(t, p.seen(`^ADDJOB `), before+1, row.name)
		}
	})
}

// The lease is far longer than the test waits, so only frequent renewals let the handler learn that its job is cancelled.
func TestCancelRunningJob(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("cancel", func(t *testing.T, a *app) {
		p := a.behindProxy()
		w := a.work()
		a.addWithKey(request{Body: "cancel a"})
		p.await(t, 1, `^WORKING `)
		a.await("start a")
		if slices.Contains(frameworks, a.driver) {
			require.EqualValues(t, 1, a.do("DELJOB", a.jobs()[0], "UNFINISHED", "CLUSTER"))
		} else {
			require.Equal(t, a.jobs()[0], a.call(request{Call: "find", Key: "k"}))
			require.Equal(t, true, a.call(request{Call: "cancel_key", Key: "k"}))
			require.Nil(t, a.call(request{Call: "find", Key: "k"}))
		}
		a.add("ok b")
		a.await("done b")
		a.stop(w)
		require.Equal(t, "start a\nstart b\ndone b\n", a.notes())
		a.awaitAcknowledged()
	})
}

// A finished job is neither found nor cancelled, and keeps its result. A dead or delayed one is unfinished.
func TestCancelSparesResult(t *testing.T) {
	t.Parallel()
	newScenario(t, languages, startNode(t)).step("cancel", func(t *testing.T, a *app) {
		finished := a.do("ADDJOB", a.name, "ok a", "0", "UNIQUE", "k", "KEEP", "3600").(string)
		require.EqualValues(t, 1, a.do("ACKJOB", finished, "RESULT", "kept"))
		require.Nil(t, a.call(request{Call: "find", Key: "k"}))
		require.Equal(t, false, a.call(request{Call: "cancel", ID: finished}))
		require.Equal(t, false, a.call(request{Call: "cancel_key", Key: "k"}))

		dead := a.do("ADDJOB", a.name, "ok b", "0", "UNIQUE", "k").(string)
		require.EqualValues(t, 1, a.do("BURY", dead))
		require.Equal(t, dead, a.call(request{Call: "find", Key: "k"}))
		require.Equal(t, true, a.call(request{Call: "cancel", ID: dead}))

		a.do("ADDJOB", a.name, "ok c", "0", "UNIQUE", "k", "DELAY", "3600")
		require.Equal(t, true, a.call(request{Call: "cancel_key", Key: "k"}))
		require.Nil(t, a.call(request{Call: "find", Key: "k"}))
		require.Equal(t, []any{"done", "kept"}, a.do("WAITJOB", finished, "0", "WITHRESULT"))
	})
}

// While a node is silent, a package does not say that there is no such job.
func TestIncompleteAnswers(t *testing.T) {
	t.Parallel()
	const silent = "no answer from fdf6e55307bcb95657822616414dd2319ce45350"
	scan := always(`^JSCAN `, fault{withhold: true, reply: "*3\r\n$1\r\n0\r\n*0\r\n+incomplete: " + silent + "\r\n"})
	deletion := always(`^DELJOB `, refuse("INCOMPLETE 0 of 1 jobs are known to be changed; "+silent))
	show := always(`^SHOW .* CLUSTER$`, refuse("INCOMPLETE the nodes that answered do not know the job; "+silent))
	newScenario(t, languages, startNode(t)).step("ask", func(t *testing.T, a *app) {
		a.behindProxy().setRule(func(command string) fault { return cmp.Or(scan(command), deletion(command), show(command)) })
		a.addWithKey(request{Body: "ok a"})
		requests := []request{
			{Call: "find", Key: "k"}, {Call: "cancel_key", Key: "k"}, {Call: "cancel", ID: a.jobs()[0]}, {Call: "progress", ID: unknownID},
		}
		if a.driver != "go" {
			requests = append(requests, request{Call: "state", ID: unknownID})
		}
		for _, r := range requests {
			require.Regexp(t, `^(unanswered|error) .*no answer from`, a.try(r), r.Call)
		}
	})
}

// A framework's key drops a second job, but neither the first job's retry nor its next step. That step does not inherit the key.
func TestKeyOfFramework(t *testing.T) {
	t.Parallel()
	newScenario(t, followUps, startNode(t)).step("work", func(t *testing.T, a *app) {
		p := a.behindProxy()
		a.work()
		a.addWithKey(request{Body: a.variant + " a"})
		a.await("start a")
		a.addWithKey(request{Body: "ok duplicate"})
		require.Len(t, a.jobs("UNIQUE", "k"), 1)
		a.open("a")
		if a.variant == "chain" {
			a.await("done a-next")
			require.Len(t, p.seen(`(?s)^ADDJOB .* UNIQUE k( |$)`), 2, "only the producer's jobs have the key")
		}
		a.await("done a")
		a.awaitAcknowledged()
		require.Zero(t, a.count("start duplicate"))
	})
}

// The retry of a job that was replaced while it ran neither runs nor displaces the newer job.
func TestRetryOfReplacedJob(t *testing.T) {
	t.Parallel()
	newScenario(t, frameworks, startNode(t)).step("work", func(t *testing.T, a *app) {
		a.work()
		a.addWithKey(request{Body: "retry a", Replace: true})
		a.await("start a")
		a.addWithKey(request{Body: "ok b", Replace: true})
		a.open("a")
		a.await("done b")
		a.awaitAcknowledged()
		require.Equal(t, []string{"a", "b"}, a.noted("start"))
	})
}
