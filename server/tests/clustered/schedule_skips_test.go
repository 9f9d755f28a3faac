package clustered

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// scheduleFields returns the fields of the schedule s.
func scheduleFields(t *testing.T, c *servertest.Client) map[any]any {
	t.Helper()
	fields := map[any]any{}
	for pair := range slices.Chunk(servertest.Decode(t, c.Do("SCHEDULES", "NAME", "s")).([]any)[0].([]any), 2) {
		fields[pair[0]] = pair[1]
	}
	return fields
}

// declareEvery3s declares the schedule s.
func declareEvery3s(t *testing.T, c *servertest.Client, options string) {
	t.Helper()
	require.Equal(t, "+OK\r\n", c.Do(append([]string{"SCHEDULE", "s", "@every 3s", "q", "b", "0"}, strings.Fields(options)...)...))
}

func TestEachNodeShowsSkippedRuns(t *testing.T) {
	for cause, test := range map[string]struct{ options, command string }{
		"unique":   {options: "UNIQUE k REPLICATE 1"},
		"maxlen":   {options: "MAXLEN 1"},
		"quota":    {command: "QSET q MAXJOBS 1"},
		"pause":    {command: "PAUSE q in"},
		"memory":   {command: "CONFIG SET maxmemory 1"},
		"settings": {options: "PRIORITY 5", command: "QSET q ORDERED"},
	} {
		for _, size := range []int{1, 5} {
			t.Run(fmt.Sprint(cause, size), func(t *testing.T) {
				servertest.Virtual(t, func(t *testing.T) {
					s := cluster(t, size)
					declareEvery3s(t, s.c[0], test.options)
					s.c[0].Silent(time.Second)
					for _, c := range s.c {
						if test.command != "" {
							require.NotRegexp(t, "^-", c.Do(strings.Fields(test.command)...))
						}
					}
					s.c[0].Silent(40 * time.Second)
					first := scheduleFields(t, s.c[0])
					require.GreaterOrEqual(t, first["skipped"], int64(5))
					for _, c := range s.c {
						fields := scheduleFields(t, c)
						require.Equal(t, []any{cause, first["skipped"]}, []any{fields["skip-cause"], fields["skipped"]})
					}
				})
			})
		}
	}
}

// The node that makes the run need not have a copy of the dead job.
func TestDeadJobStopsAScheduleVisibly(t *testing.T) {
	for holder := range 3 {
		t.Run(strconv.Itoa(holder), func(t *testing.T) {
			servertest.Virtual(t, func(t *testing.T) {
				s := cluster(t, 3, "--appendonly", "yes")
				id := s.c[holder].Job("q", "b", "UNIQUE", "k", "REPLICATE", "1")
				s.c[holder].GetOne("q")
				s.c[holder].Expect("1", "BURY "+id)
				declareEvery3s(t, s.c[0], "UNIQUE k")
				s.c[0].Silent(10 * time.Second)
				warnings := 0
				for i, c := range s.c {
					fields := scheduleFields(t, c)
					require.Equal(t, []any{int64(3), "dead-job", id}, []any{fields["skipped"], fields["skip-cause"], fields["skip-job"]})
					warnings += strings.Count(s.nodes[i].Log.String(), "a dead job has its UNIQUE key")
				}
				require.Equal(t, 1, warnings)

				s.c[holder].Expect("1", "DELJOB "+id)
				s.c[0].Silent(3 * time.Second)
				fields := scheduleFields(t, s.c[0])
				require.Less(t, fields["last-skipped"], fields["last"])
				for _, n := range s.nodes {
					n.Stop(t)
				}
				require.Equal(t, int64(3), scheduleFields(t, s.nodes[0].Restart(t).Dial(t))["skipped"])
			})
		})
	}
}

func TestMaxLenOfSchedulesAtTheLeader(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 5)
		s.c[0].Expect("OK", "QSET limited:* ACTIVE 1")
		s.c[0].Expect("1", "RPUSH list first")
		leader := s.leader()
		queues := []string{"list"}
		for i := range 12 {
			queues = append(queues, "limited:"+strconv.Itoa(i))
		}
		for _, q := range queues {
			require.Equal(t, "+OK\r\n", s.c[0].Do("SCHEDULE", q, "@every 1s", q, "b", "0", "MAXLEN", "2"))
		}
		requireLengths := func(c *servertest.Client) {
			c.Silent(30 * time.Second)
			for _, q := range queues {
				require.Regexp(t, `len\r\n:2\r\n`, c.Do("QSTAT", q, "CLUSTER"), q)
				require.Regexp(t, "^-MAXLEN", c.Do("RUNSCHEDULE", q), q)
			}
		}
		follower := s.c[(leader+1)%len(s.c)]
		requireLengths(follower)
		s.nodes[leader].Stop(t)
		requireLengths(follower)
	})
}
