//go:build integration

package browser

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	deadTasks       = "#dead-tasks"
	unfinishedTasks = "#unfinished-tasks"
)

// batchArgs are the fields in the state of a batch.
type batchArgs map[string]any

// body returns the body of a batch of 100 tasks. Missing counts and the final task get defaults.
func (a batchArgs) body(t *testing.T) string {
	t.Helper()
	args := batchArgs{"total": 100, "done": 0, "dead": 0, "unknown": 0, "then": part("albums", `{"task":"publish","args":{"album":42}}`)}
	maps.Copy(args, a)
	body, err := json.Marshal(map[string]any{"task": "disqo.batch", "args": args})
	require.NoError(t, err)
	return string(body)
}

func part(queue string, bodies ...string) map[string]any {
	return map[string]any{"queue": queue, "bodies": bodies}
}

// addBatch adds a batch without tasks, and returns its ID and the token of its delivery.
func addBatch(t *testing.T, c *servertest.Client) (id, delivery string) {
	t.Helper()
	id = c.Job("albums", batchArgs{}.body(t), "RETRY", "3600", "MAXTRIES", "25", "KEEP", "3600")
	return id, lease(t, c, "albums")
}

// addTasks adds the first n tasks of a batch.
func addTasks(c *servertest.Client, batchID string, n int) (ids []string) {
	for i := range n {
		ids = append(ids, c.Job("images", fmt.Sprintf(`{"task":"resize","args":{"image":%d}}`, i), "KEEP", "3600", "UNIQUE", fmt.Sprint(batchID, ":", i)))
	}
	return ids
}

// park saves a state as a worker does, but for so long that it need not be repeated.
func park(t *testing.T, c *servertest.Client, delivery string, args batchArgs) {
	t.Helper()
	require.Equal(t, ":1\r\n", c.Do("NACK", delivery, "FREE", "DELAY", "3600", "BODY", args.body(t)))
}

// lists waits until a section has exactly the rows of these jobs.
func (b *tab) lists(section string, ids ...string) {
	b.t.Helper()
	b.until(fmt.Sprintf("[...document.querySelectorAll('%s td.first a')].map((a) => a.title).join() === %q", section, strings.Join(ids, ",")))
}

// The page leads to the tasks, and these lead back. It reads only the tasks that it shows.
func TestBatchPage(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	id, delivery := addBatch(t, c)
	require.Equal(t, ":1\r\n", c.Do("NACK", delivery, "DELAY", "0", "REASON", "the batch cannot go on: NOPERM"))
	delivery = lease(t, c, "albums")
	tasks := addTasks(c, id, 27)
	bury(t, c, tasks[0], "REASON", hostile)
	gone := tasks[1][:11] + strings.Repeat("A", 24) + tasks[1][35:]
	park(t, c, delivery, batchArgs{
		"done": 67, "dead": 3, "failed": []string{tasks[0], gone}, "waiting": tasks[2:],
		"parts": []any{part("videos", "{}", "{}"), part(hostile, "{}"), part("videos", "{}", "{}")},
	})
	b := open(t, nodes[1].Dial(t), "", false)
	b.allow("404")
	b.visit(jobView(id))
	b.lists(deadTasks, tasks[0], gone)
	b.seeIn(deadTasks, "Only 2 of them are listed")
	b.seeIn(deadTasks+" tr:first-child", "image: 0")
	b.seeIn(deadTasks+" tr:first-child", hostileShown)
	b.seeIn(deadTasks+" tr:last-child", "gone")
	b.lists(unfinishedTasks, tasks[2:12]...)
	b.seeIn(unfinishedTasks+" h2", "30")
	b.seeIn(unfinishedTasks+" tbody tr:last-child", "queued")
	b.seeIn("#unadded", "5 tasks not yet added\n4 for videos\n1 for "+hostileShown)
	b.seeIn("#final", "It is added to albums")
	b.seeIn("#final .call", "publish\nalbum\n42")
	require.Equal(t, "progress failure dead-tasks unfinished-tasks final raw",
		b.eval("[...document.querySelectorAll('.columns > :first-child :is(section, details)[id]')].map((e) => e.id).join(' ')"))
	require.NotContains(t, b.eval("document.body.textContent"), `"waiting"`)
	require.EqualValues(t, 13, b.eval(`new Set(performance.getEntriesByType('resource').map((e) => e.name.split('?')[0]).filter((n) => n.includes('/v1/jobs/'))).size`))
	b.click("Raw JSON")
	b.seeIn("#body", `"waiting": [`)
	b.hasNoMarkup()
	require.Empty(t, b.unnamed())
	b.resize(390, 844, true)
	require.LessOrEqual(t, b.eval("document.documentElement.scrollWidth"), 390.0)

	b.clickInRow("image: 0", "a")
	b.seeIn("#batch-link", "Task number 0 of the batch")
	b.eval("document.querySelector('#batch-link a').click()")
	b.seeIn("#job-id", id)
	final := c.Job("albums", fmt.Sprintf(`{"task":"publish","batch":{"dead":1},"failed":[%q]}`, tasks[0]), "UNIQUE", id+":then")
	b.visit(jobView(final))
	b.seeIn("#batch-link", "The final task of the batch")
	b.seeIn("#task dl", "batch\n{dead: 1}\nfailed\n1 ID")
	b.visit(jobView(c.Job("mail", "x", "UNIQUE", "order:7")))
	b.see("order:7")
	require.NotContains(t, b.eval("document.body.innerText"), "of the batch")
}

// While tasks are added and end, the page and the focus stay with the tasks that the user looks at.
func TestBatchIsFollowed(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any", "--dashboard", "ro").Dial(t)
	id, delivery := addBatch(t, c)
	tasks := addTasks(c, id, 25)
	park(t, c, delivery, batchArgs{"parts": []any{part("images", slices.Repeat([]string{"{}"}, 25)...)}})
	b := open(t, c, "", false)
	b.visit(jobView(id))
	b.seeIn("#unadded", "25 tasks not yet added")
	b.click("Raw JSON")
	b.click("Text")
	park(t, c, delivery, batchArgs{"waiting": tasks}) // with the same counts
	b.lists(unfinishedTasks, tasks[:10]...)
	b.seeIn("#body", `"waiting":["D-`)

	b.do(chromedp.Focus(unfinishedTasks+" button:last-of-type"), chromedp.KeyEvent(kb.Enter))
	b.lists(unfinishedTasks, tasks[10:20]...)
	b.do(chromedp.Focus(unfinishedTasks + " tr:nth-child(3) a"))
	bury(t, c, tasks[10], "REASON", "no such image")
	b.seeIn(unfinishedTasks, "no such image")
	park(t, c, delivery, batchArgs{"done": 4, "dead": 1, "failed": tasks[10:11], "waiting": slices.Concat(tasks[4:10], tasks[11:])})
	b.lists(deadTasks, tasks[10])
	b.lists(unfinishedTasks, tasks[11:21]...)
	b.seeIn(unfinishedTasks, "7–16 of 20")
	require.Equal(t, tasks[12], b.eval("document.activeElement.title"))
	require.NotContains(t, b.eval("document.body.innerText"), "listed")

	park(t, c, delivery, batchArgs{"done": 22, "dead": 1, "failed": tasks[10:11], "waiting": tasks[4:6]})
	b.lists(unfinishedTasks, tasks[4:6]...)
	require.Equal(t, "unfinished-tasks", b.eval("document.activeElement.id"))
	require.Equal(t, ":1\r\n", c.Do("DELJOB", id))
	b.seeIn(unfinishedTasks, "They may still run")
	b.lists(unfinishedTasks, tasks[4:6]...)
	b.seeIn("#final", "has ended before adding it")
}

// A worker of 0.6 lists no dead tasks, and does not save the last state.
func TestBatchOfOldWorker(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	id, delivery := addBatch(t, c)
	tasks := addTasks(c, id, 2)
	park(t, c, delivery, batchArgs{"done": 98, "waiting": tasks})
	b := open(t, c, "", false)
	b.visit(jobView(id))
	b.lists(unfinishedTasks, tasks...)
	c.Job("albums", `{"task":"publish"}`, "UNIQUE", id+":then")
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", id, "RESULT", `{"total":100,"done":99,"dead":1,"unknown":0}`))
	b.seeIn(unfinishedTasks, "No task is left.")
	b.lists(unfinishedTasks)
	b.seeIn(deadTasks, "None of them is listed")
	b.click("Raw JSON")
	b.seeIn("#result", `"done": 99`)
	b.click("Search for its job")
	b.seeIn("#jobs", "publish")
}

// Parking is no failure and no retry, also after a real failure.
func TestParkedBatch(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	id, delivery := addBatch(t, c)
	b := open(t, nodes[1].Dial(t), "", false)
	seeParked := func(selector, text string) {
		servertest.Until(t, selector+" shows "+text, waitTimeout, func() bool {
			require.Equal(t, ":1\r\n", c.Do("NACK", delivery, "FREE", "DELAY", "15", "TTL", "86400"))
			return b.eval(fmt.Sprintf("document.querySelector(%q)?.innerText.includes(%q)", selector, text)) == true
		})
	}
	b.visit(jobView(id))
	seeParked("h1 .badge", "waiting")
	seeParked(".timeline", "now waiting for its tasks")
	require.NotRegexp(t, "retrying|Backing off|its back-off|given back|Last failure|Run now", b.eval("document.querySelector('main').innerText"))
	b.visit("#/queue/albums/scheduled")
	seeParked("#jobs", "waits for its tasks")

	require.Equal(t, ":1\r\n", c.Do("NACK", delivery, "FREE", "DELAY", "0"))
	require.Equal(t, ":1\r\n", c.Do("NACK", lease(t, c, "albums"), "DELAY", "3600", "REASON", "refused"))
	b.visit(jobView(id))
	b.seeIn("h1 .badge", "retrying")
	b.click("Run now")
	delivery = lease(t, c, "albums")
	seeParked("h1 .badge", "waiting")
	b.seeIn("#failure", "refused")
	b.visit("#/queue/albums/retrying")
	seeParked("#jobs", "waits for its tasks")
	seeParked("#jobs", "after: refused")
}

func TestMalformedBatches(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	task := c.Job("images", "plain text")
	withFields := func(fields string) string {
		return `{"task":"disqo.batch","args":{"total":0,"done":0,"dead":0,"unknown":0,` + fields + `}}`
	}
	var queues []any
	for i := range 12 {
		queues = append(queues, part(fmt.Sprint("q", i), "{}"))
	}
	b := open(t, c, "", false)
	for _, test := range []struct{ body, sees string }{
		{withFields(`"failed":"x","waiting":{"length":3},"parts":7,"then":[],"error":{}`), "no readable final task"},
		{withFields(`"waiting":[null,1,"","..","\ud800",["` + task + `"],"` + task + `","` + task + `"]`), "Unfinished tasks 1\n"},
		{withFields(`"parts":[null,{"bodies":"abc"},{"queue":1,"bodies":[1]},{"queue":"\ud800","bodies":[1]}]`), "2 tasks not yet added\n1 for (no queue)"},
		{withFields(`"then":{"queue":"\ud800","bodies":["{\"task\":\"a\\ud800\",\"args\":7}"]}`), "a\ufffd"},
		{withFields(`"then":{"bodies":["{"]}`), "no readable final task"},
		{withFields(`"waiting":[` + strings.Repeat("1 ", 5000) + `]`), "not valid JSON"},
		{batchArgs{"error": hostile}.body(t), "The batch cannot go on: " + hostileShown},
		{batchArgs{"then": part("q", `{"task":"<img src=x>","args":{`+strings.Repeat(`"a":1,`, 200_000)+`"b":2}}`)}.body(t), "The body has 199,001 more."},
		{batchArgs{"parts": queues}.body(t), "and 2 for 2 other queues"},
	} {
		id := c.Job("albums", test.body)
		b.visit(jobView(id))
		b.seeIn("#job-id", id)
		b.seeIn("#batch", test.sees)
		b.see("now in its queue")
		b.hasNoMarkup()
	}
}

// A user who may see the batch learns nothing about its tasks in other queues.
func TestBatchOfLimitedUser(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	id, delivery := addBatch(t, c)
	park(t, c, delivery, batchArgs{"waiting": []string{c.Job("payroll", `{"task":"salary"}`), addTasks(c, id, 1)[0]}})
	require.Equal(t, "+OK\r\n", c.Do("ACL", "SETUSER", "support", "on", ">s3cret", "~albums", "~images", "+@inspect"))
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "requirepass", "other"))
	require.Equal(t, "+OK\r\n", c.Do("AUTH", "other"))
	b := open(t, c, "support:s3cret@", false)
	b.allow("403")
	b.visit(jobView(id))
	b.seeIn(unfinishedTasks+" tr:first-child", "NOPERM")
	b.seeIn(unfinishedTasks+" tr:last-child", "image: 0")
	require.NotContains(t, b.eval("document.body.textContent"), "salary")
}
