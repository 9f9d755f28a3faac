//go:build integration

package clustered

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// startThree starts a cluster. restart starts the third node again.
func startThree(t *testing.T) (s *testCluster, restart func()) {
	t.Helper()
	dir := t.TempDir()
	nodes := []*servertest.Server{servertest.Start(t), servertest.Start(t), servertest.Start(t, "--dir", dir)}
	servertest.Join(t, nodes...)
	s = connect(t, nodes)
	require.Equal(t, "+OK\r\n", s.c[2].Do("CLUSTER", "SAVECONFIG"))
	return s, func() {
		t.Helper()
		nodes[2].Stop(t)
		nodes[2] = servertest.Start(t, "--dir", dir)
		*s = *connect(t, nodes)
		servertest.Whole(t, s.c...)
	}
}

// A consumer waits at a node while another one restarts. It gets the first job of that node at once.
func TestConsumerWaitsWhileANodeRestarts(t *testing.T) {
	t.Parallel()
	s, restart := startThree(t)
	consumer := s.nodes[1].Dial(t)
	consumer.Send(string(servertest.Command("GETJOB", "FROM", "q")))
	s.eventually("the consumer waits", func() bool { return infoNumber(t, s.c[1], "blocked_clients") == 1 })
	restart()
	start := time.Now()
	id := s.c[2].Job("q", "b", "REPLICATE", "1")
	require.Equal(t, id, decodeJobs(t, consumer.Raw())[0].id)
	require.Less(t, time.Since(start), promptly)
}

// All nodes are stopped or killed at the same time, and started again. Consumers get the jobs at once, not after RETRY,
// and each job once.
func TestAllRestart(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			const n = 100
			directives := []string{"--appendonly", "yes", "--appendfsync", "always", "--aof-segment-size", "1mb"}
			list := startProcesses(t, 3, directives...)
			s := dialAll(t, list)
			s.c[0].Send(addjobs(n, "q", "REPLICATE", "3", "RETRY", "300"))
			for range n {
				jobID(t, s.c[0].Raw())
			}
			for _, c := range s.c {
				require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "SAVECONFIG"))
			}
			for _, p := range list {
				require.NoError(t, p.Cmd.Process.Signal(signal))
			}
			for i, p := range list {
				p.ExitCode(t)
				list[i] = restartProcess(t, p, directives...)
			}
			start := time.Now()
			s = dialAll(t, list)
			seen := map[string]bool{}
			for at := 0; len(seen) < n; at++ {
				j := getOne(t, s.c[at%3], "q")
				if at == 0 {
					t.Logf("the first job came after %s", time.Since(start))
				}
				require.False(t, seen[j.id], "twice")
				seen[j.id] = true
				require.Equal(t, ":1\r\n", s.c[at%3].Do("ACKJOB", j.id))
			}
			s.waitEmpty()
		})
	}
}

// PAUSE and QPURGE with bcast are valid for nodes that join or return later. Jobs that were added after the purge stay.
func TestLaterNodesLearnPauseAndPurge(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	away := []string{"--dir", dir, "--appendonly", "yes", "--shutdown-timeout", "0"} // it does not hand over its jobs
	nodes := []*servertest.Server{servertest.Start(t), servertest.Start(t), servertest.Start(t, away...)}
	servertest.Join(t, nodes...)
	s := connect(t, nodes)
	require.Equal(t, "+OK\r\n", s.c[2].Do("CLUSTER", "SAVECONFIG"))
	old := s.c[2].Job("purged", "old", "REPLICATE", "1")
	nodes[2].Stop(t)
	require.Equal(t, "+out\r\n", s.c[0].Do("PAUSE", "paused", "out", "bcast"))
	require.Equal(t, ":0\r\n", s.c[0].Do("QPURGE", "purged", "BCAST"))
	s.eventually("node 1 knows it", func() bool { return s.c[1].Do("PAUSE", "paused", "state") == "+out\r\n" })
	nodes[0].Stop(t) // it cannot repeat the commands

	nodes = []*servertest.Server{nodes[1], servertest.Start(t, away...), servertest.Start(t)}
	s = connect(t, nodes)
	s.c[0].Meet(s.c[2])
	for _, c := range s.c[1:] {
		s.eventually("the queue is paused", func() bool { return c.Do("PAUSE", "paused", "state") == "+out\r\n" })
	}
	s.eventually("the job is deleted", func() bool { return s.state(1, old) == "" })
	id := s.c[1].Job("purged", "new", "REPLICATE", "1")
	require.Equal(t, id, getOne(t, s.c[1], "purged").id)
}

// A full cluster refuses jobs at once, and says why.
func TestFullClusterRefuses(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3, "--maxmemory", "1mb", "--shutdown-timeout", "0")
	body := strings.Repeat("x", 50_000)
	for _, c := range s.c {
		s.eventually("the node is full", func() bool { return c.Do("ADDJOB", "full", body, "300", "REPLICATE", "1")[0] == '-' })
	}
	for _, c := range s.c {
		for _, options := range [][]string{nil, {"REPLICATE", "1"}, {"REPLICATE", "3"}, {"RETRY", "0", "REPLICATE", "1"}} {
			start := time.Now()
			reply := c.Do(append([]string{"ADDJOB", "q", "b", "0"}, options...)...)
			require.Regexp(t, "^-(NOREPL|OOM) .*memory", reply)
			require.Less(t, time.Since(start), promptly)
		}
	}
}
