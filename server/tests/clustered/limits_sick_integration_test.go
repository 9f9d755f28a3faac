//go:build integration

package clustered

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The disk of the leader hangs. The others go on with the group, and it delivers nothing out of turn when it recovers.
func TestLimitsWithASickLeader(t *testing.T) {
	t.Parallel()
	directives := []string{"--cluster-node-timeout", "3000", "--appendonly", "yes", "--appendfsync", "always", "--aof-segment-size", "1mb"}
	disks := []*stallingDisk{newStallingDisk(), newStallingDisk(), newStallingDisk()}
	var nodes []*servertest.Server
	for _, disk := range disks {
		nodes = append(nodes, servertest.StartWith(t, func(o *server.Options) { o.LogFS = disk }, directives...))
	}
	servertest.Join(t, nodes...)
	s := connect(t, nodes)
	old, others := s.leader(), s.followers()
	c := s.c[others[0]]
	requireReplies(t, c, "OK", "QSET q ORDERED")
	first, second, third := c.Job("q", "first"), c.Job("q", "second"), c.Job("q", "third")
	require.Equal(t, first, getOne(t, c, "q").id)
	awaitNewsOfLeases(t, s.c[old])

	heal := disks[old].stall()
	t.Cleanup(heal)
	s.nodes[old].Dial(t).Send("ADDJOB other job 0 REPLICATE 1\r\n")
	awaitHealth(t, s.c[old], "disk-hangs")
	s.leader(others...)
	servertest.Replied(t, cannotWork+"...", s.c[old].Do("GETJOB", "NOHANG", "FROM", "q"))
	awaitObstacle(t, c, "q", 2, "groups")
	requireReplies(t, c, "1", "ACKJOB "+first)
	require.Equal(t, second, getOne(t, c, "q").id)

	heal()
	awaitHealth(t, s.c[old], "ok")
	awaitObstacle(t, s.c[old], "q", 1, "groups")
	getNone(t, s.c[old], "q")
	requireReplies(t, c, "1", "ACKJOB "+second)
	require.Equal(t, third, getOne(t, s.c[old], "q").id)
}
