//go:build integration

package clustered

import (
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The jobs have a RETRY of five minutes, so only the takeover can bring them in time.
func TestBacklogOfFailedNode(t *testing.T) {
	t.Parallel()
	for name, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "frozen": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			list := startProcesses(t, 3)
			s := dialAll(t, list)
			for _, c := range s.c {
				configSet(t, c, "cluster-node-timeout", "3000")
			}
			for i := range 20 {
				s.c[0].Job("q", strconv.Itoa(i), "REPLICATE", "3")
			}
			s.c[0].Job("leased", "b", "REPLICATE", "3")
			leased := getOne(t, s.c[0], "leased")
			require.Equal(t, ":300\r\n", s.c[0].Do("WORKING", leased.id))
			s.c[0].Job("after the lease", "b", "REPLICATE", "3") // its copies take the same way

			require.NoError(t, list[0].Cmd.Process.Signal(signal))
			t.Cleanup(func() { _ = list[0].Cmd.Process.Signal(syscall.SIGCONT) })
			got := map[string]bool{}
			for range 20 {
				j := getOne(t, s.c[1], "q")
				got[j.body] = true
			}
			require.Len(t, got, 20)
			getNone(t, s.c[1], "leased")
			getNone(t, s.c[2], "leased")
			require.Equal(t, ":300\r\n", s.c[2].Do("WORKING", leased.id))
			if signal == syscall.SIGSTOP {
				s.c[0].Send(string(servertest.Command("GETJOB", "TIMEOUT", "1000", "FROM", "q")))
				require.NoError(t, list[0].Cmd.Process.Signal(syscall.SIGCONT))
				require.Equal(t, "*-1\r\n", s.c[0].Raw(), "the node that was frozen")
			}
		})
	}
}

// The node of a consumer is killed, and then the only other holder. Its log knows of the lease.
func TestLeaseOutlastsRestartOfOtherHolder(t *testing.T) {
	t.Parallel()
	list := startProcesses(t, 2, "--appendonly", "yes")
	s := dialAll(t, list)
	s.c[0].Job("q", "leased", "REPLICATE", "2")
	s.c[0].Do("GETJOB", "WITHTOKEN", "FROM", "q")
	s.c[0].Job("q", "waits", "REPLICATE", "2") // its copy comes after the announcement of the lease
	s.c[0].Job("q", "waits too", "REPLICATE", "2")
	require.Equal(t, "+OK\r\n", s.c[1].Do("CLUSTER", "SAVECONFIG"))
	list[1].Kill(t)
	list[0].Kill(t)
	c := restartProcess(t, list[1], "--appendonly", "yes").Dial(t)
	require.Equal(t, "waits", getOne(t, c, "q").body)
	require.Equal(t, "waits too", getOne(t, c, "q").body)
	getNone(t, c, "q")
}
