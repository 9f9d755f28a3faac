//go:build integration

package processes

import (
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The tests in this file use the default of cluster-require-majority. Package released has those with a rolling upgrade.

// A single replica finds only itself at the address that it shall join.
func TestJoinNamesOnlyItself(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"127.0.0.1", "localhost"} {
		t.Run(host, func(t *testing.T) {
			t.Parallel()
			port := process.FreePort()
			s := &testCluster{t: t, directives: []string{"--join", net.JoinHostPort(host, strconv.Itoa(port))}}
			s.add(port)
			s.keepsServing(0)
			require.Zero(t, s.nodes[0].Terminate(t))
			s.restart(0)
			s.keepsServing(0)
			s.requireVoters(0)
		})
	}
}

// No node refuses a job while a single node gets a peer, and then another one. The third node puts the rule in force.
func TestGrowFromOneNode(t *testing.T) {
	t.Parallel()
	s := cluster(t, 1)
	s.directives = []string{"--join", s.nodes[0].Addr}
	for _, voters := range []int{0, 3} {
		s.add(process.FreePort())
		s.servesUntil("the new node has joined", func() bool {
			newest := s.c[len(s.c)-1]
			return newest.Linked(len(s.c)-1) && newest.InfoNumber("cluster_voters") == voters
		}, 0)
		s.keepsServing(0, len(s.c)-1)
		s.requireVoters(voters)
	}
}

// Each of two nodes works while the other one is down, and both work as soon as it is back.
func TestOneOfTwoStops(t *testing.T) {
	t.Parallel()
	for name, signal := range map[string]syscall.Signal{"stopped": syscall.SIGTERM, "killed": syscall.SIGKILL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := cluster(t, 2)
			for down, p := range s.nodes {
				s.c[1-down].Await("[0 []]", "JSCAN BUSYLOOP QUEUE served LOCAL") // a kill may lose an acknowledgement that is on its way
				require.NoError(t, p.Cmd.Process.Signal(signal))
				for p.Alive() { // without a pause, so that some copies are on their way to the node
					s.c[1-down].Job("meanwhile", "b")
				}
				s.keepsServing(1 - down)
				s.restart(down)
				s.keepsServing(0, 1)
				s.requireVoters(0)
			}
		})
	}
}

// To the third node, two frozen nodes look like the other side of a partition. It says whom it misses, and confirms no job.
func TestNodeWithoutMajority(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	ids := s.ids()
	for _, c := range s.c {
		c.Await("OK", "CLUSTER CANSTOP")
	}
	c := s.c[0]
	waiting := c.Job("waiting", "b")
	for _, p := range s.nodes[1:] {
		require.NoError(t, p.Cmd.Process.Signal(syscall.SIGSTOP))
	}
	c.AwaitHealth("no-majority") // it gives new voters some time to make their links
	s.eventually("the node misses both peers", func() bool {
		reason := c.Info("server", "health_reason")
		return strings.Contains(reason, ids[1]) && strings.Contains(reason, ids[2])
	})
	for _, command := range []string{"ADDJOB refused b 0", "GETJOB NOHANG FROM waiting", "RPUSH refused b"} {
		reply := c.Do(strings.Fields(command)...)
		for _, part := range []string{servertest.CannotWork, ids[1], s.nodes[1].Addr, ids[2], s.nodes[2].Addr, "CLUSTER RECOVER"} {
			require.Contains(t, reply, part, command)
		}
	}

	require.NoError(t, s.nodes[1].Cmd.Process.Signal(syscall.SIGCONT))
	for _, c := range s.c[:2] {
		c.AwaitHealth("ok")
	}
	s.keepsServing(0, 1)
	require.Equal(t, waiting, s.c[1].GetOne("waiting").ID)
	require.NoError(t, s.nodes[2].Cmd.Process.Signal(syscall.SIGCONT))
	s.c[2].AwaitHealth("ok")
	s.keepsServing(0, 1, 2)
	s.c[2].GetNone("waiting")
	s.c[2].GetNone("refused")
}

// requireVoters checks that all nodes are healthy, and need a majority of so many nodes.
func (s *testCluster) requireVoters(want int) {
	s.t.Helper()
	for _, c := range s.c {
		c.AwaitHealth("ok")
		require.Equal(s.t, want, c.InfoNumber("cluster_voters"))
	}
}

// keepsServing is servesUntil for three seconds of the first node's time. A node that needs a majority would lose it within two.
func (s *testCluster) keepsServing(nodes ...int) {
	s.t.Helper()
	c := s.c[nodes[0]]
	timer := c.Job("timer", "", "REPLICATE", "1", "DELAY", "3")
	s.servesUntil("the timer is due", func() bool { return c.Fields("SHOW", timer, "LOCAL")["state"] == "queued" }, nodes...)
	c.Expect("1", "ACKJOB "+timer)
}

// servesUntil adds, fetches and acknowledges jobs at some nodes until a condition holds. No command may be refused.
func (s *testCluster) servesUntil(what string, holds func() bool, nodes ...int) {
	s.t.Helper()
	s.eventually(what, func() bool {
		for _, node := range nodes {
			c := s.c[node]
			id := c.Job("served", "b")
			require.Equal(s.t, id, c.GetOne("served").ID)
			c.Expect("1", "ACKJOB "+id)
		}
		return holds()
	})
}
