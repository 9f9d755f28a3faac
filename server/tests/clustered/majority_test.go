package clustered

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// waitVoters waits until some nodes work, and have saved so many voters.
func (s *testCluster) waitVoters(voters int, nodes ...int) {
	s.t.Helper()
	for _, i := range nodes {
		s.eventually("the voters are settled", func() bool {
			b := s.nodes[i].Broker
			return b.Sickness() == nil && !b.Node.Peers.LacksMajority() && s.c[i].InfoNumber("cluster_voters") == voters && strings.Count(b.Identity.Voters(), ",") == 2*(voters-1)
		})
	}
}

func TestForgettingMakesNoMajority(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--cluster-require-majority", "yes")
		s.waitVoters(3, 0, 1, 2)
		s.c[0].Expect("1", "RPUSH list a")
		for _, i := range []int{1, 2} {
			s.nodes[i].Stop(t)
		}
		s.eventually("the last node stops working", s.nodes[0].Broker.Node.Peers.LacksMajority)
		s.c[0].Expect("OK OK", "CLUSTER FORGET "+s.ids[1], "CLUSTER FORGET "+s.ids[2])
		for _, reply := range s.c[0].Pipeline("ADDJOB q j 0", "GETJOB NOHANG FROM q", "RPUSH list b", "LPOP list") {
			require.Contains(t, fmt.Sprint(reply), "majority")
		}
		s.c[0].ConfigSet("cluster-require-majority", "no")
		s.c[0].ConfigSet("cluster-require-majority", "yes")
		s.c[0].Expect("[list a]", "BLPOP list 10")
	})
}

func TestRemovalsAtDifferentNodesKeepTheMajority(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--cluster-require-majority", "yes")
		s.waitVoters(3, 0, 1, 2)
		elsewhere := s.nodes[1].Broker.Node.Peers
		elsewhere.AnnounceRemoval(s.ids[1])
		require.Contains(t, s.c[0].Do("CLUSTER", "FORGET", s.ids[2]), "are being removed")
		require.Contains(t, s.c[2].Do("CLUSTER", "RESET"), "are being removed")
		s.c[0].Expect("OK", "CLUSTER FORGET "+s.ids[1])
		s.waitVoters(2, 0, 2)
	})
}

func TestRecoveryKeepsListsInOrder(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2, "--cluster-require-majority", "yes")
		s.waitVoters(2, 0, 1)
		leader := s.leader()
		survivor := s.c[1-leader]
		survivor.Expect("3 2", "RPUSH list a b c", "ZADD set 2 y 1 x")
		for _, reply := range survivor.Pipeline("CLUSTER FORGET "+s.ids[leader], "CLUSTER RESET", "CLUSTER RECOVER") {
			require.Contains(t, fmt.Sprint(reply), "majority")
		}
		s.isolate(leader)
		s.eventually("the leader counts as lost", func() bool { return survivor.Do("CLUSTER", "RECOVER") == "+OK\r\n" })
		survivor.Expect("4 [a b c d] [x y]", "RPUSH list d", "LRANGE list 0 -1", "ZRANGE set 0 -1")
		s.waitVoters(1, 1-leader)
	})
}

func TestLeavingNodesStopVoting(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--cluster-require-majority", "yes")
		s.waitVoters(3, 0, 1, 2)
		for _, i := range []int{1, 2} {
			s.c[i].Expect("OK", "CLUSTER LEAVING yes")
		}
		s.waitVoters(1, 0)
		s.c[1].Expect("OK", "CLUSTER LEAVING no")
		s.waitVoters(2, 0, 1)
	})
}

func TestIsolatedLeaderConfirmsNothing(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--cluster-require-majority", "yes")
		s.waitVoters(3, 0, 1, 2)
		leader := s.leader()
		s.c[leader].Expect("1", "RPUSH list a")
		s.isolate(leader)
		for _, reply := range s.c[leader].Pipeline("RPUSH list b", "ADDJOB q j 0") {
			require.Contains(t, fmt.Sprint(reply), "majority")
		}
		s.c[(leader+1)%3].Expect("[list a]", "BLPOP list 20")
	})
}

func TestRestartedSurvivorTakesOverItsCopies(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		start := func(dir string) *servertest.Server {
			return servertest.Start(t, "--dir", dir, "--appendonly", "yes", "--cluster-require-majority", "yes")
		}
		dir := t.TempDir()
		nodes := []*servertest.Server{start(dir), start(t.TempDir())}
		servertest.Join(t, nodes...)
		s := connect(t, nodes)
		s.waitVoters(2, 0, 1)
		id := s.c[1].Job("q", "body")
		for _, n := range nodes {
			n.Stop(t)
		}
		survivor := start(dir).Dial(t)
		s.eventually("the owner counts as lost", func() bool { return survivor.Do("CLUSTER", "RECOVER") == "+OK\r\n" })
		require.Contains(t, survivor.Do("GETJOB", "TIMEOUT", "10000", "FROM", "q"), id)
	})
}

// The nodes restart one by one without the rule, and later with it. The voters of the first time must not return, because the members
// have changed meanwhile.
func TestMajorityRuleIsSwitchedOffAndOnAgain(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		nodes := servertest.Cluster(t, 3, "--appendonly", "yes", "--cluster-require-majority", "yes")
		s := connect(t, nodes)
		s.waitVoters(3, 0, 1, 2)
		var jobs []string
		roll := func(rule string) {
			for i := range nodes {
				nodes[i].Stop(t)
				nodes[i] = nodes[i].Restart(t, "--cluster-require-majority", rule)
				s = connect(t, nodes)
				servertest.Whole(t, s.c...)
				for _, n := range nodes {
					s.eventually("the node works", func() bool { return !n.Broker.Node.Peers.LacksMajority() })
				}
				s.leader()
				for _, c := range s.c {
					jobs = append(jobs, c.Job("q", "body", "UNIQUE", fmt.Sprint(len(jobs))))
				}
			}
		}
		roll("no")
		for _, n := range nodes {
			saved, err := os.ReadFile(filepath.Join(n.Dir, "nodes.conf"))
			require.NoError(t, err)
			require.NotContains(t, string(saved), "quorum")
		}
		for _, i := range []int{1, 2} {
			old := nodes[i]
			nodes[i] = servertest.Start(t, "--appendonly", "yes")
			servertest.Join(t, append(nodes, old)...)
			old.Stop(t)
			s.c[0].Expect("OK", "CLUSTER FORGET "+s.ids[i])
			s = connect(t, nodes)
			servertest.Whole(t, s.c...)
		}
		roll("yes")
		s.waitVoters(3, 0, 1, 2)
		for _, id := range jobs {
			require.NotZero(t, s.copies(id))
		}
		nodes[1].Stop(t)
		nodes[2].Stop(t)
		s.eventually("the last node stops working", nodes[0].Broker.Node.Peers.LacksMajority)
	})
}
