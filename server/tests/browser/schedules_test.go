//go:build integration

package browser

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	scheduleRows    = "document.querySelectorAll('tbody tr').length"
	scheduleButtons = "[...document.querySelectorAll('main button, main [data-label=Do], main th')].filter((e) => e.checkVisibility() && /^(Do|Delete…)$/.test(e.textContent)).length"
)

func setSchedule(t *testing.T, c *servertest.Client, args ...string) {
	t.Helper()
	require.Equal(t, "+OK\r\n", c.Do(append([]string{"SCHEDULE"}, args...)...))
}

// cell waits until a schedule has this text in a column.
func (b *tab) cell(schedule, column, want string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`[...document.querySelectorAll('tbody tr')].find((e) => e.cells[0].innerText === %q)?.querySelector('[data-label=%q]').innerText === %q`, schedule, column, want))
}

// The page says how to add the first schedule. It then shows what each one adds and when, in the time zone of the
// browser, and can delete it.
func TestSchedules(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	b := open(t, c, "", false)
	_, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Kolkata"})
	require.NoError(t, err)
	b.click("Schedules")
	b.see(`redis-cli -p ` + c.Info("server", "tcp_port") + ` SCHEDULE nightly "30 3 * * *" reports "run" 0`)
	setSchedule(t, c, "nightly", "30 3 * * *", "reports", "run", "0")
	b.cell("nightly", "When", "30 3 * * *")
	b.cell("nightly", "Queue and job", "reports\nrun")
	setSchedule(t, c, "nightly", "*/90 * * * *", "reports", "run", "0")
	b.see("Warning: a step is longer than its field")

	setSchedule(t, c, "nightly", "CRON_TZ=Asia/Kolkata 30 3 * * *", "reports", `{"all":true}`, "0", "RETRY", "3600", "CATCHUP")
	setSchedule(t, c, "poll", "@every 1s", "polls", "", "0", "UNIQUE", "poll-key")
	setSchedule(t, c, "yearly", "@yearly", "reports", "sum up", "0")
	b.until(scheduleRows + " === 3")
	b.cell("nightly", "When", "CRON_TZ=Asia/Kolkata 30 3 * * *")
	b.cell("nightly", "Queue and job", "reports\n{\"all\":true}\nRETRY 3600 CATCHUP")
	b.cell("nightly", "Last run", "–")
	b.cell("nightly", "Runs", "0")
	b.until(`/^\d{4}-\d\d-\d\d 03:30:00$/.test(document.querySelector('[data-label="Next run"]').innerText)`)
	b.until(`Number(document.querySelectorAll('[data-label=Runs]')[1].innerText) > 1`)
	b.until(`/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/.test(document.querySelectorAll('[data-label="Last run"]')[1].innerText)`)
	require.Empty(t, b.unnamed())

	b.click("Delete…")
	b.see("Delete nightly?")
	b.click("Cancel")
	require.Contains(t, c.Do("SCHEDULES"), "nightly")
	b.click("Delete…")
	b.click("Delete")
	b.see("Deleted.")
	b.until(scheduleRows + " === 2")
	require.NotContains(t, c.Do("SCHEDULES"), "nightly")

	// The job of a schedule shows its key.
	b.click("polls")
	b.tile("queued", "1")
	b.do(chromedp.Click(`#jobs td.first a`))
	b.until(`[...document.querySelectorAll('.facts div')].some((e) => e.innerText.replace(/\s+/g, ' ') === 'Key poll-key')`)
}

// Names with HTML or in other scripts are shown as text, and long ones fit the screen. Each schedule can be deleted.
func TestHostileSchedules(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	const evil = `<img src=x onerror="window.evil=1"><script>window.evil=1</script>`
	names := []string{evil, `a/b?c#d%2F`, "naïve name", `"'&`, "\xff\x00\n", strings.Repeat("long", 100), "夜間バッチ", "ночной", "تقرير ليلي", "a:pause", "constructor"}
	const when = "CRON_TZ=America/Argentina/Buenos_Aires 0,5,10,15,20,25,30,35,40,45,50,55 8-17 1,2,3,4,5,6,7,8,9,10,11,12,13,14,15 JAN,FEB,MAR,APR MON-FRI"
	for _, name := range names {
		setSchedule(t, c, name, when, evil+strings.Repeat("q", 300), evil+name, "0", "UNIQUE", evil+strings.Repeat("k", 300))
	}
	names = append(names, "often") // its last run widens the table
	setSchedule(t, c, "often", "@every 1s", "q", "x", "0")
	b := open(t, c, "", true)
	b.visit("#/schedules")
	b.until(fmt.Sprintf("%s === %d", scheduleRows, len(names)))
	for _, name := range names {
		if name != "\xff\x00\n" {
			b.until(fmt.Sprintf("[...document.querySelectorAll('td.first')].some((e) => e.textContent === decodeURIComponent(%q))", url.PathEscape(name)))
		}
	}
	b.until(`[...document.querySelectorAll('[data-label="Last run"]')].some((e) => e.textContent.includes(':'))`)
	for _, width := range []int64{1280, 1241, 1181, 1081, 900, 390} {
		b.resize(width, 844, width == 390)
		require.LessOrEqual(t, b.eval("document.documentElement.scrollWidth"), float64(width))
		require.EqualValues(t, 0, b.eval("document.querySelector('.card').scrollWidth - document.querySelector('.card').clientWidth"), "the table fits %d pixels", width)
		require.Less(t, b.eval("Math.max(...[...document.querySelectorAll('tbody tr')].map((e) => e.offsetHeight))"), 500.0)
	}
	b.resize(1280, 800, false)
	for i := range names {
		b.click("Delete…")
		b.click("Delete")
		b.until(fmt.Sprintf("%s === %d", scheduleRows, len(names)-i-1))
	}
	b.see("There is no schedule.")
	require.Equal(t, "*0\r\n", c.Do("SCHEDULES"))
	require.Nil(t, b.eval("window.evil ?? null"))
	require.EqualValues(t, 0, b.eval("document.querySelectorAll('main img, main script').length"))
}

// The page shows 100 schedules, and more if the user wants. Without the right to act, it has no buttons to delete them.
func TestManySchedules(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any", "--dashboard", "ro").Dial(t)
	for i := range 250 {
		setSchedule(t, c, fmt.Sprintf("report-%03d", i), "@daily", "reports", "x", "0")
	}
	b := open(t, c, "", false)
	b.visit("#/schedules")
	for _, shown := range []int{100, 200, 250} {
		b.until(fmt.Sprintf("%s === %d", scheduleRows, shown))
		b.see(fmt.Sprintf("report-%03d", shown-1))
		if shown < 250 {
			b.click("Show more")
		}
	}
	b.until("[...document.querySelectorAll('main button')].every((e) => e.textContent !== 'Show more' || !e.checkVisibility())")
	require.EqualValues(t, 0, b.eval(scheduleButtons))
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "dashboard", "yes"))
	b.until(scheduleButtons + " > 250")

	id := c.Job("mail", "x", "REPLICATE", "1", "UNIQUE", "<b>user 7</b>")
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "dashboard", "ro"))
	b.visit(jobView(id))
	b.see("<b>user 7</b>")
}

// storedJob returns the arguments of ADDJOB that the only schedule has, and whether it catches up.
func storedJob(t *testing.T, c *servertest.Client) (job []any, catchUp bool) {
	t.Helper()
	fields := servertest.Decode(t, c.Do("SCHEDULES")).([]any)[0].([]any)
	return fields[13].([]any), fields[11] == int64(1)
}

// A user adds a schedule with a preview of its times, and runs it. Editing keeps whatever the user does not touch.
func TestEditSchedule(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	b := open(t, c, "", false)
	b.allow("400", "404")
	b.visit("#/schedules")
	add := func(body string) {
		b.click("Add a schedule…")
		b.set("#schedule-name", "nightly")
		b.set("#schedule-queue", "reports")
		b.set("#schedule-body", body)
		b.set("#schedule-when", "61 3 * * *")
		b.until("document.querySelector('#preview.wrong') !== null")
		b.set("#schedule-when", "30 3 1 1 *")
		b.until(`document.getElementById('preview').innerText.match(/\d\d:\d\d:00/g)?.length === 5`)
	}
	add("run")
	b.click("Options")
	require.Empty(t, b.unnamed())
	b.set("#schedule-retry", "soon")
	b.click("Save")
	b.seeIn("dialog .problem", "RETRY")
	b.set("#schedule-retry", "60")
	b.click("Save")
	b.cell("nightly", "When", "30 3 1 1 *")
	add("another")
	b.click("Save")
	b.seeIn("dialog .problem", "A schedule with this name exists.")
	b.click("Cancel")
	b.click("Run now")
	b.click("a job")
	b.seeIn("#body", "run")
	require.Equal(t, ":1\r\n", c.Do("QLEN", "reports"))

	b.visit("#/schedules")
	options := []string{"1234", "REPLICATE", "1", "DELAY", "2", "RETRY", "30", "TTL", "900", "MAXLEN", "9", "PRIORITY", "0", "MAXTRIES", "4", "BACKOFF", "5", "50", "FOR", "7", "KEEP", "60", "ASYNC"}
	for i, test := range []struct{ queue, body, key string }{
		{"reports", "\xff\x00\r\n" + strings.Repeat("\x80", 5000), "two\nlines"},
		{"a+b &c", "\ufeffone\r\ntwo\rthree\x00 ", "CATCHUP"},
		{"\xfe", "", "zoë"},
		{" a+b&c\n", "x", " spaces\n"},
		{"reports", "x", "\xff\xfe"},
		{"reports", "x", "unique"},
	} {
		setSchedule(t, c, slices.Concat([]string{"nightly", "@daily", test.queue, test.body}, options, []string{"UNIQUE", test.key, "CATCHUP"})...)
		before, _ := storedJob(t, c)
		b.click("Edit…")
		when := fmt.Sprintf("%d 4 * * *", i)
		b.set("#schedule-when", when)
		b.click("Save")
		b.cell("nightly", "When", when)
		after, catchUp := storedJob(t, c)
		require.True(t, catchUp)
		require.Equal(t, before[:3], after[:3])
		require.Equal(t, optionsOf(before), optionsOf(after))
	}

	for _, test := range [][2]string{{"false", "NOCATCHUP"}, {"", ""}, {"true", "CATCHUP"}} {
		b.click("Edit…")
		b.set("#schedule-catchup", test[0])
		b.click("Save")
		b.until(fmt.Sprintf(`(document.querySelector('tbody').innerText.match(/\w*CATCHUP/)?.[0] ?? '') === %q && !document.querySelector('dialog')`, test[1]))
	}
}

// optionsOf returns the values of a job's options by name. Their order and case do not matter.
func optionsOf(job []any) map[string][]any {
	options := map[string][]any{}
	for words := job[3:]; len(words) > 0; {
		name := strings.ToUpper(words[0].(string))
		values := 1
		if n, special := map[string]int{"ASYNC": 0, "BACKOFF": 2}[name]; special {
			values = n
		}
		options[name] = words[1 : 1+values]
		words = words[1+values:]
	}
	return options
}

// The page says why a schedule adds no jobs, and leads to the job that is in the way.
func TestSkippedRuns(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	id := c.Job("reports", "the dead one", "UNIQUE", "k")
	c.GetOne("reports")
	c.Expect("1", "BURY "+id)
	setSchedule(t, c, "often", "@every 1s", "reports", "run", "0", "UNIQUE", "k")
	b := open(t, c, "", false)
	b.click("Schedules")
	b.see("a dead job had the UNIQUE key")
	b.click("Show that job")
	b.see("the dead one")
}

func TestInputPauseHoldsBackDueJobs(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	c.Job("reminders", "b", "DELAY", "2")
	c.Expect("in", "PAUSE reminders in")
	open(t, c, "", false).see("paused: due jobs wait")
}
