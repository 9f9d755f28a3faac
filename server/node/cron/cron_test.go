package cron

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func parse(t *testing.T, text string) *Times {
	t.Helper()
	w, err := Parse(text)
	require.NoError(t, err, text)
	return w
}

// runs returns the next n times after a time in UTC, as the clocks of the expression's zone show them.
func runs(t *testing.T, w *Times, from string, n int) string {
	at, err := time.Parse("2006-01-02 15:04", from)
	require.NoError(t, err)
	var list []string
	for range n {
		at = w.Next(at, at)
		if w.calendar != nil {
			at = at.In(w.location())
		}
		list = append(list, at.Format("Mon Jan 2 15:04"))
	}
	return strings.Join(list, ", ")
}

func TestTimes(t *testing.T) {
	t.Parallel()
	const may, autumn, spring = "2026-05-20 00:00", "2026-10-24 23:45", "2026-03-28 23:45"
	for _, test := range [][3]string{
		{"TZ=UTC 30 4 28 * 2", may, "Tue May 26 04:30, Thu May 28 04:30, Tue Jun 2 04:30"},
		{"TZ=UTC 0 0 */2 * MON", may, "Mon May 25 00:00, Mon Jun 1 00:00, Mon Jun 15 00:00"},
		{"TZ=UTC 0 0 1-31/2 * SUN", may, "Thu May 21 00:00, Sat May 23 00:00, Sun May 24 00:00"},
		{"TZ=UTC 0 0 L * SAT#4", may, "Sat May 23 00:00, Sun May 31 00:00, Sat Jun 27 00:00"},
		{"TZ=UTC 0 0 30 2 MON", may, "Mon Feb 1 00:00, Mon Feb 8 00:00"},
		{"TZ=UTC 0 0 ? 2 MON#5", may, "Mon Feb 29 00:00"},
		{"TZ=UTC 0 9, 17 * * *", may, "Wed May 20 09:00, Wed May 20 17:00"},
		{"TZ=Europe/Berlin 30 2 * * *", spring, "Sun Mar 29 03:30, Mon Mar 30 02:30"},
		{"TZ=Europe/Berlin 0 2,3 * * *", autumn, "Sun Oct 25 02:00, Sun Oct 25 03:00, Mon Oct 26 02:00"},
		{"TZ=Europe/Berlin 0 * * * *", autumn, "Sun Oct 25 02:00, Sun Oct 25 02:00, Sun Oct 25 03:00"},
		{"TZ=Europe/Berlin */30 2 * * *", autumn, "Sun Oct 25 02:00, Sun Oct 25 02:30, Sun Oct 25 02:00, Sun Oct 25 02:30"},
		{"TZ=Australia/Lord_Howe 45 1 * * *", "2026-04-04 12:00", "Sun Apr 5 01:45, Mon Apr 6 01:45"},
		{"@every 1w", may, "Wed May 27 00:00, Wed Jun 3 00:00"},
		{"@every_aligned 6h", "2026-05-20 01:00", "Wed May 20 06:00, Wed May 20 12:00"},
	} {
		require.Equal(t, test[2], runs(t, parse(t, test[0]), test[1], strings.Count(test[2], ",")+1), test[0])
	}
}

// What people type, with its plainest form.
func TestSpellings(t *testing.T) {
	t.Parallel()
	for want, list := range map[string][]string{
		"0 9,17 * * *": {"0 9, 17 * * *", "0 9 ,17 * * *", "0 9 , 17 * * *", "0\t9,17\t*  * *\r\n", "0\u00a09,17 * * *", `"0 9,17 * * *"`,
			"'0 9,17 * * *'", "“0 9,17 * * *”", "\ufeff00 09,17 * * *", "0 0 9,17 ? * *", "*/60 9-17/8 * * 0-7", "0 9,17 1-31 * 2"},
		"0 9 * * 1-5":   {"0 9 * * Monday-FRIDAY", "0 9 * * mon - fri", "0 9 * * MON–FRI", "0 9 * * 1, 2, 3, 4, 5", "0 9 * * mon,tues,wed,thurs,fri"},
		"0 0 * * 0":     {"@weekly", "@Weekly\n", "0 0 * * 7", "0 0 * * sunday", "0 0 * * */7"},
		"0 0 * * 0,5-6": {"0 0 * * 5-7", "0 0 * * FRI-SUN"},
		"0 0 1 1,7,9 *": {"0 0 1 January,july,SEPT *"},
		"0 0 * * 5#L":   {"0 0 * * 5L", "0 0 * * friday#l", "0 0 ? * FRI#L,5#L"},
		"0 0 L,L-2 * *": {"0 0 l-2,L * *"},
		"5 0 0 15W * *": {"5 0 0 15w * ?"},
		"CRON_TZ=America/New_York 0 0 * * *": {"TZ=America/New_York @daily", "cron_tz = america/new_york\n0 0 * * *",
			`CRON_TZ="America/New_York"	@midnight`, " TZ=America//New_York '0 0 * * *'"},
		"@every 24h0m0s":  {"@every 1d", "@every 24h", "@EVERY 1 Day", "@every day", "@every\t1440M", "TZ=UTC @every 23h 60 min", "@every_start 24h"},
		"@every 252h0m0s": {"@every 1.5w", "@every 1w3d12h", "@every 10.5 days"},
		"@every 2s":       {"@every 2000ms", "@every 2 s", "@every 2.s", "@every .5s1.5s"},
	} {
		for _, text := range list {
			w := parse(t, text)
			require.Equal(t, want, w.spell(), text)
			require.Empty(t, w.Warning(), text)
		}
	}
}

func TestZoneAtTheEnd(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0 5 * * * Europe/Amsterdam":         "CRON_TZ=Europe/Amsterdam 0 5 * * *",
		"30 0 5 * * MON america/new_york":    "CRON_TZ=America/New_York 30 0 5 * * MON",
		"'0 9, 17 * * mon - fri\tEtc/GMT+2'": "CRON_TZ=Etc/GMT+2 0 9, 17 * * mon - fri",
		"@daily UTC\n":                       "CRON_TZ=UTC @daily",
		"@every 2 hours UTC":                 "CRON_TZ=UTC @every 2 hours",
		"0 5 * * * MON":                      "",
		"@every 2 hours":                     "",
	} {
		w := parse(t, text)
		require.Equal(t, want, w.Rewritten, text)
		require.True(t, want == "" || w.Equal(parse(t, want)), text)
	}
	for _, text := range []string{"@every 1 month", "99 0 5 * * MON"} {
		_, err := Parse(text)
		require.NotContains(t, err.Error(), "zone", "the last word is not the mistake")
	}
}

// What is no valid crontab is refused.
func TestRefusals(t *testing.T) {
	t.Parallel()
	for want, list := range map[string][]string{
		"a line has 5 fields":  {"", "daily", "* * * *", "0, 9 * * *", "0 0 9 * * * 2027", "TZ=UTC", "0 9 * * * root /bin/backup"},
		"is no minute":         {"60 * * * *", "*/0 * * * *", "*-5 * * * *", "+5 * * * *", "0~30 * * * *", "H * * * *", "/5 * * * *", "1-2-3 * * * *"},
		"is no hour":           {"0 24 * * *", "0 24 * * * UTC", "0 9am * * *", "0 mon * * *"},
		"is no day of the mon": {"0 0 0 * *", "0 0 32W * *", "0 0 W * *"},
		"is no month":          {"0 0 1 0 *", "0 0 1 ju *", "0 0 1 marsh *"},
		"is no day of the wee": {"0 0 * * 8", "0 0 * * t", "0 0 * * FRI#6", "0 0 * * L", "0 9 * * * 2027", "0 9 * * * backup.sh"},
		"next to a comma":      {"0 9, * * *", "0 0 9, * * *", "0 1,,2 * * *", "0 9 * * 1,"},
		"? is only for":        {"0 12 * * ? *", "0 10 ? * MON-FRI *"},
		"at different times":   {"@reboot"},
		"is none of":           {"@often", "@", "@every5m", "@manual"},
		"nothing may follow":   {"@daily 9:00"},
		"is no interval":       {"@every", "@every 90", "@every 1 30m", "@every 1 month", "@every 1y", "@every -1s", "@every monday", "@every 1,5h"},
		"months or minutes":    {"@every 1M"},
		"whole seconds":        {"@every 0s", "@every 1.5s", "@every 10ms"},
		"at most":              {"@every 99999999999999999999d", "@every 15000w15000w"},
		"no time zone":         {"TZ=Mars/One @daily", "TZ=../../etc/passwd @daily", "TZ= 0 0 * * *", "TZ=Europe @daily"},
		"'Asia/Tokio' is no t": {"0 5 * * * Asia/Tokio", "0 0 5 * * * Asia/Tokio", "@daily Asia/Tokio"},
		"two time zones":       {"CRON_TZ=UTC 0 5 * * * Asia/Tokyo", "0 5 * * * UTC Asia/Tokyo", "tz=UTC @daily UTC"},
		"may have 1024":        {strings.Repeat("1,", 600) + "1 * * * *"},
	} {
		for _, text := range list {
			_, err := Parse(text)
			require.ErrorContains(t, err, want, text)
		}
	}
}

// What version 0.2 stored keeps its meaning.
func TestLegacy(t *testing.T) {
	t.Parallel()
	for text, warning := range map[string]string{
		"TZ=UTC 30 4 28 * 2": "'CRON_TZ=UTC 30 4 28 * 2', where both fields of days must match",
		"0 9, 17 * * *":      "'9 17 * * *'",
		"0 12 * * ? *":       "'12 * * * *'",
		"@every 1M":          "'@every 1m0s'",
		"0 0 */2 * MON":      "", "TZ='UTC' 0 0 9 L * ?": "", " @Every 90 s": "",
	} {
		w, err := ParseLegacy(text)
		require.NoError(t, err, text)
		require.Contains(t, w.Warning(), warning)
		require.Equal(t, warning == "", w.Warning() == "", text)
	}
	w, _ := ParseLegacy("TZ=UTC 30 4 28 * 2")
	require.Equal(t, "Tue Jul 28 04:30", runs(t, w, "2026-05-20 00:00", 1))
}

func TestWarnings(t *testing.T) {
	t.Parallel()
	for text, warning := range map[string]string{
		"*/90 * * * *":     "@every",
		"0 9 1-7 * MON":    "'0 9 1-7 * 1', where one field of days is enough",
		"0 9 1-7 * Monday": "", "0 9 * * MON#1": "", "0 0 */2 * MON": "", "0 9, 17 * * *": "",
	} {
		w := parse(t, text)
		require.Contains(t, w.Warning(), warning, text)
		require.Equal(t, warning == "", w.Warning() == "", text)
	}
}

func TestZonesAreShared(t *testing.T) {
	t.Parallel()
	old, err := ParseLegacy("TZ=Asia//Tokyo @hourly")
	require.NoError(t, err)
	require.Same(t, old.location(), parse(t, "CRON_TZ=asia/tokyo @daily").location())
}

// randomField returns a field as crontab(5) allows it, and its values.
func randomField(rnd *rand.Rand, low, high int, names []string) (text string, values []int) {
	name := func(n int) string {
		if n-low < len(names) && rnd.IntN(3) == 0 {
			return names[n-low][:3]
		}
		return strconv.Itoa(n)
	}
	var items []string
	for range 1 + rnd.IntN(2) {
		from := low
		to := high
		step := 1
		item := "*"
		kind := rnd.IntN(4)
		if kind > 0 {
			from = low + rnd.IntN(high-low+1)
			to = from
			item = name(from)
		}
		if kind > 1 {
			to += rnd.IntN(high - from + 1)
			item += "-" + name(to)
		}
		if kind != 1 && rnd.IntN(2) == 0 {
			step = 1 + rnd.IntN(high+2)
			item += "/" + strconv.Itoa(step)
		}
		for n := from; n <= to; n += step {
			values = append(values, n)
		}
		items = append(items, item)
	}
	return strings.Join(items, ","), values
}

// Random lines run when a search by the rules of crontab(5) says so.
func TestRandomLines(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2000) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		var line [5]string
		var values [5][]int
		for i, high := range []int{59, 23, 31, 12, 7} {
			line[i], values[i] = randomField(rnd, fields[i+1].low, high, fields[i+1].names)
		}
		onDay := func(at time.Time) bool {
			inMonth := slices.Contains(values[2], at.Day())
			inWeek := slices.ContainsFunc(values[4], func(n int) bool { return n%7 == int(at.Weekday()) })
			either := line[2][0] != '*' && line[4][0] != '*'
			return slices.Contains(values[3], int(at.Month())) && (inMonth && inWeek || either && (inMonth || inWeek))
		}
		from := time.Unix(1_800_000_000+rnd.Int64N(1e8), 0).UTC()
		want := from.Truncate(time.Minute).Add(time.Minute)
		for !onDay(want) || !slices.Contains(values[1], want.Hour()) || !slices.Contains(values[0], want.Minute()) {
			if want.Year() > from.Year()+searchYears {
				want = time.Time{}
				break
			} else if onDay(want) {
				want = want.Add(time.Minute)
			} else {
				want = want.Truncate(24 * time.Hour).Add(24 * time.Hour)
			}
		}
		text := "TZ=UTC " + strings.Join(line[:], " ")
		about := fmt.Sprintf("seed %d: %s", seed, text)
		w := parse(t, text)
		require.Equal(t, want, w.Next(from, from), about)
	}
}

// Whatever is accepted has times that move forward.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"30 4 28 * tue", "TZ=utc 0 22-2/3, 7 L,3W * 5L", "@every 1.5d 2s", "'@daily'", "*/90 * * ? * 1#2", "@daily utc"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = ParseLegacy(text)
		w, err := Parse(text)
		if err != nil {
			return
		}
		from := time.Unix(1_800_000_000, 5e8)
		next := w.Next(from, from)
		require.True(t, next.IsZero() || next.After(from))
	})
}
