package clustered

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// addBacklog adds jobs that wait at node 2.
func (s *testCluster) addBacklog() {
	for range backlogJobs {
		servertest.JobID(s.t, s.c[2].Do("ADDJOB", "backlog", "b", "20000", "REPLICATE", "3"))
	}
}

const backlogJobs = 20

// requireOthersGoOn checks that the nodes 0 and 1 work without node 2.
func (s *testCluster) requireOthersGoOn() {
	t := s.t
	t.Helper()
	for i, c := range s.c[:2] {
		s.eventually("node 2 counts as down", func() bool { return c.ClusterInfo("cluster_reachable_nodes") == "1" })
		servertest.JobID(t, c.Do("ADDJOB", "unique", "b", "5000", "UNIQUE", strconv.Itoa(i)))
		require.Regexp(t, "^200 ", c.Web("GET", "/readyz"))
	}
	for range backlogJobs {
		s.c[0].GetOne("backlog")
	}
	ticks := func() int64 { return servertest.Decode(t, s.c[2].Do("QLEN", "ticks", "LOCAL")).(int64) }
	own := ticks() + 1 // a run that began before the node was sick may still wait for the others
	for range 4 {
		for strings.HasPrefix(s.c[0].Do("GETJOB", "NOHANG", "FROM", "ticks"), "*1") {
		}
		s.c[0].GetOne("ticks")
	}
	require.LessOrEqual(t, ticks(), own, "the sick node runs no schedule")
}

// requireRecovery checks that node 2 works again, and does not deliver what the others have taken over.
func (s *testCluster) requireRecovery() {
	s.t.Helper()
	s.c[2].AwaitHealth("ok")
	s.c[2].GetNone("backlog")
	servertest.Whole(s.t, s.c...)
	servertest.JobID(s.t, s.c[2].Do("ADDJOB", "q", "b", "5000", "REPLICATE", "3", "UNIQUE", "back"))
}

func TestFirewallInOneDirection(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]func(s *testCluster, on bool){
		"inbound-blocked": func(s *testCluster, on bool) {
			s.firewall(0, 2, on)
			s.firewall(1, 2, on)
		},
		"outbound-blocked": func(s *testCluster, on bool) {
			s.firewall(2, 0, on)
			s.firewall(2, 1, on)
		},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3, "--http-port", "any", "--cluster-node-timeout", "3000")
			s.c[0].Do("SCHEDULE", "s", "@every 1s", "ticks", "b", "0")
			s.addBacklog()
			block(s, true)
			producer := s.nodes[2].Dial(t)
			producer.Send(string(servertest.Command("ADDJOB", "q", "b", "0", "REPLICATE", "3")))
			s.c[2].AwaitSick(name, "connect")
			producer.ClosedOrRefused("-NOREPL") // if its peers count as failed before the node is sick
			s.requireOthersGoOn()
			block(s, false)
			s.requireRecovery()
		})
	}
}
