//go:build integration

package clustered

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// waitVoters waits until some nodes work, and have saved so many voters.
func (s *testCluster) waitVoters(voters int, nodes ...int) {
	s.t.Helper()
	for _, i := range nodes {
		s.eventually("the voters are settled", func() bool {
			b := s.nodes[i].Broker
			return b.Sickness() == nil && infoNumber(s.t, s.c[i], "cluster_voters") == voters && strings.Count(b.Identity.Voters(), ",") == 2*(voters-1)
		})
	}
}

func TestForgettingMakesNoMajority(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3, "--cluster-require-majority", "yes")
	s.waitVoters(3, 0, 1, 2)
	requireReplies(t, s.c[0], "1", "RPUSH list a")
	for _, i := range []int{1, 2} {
		s.nodes[i].Stop(t)
	}
	s.eventually("the last node stops working", s.nodes[0].Broker.Node.Peers.LacksMajority)
	requireReplies(t, s.c[0], "OK OK", "CLUSTER FORGET "+s.ids[1], "CLUSTER FORGET "+s.ids[2])
	for _, reply := range do(t, s.c[0], "ADDJOB q j 0", "GETJOB NOHANG FROM q", "RPUSH list b", "LPOP list") {
		require.Contains(t, fmt.Sprint(reply), "majority")
	}
	configSet(t, s.c[0], "cluster-require-majority", "no")
	configSet(t, s.c[0], "cluster-require-majority", "yes")
	requireReplies(t, s.c[0], "[list a]", "BLPOP list 10")
}

func TestLeavingNodesStopVoting(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3, "--cluster-require-majority", "yes")
	s.waitVoters(3, 0, 1, 2)
	for _, i := range []int{1, 2} {
		requireReplies(t, s.c[i], "OK", "CLUSTER LEAVING yes")
	}
	s.waitVoters(1, 0)
	requireReplies(t, s.c[1], "OK", "CLUSTER LEAVING no")
	s.waitVoters(2, 0, 1)
}

func TestIsolatedLeaderConfirmsNothing(t *testing.T) {
	t.Parallel()
	s, proxies := proxiedCluster(t, 3, "--cluster-require-majority", "yes")
	s.waitVoters(3, 0, 1, 2)
	leader := s.leader()
	requireReplies(t, s.c[leader], "1", "RPUSH list a")
	isolate(proxies, leader, true)
	for _, reply := range do(t, s.c[leader], "RPUSH list b", "ADDJOB q j 0") {
		require.Contains(t, fmt.Sprint(reply), "majority")
	}
	requireReplies(t, s.c[(leader+1)%3], "[list a]", "BLPOP list 20")
}
