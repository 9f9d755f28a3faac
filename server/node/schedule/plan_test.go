package schedule

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
)

const dayAndTime = "Jan 2 15:04"

func TestScheduleTimes(t *testing.T) {
	t.Parallel()
	const berlin = "Europe/Berlin"
	for name, test := range map[string]struct {
		when, from string
		long       time.Duration
		want       []string
	}{
		"each day":            {"30 4 * * *", "2026-05-01 12:00", 72 * time.Hour, []string{"May 2 04:30", "May 3 04:30", "May 4 04:30"}},
		"clocks go forward":   {"30 2 * * *", "2026-03-27 12:00", 72 * time.Hour, []string{"Mar 28 02:30", "Mar 29 03:30", "Mar 30 02:30"}},
		"clocks go back":      {"30 2 * * *", "2026-10-23 12:00", 72 * time.Hour, []string{"Oct 24 02:30", "Oct 25 02:30", "Oct 26 02:30"}},
		"hours, clocks back":  {"0 * * * *", "2026-10-25 01:30", 3 * time.Hour, []string{"Oct 25 02:00", "Oct 25 02:00", "Oct 25 03:00"}},
		"leap day":            {"0 0 29 2 *", "2028-02-20 00:00", 20 * 24 * time.Hour, []string{"Feb 29 00:00"}},
		"the end of a month":  {"0 0 31 * *", "2026-01-30 00:00", 65 * 24 * time.Hour, []string{"Jan 31 00:00", "Mar 31 00:00"}},
		"the last day":        {"0 0 L * *", "2028-02-20 00:00", 42 * 24 * time.Hour, []string{"Feb 29 00:00", "Mar 31 00:00"}},
		"the second Friday":   {"0 9 * * FRI#2", "2026-12-01 00:00", 31 * 24 * time.Hour, []string{"Dec 11 09:00"}},
		"seconds":             {"30 0 12 * * *", "2026-01-01 00:00", 24 * time.Hour, []string{"Jan 1 12:00"}},
		"an interval":         {"@every 7h", "2026-01-01 00:00", 24 * time.Hour, []string{"Jan 1 07:00", "Jan 1 14:00", "Jan 1 21:00"}},
		"as people write it":  {" @Every  7 h ", "2026-01-01 00:00", 10 * time.Hour, []string{"Jan 1 07:00"}},
		"never more than one": {"@yearly", "2026-01-01 00:00", 20 * 24 * time.Hour, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, test.from, berlin)
			s := &Schedule{Name: "s", When: "CRON_TZ=" + berlin + " " + test.when, Add: [][]byte{[]byte("q"), []byte("b")}}
			if strings.Contains(strings.ToLower(test.when), "@every") {
				s.When = test.when
			}
			require.NoError(t, n.Set(n, s, nil))
			n.pass(test.long)
			require.Equal(t, test.want, n.runTimes(berlin, dayAndTime))
		})
	}
}

// The system's clock is an hour ahead, and is set right later. A schedule that runs often goes on, and one that runs each
// day does not run twice at the same time.
func TestScheduleWithAWrongClock(t *testing.T) {
	t.Parallel()
	often := newNode(t, "2026-05-01 01:30", "UTC")
	often.declare("often", "*/20 * * * *", "q", "b")
	often.pass(15 * time.Minute)
	often.ahead = time.Hour.Milliseconds()
	often.pass(30 * time.Minute)
	often.ahead = 0
	often.pass(30 * time.Minute)
	require.Equal(t, []string{"May 1 01:40", "May 1 02:46", "May 1 03:00", "May 1 02:20", "May 1 02:40"}, often.runTimes("UTC", dayAndTime))

	daily := newNode(t, "2026-05-01 01:30", "UTC")
	daily.ahead = time.Hour.Milliseconds()
	daily.declare("daily", "0 3 * * *", "q", "b")
	daily.pass(40 * time.Minute)
	daily.ahead = 0
	daily.pass(30 * time.Hour)
	require.Equal(t, []string{"May 1 03:00", "May 2 03:00"}, daily.runTimes("UTC", dayAndTime))
}

// The clock is set right while the node has no schedules, so it does not notice.
func TestScheduleAfterAStartWithAWrongClock(t *testing.T) {
	t.Parallel()
	n := newMayNode(t)
	n.ahead = time.Hour.Milliseconds()
	n.start(false)
	n.ahead = 0
	n.declare("often", "*/10 * * * *", "q", "b")
	n.pass(35 * time.Minute)
	require.Equal(t, []string{"May 1 00:10", "May 1 00:20", "May 1 00:30"}, n.runTimes("UTC", dayAndTime))
}

// After a long stop, a missed run is made up for once, or not at all. There is never a burst.
func TestMissedRuns(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		catchUp CatchUp
		down    time.Duration
		want    []string
		skipped uint32
	}{
		"the missed run is nearer": {CatchUpIfNearer, 155 * time.Minute, []string{"01:00", "04:05", "05:00"}, 2},
		"both are as near":         {CatchUpIfNearer, 180 * time.Minute, []string{"01:00", "04:30", "05:00"}, 2},
		"the next run is nearer":   {CatchUpIfNearer, 181 * time.Minute, []string{"01:00", "05:00"}, 3},
		"always":                   {CatchUpAlways, 205 * time.Minute, []string{"01:00", "04:55", "05:00"}, 2},
		"never":                    {CatchUpNever, 155 * time.Minute, []string{"01:00", "05:00"}, 3},
	} {
		n := newNode(t, "2026-05-01 00:30", "UTC")
		n.declareCatchUp("TZ=UTC @hourly", test.catchUp)
		n.pass(time.Hour)
		n.restartAfter(test.down)
		n.declareCatchUp("TZ=UTC @hourly", test.catchUp) // as a program does at its start
		n.pass(time.Second)
		n.restartAfter(2 * time.Minute)
		n.pass(time.Hour - 5*time.Minute)
		require.Equal(t, test.want, n.runTimes("UTC", "15:04"), name)
		require.Equal(t, []any{test.catchUp, test.skipped}, []any{n.listed()[0].CatchUp, n.listed()[0].Skips.Count}, name)
	}
}

func TestStoredCatchUp(t *testing.T) {
	t.Parallel()
	for option, want := range map[string]CatchUp{``: CatchUpIfNearer, `"catchUp":true,`: CatchUpAlways, `"noCatchUp":true,`: CatchUpNever} {
		n := newMayNode(t)
		n.receive(settings.Schedule{Name: "s", Text: `{"when":"@every 1h",` + option + `"add":["cQ==","Yg=="]}`, Ran: n.now})
		require.Equal(t, want, n.listed()[0].CatchUp)
		n.declareCatchUp("@every 1h", want)
		require.Contains(t, n.Stored("s").Text, `"@every 1h",`+option+`"add"`)
	}
}

// A declaration adds no job for an earlier time, whatever it changes, and neither does a restart after it.
func TestDeclarationDoesNotCatchUp(t *testing.T) {
	t.Parallel()
	for _, when := range []string{"TZ=UTC 0 3 * * *", "TZ=UTC 5 3 * * *"} {
		for _, catchUp := range []CatchUp{CatchUpIfNearer, CatchUpAlways} {
			n := newMayNode(t)
			n.declareCatchUp("TZ=UTC 0 3 * * *", CatchUpNever)
			n.restartAfter(4 * time.Hour)
			n.declareCatchUp(when, catchUp)
			n.pass(time.Minute)
			n.restartAfter(time.Hour)
			n.pass(24 * time.Hour)
			require.Equal(t, []string{"May 2 03"}, n.runTimes("UTC", "Jan 2 15"), when)
		}
	}
}

// The first node that returns cannot know whether the others have made a run while it was down.
func TestCatchUpWaitsForAMajority(t *testing.T) {
	t.Parallel()
	returnAlone := func(when string) *fakeNode {
		n := newMayNode(t)
		n.peers = 2
		n.declare("s", when, "q", "b")
		n.cutOff = true
		n.restartAfter(4 * time.Hour)
		n.pass(time.Minute)
		return n
	}
	for othersRan, jobs := range map[bool]int{true: 0, false: 1} {
		n := returnAlone("TZ=UTC 0 3 * * *")
		n.cutOff = false
		n.pass(2 * time.Second)
		require.Empty(t, n.jobs)
		if othersRan {
			ran := n.Stored("s")
			ran.Ran += unit.Millis(3 * time.Hour.Milliseconds())
			ran.Runs = 1
			n.receive(ran)
		}
		n.pass(4 * time.Second)
		require.Len(t, n.jobs, jobs)
	}
	for when, want := range map[string]string{"TZ=UTC 0 3 * * *": "04:10", "@every 8m": "04:08"} {
		n := returnAlone(when)
		n.pass(10 * time.Minute)
		require.Equal(t, []string{want}, n.runTimes("UTC", "15:04"), "the others stay away")
	}
}

// A node that is down at the time of a run, again and again, must not put the schedule off for ever.
func TestMissedRunKeepsTheInterval(t *testing.T) {
	t.Parallel()
	n := newMayNode(t)
	n.receive(settings.Schedule{Name: "s", Text: `{"when":"@every 24h","add":["cQ==","Yg=="]}`, Ran: n.now - unit.Millis(30*time.Hour.Milliseconds())})
	n.pass(time.Second)
	require.Equal(t, int64(n.now-1000+unit.Millis(18*time.Hour.Milliseconds())), n.listed()[0].Next.UnixMilli())
}
