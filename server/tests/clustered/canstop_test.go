package clustered

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// awaitCanStop adds jobs until the check passes, so that some copies are always on their way.
func awaitCanStop(t *testing.T, c *servertest.Client) {
	t.Helper()
	reply := ""
	passed := servertest.Within(time.Minute, func() bool {
		c.Do("QSET", "load", "ONEXPIRE", "drop")
		c.Do("ADDJOB", "load", "x", "100", "ASYNC", "TTL", "2", "RETRY", "1")
		reply = c.Do("CLUSTER", "CANSTOP")
		return reply == "+OK\r\n"
	})
	require.True(t, passed, reply)
}

// lackingCopies returns how many jobs are at fewer than three of some nodes.
func lackingCopies(ids []string, nodes []*servertest.Client) int {
	copies := make([]int, len(ids))
	for _, c := range nodes {
		for i, reply := range servertest.Each(c, ids, func(id string) []string { return []string{"SHOW", id, "LOCAL"} }) {
			if strings.Contains(reply, ids[i]) {
				copies[i]++
			}
		}
	}
	return len(slices.DeleteFunc(copies, func(n int) bool { return n >= 3 }))
}

// A node that must stop anyway waits only while that protects something.
func TestReasonToDelayStop(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		require.NoError(t, servertest.Start(t).Broker.ReasonToDelayStop(), "a single node")

		s := cluster(t, 5)
		mayStop := func(node int) func() bool {
			return func() bool { return s.nodes[node].Broker.ReasonToDelayStop() == nil }
		}
		s.c[0].Expect("OK OK OK", "ACL SETUSER admin on >secret ~* +@all", "AUTH admin secret", "ACL SETUSER default off")
		s.eventually("a node of a healthy cluster may stop", mayStop(0))
		s.nodes[4].Kill(t)
		require.ErrorContains(t, s.nodes[0].Broker.ReasonToDelayStop(), s.ids[4])

		s.c[1].Job("q", "b", "REPLICATE", "1")
		for _, c := range []*servertest.Client{s.c[0], s.c[2], s.c[3]} {
			c.Expect("in", "PAUSE q in LOCAL")
		}
		s.c[1].Expect("OK", "CLUSTER LEAVING yes")
		require.ErrorContains(t, s.nodes[1].Broker.ReasonToDelayStop(), "jobs that no other node holds")
		s.c[2].Expect("none", "PAUSE q none LOCAL")
		s.eventually("the leaving node may stop", mayStop(1))
	})
}

func TestReasonToDelayStopUnderTheMajorityRule(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--cluster-require-majority", "yes")
		awaitCanStop(t, s.c[0])
		s.c[0].Expect("OK", "CLUSTER LEAVING yes")
		s.nodes[2].Kill(t)
		s.eventually("the vote is needed", func() bool { return s.nodes[0].Broker.ReasonToDelayStop() != nil })
		s.nodes[0].Kill(t)
		s.c[1].AwaitHealth("no-majority")
		require.NoError(t, s.nodes[1].Broker.ReasonToDelayStop(), "a sick node")
	})
}
