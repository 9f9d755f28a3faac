//go:build integration

package browser

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The form keeps a body that the user types while the previous one is being added.
func TestNextBodyIsKept(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	c.Job("mail", "waiting", "REPLICATE", "1")
	b := open(t, c, "", false)
	b.click("mail")
	b.click("Add a job")
	b.eval("{ const body = document.getElementById('add-body'); body.value = 'first'; body.form.requestSubmit(); body.value = 'next' }")
	b.until("document.activeElement.id === 'add-body'") // the form has handled the answer
	require.Equal(t, "next", b.eval("document.getElementById('add-body').value"))
	require.Equal(t, ":2\r\n", c.Do("QLEN", "mail"))
}

// A user adds a job, and the page shows it without a reload. The user can also retry a dead job, and bury and delete
// others.
func TestUse(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	b := open(t, c, "", false)
	b.see("There is no queue.")
	b.eval("window.same = true") // the value is lost if the page is reloaded

	c.Job("mail", "from redis-cli", "REPLICATE", "1")
	b.tile("queued", "1")
	b.see("backlog, no worker")
	b.click("mail")
	b.see("from redis-cli")
	b.click("Add a job")
	b.do(chromedp.SendKeys("#add-body", "a draft"))
	b.click("Dead")
	b.until("location.hash === '#/queue/mail/dead' && document.getElementById('add-body').value === 'a draft'")
	b.click("Queued 1")
	b.until("location.hash === '#/queue/mail'")
	b.eval("document.getElementById('add-body').value = ''")
	b.do(chromedp.SendKeys("#add-body", `{"to":"<b>you</b>"}`), chromedp.SendKeys("#add-priority", "7"), chromedp.SendKeys("#add-maxtries", "3"))
	b.click("Add the job")
	b.tile("queued", "2")
	require.Equal(t, ":2\r\n", c.Do("QLEN", "mail"))
	b.see(`{"to":"<b>you</b>"}`)

	got := servertest.Decode(t, c.Do("GETJOB", "FROM", "mail")).([]any)[0].([]any)
	id := got[1].(string)
	require.Equal(t, `{"to":"<b>you</b>"}`, got[2], "the job with the better priority comes first")
	require.Equal(t, ":1\r\n", c.Do("BURY", id, "REASON", "no such user"))
	b.tile("dead", "1")
	b.click("Dead 1")
	b.see("no such user")
	b.do(chromedp.Click(`#jobs td.first a`))
	b.see("no such user")
	b.see(`"to": "<b>you</b>"`)
	b.click("Hex")
	b.see("00000000  7b 22 74 6f 22 3a 22 3c")
	b.click("Retry")
	b.see("Queued again.")
	b.see("now in its queue")
	require.Contains(t, c.Do("SHOW", id), "\r\nqueued\r\n")

	b.click("Promote…")
	b.do(chromedp.SetValue("#ask-priority", "3"))
	b.click("Promote")
	b.see("Promoted.")
	require.Contains(t, c.Do("SHOW", id, "FULL"), "priority\r\n:3\r\n")
	b.click("Bury…")
	b.do(chromedp.SendKeys("#ask-reason", "again"))
	b.click("Bury")
	b.see("dead: again")
	b.click("Delete…")
	b.click("Cancel")
	require.NotEqual(t, "$-1\r\n", c.Do("SHOW", id), "Cancel deletes nothing")
	b.click("Delete…")
	b.click("Delete")
	b.allow("404") // the page may read the job once more before it leaves
	b.see("Deleted.")
	b.see("from redis-cli")
	require.NotContains(t, c.Do("JSCAN", "QUEUE", "mail", "STATE", "dead"), id)

	// The page shows JSON as it was written. If somebody else was faster, it does not claim to have changed the job.
	odd := c.Job("mail", `{"id":12345678901234567890,"a":1.0,"a":[ ],"t":"x, \"{y}"}`, "REPLICATE", "1")
	require.Equal(t, ":1\r\n", c.Do("BURY", odd, "REASON", strings.Repeat("long", 128)))
	b.visit(jobView(odd))
	b.see("{\n  \"id\": 12345678901234567890,\n  \"a\": 1.0,\n  \"a\": [],\n  \"t\": \"x, \\\"{y}\"\n}")
	require.LessOrEqual(t, b.eval("document.documentElement.scrollWidth"), 1280.0)
	require.Equal(t, ":1\r\n", c.Do("KICKJOB", odd))
	b.eval(`[...document.querySelectorAll("button")].find((e) => e.textContent === "Retry")?.click()`) // the button may already be gone
	b.until(`document.body.innerText.includes("Nothing was done") || [...document.querySelectorAll("button")].every((e) => e.textContent !== "Retry")`)
	b.visit("#/constructor")
	b.see("Nodes")
	b.visit("#/queue/mail")

	b.click("Purge…")
	b.click("Purge")
	b.tile("queued", "0")
	b.see("No job is queued.")
	require.Equal(t, true, b.eval("window.same === true"), "the page was not reloaded")
}

// The button Pause stops deliveries only. Another button refuses new jobs, after a question. Neither changes the other.
func TestPause(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	c.Job("mail", "x", "REPLICATE", "1")
	b := open(t, c, "", false)
	b.click("mail")
	paused := func(want string) { require.Equal(t, "+"+want+"\r\n", c.Do("PAUSE", "mail", "state")) }
	b.click("Pause")
	b.see("Delivery paused.")
	paused("out")
	c.Job("mail", "y", "REPLICATE", "1")
	b.click("Refuse new jobs…")
	b.see("Producers get an error")
	b.click("Cancel")
	paused("out")
	b.click("Refuse new jobs…")
	b.click("Refuse")
	b.see("New jobs are refused.")
	paused("all")
	b.click("Resume")
	b.see("Delivery resumed.")
	paused("in")
	b.visit("#/")
	b.see("refuses new jobs")
	b.click("mail")
	b.click("Accept new jobs")
	b.see("New jobs are accepted.")
	paused("none")
}

// A user can delete all dead jobs of a queue. The page first shows how many there are.
func TestDeleteDeadJobs(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	c.Job("mail", "alive", "REPLICATE", "1")
	for range 3 {
		require.Equal(t, ":1\r\n", c.Do("BURY", c.Job("mail", "x", "REPLICATE", "1")))
	}
	b := open(t, c, "", false)
	b.visit("#/queue/mail/dead")
	b.tile("dead", "3")
	b.click("Delete dead jobs…")
	b.see("Delete 3 dead jobs?")
	b.click("Cancel")
	b.click("Delete dead jobs…")
	b.click("Delete")
	b.see("3 deleted.")
	b.see("No job is dead.")
	b.tile("dead", "0")
	b.tile("queued", "1")
	b.until(`[...document.querySelectorAll("button")].find((e) => e.textContent === "Delete dead jobs…").disabled`)
}

// If all consumers of a queue are busy, the page does not say that the queue has none.
func TestBusyConsumers(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	for _, queue := range []string{"busy", "left"} {
		c.Job(queue, "x", "REPLICATE", "1")
		c.Job(queue, "y", "REPLICATE", "1")
	}
	require.Contains(t, c.Do("GETJOB", "FROM", "busy"), "busy")
	b := open(t, c, "", false)
	b.see("backlog, no worker")
	require.Equal(t, "left", b.eval("[...document.querySelectorAll('tbody tr')].filter((e) => e.textContent.includes('no worker')).map((e) => e.querySelector('a').textContent).join()"))
}

// Names and bodies with HTML are shown as text.
func TestHostileNames(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	const evil = `<img src=x onerror="window.evil=1"><script>window.evil=1</script>`
	queues := []string{evil, `a/b?c#d%2F`, "naïve queue", `"'&`, "\xff\x00\n", strings.Repeat("long", 100), "a:pause"}
	for _, q := range queues {
		id := c.Job(q, evil+q, "REPLICATE", "1")
		require.Equal(t, ":1\r\n", c.Do("BURY", id, "REASON", evil))
		c.Job(q, evil, "REPLICATE", "1")
	}
	b := open(t, c, "", true)
	b.until("document.querySelectorAll('tbody a').length === 7")
	for i := range queues {
		b.visit("#/")
		b.until("document.querySelectorAll('tbody a').length === 7")
		b.eval(fmt.Sprintf("[...document.querySelectorAll('tbody a')][%d].click()", i))
		b.tile("dead", "1")
		b.until("document.querySelectorAll('#jobs tbody tr').length === 1")
		b.click("Dead 1")
		b.see(evil)
		b.click("Pause")
		b.see("Delivery paused.")
	}
	for _, q := range queues {
		servertest.Until(t, "the queue is paused", waitTimeout, func() bool { return c.Do("PAUSE", q, "state") == "+out\r\n" })
	}
	require.Nil(t, b.eval("window.evil ?? null"))
	require.EqualValues(t, 0, b.eval("document.querySelectorAll('main img, main script').length"))
}

// The page is still correct after a reload if nothing happens in a queue, or if all its jobs are delayed.
func TestQuietQueues(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	for range 3 {
		c.Job("still", "x", "REPLICATE", "1")
	}
	c.Job("night", "later", "REPLICATE", "1", "DELAY", "3600")
	b := open(t, c, "", false)
	b.click("night")
	b.tile("scheduled", "1")
	b.see("No job is queued.")
	for _, tab := range []string{"#/queue/still", "#/queue/still/queued"} {
		b.visit(tab)
		b.until("document.querySelectorAll('#jobs tbody tr').length === 3")
		b.do(chromedp.Reload())
		b.until("document.querySelectorAll('#jobs tbody tr').length === 3")
	}
	age := b.eval("document.querySelector('#jobs [data-label=Age]').textContent")
	b.until(fmt.Sprintf("document.querySelector('#jobs [data-label=Age]').textContent !== %q", age))
	b.visit("#/queue/night/delayed")
	b.see("later")
	b.visit("#/queue/none")
	b.tile("queued", "0")
	b.see("No job is queued.")
}

// In a cluster, the page pauses a queue on all nodes.
func TestAllNodes(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	other := nodes[1].Dial(t)
	c.Job("mail", "x")
	b := open(t, c, "", false)
	b.click("mail")
	b.click("Pause")
	b.see("Delivery paused on all 2 nodes.")
	servertest.Until(t, "the other node knows it", waitTimeout, func() bool { return other.Do("PAUSE", "mail", "state") == "+out\r\n" })
	b.click("Resume")
	servertest.Until(t, "the other node knows it", waitTimeout, func() bool { return other.Do("PAUSE", "mail", "state") == "+none\r\n" })
	b.click("Purge…")
	b.see("All its jobs on all 2 nodes")
	b.click("Purge")
	b.tile("queued", "0")
	nodes[1].Stop(t)
	b.visit("#/")
	b.until("/unlinked|suspect|failed/.test(document.body.innerText)")
	nodes[0].Stop(t)
	b.see("No connection since")
	b.allow("net::ERR_EMPTY_RESPONSE", "net::ERR_CONNECTION_RESET", "net::ERR_CONNECTION_REFUSED", "net::ERR_INCOMPLETE_CHUNKED_ENCODING")
}

// All controls can be reached with the keyboard, and have names for screen readers.
func TestKeyboard(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	id := c.Job("mail", `{"a":1}`, "REPLICATE", "1")
	require.Equal(t, ":1\r\n", c.Do("BURY", id))
	b := open(t, c, "", false)
	b.until("document.querySelectorAll('tbody a').length === 1")
	b.do(chromedp.KeyEvent(kb.Tab))
	require.Equal(t, "skip", b.eval("document.activeElement.id"))
	b.do(chromedp.KeyEvent(kb.Enter))
	require.Equal(t, "main", b.eval("document.activeElement.id"))
	for range 40 {
		if b.eval("document.activeElement.textContent") == "mail" {
			break
		}
		b.do(chromedp.KeyEvent(kb.Tab))
	}
	b.do(chromedp.KeyEvent(kb.Enter))
	b.until("location.hash === '#/queue/mail'")
	b.do(chromedp.Focus("[role=tab][aria-selected=true]"), chromedp.KeyEvent(kb.ArrowLeft))
	b.until("location.hash === '#/queue/mail/acked'")
	b.until("document.activeElement.id === 'tab-acked'")
	b.do(chromedp.KeyEvent(kb.ArrowLeft))
	b.until("location.hash === '#/queue/mail/wait-repl'")
	b.do(chromedp.SendKeys("#goto", id+kb.Enter))
	b.see("Timeline")
	b.click("Delete…")
	b.until("document.querySelector('dialog').contains(document.activeElement)")
	b.do(chromedp.KeyEvent(kb.Escape))
	b.until("document.querySelector('dialog') === null")
	require.NotEqual(t, "$-1\r\n", c.Do("SHOW", id))
	for _, view := range []string{"#/", "#/queue/mail", "#/queue/mail/dead", jobView(id), "#/search/mail", "#/workers", "#/clients", "#/slowlog", "#/aof", "#/config"} {
		b.visit(view)
		b.until("document.querySelector('main h1') !== null")
		require.Empty(t, b.unnamed(), view)
		require.EqualValues(t, 1, b.eval("document.querySelectorAll('h1').length"), view)
	}
}

// With "dashboard ro" the page shows everything, but has no buttons that change something. With "dashboard no" there is
// no page.
func TestReadOnly(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any", "--dashboard", "ro", "--appendonly", "yes").Dial(t)
	id := c.Job("mail", "x", "REPLICATE", "1")
	b := open(t, c, "", false)
	const buttons = "[...document.querySelectorAll('main button, main summary, main [type=checkbox]')].filter((e) => e.checkVisibility() && !e.matches('.sort, .browse')).length"
	b.visit("#/queue/mail")
	b.tile("queued", "1")
	require.EqualValues(t, 0, b.eval(buttons))
	require.Equal(t, ":1\r\n", c.Do("BURY", c.Job("mail", "y", "REPLICATE", "1"), "REASON", "bounced"))
	for _, view := range [][2]string{{"#/queue/mail/dead", "1 job"}, {"#/search", "2 jobs"}, {"#/schedules", "There is no schedule."}, {jobView(id), "now in its queue"}} {
		b.visit(view[0])
		b.see(view[1])
		require.EqualValues(t, 0, b.eval(buttons), view[0])
	}
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "dashboard", "yes"))
	b.until(buttons + " > 2")

	b.visit("#/clients")
	b.see("127.0.0.1:")
	b.visit("#/aof")
	b.tile("state", "on")
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "slowlog-log-slower-than", "0"))
	c.Do("QLEN", "seen in the slow log")
	b.visit("#/slowlog")
	b.see("QLEN seen in the slow log")
	b.visit("#/config")
	b.see("slowlog-log-slower-than")

	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "dashboard", "no"))
	res, err := http.Get(b.base + "/")
	require.NoError(t, err)
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.Equal(t, 404, res.StatusCode)
	require.Equal(t, "there is no dashboard: it is off by configuration\n", string(text))
}

// A browser with the password sees everything.
func TestPassword(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	c.Job("mail", "x", "REPLICATE", "1")
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "requirepass", "s3cret"))
	require.Equal(t, "+OK\r\n", c.Do("AUTH", "s3cret"))
	b := open(t, c, "any:s3cret@", false)
	b.tile("queued", "1")
	b.visit("#/queue/mail")
	b.click("Pause")
	b.see("Delivery paused.")
	b.visit("#/config")
	b.see("(hidden)")
	require.NotContains(t, b.eval("document.body.innerText"), "s3cret")
}

// In a cluster, the page shows the totals of all nodes first. It does not warn if consumers wait at another node, and
// it lists queues that only other nodes have.
func TestClusterTotals(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	other := nodes[1].Dial(t)
	for range 3 {
		c.Job("busy", "x", "REPLICATE", "1")
		c.Job("left", "x", "REPLICATE", "1")
	}
	other.Job("far", "x", "REPLICATE", "1")
	require.Contains(t, other.Do("GETJOB", "FROM", "busy", "far"), "far")
	servertest.Until(t, "the other node has a job of the queue", waitTimeout, func() bool { return strings.Contains(other.Do("GETJOB", "TIMEOUT", "100", "FROM", "busy"), "busy") })
	b := open(t, c, "", false)
	b.see("All 2 nodes")
	b.tile("active", "2")
	b.until("[...document.querySelectorAll('tbody tr')].filter((e) => e.textContent.includes('no worker')).map((e) => e.querySelector('a').textContent).join() === 'left'")
	b.click("far")
	b.tile("active", "1")
	b.see("This node stores 0 queued, 0 delayed and 0 dead jobs, and 0 that are leased or are spare copies.")
}

// If a node is lost, the page shows how many jobs have too few copies, until another node has copies of them.
func TestLostCopies(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, "--http-port", "any", "--appendonly", "no") // so a node that stops is lost at once
	c := nodes[0].Dial(t)
	for range 50 {
		c.Job("mail", "x", "REPLICATE", "3")
	}
	b := open(t, c, "", false)
	b.see("Nodes")
	const shown = "document.body.innerText.includes('too few copies')"
	require.Equal(t, false, b.eval(shown))
	nodes[2].Stop(t)
	b.see("jobs have too few copies")
	b.until(`/Counted by this node: [1-9]\d*\. Copied again since it started: 0\./.test(document.body.innerText)`)
	c.Meet(servertest.Start(t).Dial(t))
	b.until("!" + shown)
	require.NotEqual(t, "0", c.Info("cluster", "total_jobs_copied_again"))
}
