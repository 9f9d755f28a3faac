package table_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// One job in five outlasts a backlog: queued, leased or delayed, with a group.
func TestDefragmentKeepsJobs(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	r.CheckRarely = true
	stay := map[jobid.ID]*model.Spec{}
	for i := range 600 {
		spec := r.Spec("q", strings.Repeat(fmt.Sprintf("%4d", i), []int{500, 1500, 2500}[i%3]))
		spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Group: spec.Body[:200]}
		if i%5 != 0 {
			spec.TTL = 1
			r.Add(spec)
			continue
		}
		spec.Delay = uint32(i % 2 * 100)
		stay[r.Add(spec)] = spec
	}
	require.False(t, r.S.Table.IsFragmented())
	r.Pass(2)
	require.Len(t, r.Fetch("q", 20), 20)
	require.True(t, r.S.Table.IsFragmented())

	used := r.S.Table.Used()
	steps := 1
	for r.CheckRarely = false; r.S.Table.Defragment(); steps++ {
		r.Check()
	}
	r.Check()
	require.Greater(t, steps, 1)
	require.Zero(t, r.S.Table.Slack())
	require.False(t, r.S.Table.IsFragmented())
	require.Equal(t, used, r.S.Table.Used())
	for id, spec := range stay {
		j := r.Get(id)
		require.Equal(t, spec.Body, j.Body)
		require.Equal(t, spec.Delay, j.Delay)
		require.Equal(t, spec.Body[:200], j.Attributes.Group)
	}
}
