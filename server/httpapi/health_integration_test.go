//go:build integration

package httpapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// waitForHealth waits until the events give some nodes the same problem, and returns it as the last one has it.
func (e *stream) waitForHealth(name string, ids ...string) (health map[string]any) {
	e.s.t.Helper()
	servertest.Until(e.s.t, "the events report "+name, servertest.Timeout, func() bool {
		_, data, ok := e.next()
		require.True(e.s.t, ok)
		byNode, _ := field(data["node"], "health").(map[string]any)
		for _, id := range ids {
			health, _ = byNode[id].(map[string]any)
			if health["name"] != name {
				return false
			}
		}
		return len(byNode) == len(ids)
	})
	return health
}

// A peer needs no http-port to report its health.
func TestEventsHaveTheHealthOfAllNodes(t *testing.T) {
	t.Parallel()
	nodes := append([]*servertest.Server{servertest.Start(t, "--http-port", "any")}, servertest.Cluster(t, 3)...)
	servertest.Join(t, nodes...)
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.Dial(t).Self().ID)
	}
	s := &site{t: t, c: nodes[0].Dial(t)}
	last := nodes[3].Dial(t)

	last.ConfigSet("cluster-require-majority", "no")
	health := s.events().waitForHealth("majority-rule-partial", ids[:3]...)
	require.Contains(t, health["reason"], ids[3])
	require.Equal(t, false, health["sick"])

	last.ConfigSet("cluster-require-majority", "auto")
	s.events().waitForHealth("")
	servertest.Until(t, "all nodes vote", servertest.Timeout, func() bool { return s.c.Do("CLUSTER", "CANSTOP") == "+OK\r\n" })
	nodes[2].Stop(t)
	nodes[3].Stop(t)
	health = s.events().waitForHealth("no-majority", ids[:2]...)
	require.Contains(t, health["reason"], ids[2])
	require.Contains(t, health["reason"], ids[3])
	require.Equal(t, true, health["sick"])
}
