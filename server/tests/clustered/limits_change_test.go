package clustered

import (
	"fmt"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// awaitObstacle waits until a queue has so many queued jobs, and names why they wait.
func awaitObstacle(t testing.TB, c *servertest.Client, queue string, length int64, why string) {
	t.Helper()
	servertest.Until(t, fmt.Sprint(length, " jobs wait for ", why), servertest.Timeout, func() bool {
		stat := c.Fields("QSTAT", queue, "FULL")
		return stat["len"] == length && stat["waits-for"] == why
	})
}

// Workers that wait at followers obey a limit that comes later, and get the remaining jobs when it goes.
func TestLimitsReachWaitingWorkers(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		f := s.followers()
		var workers []*servertest.Client
		for i := range 4 {
			workers = append(workers, s.block(f[i%2], "GETJOB FROM q"))
		}
		s.c[f[0]].Expect("OK", "QSET q ACTIVE 1")
		var want, got []string
		for i := range workers {
			want = append(want, s.c[i%3].Job("q", "job"))
		}
		awaitObstacle(t, s.c[f[1]], "q", 3, "active")
		s.c[f[1]].Expect("1", "ACKJOB "+want[0])
		awaitObstacle(t, s.c[f[0]], "q", 2, "active")
		s.c[f[1]].Expect("1", "QUNSET q")
		for _, w := range workers {
			got = append(got, servertest.DecodeJobs(t, w.Raw())[0].ID)
		}
		require.ElementsMatch(t, want, got)
	})
}

// Jobs that wait or are leased at followers count when a limit comes, also if the leader has no copy of them.
func TestLimitsCoverEarlierJobs(t *testing.T) {
	t.Parallel()
	for _, copies := range []string{"1", "2", "5"} {
		servertest.RunVirtual(t, "REPLICATE "+copies, func(t *testing.T) {
			s := cluster(t, 5)
			leader, followers := s.roles()
			var leased, queued []string
			for i, c := range followers {
				group := strconv.Itoa(i)
				leased = append(leased, c.Job("q", "first", "GROUP", group, "REPLICATE", copies))
				require.Equal(t, leased[i], c.GetOne("q").ID)
			}
			for i, c := range followers {
				queued = append(queued, c.Job("q", "second", "GROUP", strconv.Itoa(i), "REPLICATE", copies))
			}
			followers[0].Expect("OK", "QSET q ORDERED")
			awaitObstacle(t, leader, "q", 4, "groups")
			for _, c := range s.c {
				c.GetNone("q")
			}

			followers[0].Expect("1", "ACKJOB "+leased[0])
			require.Equal(t, queued[0], followers[3].GetOne("q").ID)
			followers[1].Expect("1", "NACK "+leased[1])
			require.Equal(t, leased[1], followers[2].GetOne("q").ID)
			leader.GetNone("q")

			followers[2].Expect("1", "QUNSET q")
			var rest []string
			for _, c := range followers[1:] {
				rest = append(rest, c.GetOne("q").ID)
			}
			require.ElementsMatch(t, queued[1:], rest)
			for i, id := range append(leased, queued...) {
				s.c[i%5].Do("ACKJOB", id)
			}
			s.waitEmpty()
		})
	}
}

// A node that is started from a backup has the settings, the groups of its jobs, and their order.
func TestLimitsInABackup(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		directives := []string{"--appendonly", "yes", "--aof-segment-size", "1mb"}
		s := cluster(t, 1, directives...)
		s.c[0].Expect("OK OK 1", "QSET a* MAXTRIES 5 ORDERED", "QSET gone FAIR", "QUNSET gone")
		first := s.c[0].Job("accounts", "open", "GROUP", "ann")
		s.c[0].Job("accounts", "charge", "GROUP", "ann")
		dir := t.TempDir()
		require.Regexp(t, `^\*`, s.c[0].Do("BACKUP", filepath.Join(dir, "appendonlydir")))

		c := servertest.Start(t, append(directives, "--dir", dir)...).Dial(t)
		c.Expect("[[pattern a* maxtries 5 ordered 1]]", "QGET")
		require.Equal(t, first, c.GetOne("accounts").ID)
		c.Await("[[group ann len 1 active 1 jobs 2 waits-for order]]", "QGROUPS accounts")
	})
}
