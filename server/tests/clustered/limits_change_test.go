//go:build integration

package clustered

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// awaitReplies repeats a command until its reply is as fmt prints it.
func awaitReplies(t testing.TB, c *servertest.Client, want, command string) {
	t.Helper()
	var got string
	defer func() {
		if got != want {
			t.Logf("the last reply: %s", got)
		}
	}()
	servertest.Until(t, command+" answers "+want, waitTimeout, func() bool {
		got = fmt.Sprint(do(t, c, command)[0])
		return got == want
	})
}

// awaitObstacle waits until a queue has so many queued jobs, and names why they wait.
func awaitObstacle(t testing.TB, c *servertest.Client, queue string, length int64, why string) {
	t.Helper()
	servertest.Until(t, fmt.Sprint(length, " jobs wait for ", why), waitTimeout, func() bool {
		stat := showFull(t, c, "QSTAT", queue)
		return stat["len"] == length && stat["waits-for"] == why
	})
}

// Workers that wait at followers obey a limit that comes later, and get the remaining jobs when it goes.
func TestLimitsReachWaitingWorkers(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	f := s.followers()
	var workers []*servertest.Client
	for i := range 4 {
		workers = append(workers, s.block(f[i%2], "GETJOB FROM q"))
	}
	requireReplies(t, s.c[f[0]], "OK", "QSET q ACTIVE 1")
	var want, got []string
	for i := range workers {
		want = append(want, s.c[i%3].Job("q", "job"))
	}
	awaitObstacle(t, s.c[f[1]], "q", 3, "active")
	requireReplies(t, s.c[f[1]], "1", "ACKJOB "+want[0])
	awaitObstacle(t, s.c[f[0]], "q", 2, "active")
	requireReplies(t, s.c[f[1]], "1", "QUNSET q")
	for _, w := range workers {
		got = append(got, decodeJobs(t, w.Raw())[0].id)
	}
	require.ElementsMatch(t, want, got)
}

// Jobs that wait or are leased at followers count when a limit comes, also if the leader has no copy of them.
func TestLimitsCoverEarlierJobs(t *testing.T) {
	t.Parallel()
	for _, copies := range []string{"1", "2", "5"} {
		t.Run("REPLICATE "+copies, func(t *testing.T) {
			t.Parallel()
			s := cluster(t, 5)
			leader, followers := s.roles()
			var leased, queued []string
			for i, c := range followers {
				group := strconv.Itoa(i)
				leased = append(leased, c.Job("q", "first", "GROUP", group, "REPLICATE", copies))
				require.Equal(t, leased[i], getOne(t, c, "q").id)
			}
			for i, c := range followers {
				queued = append(queued, c.Job("q", "second", "GROUP", strconv.Itoa(i), "REPLICATE", copies))
			}
			requireReplies(t, followers[0], "OK", "QSET q ORDERED")
			awaitObstacle(t, leader, "q", 4, "groups")
			for _, c := range s.c {
				getNone(t, c, "q")
			}

			requireReplies(t, followers[0], "1", "ACKJOB "+leased[0])
			require.Equal(t, queued[0], getOne(t, followers[3], "q").id)
			requireReplies(t, followers[1], "1", "NACK "+leased[1])
			require.Equal(t, leased[1], getOne(t, followers[2], "q").id)
			getNone(t, leader, "q")

			requireReplies(t, followers[2], "1", "QUNSET q")
			var rest []string
			for _, c := range followers[1:] {
				rest = append(rest, getOne(t, c, "q").id)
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
	t.Parallel()
	directives := []string{"--appendonly", "yes", "--aof-segment-size", "1mb"}
	s := cluster(t, 1, directives...)
	requireReplies(t, s.c[0], "OK OK 1", "QSET a* MAXTRIES 5 ORDERED", "QSET gone FAIR", "QUNSET gone")
	first := s.c[0].Job("accounts", "open", "GROUP", "ann")
	s.c[0].Job("accounts", "charge", "GROUP", "ann")
	dir := t.TempDir()
	require.Regexp(t, `^\*`, s.c[0].Do("BACKUP", filepath.Join(dir, "appendonlydir")))

	c := servertest.Start(t, append(directives, "--dir", dir)...).Dial(t)
	requireReplies(t, c, "[[pattern a* maxtries 5 ordered 1]]", "QGET")
	require.Equal(t, first, getOne(t, c, "accounts").id)
	awaitReplies(t, c, "[[group ann len 1 active 1 jobs 2 waits-for order]]", "QGROUPS accounts")
}

// The directive of one node counts for all, and follows its file. QSET wins until QUNSET.
func TestLimitsInTheConfiguration(t *testing.T) {
	t.Parallel()
	file, dir := filepath.Join(t.TempDir(), "disqo.conf"), t.TempDir()
	write := func(text string) { require.NoError(t, os.WriteFile(file, []byte(text), 0o600)) }
	write("queue \"api:*\" ACTIVE 1\nqueue old FAIR\n")
	p, other := servertest.ExecFile(t, file, dir), servertest.Exec(t, "--port", strconv.Itoa(process.FreePort()))
	servertest.JoinAt(t, p.Addr, other.Addr)
	reload := func(text string) {
		write(text)
		require.NoError(t, p.Cmd.Process.Signal(syscall.SIGHUP))
	}
	c, origin := other.Dial(t), " configured-at "+p.Dial(t).Self().ID+"]"
	awaitReplies(t, c, "[pattern api:* active 1"+origin, "QGET api:x")
	c.Job("api:x", "first")
	second := c.Job("api:x", "second")
	getOne(t, c, "api:x")
	awaitObstacle(t, c, "api:x", 1, "active")

	reload("queue \"api:*\" ACTIVE 2\n")
	require.Equal(t, second, getOne(t, c, "api:x").id)
	awaitReplies(t, c, "[[pattern api:* active 2"+origin+"]", "QGET")

	requireReplies(t, c, "OK", "QSET api:* ACTIVE 7")
	reload("queue \"api:*\" ACTIVE 3\nqueue new FAIR\n")
	awaitReplies(t, c, "[[pattern api:* active 7] [pattern new fair 1"+origin+"]", "QGET")
	requireReplies(t, c, "1", "QUNSET api:*")
	awaitReplies(t, c, "[pattern api:* active 3"+origin, "QGET api:x")

	reload("queue new RATE 0 1\n")
	servertest.Until(t, "the log names the mistake", waitTimeout, func() bool { return strings.Contains(p.Log(), "RATE takes") })
	requireReplies(t, c, "[pattern api:* active 3"+origin, "QGET api:x")
}
