package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
)

func TestRefusedChanges(t *testing.T) {
	t.Parallel()
	n := newMayNode(t)
	add := [][]byte{[]byte("other"), []byte("b")}
	n.declare("s", "@daily", "q", "b")
	before := n.Stored("s")
	var wrong *WhenError
	require.ErrorAs(t, n.Set(n, &Schedule{Name: "s", When: "at noon", Add: add}, nil), &wrong)
	require.ErrorIs(t, n.Set(n, &Schedule{Name: "s", When: "@daily", Add: [][]byte{add[0], make([]byte, 50_000)}}, nil), ErrTooLong)
	guard := func(queue string) error { return errors.New("not " + queue) }
	require.EqualError(t, n.Set(n, &Schedule{Name: "s", When: "@daily", Add: add}, guard), "not q")
	_, err := n.Delete(n, "s", guard)
	require.EqualError(t, err, "not q")
	require.Equal(t, before, n.Stored("s"))
	for _, want := range []bool{true, false} {
		require.Equal(t, want, n.Has("s"))
		existed, err := n.Delete(n, "s", nil)
		require.NoError(t, err)
		require.Equal(t, want, existed)
	}
}

func TestDeclaredAgain(t *testing.T) {
	t.Parallel()
	n := newMayNode(t)
	n.declare("s", "@every 24h", "q", "b")
	n.pass(30 * time.Hour)
	want := n.listed()[0]
	for _, again := range [][2]string{{"@every 24h", "b"}, {"@every 1d", "b"}, {"@every 1d", "another body"}} {
		n.declare("s", again[0], "q", again[1])
		want.When = again[0]
		want.Add[1] = []byte(again[1])
		require.Equal(t, want, n.listed()[0])
	}
	n.declare("s", "@every 25h", "q", "b")
	s := n.listed()[0]
	require.Equal(t, []any{uint32(0), int64(n.now + unit.Millis(25*time.Hour.Milliseconds()))}, []any{s.Runs, s.Next.UnixMilli()})
}

func TestSchedulesOfOtherVersions(t *testing.T) {
	t.Parallel()
	n := newMayNode(t)
	const job = `"add":["cQ==","Yg=="]}`
	for name, text := range map[string]string{
		"a": `{"when":"TZ=UTC 30 4 28 * 2",` + job, "b": `{"when":"TZ=Mars/One @daily",` + job,
		"c": `{"when":"@daily","cron":"@sunrise",` + job, "d": "?",
	} {
		n.receive(settings.Schedule{Name: name, Text: text, Ran: n.now})
	}
	list := n.listed()
	require.Len(t, list, 4)
	require.Equal(t, "2026-07-28", list[0].Next.UTC().Format(time.DateOnly))
	require.Contains(t, list[0].Warning, "version 0.2")
	for _, s := range list[1:] {
		require.Contains(t, s.Warning, "cannot read it")
		require.Zero(t, s.Next)
		ok, err := n.Delete(n, s.Name, nil)
		require.True(t, ok && err == nil)
	}
	n.declare("a", "TZ=UTC 30 4 28 * 2", "q", "b")
	list = n.listed()
	require.Equal(t, []any{1, "2026-05-05"}, []any{len(list), list[0].Next.UTC().Format(time.DateOnly)})
	require.Contains(t, list[0].Warning, "it is read as in a crontab")
	require.JSONEq(t, `{"cron":"TZ=UTC 30 4 28 * 2",`+job, n.Stored("a").Text)
}

// Earlier versions stored expressions that a declaration may not have any more.
func TestStoredExpressionWithAStrayComma(t *testing.T) {
	t.Parallel()
	for _, when := range []string{`"when":"0 9 * * 1,"`, `"when":"0 9 * * 1","cron":"0 9 * * 1,"`} {
		n := newMayNode(t)
		n.receive(settings.Schedule{Name: "s", Text: `{` + when + `,"zone":"UTC","add":["cQ==","Yg=="]}`, Ran: n.now})
		var wrong *WhenError
		require.ErrorAs(t, n.Set(n, n.listed()[0], nil), &wrong)
		n.pass(7 * 24 * time.Hour)
		require.Equal(t, []string{"Mon 09:00"}, n.runTimes("UTC", "Mon 15:04"))
	}
}

func TestListingOfSchedules(t *testing.T) {
	t.Parallel()
	n := newMayNode(t)
	for i := range listingBatch + 200 {
		n.declare(fmt.Sprintf("%04d", i), "@daily", strconv.Itoa(i), "b")
	}
	visits := 0
	list, count, err := n.List("0007", 2, func(string) bool { visits++; return true })
	require.NoError(t, err)
	require.Equal(t, []any{2, 2, "0008"}, []any{count, visits, slices.Collect(list)[0].Name})
	_, count, _ = n.List("", 1000, func(queue string) bool { return len(queue) == 4 })
	require.Equal(t, listingBatch+200-1000, count)

	n.declare("long", "@daily", "q", strings.Repeat("b", 44_000))
	long, _ := n.byName.Get("long")
	for i := range listingMax / len(long.Text) {
		n.byName.Set(fmt.Sprint("long", i), long) // parsing each would be slow
	}
	_, _, err = n.List("", 1<<30, func(string) bool { return true })
	require.ErrorIs(t, err, ErrListTooLong)
}
