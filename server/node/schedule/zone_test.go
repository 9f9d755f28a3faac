package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/cron"
	"github.com/disqo/disqo/store/settings"
)

func nodeWithTZ(t *testing.T, tz string) *fakeNode {
	n := newMayNode(t)
	n.cache.local = cron.ZoneOf(tz)
	return n
}

func TestScheduleKeepsTheZoneOfItsDeclaration(t *testing.T) {
	t.Parallel()
	berlin := nodeWithTZ(t, "Europe/Berlin")
	tokyo := nodeWithTZ(t, "JST-9")
	berlin.declare("s", "0 9 * * *", "q", "b")
	require.JSONEq(t, `{"cron":"0 9 * * *","zone":"Europe/Berlin","add":["cQ==","Yg=="]}`, berlin.Stored("s").Text)
	require.Empty(t, berlin.listed()[0].Warning)

	tokyo.receive(berlin.Stored("s"))
	tokyo.pass(24 * time.Hour)
	tokyo.declare("s", "0 9 * * *", "q", "another body")
	tokyo.pass(24 * time.Hour)
	require.Equal(t, []string{"09:00", "09:00"}, tokyo.runTimes("Europe/Berlin", "15:04"))
	require.Contains(t, tokyo.listed()[0].Warning, "Europe/Berlin")

	tokyo.declare("s", "0 10 * * *", "q", "b")
	berlin.receive(tokyo.Stored("s"))
	require.Equal(t, 1, berlin.listed()[0].Next.UTC().Hour())
}

func TestUnknownZoneIsReportedUntilItIsReplaced(t *testing.T) {
	t.Parallel()
	wrong := nodeWithTZ(t, "Asia/Tokio")
	right := nodeWithTZ(t, "Asia/Tokyo")
	wrong.declare("s", "0 10 * * *", "q", "b")
	right.receive(wrong.Stored("s"))
	require.Equal(t, wrong.listed(), right.listed())
	require.Contains(t, right.listed()[0].Warning, "Asia/Tokio")
	right.declare("s", "0 10 * * *", "q", "b")
	require.Empty(t, right.listed()[0].Warning)
	require.Equal(t, 1, right.listed()[0].Next.UTC().Hour())
}

func TestOldScheduleGetsAZoneAndKeepsItsRuns(t *testing.T) {
	t.Parallel()
	n := nodeWithTZ(t, "Europe/Berlin")
	n.receive(settings.Schedule{Name: "s", Text: `{"when":"0 9 * * *","add":["cQ==","Yg=="]}`, Ran: n.now, Runs: 5})
	before := n.listed()
	n.declare("s", "0 9 * * *", "q", "b")
	require.Equal(t, before, n.listed())
	require.Contains(t, n.Stored("s").Text, "Europe/Berlin")
}

func TestZoneAtTheEndIsStoredFirst(t *testing.T) {
	t.Parallel()
	n := nodeWithTZ(t, "JST-9")
	n.declare("s", "0 5 * * * Europe/Amsterdam", "q", "b")
	require.JSONEq(t, `{"cron":"CRON_TZ=Europe/Amsterdam 0 5 * * *","add":["cQ==","Yg=="]}`, n.Stored("s").Text)
	n.pass(24 * time.Hour)
	require.Equal(t, []string{"05:00"}, n.runTimes("Europe/Amsterdam", "15:04"))
	before := n.listed()
	for _, when := range []string{"0 5 * * * Europe/Amsterdam", before[0].When} {
		n.declare("s", when, "q", "b")
		require.Equal(t, before, n.listed())
	}
}
