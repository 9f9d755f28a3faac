package server_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Many schedules that are due together all run, and the broker still stops.
func TestSchedulesDueTogether(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		p := servertest.Start(t)
		c := p.Dial(t)
		names := make([]string, 300)
		for i := range names {
			names[i] = strconv.Itoa(i)
		}
		servertest.Each(c, names, func(name string) []string {
			return []string{"SCHEDULE", name, "* * * * * *", "q", "b", "0", "UNIQUE", name}
		})
		servertest.Until(t, "each has added its job", 5*time.Second, func() bool { return c.Do("QLEN", "q") == ":300\r\n" })
		p.Stop(t)
	})
}

// In a database, a client sees and changes only the schedules of that database. Database 0 reaches all.
func TestSchedulesOfDatabases(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	var c [3]*servertest.Client
	for i := range c {
		c[i] = s.Dial(t)
		require.Equal(t, "+OK\r\n", c[i].Do("SELECT", strconv.Itoa(i)))
	}
	for range 2 {
		require.Equal(t, "+OK\r\n", c[1].Do("SCHEDULE", "s", "@daily", "mail", "b", "0"))
	}
	require.Contains(t, c[0].Do("SCHEDULES"), "\ndb1:mail\r")
	require.Contains(t, c[1].Do("SCHEDULES"), "\nmail\r")
	require.Equal(t, "*0\r\n", c[2].Do("SCHEDULES"))
	require.Equal(t, ":0\r\n", c[2].Do("UNSCHEDULE", "s"))
	for _, other := range []*servertest.Client{c[0], c[2]} {
		require.Regexp(t, "^-ERR a schedule of another database", other.Do("SCHEDULE", "s", "@daily", "mail", "b", "0"))
	}
	require.Equal(t, ":1\r\n", c[0].Do("UNSCHEDULE", "s"))
}

func TestCatchUpAsAValue(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	for words, want := range map[string]string{
		"catchup catchup 0 UNIQUE catchup":  "catch-up :0 job *5 $7 catchup $7 catchup $1 0 $6 UNIQUE $7 catchup",
		"q b 0 UNIQUE unique catchup TTL 9": "catch-up :1 job *7 $1 q $1 b $1 0 $6 UNIQUE $6 unique $3 TTL $1 9",
		"q b 0 nocatchup UNIQUE nocatchup":  "catch-up :0 job *5 $1 q $1 b $1 0 $6 UNIQUE $9 nocatchup $11 no-catch-up :1",
	} {
		require.Equal(t, "+OK\r\n", c.Do(strings.Fields("SCHEDULE s @daily "+words)...))
		require.Contains(t, strings.NewReplacer("\r\n$3\r\njob", " job", "\r\n", " ").Replace(c.Do("SCHEDULES")), want)
	}
}

func TestWarningOfASchedule(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		p := servertest.Start(t)
		c := p.Dial(t)
		require.Equal(t, "+OK\r\n", c.Do("SCHEDULE", "s", "*/90 * * * *", "q", "b", "0"))
		require.Regexp(t, `(?s)^\*1\r\n\*16\r\n.*\r\nwarning\r\n.*@every 90m`, c.Do("SCHEDULES"))
		servertest.Until(t, "it is logged", servertest.Timeout, func() bool { return strings.Contains(p.Log.String(), "a schedule may not mean") })
	})
}

// A user with some queues sees and changes only the schedules that add jobs to these.
func TestSchedulesOfOthers(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	admin := s.Dial(t)
	bob := s.Dial(t)
	require.Equal(t, "+OK\r\n", admin.Do("SCHEDULE", "private", "@daily", "salaries", "all", "0"))
	require.Equal(t, "+OK\r\n", admin.Do("ACL", "SETUSER", "bob", "on", ">pw", "~mail*", "+@all"))
	require.Equal(t, "+OK\r\n", bob.Do("AUTH", "bob", "pw"))
	for _, command := range []string{"SCHEDULE x @daily salaries b 0", "SCHEDULE private @daily mail b 0", "UNSCHEDULE private"} {
		require.Regexp(t, "^-NOPERM .*(salaries|private)", bob.Do(strings.Fields(command)...), command)
	}
	require.Equal(t, "*0\r\n", bob.Do("SCHEDULES"))
	require.Equal(t, "+OK\r\n", bob.Do("SCHEDULE", "x", "@daily", "mails", "b", "0"))
	require.Contains(t, bob.Do("SCHEDULES"), "mails")
	require.Equal(t, ":1\r\n", bob.Do("UNSCHEDULE", "x"))
	require.Contains(t, admin.Do("SCHEDULES"), "salaries")
}

func TestInvalidSchedules(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	for words, want := range map[string]string{
		"SCHEDULE s 61_*_*_*_* q b 0":               "-ERR '61 * * * *' is no time for a schedule: ...",
		"SCHEDULE s daily q b 0":                    "-ERR 'daily' is no time for a schedule: ...",
		"SCHEDULE s 0_0_30_2_* q b 0":               "-ERR '0 0 30 2 *' ...",
		"SCHEDULE s TZ=Mars/One_@daily q b 0":       "-ERR ...",
		"SCHEDULE s @daily q b x":                   "-ERR timeout is not an integer or out of range\r\n",
		"SCHEDULE s @daily q b 0 TTL 0":             "-ERR TTL must be a number > 0\r\n",
		"SCHEDULE s @every_1.5s q b 0":              "-ERR '@every 1.5s' is no time for a schedule: an interval is a number of whole seconds...",
		"SCHEDULE s @daily q b 0 CATCHUPP":          "-ERR syntax error: 'CATCHUPP', try SCHEDULE name when ...",
		"SCHEDULE s @daily q b 0 CATCHUP NOCATCHUP": "-ERR CATCHUP always makes up...",
		"SCHEDULE s @daily q b":                     "-ERR wrong number of arguments for 'schedule' command...",
	} {
		args := strings.Fields(words)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "_", " ")
		}
		servertest.Replied(t, want, c.Do(args...), words)
	}
	require.Equal(t, "-ERR the job of a schedule is too long: it may have 44,000 bytes\r\n", c.Do("SCHEDULE", "s", "@daily", "q", strings.Repeat("b", 46_000), "0"))
	require.Regexp(t, "^-ERR the name", c.Do("SCHEDULE", strings.Repeat("n", 401), "@daily", "q", "b", "0"))
	require.Equal(t, "*0\r\n", c.Do("SCHEDULES"))
	require.Equal(t, "+OK\r\n", c.Do("SCHEDULE", "s", "CRON_TZ=Europe/Berlin 30 4 * * MON-FRI", "q", "b", "0", "CATCHUP"))
	next := regexp.MustCompile(`next\r\n:(\d+)`).FindStringSubmatch(c.Do("SCHEDULES"))
	require.NotNil(t, next)
	seconds, err := strconv.ParseInt(next[1], 10, 64)
	require.NoError(t, err)
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	at := time.Unix(seconds, 0).In(berlin)
	require.Equal(t, "04:30:00", at.Format(time.TimeOnly))
	require.True(t, at.After(time.Now()) && time.Until(at) < 75*time.Hour, "%v is the next working day", at)
}

// A schedule adds its job each time, also after a restart, until it is deleted.
func TestSchedule(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		p := servertest.Start(t, "--appendonly", "yes")
		c := p.Dial(t)
		require.Equal(t, "+OK\r\n", c.Do("SCHEDULE", "tick", "@every 1s", "q", "body", "0", "TTL", "60", "PRIORITY", "5"))
		for range 2 {
			got := c.Do("GETJOB", "TIMEOUT", "25000", "FROM", "q")
			require.Contains(t, got, "body")
			id := regexp.MustCompile(`D-\S+`).FindString(got)
			require.Contains(t, c.Do("SHOW", id, "FULL"), "schedule tick 20")
			require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
		}
		require.Contains(t, c.Do("SCHEDULES"), "@every 1s")
		p.Stop(t)
		p = p.Restart(t)
		c = p.Dial(t)
		require.Contains(t, c.Do("GETJOB", "TIMEOUT", "25000", "FROM", "q"), "body")
		require.Equal(t, ":1\r\n", c.Do("UNSCHEDULE", "tick"))
		require.Equal(t, ":0\r\n", c.Do("UNSCHEDULE", "tick"))
		require.Equal(t, "*0\r\n", c.Do("SCHEDULES"))
		c.Do("QPURGE", "q")
		require.Equal(t, "*-1\r\n", c.Do("GETJOB", "TIMEOUT", "2100", "FROM", "q"))
	})
}
