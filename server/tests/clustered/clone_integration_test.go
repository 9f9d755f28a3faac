//go:build integration

package clustered

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

var cloneDirectives = []string{"--http-port", "0", "--appendonly", "yes", "--aof-segment-size", "1mb", "--cluster-node-timeout", "3000"}

// clusterWithCopy starts three nodes, and stops the last one with a job in its log. It returns a copy of its directory.
func clusterWithCopy(t *testing.T) (list []*servertest.Process, dir string) {
	t.Helper()
	list, dir = startProcesses(t, 3, cloneDirectives...), t.TempDir()
	list[2].Dial(t).Job("q", "once", "REPLICATE", "1")
	require.Equal(t, "+OK\r\n", list[2].Dial(t).Do("CLUSTER", "SAVECONFIG"))
	require.Zero(t, list[2].Terminate(t))
	require.NoError(t, os.CopyFS(dir, os.DirFS(list[2].Dir)))
	return list, dir
}

// requireServes checks that a worker at another node gets a job from the last node.
func requireServes(t *testing.T, list []*servertest.Process) {
	t.Helper()
	s := dialAll(t, list)
	servertest.Whole(t, s.c...)
	awaitHealth(t, s.c[2], "ok")
	id := jobID(t, s.c[2].Do("ADDJOB", "new", "b", "20000", "REPLICATE", "3"))
	require.Equal(t, id, getOne(t, s.c[0], "new").id)
}

func TestCloneWithdrawsAtItsStart(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"the original has its old address", "the original has moved"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			list, dir := clusterWithCopy(t)
			if strings.HasSuffix(name, "moved") {
				list[2] = servertest.ExecIn(t, list[2].Dir, cloneDirectives...)
			} else {
				list[2] = restartProcess(t, list[2], cloneDirectives...)
			}
			requireServes(t, list)
			before := list[0].Log()

			clone := servertest.ExecIn(t, dir, cloneDirectives...)
			c := clone.Dial(t)
			require.Contains(t, c.Do("GETJOB", "NOHANG", "FROM", "q"), cannotWork, "from its first moment")
			requireSick(t, c, "clone", "it has the id of the running node at 127.0.0.1:")
			require.Contains(t, clone.Log(), "this node cannot work")
			require.Equal(t, "once", getOne(t, list[2].Dial(t), "q").body)
			require.NotRegexp(t, "another address|dropped", strings.TrimPrefix(list[0].Log(), before))

			require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "RESET", "HARD"))
			awaitHealth(t, c, "ok")
			getNone(t, c, "q")
			requireServes(t, list)
		})
	}
}

// If the original cannot answer when the clone starts, the clone withdraws as soon as it can.
func TestCloneWithdrawsLater(t *testing.T) {
	t.Parallel()
	list, dir := clusterWithCopy(t)
	list[2] = restartProcess(t, list[2], cloneDirectives...)
	requireServes(t, list)
	require.NoError(t, list[2].Cmd.Process.Signal(syscall.SIGSTOP))
	c := servertest.ExecIn(t, dir, cloneDirectives...).Dial(t)
	servertest.Until(t, "the clone has links", waitTimeout, func() bool { return c.Linked(2) })
	require.NoError(t, list[2].Cmd.Process.Signal(syscall.SIGCONT))
	requireSick(t, c, "clone", "it has the id")
	requireServes(t, list)
}

// A copy of a node that does not run is that node at a new address.
func TestMovedNodeIsNoClone(t *testing.T) {
	t.Parallel()
	list, dir := clusterWithCopy(t)
	list[2] = servertest.ExecIn(t, dir, cloneDirectives...)
	require.Equal(t, "once", getOne(t, list[2].Dial(t), "q").body)
	requireServes(t, list)
}
