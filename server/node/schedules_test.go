package node

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
)

// scheduleClock is a node's clock, and the system's, which somebody can set.
type scheduleClock struct {
	now   int64
	ahead int64
}

// scheduler returns a node whose schedules note when they run, by the system's clock.
func scheduler(t *testing.T, c *scheduleClock, zone string) (n *Node, runs *[]string) {
	at, err := time.LoadLocation(zone)
	require.NoError(t, err)
	runs = new([]string)
	n, err = New(Options{
		ID: testID, Manual: true,
		Clock: Clock{Now: func() int64 { return c.now }, System: func() int64 { return c.now + c.ahead }},
		ScheduledJob: func(add [][]byte) (*store.Spec, error) {
			*runs = append(*runs, time.UnixMilli(c.now+c.ahead).In(at).Format("Jan 2 15:04"))
			return &store.Spec{Queue: add[0], Body: add[1], TTL: 60, Retry: 1}, nil
		},
	})
	require.NoError(t, err)
	return n, runs
}

// pass lets the node do what is due until a time.
func (c *scheduleClock) pass(n *Node, d time.Duration) {
	for end := c.now + d.Milliseconds(); ; {
		next := max(c.now, n.Due())
		if next > end {
			c.now = end
			return
		}
		c.now = next
		n.RunDue()
	}
}

func millis(t *testing.T, text, zone string) int64 {
	at, err := time.LoadLocation(zone)
	require.NoError(t, err)
	parsed, err := time.ParseInLocation("2006-01-02 15:04", text, at)
	require.NoError(t, err)
	return parsed.UnixMilli()
}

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
			c := &scheduleClock{now: millis(t, test.from, berlin)}
			n, runs := scheduler(t, c, berlin)
			s := &Schedule{Name: "s", When: "CRON_TZ=" + berlin + " " + test.when, Add: [][]byte{[]byte("q"), []byte("b")}}
			if strings.Contains(strings.ToLower(test.when), "@every") {
				s.When = test.when
			}
			require.NoError(t, n.SetSchedule(s, nil, &LogPos{}))
			c.pass(n, test.long)
			require.Equal(t, test.want, *runs)
		})
	}
}

// The system's clock is an hour ahead, and is set right later. A schedule that runs often goes on, and one that runs each
// day does not run twice at the same time.
func TestScheduleWithAWrongClock(t *testing.T) {
	t.Parallel()
	c := &scheduleClock{now: millis(t, "2026-05-01 01:30", "UTC")}
	often, runs := scheduler(t, c, "UTC")
	add := [][]byte{[]byte("q"), []byte("b")}
	require.NoError(t, often.SetSchedule(&Schedule{Name: "often", When: "*/20 * * * *", Add: add}, nil, &LogPos{}))
	c.pass(often, 15*time.Minute)
	c.ahead = time.Hour.Milliseconds()
	c.pass(often, 30*time.Minute)
	c.ahead = 0
	c.pass(often, 30*time.Minute)
	require.Equal(t, []string{"May 1 01:40", "May 1 03:00", "May 1 02:20", "May 1 02:40"}, *runs)

	c = &scheduleClock{now: millis(t, "2026-05-01 01:30", "UTC"), ahead: time.Hour.Milliseconds()}
	daily, runs := scheduler(t, c, "UTC")
	require.NoError(t, daily.SetSchedule(&Schedule{Name: "daily", When: "0 3 * * *", Add: add}, nil, &LogPos{}))
	c.pass(daily, 40*time.Minute)
	c.ahead = 0
	c.pass(daily, 30*time.Hour)
	require.Equal(t, []string{"May 1 03:00", "May 2 03:00"}, *runs)
}

// After a long stop, a missed run is made up for once, or not at all. There is never a burst.
func TestMissedRuns(t *testing.T) {
	t.Parallel()
	for catchUp, want := range map[bool][]string{
		false: {"May 1 01:00", "May 1 05:00"},
		true:  {"May 1 01:00", "May 1 04:30", "May 1 05:00"},
	} {
		c := &scheduleClock{now: millis(t, "2026-05-01 00:30", "UTC")}
		n, runs := scheduler(t, c, "UTC")
		require.NoError(t, n.SetSchedule(&Schedule{Name: "s", When: "@hourly", CatchUp: catchUp, Add: [][]byte{[]byte("q"), []byte("b")}}, nil, &LogPos{}))
		c.pass(n, time.Hour)
		c.now += 3 * time.Hour.Milliseconds() // the node is down
		restarted, later := scheduler(t, c, "UTC")
		stored := n.storedSchedule("s")
		setStored(t, restarted, "s", stored.Text, stored.Ran)
		c.pass(restarted, time.Hour)
		require.Equal(t, want, append(*runs, *later...))
	}
}

// A node runs a schedule only if four others did not, which takes longer than the time between two runs. Still each run
// happens, late.
func TestRunsAfterOthersFailed(t *testing.T) {
	t.Parallel()
	c := schedulers(t, 5)
	order := c.inOrder("s")
	for _, m := range order[:4] {
		m.scheduledJob = func([][]byte) (*store.Spec, error) { return nil, store.ErrFull }
	}
	declare(t, order[0].Node, "s", "@every 7s", "q", "b")
	c.run(79 * time.Second)
	requireRuns(t, 10, order[4])
}
