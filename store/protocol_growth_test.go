package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// A single node stops, and starts again with two peers. Its AOF says which jobs follow the default.
func TestCopiesFollowTheDefaultAfterARestart(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	n := m.nodes[0]
	add := func(queue string, follows bool) jobid.ID {
		sp := m.spec(queue, "b", 1, 1, 300)
		sp.DefaultRepl = follows
		id, _ := n.add(sp)
		return id
	}
	queued, leased, dead, fixed := add("queued", true), add("leased", true), add("dead", true), add("fixed", false)
	n.fetch("leased", 1)
	require.True(t, n.bury(dead))
	restartFromLog(n, Trust{Complete: true, Peers: true}, logSnapshot(n)...)
	n.s.limits.DefaultCopies = func() int { return 3 }
	m.connect(0, 1, 2)
	m.run(10_000)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(queued))
	require.Equal(t, []string{"active", "active", "active"}, m.states(leased))
	require.Equal(t, []string{"dead", "dead", "dead"}, m.states(dead))
	require.Equal(t, []string{"queued", "", ""}, m.states(fixed))
	j, _ := m.nodes[1].s.Get(&queued)
	require.True(t, j.DefaultRepl, "the copy has the intent too")
	require.NoError(t, n.s.Verify(m.now))
}
