//go:build integration

package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// sample returns a body that a framework has written, with some texts replaced: old, new, and so on.
func sample(t *testing.T, name string, replacements ...string) string {
	t.Helper()
	body, err := os.ReadFile(filepath.Join("testdata", name+".json"))
	require.NoError(t, err)
	return strings.NewReplacer(replacements...).Replace(string(body))
}

// A click on a name lists the jobs of that task, whatever their size and spacing, and no job that only mentions it.
func TestFilterByTask(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	b := open(t, c, "", false)
	large := strings.Repeat("QUJD", 100_000)
	for i, test := range []struct {
		name   string
		bodies []string
	}{
		{"send", []string{`{"task":"send","args":{"order":7}}`, `{"args": {"pdf": "` + large + `"}, "task": "send"}`, "{ \"task\" :\n\"send\" }"}},
		{"Grüße/😀 100%", []string{`{"task":"Grüße/😀 100%"}`, `{"task": "Gr\u00fc\u00dfe\/\ud83d\ude00 100%"}`}},
		{hostileShown, []string{`{"task":"<img src=x onerror=\"window.evil=1\"> \u0000\u001b[31m\u202e&amp;"}`}},
		{"shop.tasks.send_mail", []string{sample(t, "celery"), sample(t, "celery", `{"body": "`, `{"body": "`+large)}},
		{"shop.tasks.old", []string{sample(t, "celery-protocol-1")}},
		{"WelcomeJob", []string{sample(t, "active-job"), sample(t, "active-job", "zoë", large)}},
		{`App\Jobs\SendInvoice`, []string{sample(t, "laravel"), sample(t, "laravel", "zoë", large)}},
	} {
		queue := "q" + strconv.Itoa(i)
		for _, body := range test.bodies {
			c.Job(queue, body)
		}
		c.Job(queue, fmt.Sprintf(`{"task":"other","args":{"task":%q}}`, test.name))
		c.Job(queue, `"`+test.name+`"`)
		c.Job(queue, test.bodies[0], "DELAY", "3600")
		c.Job("elsewhere", test.bodies[0])
		b.visit("#/queue/" + queue)
		b.seeIn("h1", queue)
		b.rows(len(test.bodies) + 2)
		b.hasNoMarkup()
		b.click(test.name)
		b.seeIn("h1", "Task: "+test.name)
		b.rows(len(test.bodies))
		b.set("#search-state", "")
		b.rows(len(test.bodies) + 1)
		b.set("#search-queue", "")
		b.rows(len(test.bodies) + 2)
		b.hasNoMarkup()
	}
	require.Empty(t, b.unnamed())
}

// Arguments are shown by name. All matches of a task do not include the jobs that only the search finds.
func TestSelectTask(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	var id string
	for range 60 {
		id = c.Job("mail", `{"task":"send","args":{"order":7,"to":"ada"},"headers":{"traceparent":"00"}}`)
	}
	spared := []string{c.Job("mail", `{"task":"Send"}`), c.Job("mail", `{"task":"log","args":{"verb":"send"}}`), c.Job("mail", `{"task":"shop","due":"send"}`)}
	b := open(t, c, "", false)
	b.visit(jobView(id))
	b.seeIn("#task dl", "order\n7")
	b.click("send")
	b.seeIn("#jobs td", "send\norder: 7, to: \"ada\"")
	b.click("Select all matches")
	b.see("60 selected")
	b.click("Delete…")
	b.click("Delete")
	b.see("60 jobs deleted.")
	require.ElementsMatch(t, spared, jobsIn(t, c, "mail", "queued"))
	b.visit("#/queue/mail")
	b.seeIn("#jobs td", "shop\n"+`{"task":"shop","due":"send"}`)
}

// batch returns the body of a batch of 10,000 tasks, with a part of about so many bytes.
func batch(done, size int) string {
	const task = `"{\"task\":\"resize\",\"args\":{\"image\":7}}"`
	return fmt.Sprintf(`{"task":"disqo.batch","args":{"total":10000,"done":%d,"dead":20,"unknown":5,"parts":[{"bodies":[%s]}]}}`,
		done, strings.Repeat(task+",", size/(len(task)+1))+task)
}

// Lists and the page of a batch follow its counts through all states.
func TestBatchProgress(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	id := c.Job("images", batch(975, 4_000_000), "KEEP", "3600")
	b := open(t, c, "", false)
	seeEnded := func(where, ended string, percent int) {
		b.seeIn(where, ended+" of 10,000 ended: 20 dead, 5 unknown")
		b.until(fmt.Sprintf("document.querySelector('%s .job-progress progress').value === %d", where, percent))
	}
	save := func(done int, options ...string) {
		require.Equal(t, ":1\r\n", c.Do(append([]string{"NACK", lease(t, c, "images"), "FREE", "BODY", batch(done, 0)}, options...)...))
	}

	b.visit("#/queue/images")
	seeEnded("#jobs", "1,000", 10)
	b.click("disqo.batch")
	b.seeIn("h1", "Task: disqo.batch")
	seeEnded("#jobs", "1,000", 10)
	b.visit("#/queue/images/queued")
	b.see("All queued jobs.")
	seeEnded("#jobs", "1,000", 10)
	save(1975, "DELAY", "0")
	seeEnded("#jobs", "2,000", 20)
	b.visit(jobView(id))
	seeEnded("#progress", "2,000", 20)
	save(4975, "DELAY", "3600")
	seeEnded("#progress", "5,000", 50)
	b.visit("#/queue/images/delayed")
	seeEnded("#jobs", "5,000", 50)
	bury(t, c, id)
	b.visit("#/queue/images/dead")
	b.seeIn("#reasons", "(no reason)")
	seeEnded("#jobs", "5,000", 50)
	require.Equal(t, ":1\r\n", c.Do("KICKJOB", id))
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", lease(t, c, "images"), "RESULT", `{"total":10000,"done":9975,"dead":20,"unknown":5}`))
	b.visit("#/queue/images/finished")
	seeEnded("#jobs", "10,000", 100)
	b.visit(jobView(id))
	seeEnded("#progress", "10,000", 100)
}

func TestCancelBatch(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	id := c.Job("images", batch(0, 0))
	c.Job("images", `{"task":"resize"}`)
	b := open(t, c, "", false)
	const warning = "Only the batch's own job is deleted, not its tasks"

	b.visit(jobView(id))
	for _, action := range []string{"Cancel…", "Delete…"} {
		b.click(action)
		b.seeIn("dialog", "This job is a batch. "+warning)
		b.eval("document.querySelector('dialog[open]').close()")
	}
	b.visit("#/queue/images")
	b.clickInRow("resize", "input")
	b.click("Cancel…")
	b.seeIn("dialog", "Cancel 1 job?")
	require.NotContains(t, b.eval("document.querySelector('dialog[open]').innerText"), "batch")
	b.click("Back")
	b.clickInRow("disqo.batch", "input")
	b.click("Cancel…")
	b.seeIn("dialog", "1 of them is a batch. "+warning)
}

// Arguments that are copied from a list find their jobs, however the JSON is spaced and escaped.
func TestSearchArguments(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	c.Job("mail", `{"task":"send","args":{"order":7,"to":"Zoë, \"Z\": 1","full name":{"parts":["a","b"],"ok":true},"n":-1.10}}`)
	c.Job("mail", `{"task": "send", "args": {"order": 7, "to": "Zo\u00eb, \"Z\": 1", "full name": {"parts": ["a", "b"], "ok": true}, "n": -1.10}}`)
	c.Job("mail", `{"task":"send","args":{"order":8,"n":7}}`)
	c.Job("notes", "about order: 7")
	b := open(t, c, "", false)
	const line = `order: 7, to: "Zoë, \"Z\": 1", full name: {parts: ["a", "b"], ok: true}, n: -1.10`
	for _, test := range []struct {
		text string
		jobs int
	}{{line, 2}, {line[2:20], 2}, {"order: 7", 3}, {`"Zoë, \"Z\": 1"`, 2}, {`["a", "b"]`, 2}, {"ok: true}, n: -1", 2}, {"order: 8, n: 7", 1}} {
		b.search(test.text)
		b.seeIn("#jobs [role=status]", fmt.Sprint(test.jobs, " job"))
		b.rows(test.jobs)
		b.seeIn("#jobs mark", test.text)
	}
	for _, text := range []string{"order: 9", strings.Repeat("a: 1, ", 340)} {
		b.search(text)
		b.see("No job has this number")
	}
}
