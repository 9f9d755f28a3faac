//go:build integration

package browser

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// hostile has HTML, control characters and a character that reverses text. The pages show it as hostileShown.
const (
	hostile      = "<img src=x onerror=\"window.evil=1\"> \x00\x1b[31m\u202e&amp;"
	hostileShown = `<img src=x onerror="window.evil=1"> \u0000\u001b[31m\u202e&amp;`
)

func bury(t *testing.T, c *servertest.Client, id string, options ...string) {
	t.Helper()
	require.Equal(t, ":1\r\n", c.Do(append([]string{"BURY", id}, options...)...))
}

// jobsIn returns the IDs of the cluster's jobs that are in a queue and a state.
func jobsIn(t *testing.T, c *servertest.Client, queue, state string) (ids []string) {
	t.Helper()
	for cursor := "0"; ; {
		page := servertest.Decode(t, c.Do("JSCAN", cursor, "COUNT", "1000", "QUEUE", queue, "STATE", state, "CLUSTER")).([]any)
		for _, id := range page[1].([]any) {
			ids = append(ids, id.(string))
		}
		cursor = page[0].(string)
		if cursor == "0" {
			return ids
		}
	}
}

// At a node that holds none of the jobs, a user finds a job by its text, retries the dead jobs that have one reason, and
// reads a result. If a node stops, the page says that its jobs may be missing.
func TestFiveNodes(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 4, "--http-port", "any")
	var holders []*servertest.Client
	for _, n := range nodes {
		holders = append(holders, n.Dial(t))
	}
	var bounced []string
	for i, c := range holders {
		c.Job("mail", "newsletter "+strconv.Itoa(i))
		bounced = append(bounced, c.Job("mail", "bounced "+strconv.Itoa(i)))
		bury(t, c, bounced[i], "REASON", hostile+" ")
		bury(t, c, c.Job("mail", "refused "+strconv.Itoa(i)), "REASON", hostile)
	}
	holders[1].Job("mail", "to ada@example.com "+hostile)
	report := holders[2].Job("reports", "monthly", "KEEP", "3600")
	require.Contains(t, holders[2].Do("GETJOB", "FROM", "reports"), report)
	require.Equal(t, ":1\r\n", holders[2].Do("ACKJOB", report, "RESULT", "12 pages "+hostile))

	c := servertest.Start(t, "--http-port", "any").Dial(t) // joins after the jobs were copied
	c.Meet(holders[0])
	servertest.Whole(t, append(holders, c)...)
	b := open(t, c, "", false)
	b.see("All 5 nodes")
	require.Equal(t, "0", c.Info("jobs", "registered_jobs"))

	b.search("ada@example.com")
	b.seeIn("#jobs", "1 job")
	b.seeIn("#jobs tr", "to ada@example.com "+hostileShown)
	b.seeIn("#jobs mark", "ada@example.com")
	b.clickInRow("ada@", "a")
	b.see("now in its queue")
	b.seeIn("#body", hostileShown)
	b.hasNoMarkup()

	b.visit("#/queue/mail/active")
	b.see("No job is leased.") // although the other nodes have copies
	b.click("Dead 8")
	b.rows(8)
	b.until("[...document.querySelectorAll('#reasons td.num')].map((e) => e.innerText).join() === '4,4'")
	b.seeIn("#reasons", hostileShown)
	b.seeIn("#jobs", hostileShown)
	b.hasNoMarkup()
	b.clickInRow(hostileShown+" ", "button")
	b.seeIn("dialog", hostileShown)
	b.hasNoMarkup()
	b.click("Retry")
	b.see("4 jobs queued again.")
	b.rows(4)
	require.Subset(t, jobsIn(t, c, "mail", "queued"), bounced)
	require.Len(t, jobsIn(t, c, "mail", "dead"), 4, "a reason that differs by a space is another one")

	b.visit("#/queue/reports/finished")
	b.seeIn("#jobs tr", "12 pages "+hostileShown)
	b.search(report)
	b.seeIn("#result", "12 pages "+hostileShown)
	b.seeIn("h1 .badge", "done")
	b.hasNoMarkup()

	nodes[3].Stop(t)
	b.search("newsletter")
	b.seeIn("#jobs", "Incomplete: no answer from "+nodes[3].Addr)
}

// The search box finds queues, unique keys, and text as JSON encoders write it. Filters narrow the result.
func TestSearch(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	c.Job("mail", "by key", "UNIQUE", "user/7")
	c.Job("mail", `{"path":"user\/7"}`, "DELAY", "3600")
	c.Job("mail-eu", `{"name":"Zo\u00eb"}`)
	id := c.Job("sms", strings.Repeat("x", 200)+" 50%*[off]? user/7")
	b := open(t, c, "", false)

	b.eval("document.body.dispatchEvent(new KeyboardEvent('keydown', { key: '/', bubbles: true }))")
	b.do(chromedp.KeyEvent("mail" + kb.Enter))
	b.seeIn("#queues", "mail-eu")
	b.see("No job has this number or unique key, or this text in its body,")
	b.search("Zoë")
	b.seeIn("#jobs tr", "mail-eu")
	b.search("%*[off]?")
	b.seeIn("#jobs mark", "%*[off]?")
	b.rows(1)
	b.search("user/7")
	b.seeIn("#jobs", "3 jobs")
	b.seeIn("#jobs small", "key user/7")
	require.Empty(t, b.unnamed())
	b.set("#search-queue", "mail")
	b.seeIn("#jobs", "2 jobs")
	b.set("#search-state", "queued")
	b.seeIn("#jobs", "1 job")
	b.do(chromedp.Reload())
	b.seeIn("#jobs tr", "by key")
	b.rows(1)

	b.search(id + ":3")
	b.see("now in its queue")
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
	b.see("This is how it was last seen.")
	b.search(id)
	b.see("No node knows this job.")
	b.allow("404")
}

// A search shows its progress, and can be stopped and continued. If a step fails, the page says why.
func TestStopSearch(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	c.Job("mail", "needle")
	b := open(t, c, "", false)
	b.eval(`window.realFetch = fetch
		window.fetch = (url, { signal }) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))); null`)
	b.search("needle")
	b.see("Searching: 0 found")
	b.click("Stop")
	b.see("Stopped before anything was found.")
	b.eval("window.fetch = () => Promise.reject(new TypeError()); null")
	b.click("Continue")
	b.see("The node cannot be reached.")
	require.NotContains(t, b.eval("document.body.innerText"), "Loading")
	b.eval("window.fetch = realFetch; null")
	b.click("Try again")
	b.rows(1)
}

// Each action applies to the selected jobs that are in its state. All matches are more than one request can change.
func TestSelection(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	dead := c.Job("mail", "ada dead")
	late := c.Job("mail", "ada late", "DELAY", "3600")
	bury(t, c, dead)
	spared := c.Job("mail", "ada spared")
	bury(t, c, spared, "REASON", "bounced")
	servertest.Each(c, slices.Repeat([]string{"spam"}, 1200), func(body string) []string { return []string{"ADDJOB", "bulk", body, "0"} })
	other := c.Job("bulk", "ham")
	b := open(t, c, "", false)

	b.search("ada")
	b.rows(3)
	b.clickInRow("ada dead", "input")
	b.clickInRow("ada late", "input")
	b.see("2 selected")
	b.click("Run now (1)")
	b.see("1 job queued.")
	require.Equal(t, []string{late}, jobsIn(t, c, "mail", "queued"))

	b.visit("#/queue/mail/dead")
	b.clickInRow("(no reason)", "a")
	b.see("Only the jobs with one reason are listed.")
	b.seeIn("#jobs", "ada dead")
	b.rows(1)
	b.click("Select")
	b.click("Retry")
	b.see("No job is dead for this reason.")
	require.Equal(t, []string{spared}, jobsIn(t, c, "mail", "dead"))
	bury(t, c, c.Job("mail", "again"))
	b.clickInRow("(no reason)", "button")
	b.seeIn("dialog", "Retry 1 job?")
	b.click("Retry")
	b.until("document.querySelectorAll('#reasons tbody tr').length === 1")
	require.Equal(t, []string{spared}, jobsIn(t, c, "mail", "dead"), "no reason does not mean any reason")

	b.search("spam")
	b.rows(50)
	b.click("Show more")
	b.rows(100)
	b.click("Select all matches")
	b.see("1,200 selected")
	b.click("Delete…")
	b.see("Delete 1,200 jobs?")
	b.click("Delete")
	b.see("1,200 jobs deleted.")
	b.rows(0)
	require.Equal(t, []string{other}, jobsIn(t, c, "bulk", "queued"))
}

// The jobs in testdata were written by the frameworks themselves. Bodies that only look like theirs are shown as they are.
func TestFrameworks(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	b := open(t, c, "", false)
	for _, test := range []struct{ file, name, args string }{
		{"celery", "shop.tasks.send_mail", `"zoë@example.com", 12345678901234567890, template: "welcome"`},
		{"celery-pickle", "shop.tasks.resize", `args: ('photo.jpg', 64)`},
		{"celery-protocol-1", "shop.tasks.old", `1, 2, x: 3`},
		{"active-job", "WelcomeJob", `gid://shop/User/42, 12345678901234567890, {template: "welcome", to: "zoë@example.com"}`},
		{"laravel", `App\Jobs\SendInvoice`, `to: "zoë@example.com", invoice: 9007199254740993, lines: ["a\";b", 1.5, true, null], user: App\Models\User 42, level: App\Jobs\Level::High`},
	} {
		id := c.Job(test.file, sample(t, test.file))
		b.visit("#/queue/" + test.file)
		b.seeIn("#jobs td", test.name+"\n"+test.args)
		b.visit(jobView(id))
		b.seeIn("#task", test.name)
	}
	b.search("ZOË@")
	b.seeIn("#jobs", "3 jobs")
	b.seeIn("#jobs mark", "zoë@")

	laravel := func(command string) string {
		return fmt.Sprintf(`{"displayName":"Odd","job":"x","data":{"command":%q}}`, command)
	}
	for i, test := range []struct{ body, shown string }{
		{`{"job_class":"LongJob","arguments":["` + strings.Repeat("x", 5000) + `"]}`, "LongJob\n\"xxx"}, // lists have only its start
		{`{"job_class":"<img src=x onerror=window.evil=1>","arguments":[{"a":1,"a":2.0}]}`, "<img src=x onerror=window.evil=1>\n{a: 1, a: 2.0}"},
		{`{"job_class":7,"arguments":[]}`, `{"job_class":7`},
		{`{"job_class":"Deep","arguments":` + strings.Repeat("[", 1000) + strings.Repeat("]", 1000) + "}", `{"job_class":"Deep"`},
		{`{"body":"*","properties":{"body_encoding":"base64"},"headers":{}}`, `{"body":"*"`},
		{laravel("eyJpdiI6IjEyMyJ9"), "Odd\n(encrypted or unreadable)"},
		{laravel(`O:3:"Odd":999999999999:{s:9999:"a`), "Odd\n(encrypted or unreadable)"},
	} {
		queue := "odd" + strconv.Itoa(i)
		c.Job(queue, test.body)
		b.visit("#/queue/" + queue)
		b.seeIn("h1", queue)
		b.seeIn("#jobs td", test.shown)
		b.hasNoMarkup()
	}
}
