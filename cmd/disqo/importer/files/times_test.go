package files

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const day = 24 * time.Hour

// restoreLater imports the state of a broker into a new one whose clock is ahead of its own.
func restoreLater(t *testing.T, source *servertest.Manual, ahead time.Duration) (advance func(time.Duration), c *servertest.Client) {
	to := servertest.StartManual(t)
	behind := int64(source.Broker.Node.Clock.Now() - to.Broker.Node.Clock.Now())
	to.Advance(ahead + time.Duration(behind)*time.Millisecond)
	_, err := restore(t, to.Addr, exported(t, source.Dial(t)))
	require.NoError(t, err)
	return to.Advance, to.Dial(t)
}

func TestSchedulesKeepTheirDueTimes(t *testing.T) {
	for _, outage := range []time.Duration{35 * time.Second, day + 5*time.Minute + 5*time.Second} {
		source := servertest.StartManual(t)
		from := source.Dial(t)
		from.Do("SCHEDULE", "weekly", "@every 1w", "reports", "x", "0")
		from.Do("SCHEDULE", "often", "@every 10s", "q", "x", "0", "CATCHUP")
		from.Do("SCHEDULE", "skipping", "@every 1d", "q", "x", "0", "NOCATCHUP")
		advance, c := restoreLater(t, source, outage)
		require.Contains(t, c.Do("SCHEDULES", "NAME", "skipping"), "no-catch-up")
		require.Equal(t, from.Do("SCHEDULES", "NAME", "weekly"), c.Do("SCHEDULES", "NAME", "weekly"))
		advance(time.Second)
		servertest.Until(t, "one run makes up for all", time.Minute, func() bool { return c.Do("QLEN", "q") == ":1\r\n" })
	}
}

func TestDeadJobsKeepTheirOwnTTL(t *testing.T) {
	for _, age := range []time.Duration{time.Hour, 30 * day} {
		source := servertest.StartManual(t)
		from := source.Dial(t)
		run(t, from, "QSET q ONEXPIRE dead TTL 100")
		ids := []string{from.Job("q", "x"), from.Job("q", "x", "UNIQUE", "k")}
		run(t, from, "BURY "+ids[0], "BURY "+ids[1])
		_, c := restoreLater(t, source, age)
		for _, id := range ids {
			if age == time.Hour {
				require.Equal(t, replyField(t, from, "died-at", "SHOW", id, "FULL"), replyField(t, c, "died-at", "SHOW", id, "FULL"))
			}
			run(t, from, "KICKJOB "+id)
			run(t, c, "KICKJOB "+id)
			require.Equal(t, replyField(t, from, "ttl", "SHOW", id, "FULL"), replyField(t, c, "ttl", "SHOW", id, "FULL"))
		}
	}
}

func replyField(t *testing.T, c *servertest.Client, name string, command ...string) any {
	fields := servertest.Decode(t, c.Do(command...)).([]any)
	require.Contains(t, fields, name)
	return fields[slices.Index(fields, any(name))+1]
}
