//go:build integration && unix

package browser

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The page says why the majority rule cannot take effect, and which nodes are missing for a majority.
func TestMajorityRule(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, "--http-port", "any")
	c := nodes[0].Dial(t)
	last := nodes[2].Dial(t)
	id := last.Self().ID
	b := open(t, c, "", false)

	last.ConfigSet("cluster-require-majority", "no")
	b.seeIn("#health.warn", "some nodes run without it: node "+id)
	b.seeIn("#health", nodes[1].Addr)
	b.seeIn("#nodes .badge", "majority-rule-partial")

	last.ConfigSet("cluster-require-majority", "auto")
	b.shows("#health", 0)
	servertest.Until(t, "all nodes vote", servertest.Timeout, func() bool { return c.Do("CLUSTER", "CANSTOP") == "+OK\r\n" })
	nodes[1].Stop(t)
	nodes[2].Stop(t)
	b.seeIn("#membership", "This node cannot work (no-majority)")
	b.seeIn("#health", "node "+id+" at ")
	b.seeIn("#health", "CLUSTER RECOVER")
	b.seeIn("#nodes .badge.bad", "no-majority")
}
