package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/search"
)

func TestPageOfQueuesVisitsFewOthers(t *testing.T) {
	t.Parallel()
	for _, shards := range []int{1, 16, 64} {
		n := nodetest.NewNode(t, node.Options{Shards: shards, Manual: true})
		var want, got []string
		for i := range 3000 {
			name := fmt.Sprintf("q%04d", i)
			nodetest.Add(t, n, nodetest.Spec(name, "x"))
			if i%10 != 0 {
				want = append(want, name)
			}
		}
		for from := uint64(0); from < search.EndPosition; {
			visited := 0
			page, next := n.Searcher.FindQueueShares(from, 10, func(name string) bool {
				visited++
				return !strings.HasSuffix(name, "0")
			})
			require.Greater(t, next, from)
			require.Less(t, visited, 100)
			for _, q := range page {
				got = append(got, q.Name)
			}
			from = next
		}
		slices.Sort(got)
		require.Equal(t, want, got)
	}
}
