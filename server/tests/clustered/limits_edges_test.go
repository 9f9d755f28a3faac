//go:build integration

package clustered

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A node without a log learns from its peers what it has declared before its restart, and removes that.
func TestLimitsDirectiveRemovedWhileStopped(t *testing.T) {
	t.Parallel()
	file, dir := filepath.Join(t.TempDir(), "disqo.conf"), t.TempDir()
	require.NoError(t, os.WriteFile(file, []byte("queue old FAIR\n"), 0o600))
	p, other := servertest.ExecFile(t, file, dir), servertest.Exec(t)
	servertest.JoinAt(t, p.Addr, other.Addr)
	c, id := other.Dial(t), p.Dial(t).Self().ID
	awaitReplies(t, c, "[[pattern old fair 1 configured-at "+id+"]]", "QGET")
	require.Zero(t, p.Terminate(t))
	require.NoError(t, os.WriteFile(file, []byte("queue new FAIR\n"), 0o600))
	servertest.ExecFile(t, file, dir)
	awaitReplies(t, c, "[[pattern new fair 1 configured-at "+id+"]]", "QGET")
}

// After the reply to QSET, neither its queue nor another one seems empty.
func TestLimitsServeRightAfterQSet(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	s.leader()
	requireReplies(t, s.c[0], "OK", "QSET other FAIR")
	for i := range 60 {
		c, q := s.c[i%3], fmt.Sprint("q", i)
		requireReplies(t, c, "1 1", "RPUSH other a", "RPUSH "+q+" b")
		requireReplies(t, c, "OK a b", "QSET "+q+" ACTIVE 2", "LPOP other", "LPOP "+q)
	}
}

// An ORDERED queue delivers in order of arrival, from whichever side it was filled before.
func TestLimitsOrderOfPushes(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1).c[0]
	requireReplies(t, c, "OK 1 a 1", "QSET q ORDERED", "LPUSH q a", "RPOP q", "RPUSH q 1")
	c.Job("q", "2")
	requireReplies(t, c, "3 [q 1] [q 2] [q 3]", "RPUSH q 3", "BLPOP q 0", "BLPOP q 0", "BLPOP q 0")
}

// A worker that dies frees its group at once, also if it got its job from an earlier leader.
func TestLimitsHeldOutlastsTheLeader(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	leader, f := s.leader(), s.followers()
	c, worker := s.c[f[0]], s.nodes[f[1]].Dial(t)
	requireReplies(t, c, "OK", "QSET q ORDERED")
	id := c.Job("q", "job")
	require.Len(t, decodeJobs(t, worker.Do("GETJOB", "HELD", "FROM", "q")), 1)
	s.nodes[leader].Stop(t)
	s.leader(f...)
	require.NoError(t, worker.Conn.Close())
	require.Equal(t, id, getOne(t, c, "q").id)
}
