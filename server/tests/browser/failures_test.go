//go:build integration

package browser

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// fail adds a job, and lets a worker give it back with some options of NACK.
func fail(t *testing.T, worker *servertest.Client, queue, body string, options ...string) (id string) {
	t.Helper()
	id = worker.Job(queue, body)
	require.Contains(t, worker.Do("GETJOB", "FROM", queue), id)
	require.Equal(t, ":1\r\n", worker.Do(append([]string{"NACK", id}, options...)...))
	return id
}

// Whoever is on call starts at the overview of a node that holds none of the jobs, finds the failing queue, its reason, its worker and its
// trace, and retries its jobs.
func TestOnCall(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	other := nodes[0].Dial(t)
	worker := nodes[1].Dial(t)
	require.Equal(t, "+OK\r\n", worker.Do("CLIENT", "SETNAME", "web-3:4711:mailer"))
	var failed []string
	for i := range 60 {
		other.Job("backlog", "x")
		other.Job("reminders", "x", "DELAY", "3600")
		failed = append(failed, fail(t, worker, "webhooks", fmt.Sprint("hook ", i), "DELAY", "3600", "REASON", "KeyError: 'to'\n  File \"mail.py\", line 7\n"+hostile))
	}
	scheduled := other.Job("webhooks", "tomorrow", "DELAY", "3600")
	c := servertest.Start(t, "--http-port", "any").Dial(t) // joins after the jobs were copied
	c.Meet(other)
	servertest.Whole(t, other, worker, c)

	b := open(t, c, "", false)
	b.see("All 3 nodes")
	b.seeIn("#nodes th", "Unsent bytes")
	b.tile("retrying", "60")
	b.tile("scheduled", "61")
	b.seeIn("#queue-list tbody tr:first-child", "failing for")
	b.seeIn("#queue-list tbody tr:first-child [data-label=Retrying]", "60")
	b.cell("reminders", "Retrying", "0")
	b.seeIn("#failing", "Most deliveries fail in 1 queue")
	b.click("webhooks")
	b.seeIn("#failing", "Latest error: KeyError: 'to' on web-3:4711:mailer")
	b.seeIn("#running-time", "of 60 recent jobs")
	b.click("KeyError: 'to'")
	b.seeIn("#failure", "web-3:4711:mailer")
	b.seeIn("#trace", "File \"mail.py\", line 7\n"+hostileShown)
	b.seeIn("h1 .badge", "retrying")
	b.hasNoMarkup()

	b.search("MAIL.PY")
	b.seeIn("#jobs", "50 of 60 jobs")
	b.seeIn("#jobs mark", "mail.py")
	b.visit("#/queue/webhooks/scheduled")
	b.seeIn("#jobs", "tomorrow")
	b.rows(1)
	b.click("Retrying 60")
	b.seeIn("#jobs tr", "KeyError: 'to'\non web-3:4711:mailer")
	b.seeIn("#jobs [data-label=Tries]", "1")
	require.Empty(t, b.unnamed())
	b.click("Select all matches")
	b.see("60 selected")
	b.click("Run now")
	b.see("60 jobs queued.")
	b.see("No job waits for a retry.")
	require.ElementsMatch(t, failed, jobsIn(t, c, "webhooks", "queued"))
	require.Equal(t, []string{scheduled}, jobsIn(t, c, "webhooks", "delayed"))

	b.click("24 h")
	b.seeIn(".axis.x", "24 h ago")
	b.until("document.querySelector('.chart .line.queued').getAttribute('d') !== ''")
}

// A job without a back-off never waits for a retry. The page of its queue names its error all the same.
func TestFailingWithoutBackoff(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	id := c.Job("mail", "x")
	b := open(t, c, "", false)
	b.click("mail")
	const failedRate = "document.querySelector('.tile.failed dd')?.innerText"
	servertest.Until(t, "the page shows failures", waitTimeout, func() bool {
		require.Contains(t, c.Do("GETJOB", "FROM", "mail"), id)
		require.Equal(t, ":1\r\n", c.Do("NACK", id, "REASON", "Timeout\ntrace"))
		return b.eval("parseFloat("+failedRate+") > 0 && document.body.innerText.includes('Latest error: Timeout on')") == true
	})
	b.click("List all, with their tries and errors")
	b.seeIn("#jobs tr", "Timeout")
}

// The page of a job that kills its workers says so. The user buries it, and makes others of its kind die by themselves.
func TestCrashes(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "--http-port", "any")
	c := s.Dial(t)
	id := c.Job("video", "huge")
	b := open(t, c, "", false)
	b.visit(jobView(id))
	for _, seen := range []string{"1 crash", "2 crashes"} {
		worker := s.Dial(t)
		require.Contains(t, worker.Do("GETJOB", "HELD", "FROM", "video"), id)
		require.NoError(t, worker.Conn.Close())
		b.seeIn("h1", seen)
	}
	b.seeIn("#failure", "Its worker was lost")
	b.click("Bury…")
	b.click("Bury")
	b.see("dead: kills its workers")
	b.click("video")
	b.click("Add settings…")
	b.set("#settings-maxCrashes", "3")
	b.allow("404")
	b.click("Save")
	b.seeIn("#settings", "dead after 3 crashes")
}

// The latest dead jobs come first, also among thousands.
func TestLatestDeadFirst(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	fresh := c.Job("hooks", "fresh")
	ids := servertest.Each(c, make([]int, 3000), func(int) []string { return []string{"ADDJOB", "hooks", "old", "0"} })
	servertest.Each(c, ids, func(reply string) []string {
		return []string{"BURY", servertest.Decode(t, reply).(string), "REASON", "503\n" + reply}
	})
	b := open(t, c, "", false)
	b.visit("#/queue/hooks/dead")
	b.seeIn("#reasons", "3,000")
	bury(t, c, fresh, "REASON", "410")
	b.seeIn("#jobs tbody tr:first-child", "fresh")
	b.see("The latest 50")
	b.click("Show more")
	b.rows(100)
}

// The page of a job that has succeeded after all begins with its task and result, and nothing on it is red.
func TestSuccessAfterRetry(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	id := c.Job("orders", `{"task":"charge"}`, "KEEP", "3600")
	require.Equal(t, ":1\r\n", c.Do("NACK", lease(t, c, "orders"), "REASON", "Timeout\nin gateway.py"))
	b := open(t, c, "", false)
	b.visit(jobView(id))
	const sections = "[...document.querySelectorAll('.columns > :first-child h2')].filter((e) => e.checkVisibility()).map((e) => e.firstChild.data.trim()).join()"
	const isRed = "getComputedStyle(document.querySelector('#failure .error')).color !== getComputedStyle(document.body).color"
	b.until(sections + " === 'Last failure,Task,Body' && " + isRed)
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", lease(t, c, "orders"), "RESULT", "paid"))
	b.until(sections + " === 'Task,Result,Earlier failure,Body'")
	require.Equal(t, false, b.eval(isRed))
	require.NotContains(t, b.shown("main"), "gateway.py")
	b.click("Trace")
	b.seeIn("#trace", "gateway.py")
}

func TestPurgedQueueIsNotFailing(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	for range 30 {
		fail(t, c, "mail", "x", "DELAY", "3600", "REASON", "Timeout")
	}
	b := open(t, c, "", false)
	b.click("mail")
	b.seeIn("h1", "failing for")
	b.click("Purge…")
	b.click("Purge")
	b.until("!/failing for|Most deliveries fail/.test(document.body.innerText)")
	b.visit("#/")
	b.seeIn("#queue-list", "mail")
	require.NotRegexp(t, "failing for|Most deliveries fail", b.shown("main"))
	require.NotZero(t, c.Fields("QSTAT", "mail", "CLUSTER")["failing-since"], "the node's verdict has faded, so the test shows nothing")
}
