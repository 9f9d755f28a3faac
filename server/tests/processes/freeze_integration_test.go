//go:build integration

package processes

import (
	"os"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"time"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The jobs have a RETRY of five minutes, so only the takeover can bring them in time.
func TestBacklogOfFailedNode(t *testing.T) {
	t.Parallel()
	for name, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "frozen": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := cluster(t, 3)
			for _, c := range s.c {
				c.ConfigSet("cluster-node-timeout", "3000")
			}
			for i := range 20 {
				s.c[0].Job("q", strconv.Itoa(i), "REPLICATE", "3")
			}
			s.c[0].Job("leased", "b", "REPLICATE", "3")
			leased := s.c[0].GetOne("leased")
			require.Equal(t, ":300\r\n", s.c[0].Do("WORKING", leased.ID))
			s.c[0].Job("after the lease", "b", "REPLICATE", "3") // its copies take the same way

			require.NoError(t, s.nodes[0].Cmd.Process.Signal(signal))
			t.Cleanup(func() { _ = s.nodes[0].Cmd.Process.Signal(syscall.SIGCONT) })
			got := map[string]bool{}
			for range 20 {
				j := s.c[1].GetOne("q")
				got[j.Body] = true
			}
			require.Len(t, got, 20)
			s.c[1].GetNone("leased")
			s.c[2].GetNone("leased")
			require.Equal(t, ":300\r\n", s.c[2].Do("WORKING", leased.ID))
			if signal == syscall.SIGSTOP {
				s.c[0].Send(string(servertest.Command("GETJOB", "TIMEOUT", "1000", "FROM", "q")))
				require.NoError(t, s.nodes[0].Cmd.Process.Signal(syscall.SIGCONT))
				require.Equal(t, "*-1\r\n", s.c[0].Raw(), "the node that was frozen")
			}
		})
	}
}

// If the original cannot answer when the clone starts, the clone withdraws as soon as it can.
func TestCloneWithdrawsLater(t *testing.T) {
	t.Parallel()
	directives := []string{"--http-port", "any", "--appendonly", "yes", "--aof-segment-size", "1mb", "--cluster-node-timeout", "3000"}
	s := cluster(t, 3, directives...)
	requireServes := func() {
		servertest.Whole(t, s.c...)
		s.c[2].AwaitHealth("ok")
		id := s.c[2].Job("new", "b", "REPLICATE", "3")
		require.Equal(t, id, s.c[0].GetOne("new").ID)
	}
	s.c[2].Job("q", "once", "REPLICATE", "1")
	require.Zero(t, s.nodes[2].Terminate(t))
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(s.nodes[2].Dir)))
	s.restart(2)
	requireServes()

	require.NoError(t, s.nodes[2].Cmd.Process.Signal(syscall.SIGSTOP))
	c := servertest.ExecIn(t, dir, directives...).Dial(t)
	s.eventually("the clone has links", func() bool { return c.Linked(2) })
	require.NoError(t, s.nodes[2].Cmd.Process.Signal(syscall.SIGCONT))
	c.AwaitSick("clone", "it has the id")
	requireServes()
}

// The broker process is suspended for longer than timeout. Clients that sent something meanwhile are not idle.
func TestSuspendedBrokerKeepsActiveClients(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t, "--timeout", "1")
	c := p.Dial(t)
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
	require.NoError(t, p.Cmd.Process.Signal(syscall.SIGSTOP))
	time.AfterFunc(1500*time.Millisecond, func() { _ = p.Cmd.Process.Signal(syscall.SIGCONT) })
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
}

// The broker process is suspended for longer than RETRY. It must read the commands that consumers sent meanwhile before
// it queues their jobs again.
func TestSuspendedBrokerReadsCommandsBeforeRetry(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t)
	worker := p.Dial(t)
	second := p.Dial(t)
	id := worker.Job("q", "work", "RETRY", "4")
	require.Contains(t, worker.Do("GETJOB", "FROM", "q"), id)
	second.Send("GETJOB TIMEOUT 6500 FROM q\r\n")
	servertest.Until(t, "the second worker waits", servertest.Timeout, func() bool { return worker.Info("clients", "blocked_clients") == "1" })
	require.NoError(t, p.Cmd.Process.Signal(syscall.SIGSTOP))
	time.AfterFunc(4500*time.Millisecond, func() { _ = p.Cmd.Process.Signal(syscall.SIGCONT) })
	require.Equal(t, ":4\r\n", worker.Do("WORKING", id), "sent while the broker was suspended")
	require.Equal(t, ":1\r\n", worker.Do("ACKJOB", id))
	require.Equal(t, "*-1\r\n", second.Raw())
}
