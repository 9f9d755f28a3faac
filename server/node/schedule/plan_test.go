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
	require.Equal(t, []string{"May 1 01:40", "May 1 03:00", "May 1 02:20", "May 1 02:40"}, often.runTimes("UTC", dayAndTime))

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
	for catchUp, want := range map[bool][]string{
		false: {"May 1 01:00", "May 1 05:00"},
		true:  {"May 1 01:00", "May 1 04:30", "May 1 05:00"},
	} {
		n := newNode(t, "2026-05-01 00:30", "UTC")
		require.NoError(t, n.Set(n, &Schedule{Name: "s", When: "@hourly", CatchUp: catchUp, Add: [][]byte{[]byte("q"), []byte("b")}}, nil))
		n.pass(time.Hour)
		n.now += unit.Millis(3 * time.Hour.Milliseconds()) // the node is down
		n.start(false)
		n.pass(time.Hour)
		require.Equal(t, want, n.runTimes("UTC", dayAndTime))
	}
}

// A node that is down at the time of a run, again and again, must not put the schedule off for ever.
func TestMissedRunKeepsTheInterval(t *testing.T) {
	t.Parallel()
	n := newMayNode(t)
	n.receive(settings.Schedule{Name: "s", Text: `{"when":"@every 24h","add":["cQ==","Yg=="]}`, Ran: n.now - unit.Millis(30*time.Hour.Milliseconds())})
	require.Equal(t, int64(n.now+unit.Millis(18*time.Hour.Milliseconds())), n.listed()[0].Next.UnixMilli())
}
