//go:build integration

package clustered

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Expired jobs are dead at each holder, also at one that was down at the time, and after a restart of all. KICK brings each back
// once. A job that was acknowledged while that holder was down stays finished.
func TestLimitsKeepExpiredJobs(t *testing.T) {
	t.Parallel()
	directives := []string{"--appendonly", "yes", "--appendfsync", "always", "--aof-segment-size", "1mb"}
	list := startProcesses(t, 3, directives...)
	s := dialAll(t, list)
	requireReplies(t, s.c[0], "OK", "QSET q TTL 4 RETRY 60 ONEXPIRE dead")
	var ids []string
	for _, c := range s.c {
		ids = append(ids, c.Job("q", "kept"))
	}
	done := s.c[0].Job("q", "done")
	list[2].Kill(t)
	requireReplies(t, s.c[0], "1", "ACKJOB "+done)
	awaitDead := func(clients []*servertest.Client) {
		t.Helper()
		for _, c := range clients {
			for _, id := range ids {
				s.eventually("the job is dead", func() bool {
					job := showFull(t, c, "SHOW", id)
					return job["state"] == "dead" && job["reason"] == "expired"
				})
			}
		}
	}
	awaitDead(s.c[:2])
	list[2] = restartProcess(t, list[2], directives...)
	s = dialAll(t, list)
	awaitDead(s.c)

	for _, p := range list {
		p.Kill(t)
	}
	for i, p := range list {
		list[i] = restartProcess(t, p, directives...)
	}
	s = dialAll(t, list)
	servertest.Whole(t, s.c...)
	awaitDead(s.c)
	s.waitGone(done)
	require.Equal(t, int64(len(ids)), whole(t, s.c[2], "KICK", "q", "COUNT", "100", "CLUSTER"))
	var got []string
	for _, c := range s.c {
		id := getOne(t, c, "q").id
		requireReplies(t, c, "1", "ACKJOB "+id)
		got = append(got, id)
	}
	require.ElementsMatch(t, ids, got)
	s.waitEmpty()
}
