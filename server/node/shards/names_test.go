package shards_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/shards"
)

func TestListsByPrefixAndDatabase(t *testing.T) {
	t.Parallel()
	n := nodetest.NewNode(t, node.Options{Shards: 1, Manual: true})
	var want, got []string
	for i := range 2 * shards.ScanBatch {
		want = append(want, fmt.Sprintf("db1:%04d", i))
	}
	for _, name := range append([]string{"", "db1", "db1:emptied", "db2:emptied", "db16:q", "z"}, want...) {
		nodetest.Add(t, n, nodetest.Spec(name, "x"))
	}
	nodetest.Fetch(t, n, 2, "db1:emptied", "db2:emptied")
	n.Shards.ListsWith([]string{"db1:", "z"}, func(name string) bool {
		got = append(got, name)
		return true
	})
	require.Equal(t, append(want, "z"), got)
	require.Equal(t, map[int]int{0: 4, 1: len(want)}, n.Shards.ListsByDatabase(16))
}
