//go:build integration

package exporter

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestUnjoinedGroupKeepsTheGoodFile(t *testing.T) {
	t.Parallel()
	const mistyped = "a secret that somebody mistyped.."
	member := servertest.Start(t, "--cluster-secret", "the secret of the whole cluster..")
	a := servertest.Start(t, "--cluster-secret", mistyped, "--join", joinAddress(member))
	b := servertest.Start(t, "--cluster-secret", mistyped, "--join", joinAddress(member), joinAddress(a))
	c := servertest.Start(t, "--cluster-secret", mistyped, "--join", joinAddress(a))
	servertest.Whole(t, a.Dial(t), b.Dial(t), c.Dial(t))
	servertest.Until(t, "the member has rejected a node", servertest.Timeout, func() bool { return len(a.Broker.Cluster.RejectedBy()) > 0 })
	for _, s := range []*servertest.Server{a, b, c} {
		requireIncomplete(t, s)
	}
}

func TestRemovedNodeKeepsTheGoodFile(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2)
	servertest.Replied(t, "+OK\r\n", nodes[0].Dial(t).Do("CLUSTER", "FORGET", nodes[1].Dial(t).Self().ID))
	servertest.Until(t, "the node knows of its removal", servertest.Timeout, nodes[1].Broker.Cluster.Removed)
	requireIncomplete(t, nodes[1])
}
