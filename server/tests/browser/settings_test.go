//go:build integration

package browser

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func setSettings(t *testing.T, c *servertest.Client, args ...string) {
	t.Helper()
	require.Equal(t, "+OK\r\n", c.Do(append([]string{"QSET"}, args...)...))
}

// followerAndLeader returns clients of the two nodes of a new cluster.
func followerAndLeader(t *testing.T) (follower, leader *servertest.Client) {
	t.Helper()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	a := nodes[0].Dial(t)
	b := nodes[1].Dial(t)
	servertest.Until(t, "both know the leader", waitTimeout, func() bool {
		id := a.ClusterInfo("cluster_leader")
		return len(id) == len(a.Self().ID) && id == b.ClusterInfo("cluster_leader")
	})
	if a.ClusterInfo("cluster_leader") == a.Self().ID {
		return b, a
	}
	return a, b
}

// shows waits until exactly so many visible elements match a selector.
func (b *tab) shows(selector string, n int) {
	b.t.Helper()
	b.until(fmt.Sprintf("[...document.querySelectorAll(%q)].filter((e) => e.checkVisibility()).length === %d", selector, n))
}

// Settings are added, changed and removed at a follower. The form says what is wrong, and keeps what the user does not edit.
func TestSettings(t *testing.T) {
	t.Parallel()
	c, leader := followerAndLeader(t)
	b := open(t, c, "", false)
	b.allow("400", "404")
	b.click("Settings")
	b.see("There are no settings.")
	b.click("Add settings…")
	const pattern = `mail/<img src=x onerror="window.evil=1">*`
	b.set("#settings-pattern", pattern)
	require.Empty(t, b.unnamed())
	for _, step := range []struct{ field, typed, problem string }{
		{"burst", "", "Fill in at least one setting."},
		{"burst", "many", "“Burst” must be a whole number."},
		{"burst", " 5", "add RATE"},
		{"rate-count", "50", "“Rate: in seconds” is missing"},
		{"rate-seconds", "0", "RATE takes a whole number of seconds"},
	} {
		b.set("#settings-"+step.field, step.typed)
		b.click("Save")
		b.seeIn("dialog .problem", step.problem)
	}
	b.set("#settings-rate-seconds", "2")
	b.set("#settings-maxBytes", "64 MB")
	b.click("Save")
	b.cell(pattern, "Settings", "rate 50 in 2 s · burst 5 · quota 64 MiB")
	require.Contains(t, leader.Do("QGET"), pattern)
	b.hasNoMarkup()

	b.click("Add settings…")
	b.set("#settings-pattern", pattern)
	b.set("#settings-active", "1")
	b.click("Save")
	b.seeIn("dialog .problem", "has settings already")
	b.click("Cancel")

	all := []string{pattern, "TTL", "600", "RETRY", "30", "MAXTRIES", "0", "BACKOFF", "1", "60", "KEEP", "0", "MAXJOBS", "100", "MAXBYTES", "1000001", "GROUPMAXJOBS", "10",
		"ONEXPIRE", "dead", "RATE", "50", "2", "BURST", "0", "GROUPRATE", "3", "60", "GROUPACTIVE", "1", "ORDERED", "FAIR", "BREAKER", "7", "30"}
	setSettings(t, leader, append(all, "ACTIVE", "4")...)
	want := leader.Do("QGET")
	setSettings(t, leader, all...)
	b.see("expired jobs become dead")
	b.click("Edit…")
	b.set("#settings-active", "4")
	b.click("Save")
	b.see("at most 4 leased")
	require.Equal(t, want, leader.Do("QGET"))

	b.click("Remove…")
	b.click("Remove")
	b.see("There are no settings.")
	require.Equal(t, "*0\r\n", leader.Do("QGET"))

	for i := range 101 {
		setSettings(t, c, fmt.Sprintf("q%03d", i), "TTL", "5")
	}
	b.shows("tbody tr", 100)
	b.click("Next page")
	b.shows("tbody tr", 1)
	b.cell("q100", "Settings", "TTL 5 s")

	setSettings(t, c, "q1*", "TTL", "9", "ONEXPIRE", "dead")
	b.see("Hides these settings of q1*, so they do not apply: ONEXPIRE dead")
	b.click("q100")
	b.seeIn("#settings", "so they do not apply: ONEXPIRE dead")
}

// The page of a queue at a follower shows its settings, its quota, and why it and its groups wait.
func TestQueueWithSettings(t *testing.T) {
	t.Parallel()
	c, leader := followerAndLeader(t)
	setSettings(t, leader, "mail*", "GROUPACTIVE", "1", "ACTIVE", "1", "MAXJOBS", "26", "TTL", "7000")
	for i := range 25 {
		leader.Job("mail", "x", "GROUP", fmt.Sprintf("g%02d", i))
	}
	require.Contains(t, leader.Do("GETJOB", "FROM", "mail"), "mail")
	b := open(t, c, "", false)
	b.seeIn("tbody .badge", "lease limit")
	b.click("mail")
	b.seeIn("#settings", "Settings of mail*: at most 1 leased · at most 1 leased per group · quota 26 jobs · TTL 7,000 s")
	b.seeIn("#settings", "Workers have as many jobs as the limit allows.")
	b.seeIn("#settings", "Quota of jobs: 25 of 26")
	b.click("Groups 25")
	b.cell("g00", "Leased", "1")
	b.cell("g09", "Why it waits", "lease limit")
	b.shows("#groups tbody tr", 20)
	b.click("Next page")
	b.cell("g24", "Queued", "1")
	b.click("Previous page")
	b.cell("g00", "Queued", "0")
	b.set("#group-from", "g23")
	b.shows("#groups tbody tr", 2)
	require.Empty(t, b.unnamed())

	b.click("Add a job")
	require.Equal(t, "7000", b.eval("document.getElementById('add-ttl').placeholder"))
	const group = `z<img src=x onerror="window.evil=1">`
	b.set("#add-body", "the last one")
	b.set("#add-group", group)
	b.click("Add the job")
	b.cell(group, "Queued", "1")
	b.seeIn("#settings", "26 of 26, so new jobs are refused")
	b.hasNoMarkup()

	b.click("Override…")
	b.set("#settings-active", "")
	b.allow("404")
	b.click("Save")
	b.seeIn("#settings", "Settings: at most 1 leased per group · quota 26 jobs")
	b.shows("#settings .waits", 0)
	b.visit("#/queue/mail")
	b.clickInRow("the last one", "td.first a")
	b.seeIn(".facts", group)
	b.hasNoMarkup()
}

// Who may not change settings sees them without buttons.
func TestSettingsWithoutButtons(t *testing.T) {
	t.Parallel()
	for name, setup := range map[string]struct {
		directives  []string
		credentials string
		patterns    int
	}{
		"read-only": {[]string{"--dashboard", "ro"}, "", 2},
		"limited":   {[]string{"--user", "support", "on", ">pw", "~mail", "+@inspect", "--requirepass", "other"}, "support:pw@", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := servertest.Start(t, append(setup.directives, "--http-port", "any")...).Dial(t)
			if setup.credentials != "" {
				require.Equal(t, "+OK\r\n", c.Do("AUTH", "other"))
			}
			for _, queue := range []string{"payroll", "mail"} {
				setSettings(t, c, queue, "TTL", "1")
				c.Job(queue, "x")
			}
			b := open(t, c, setup.credentials, false)
			b.seeIn("#expired", "mail")
			b.shows("#expired li", setup.patterns)
			b.click("Settings")
			b.cell("mail", "Settings", "TTL 1 s")
			b.shows("tbody tr", setup.patterns)
			b.shows("main button", 0)
			b.click("mail")
			b.seeIn("#settings", "TTL 1 s")
			b.shows("#settings button", 0)
		})
	}
}

// The warning is about all nodes, outlasts the queue, and returns after it was dismissed if more jobs expire.
func TestExpiredJobs(t *testing.T) {
	t.Parallel()
	c, other := followerAndLeader(t)
	b := open(t, c, "", false)
	b.shows("#expired", 0)
	other.Job("mail", "x", "TTL", "1", "REPLICATE", "1")
	b.seeIn("#expired", "mail: at least 1 job, noticed")
	b.seeIn("#expired", "ONEXPIRE dead")
	b.seeIn("#expired", "raise the TTL")
	b.click("Dismiss")
	b.shows("#expired", 0)
	other.Job("mail", "x", "TTL", "1", "REPLICATE", "1")
	b.seeIn("#expired", "mail: at least 2 jobs")
	require.Equal(t, "+OK\r\n", other.Do("DEBUG", "FLUSHALL"))
	b.see("There is no queue.")
	b.click("mail")
	b.seeIn(".queue #expired", "mail: at least 2 jobs")
}
