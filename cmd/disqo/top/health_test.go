package top

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestHealthFitsTheWidth(t *testing.T) {
	t.Parallel()
	for info, want := range map[string][]string{
		"health:ok\r\nhealth_reason:": nil,
		"health:unlinked":             {"health  unlinked"},
		"health:unlinked\r\nhealth_reason:it has no links to a living node": {"health  unlinked: it has no", "        links to a living node"},
	} {
		const width = 31
		p := display{now: &sample{info: parseInfo(info)}}
		var got []string
		for _, l := range p.health(width) {
			got = append(got, l.render(width, false))
		}
		require.Equal(t, want, got)
	}
}

// Such a node refuses QSTAT of a list.
func TestNodeWithoutMajority(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3)
	c := nodes[0].Dial(t)
	missing := nodes[1].Dial(t).Self().ID
	servertest.Until(t, "the rule is in force", servertest.Timeout, func() bool { return c.Info("cluster", "cluster_voters") == "3" })
	require.Equal(t, ":1\r\n", c.Do("LPUSH", "list", "x"))
	require.NotContains(t, shown(sampleOf(t, nodes[0].Addr)), "health")
	nodes[1].Stop(t)
	nodes[2].Stop(t)
	servertest.Until(t, "the majority is lost", servertest.Timeout, func() bool { return c.Info("server", "health") == "no-majority" })
	require.Regexp(t, `(?s)\nhealth no-majority: .*`+missing+`.*RECOVER.*cannot report the queues`, shown(sampleOf(t, nodes[0].Addr)))
}
