//go:build integration

package browser

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// withSteps returns the body of a task with these entries in its steps.
func withSteps(entries ...string) string {
	return `{"task":"fulfil","args":{"order":7},"steps":{` + strings.Join(entries, ",") + `}}`
}

// sleepEntry returns the entry of a sleep that ends in so many seconds.
func sleepEntry(name string, seconds int64) string {
	return fmt.Sprintf(`%q:{"until":%d.25}`, name, time.Now().Unix()+seconds)
}

// suspend gives the next job of a queue back as a worker does for a sleep or a batch.
func suspend(t *testing.T, c *servertest.Client, queue string, seconds int64, entries ...string) {
	t.Helper()
	require.Equal(t, ":1\r\n", c.Do("NACK", lease(t, c, queue), "FREE", "DELAY", fmt.Sprint(seconds), "TTL", fmt.Sprint(seconds+86400), "BODY", withSteps(entries...)))
}

// shown returns the text that an element shows.
func (b *tab) shown(selector string) any {
	b.t.Helper()
	return b.eval(fmt.Sprintf("document.querySelector(%q).innerText", selector))
}

// The page follows a task through its steps, at another node than the worker's.
func TestStepsOnPage(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	id := c.Job("orders", `{"task":"fulfil","args":{"order":7}}`)
	b := open(t, nodes[1].Dial(t), "", false)
	b.visit(jobView(id))
	b.seeIn("h1", "fulfil")
	b.seeIn("#job-id", id)
	require.Regexp(t, "^fulfil · ", b.eval("document.title"))
	require.NotContains(t, b.shown("main"), "Steps")

	name, err := json.Marshal(hostile)
	require.NoError(t, err)
	entries := []string{
		`"charge":{"value":{"id":12345678901234567890,"fee":1.10}}`, `"2":{"value":null}`, `"1":{"cursor":40}`, `"__proto__":{"value":"x"}`,
		fmt.Sprintf(`%s:{"value":%[1]s}`, name), sleepEntry("nap", -60),
	}
	suspend(t, c, "orders", 3600, append(entries, sleepEntry("cool-off", 3600))...)
	b.seeIn("h1 .badge", "sleeping")
	require.Equal(t, []any{"charge", "2", "1", "__proto__", hostileShown, "nap", "cool-off"}, b.eval("[...document.querySelectorAll('#steps b')].map((e) => e.textContent)"))
	require.Equal(t, "done done cursor done done slept sleeping", b.eval("[...document.querySelectorAll('#steps .badge')].map((e) => e.textContent).join(' ')"))
	b.seeIn("#steps li", "{id: 12345678901234567890, fee: 1.10}")
	require.Regexp(t, `^Sleeps until \d{4}-.* \(in (59 min.*|1 h)\), at the step cool-off\.$`, b.shown("#wait"))
	require.NotRegexp(t, "retrying|Backing off|back-off|Run now", b.shown("main"))
	b.hasNoMarkup()
	require.Empty(t, b.unnamed())
	b.resize(390, 844, true)
	require.LessOrEqual(t, b.eval("document.documentElement.scrollWidth"), 390.0)

	batchID := c.Job("images", batch(0, 0))
	waiting := fmt.Sprintf(`"resize":{"batch":%q,"total":50,"since":%d,"yield":true`, batchID, time.Now().Unix())
	require.Equal(t, ":1\r\n", c.Do("ENQUEUE", id))
	suspend(t, c, "orders", 3600, append(entries, waiting+"}")...)
	b.seeIn("h1 .badge", "waiting")
	b.seeIn("#wait", "Waits for the batch")
	b.seeIn("#steps li:last-child", "50 tasks")
	require.NotContains(t, b.shown("main"), "Run now")

	require.Equal(t, ":1\r\n", c.Do("ENQUEUE", id))
	suspend(t, c, "orders", 0, append(entries, waiting+`,"value":{"total":50,"done":48,"dead":2,"unknown":0}}`)...)
	b.seeIn("#steps li:last-child", "50 of 50 ended: 2 dead, 0 unknown")
	delivery := lease(t, c, "orders")
	b.seeIn("h1 .badge", "leased")
	require.Regexp(t, "^:", c.Do("WORKING", delivery, "BODY", withSteps(append(entries, waiting+`,"value":7}`, `"ship":{"value":"parcel"}`)...)))
	b.seeIn("#steps li:last-child", "parcel")
	bury(t, c, id, "REASON", "no stamps")
	b.click("Retry")
	b.see("now in its queue")
	require.Contains(t, c.Do("SHOW", id), "parcel")
	b.eval("document.querySelector('#steps a').click()")
	b.seeIn("#job-id", batchID)
	require.Regexp(t, `^disqo\.batch · `, b.eval("document.title"))
}

// A task that has failed before sleeps like any other, also if lists get only the start of its body. One that fails after its sleep is retrying.
func TestSleepingInLists(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	var many []string
	for i := range 999 {
		many = append(many, fmt.Sprintf(`"step %d":{"value":%q}`, i, strings.Repeat("x", 238)))
	}
	sleeper := func(entries ...string) string {
		id := fail(t, c, "orders", withSteps(), "DELAY", "0", "REASON", "declined")
		suspend(t, c, "orders", 3600, entries...)
		return id
	}
	sleeper(sleepEntry("short", 3600))
	large := sleeper(append(many, sleepEntry("long", 3600))...)
	sleeper(fmt.Sprintf(`"resize":{"batch":%q,"total":1,"since":%d,"yield":true}`, large, time.Now().Unix()+1))
	b := open(t, c, "", false)
	b.visit("#/search")
	b.seeIn("#jobs", "at the step short")
	b.seeIn("#jobs", "at the step long")
	b.seeIn("#jobs", "waits for a batch")
	require.NotRegexp(t, `retrying|declined|"steps"`, b.shown("#jobs"))

	failing := []string{
		fail(t, c, "orders", withSteps(sleepEntry("over", -1)), "DELAY", "3600", "REASON", "after its sleep"),
		fail(t, c, "orders", withSteps(sleepEntry("later", 86400)), "DELAY", "3600", "REASON", "delivered early"),
		fail(t, c, "orders", withSteps(fmt.Sprintf(`"resize":{"batch":%q,"since":1}`, large)), "DELAY", "3600", "REASON", "its batch is dead"),
	}
	b.visit("#/queue/orders/retrying")
	b.rows(6)
	b.seeIn("#jobs", "at the step long")
	b.click("Select")
	b.click("Run now (3)")
	b.see("3 jobs queued.")
	require.ElementsMatch(t, failing, jobsIn(t, c, "orders", "queued"))
	b.rows(3)
	b.clickInRow("at the step short", "input")
	b.click("Cancel…")
	b.click("Cancel 1 job")
	b.see("1 job cancelled.")

	b.visit(jobView(large))
	b.seeIn("h1 .badge", "sleeping")
	b.seeIn("#steps h2", "1,000")
	b.seeIn("#failure h2", "Earlier failure")
	b.until("document.querySelector('#steps li:last-child').getBoundingClientRect().bottom <= document.querySelector('#steps').getBoundingClientRect().bottom")
	b.allow("404")
	b.click("Cancel…")
	b.click("Cancel 1 job")
	b.seeIn("h1 .badge", "gone")
	require.NotContains(t, b.shown("main"), "Sleeps until")
}

// The page of a batch notices when one of its tasks begins to sleep.
func TestSleepingTaskOfBatch(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	id, delivery := addBatch(t, c)
	park(t, c, delivery, batchArgs{"waiting": addTasks(c, id, 1)})
	b := open(t, c, "", false)
	b.visit(jobView(id))
	b.seeIn(unfinishedTasks, "queued")
	suspend(t, c, "images", 3600, sleepEntry("cool-off", 3600))
	b.seeIn(unfinishedTasks, "sleeping")
}

// A field "steps" of another shape is only a part of the body.
func TestForeignSteps(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	b := open(t, c, "", false)
	for _, steps := range []string{
		`5`, `null`, `["mix","bake"]`, `{"mix":5}`, `{"mix":{"minutes":5}}`, `{"a":{"until":"noon"}}`, `{"a":{"until":1e300}}`, `{"a":{"batch":"\ud800"}}`,
		`{` + sleepEntry("rest", 3600) + `,"bake":true}`,
	} {
		id := fail(t, c, "kitchen", `{"task":"cake","steps":`+steps+`}`, "FREE", "DELAY", "3600")
		b.visit(jobView(id))
		b.seeIn("#job-id", id)
		b.seeIn("#body", `"steps": `)
		require.Equal(t, "delayed", b.shown("h1 .badge"), steps)
		require.NotContains(t, b.shown("main"), "Steps", steps)
	}
	b.visit("#/queue/kitchen/scheduled")
	b.seeIn("#jobs", `"steps":["mix","bake"]`)
}
