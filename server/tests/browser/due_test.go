//go:build integration

package browser

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The jobs that are due first come first, also if they are at several nodes and too many to read at once.
func TestDelayedJobsByDueTime(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	const jobs = 600
	for i, n := range nodes {
		var places []string
		for place := jobs - 1 - i; place >= 0; place -= len(nodes) {
			places = append(places, strconv.Itoa(place))
		}
		servertest.Each(n.Dial(t), places, func(body string) []string {
			place, _ := strconv.Atoi(body)
			return []string{"ADDJOB", "reminders", body, "0", "DELAY", strconv.Itoa(3600 * (1 + place)), "TTL", "9000000"}
		})
	}
	b := open(t, nodes[0].Dial(t), "", false)
	seeFirst := func(n int) {
		var bodies []string
		for place := range n {
			bodies = append(bodies, strconv.Itoa(place))
		}
		b.until(fmt.Sprintf("[...document.querySelectorAll('#jobs td.body')].map((e) => e.innerText).join() === %q", strings.Join(bodies, ",")))
	}
	b.visit("#/search//scheduled")
	seeFirst(50)
	b.visit("#/queue/reminders/scheduled")
	b.seeIn("h1", "reminders")
	b.see("The soonest 50")
	for n := 100; n <= 250; n += 50 {
		b.click("Show more")
		seeFirst(n)
	}
}

// A job's page says what happens at the end of its TTL, which depends on the profile, the queue's settings and the job.
func TestEndOfTTL(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any", "--default-onexpire", "dead").Dial(t)
	setSettings(t, c, "drops", "ONEXPIRE", "drop")
	setSettings(t, c, "keeps", "ONEXPIRE", "dead")
	const ofFramework = `{"job_class":"WelcomeJob","job_id":"7","queue_name":"mail","arguments":[]}`
	dead := c.Job("mail", "x")
	bury(t, c, dead)
	lastTry := c.Job("once", "x", "MAXTRIES", "1")
	require.Contains(t, c.Do("GETJOB", "FROM", "once"), lastTry)
	firstTry := c.Job("twice", "x", "MAXTRIES", "2")
	require.Contains(t, c.Do("GETJOB", "FROM", "twice"), firstTry)
	b := open(t, c, "", false)
	for _, test := range []struct{ id, event string }{
		{c.Job("mail", "x"), "kept as a dead job, as its TTL ends"},
		{c.Job("keeps", ofFramework), "kept as a dead job, as its TTL ends"},
		{c.Job("mail", ofFramework), "deleted, as its TTL ends"},
		{c.Job("drops", "x"), "deleted, as its TTL ends"},
		{c.Job("drops", "x", "KEEP", "60"), "finished as expired, as its TTL ends"},
		{firstTry, "queued again, unless acknowledged"},
		{lastTry, "dead, unless acknowledged"},
		{dead, "deleted, unless it is retried"},
	} {
		b.visit(jobView(test.id))
		b.seeIn("main .head", test.id)
		b.seeIn(".timeline", test.event)
	}
	b.seeIn(".timeline li:last-child", "in 6 d 23 h")
}
