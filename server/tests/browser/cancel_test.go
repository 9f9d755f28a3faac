//go:build integration

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// lease fetches the next job of a queue, and returns id:token.
func lease(t *testing.T, worker *servertest.Client, queue string) string {
	t.Helper()
	job := servertest.Decode(t, worker.Do("GETJOB", "WITHTOKEN", "FROM", queue)).([]any)[0].([]any)
	return fmt.Sprint(job[1], ":", job[len(job)-1])
}

// At another node than the worker's, a user watches a job and cancels it.
func TestProgressAndCancel(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	worker := nodes[1].Dial(t)
	id := worker.Job("exports", "catalogue", "RETRY", "3600", "UNIQUE", "export:7")
	delivery := lease(t, worker, "exports")
	report := func(text string) { require.Regexp(t, "^:", worker.Do("WORKING", delivery, "PROGRESS", text)) }
	b := open(t, c, "", false)
	seeBar := func(percent string) {
		b.until(fmt.Sprintf("[...document.querySelectorAll('.job-progress progress')].filter((e) => e.checkVisibility()).map((e) => e.value).join() === %q", percent))
	}

	report("42%")
	b.visit("#/queue/exports/active")
	seeBar("42")
	require.Empty(t, b.unnamed())
	b.search("export:7")
	b.seeIn("#jobs", "42%")
	b.clickInRow("catalogue", "a")
	for _, test := range []struct{ text, percent string }{{"page 3 of 8 (37.5 %)", "37.5"}, {"a 10% discount", ""}, {"0% done", "0"}, {"120%", ""}, {hostile, ""}} {
		report(test.text)
		b.seeIn("#progress", strings.Replace(test.text, hostile, hostileShown, 1))
		seeBar(test.percent)
	}
	b.hasNoMarkup()

	b.allow("404")
	b.click("Cancel…")
	b.seeIn("dialog", "A worker has it.")
	b.click("Cancel 1 job")
	b.see("Cancelled.")
	b.seeIn("h1 .badge", "gone")
	require.Regexp(t, "^-", worker.Do("WORKING", id))
}

// Jobs finish while the user is asked whether to cancel them.
func TestCancelSparesResults(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	worker := nodes[1].Dial(t)
	var running []string
	for range 2 {
		running = append(running, worker.Job("reports", "monthly", "RETRY", "3600", "KEEP", "3600"))
		lease(t, worker, "reports")
	}
	worker.Job("reports", "monthly", "DELAY", "3600")
	dead := worker.Job("reports", "monthly")
	bury(t, worker, dead)
	b := open(t, c, "", false)

	b.visit(jobView(running[0]))
	b.click("Cancel…")
	b.seeIn("dialog", "Cancel 1 job?")
	require.Equal(t, ":1\r\n", worker.Do("ACKJOB", running[0], "RESULT", "12 pages"))
	b.click("Cancel 1 job")
	b.see("Nothing was done")
	b.seeIn("#result", "12 pages")
	require.NotContains(t, b.eval("document.querySelector('main .head').innerText"), "Cancel")

	b.search("monthly")
	b.rows(4)
	b.click("Select")
	b.click("Cancel… (2)")
	b.seeIn("dialog", "Workers have 1 of them.")
	require.Equal(t, ":1\r\n", worker.Do("ACKJOB", running[1], "RESULT", "12 pages"))
	b.click("Cancel 2 jobs")
	b.see("1 job cancelled. 1 had ended or changed state.")
	for _, id := range running {
		require.Contains(t, c.Do("SHOW", id, "FULL", "CLUSTER"), "12 pages")
	}
	require.Empty(t, jobsIn(t, c, "reports", "delayed"))
	require.Equal(t, []string{dead}, jobsIn(t, c, "reports", "dead"))
}
