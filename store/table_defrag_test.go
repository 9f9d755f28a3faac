package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// One job in five outlasts a backlog: queued, leased or delayed, with a group.
func TestDefragmentKeepsJobs(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.checkRarely = true
	stay := map[jobid.ID]*Spec{}
	for i := range 600 {
		spec := r.spec("q", strings.Repeat(fmt.Sprintf("%4d", i), []int{500, 1500, 2500}[i%3]))
		spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Group: spec.Body[:200]}
		if i%5 != 0 {
			spec.TTL = 1
			r.add(spec)
			continue
		}
		spec.Delay = uint32(i % 2 * 100)
		stay[r.add(spec)] = spec
	}
	require.False(t, r.s.IsFragmented())
	r.pass(2)
	require.Len(t, r.fetch("q", 20), 20)
	require.True(t, r.s.IsFragmented())

	used, steps := r.s.Used(), 1
	for r.checkRarely = false; r.s.Defragment(); steps++ {
		r.check()
	}
	r.check()
	require.Greater(t, steps, 1)
	require.Zero(t, r.s.Slack())
	require.False(t, r.s.IsFragmented())
	require.Equal(t, used, r.s.Used())
	for id, spec := range stay {
		j := r.get(id)
		require.Equal(t, spec.Body, j.Body)
		require.Equal(t, spec.Delay, j.Delay)
		require.Equal(t, spec.Body[:200], j.Attributes.Group)
	}
}
