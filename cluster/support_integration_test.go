//go:build integration

package cluster

import (
	"slices"
	"testing"
	"time"
)

func ids(list []Member) (out []string) {
	for _, m := range list {
		out = append(out, m.ID)
	}
	return out
}

func sorted(list []string) bool { return slices.IsSorted(list) }

// testTimeout is the cluster-node-timeout of hasty nodes.
const testTimeout = time.Second

// newHastyNode is newNode for tests that wait for timeouts. On a busy machine, it may see a living node fail.
func newHastyNode(t *testing.T, change func(o *Options)) *testNode {
	n := newNode(t, change)
	n.timeout.Store(int64(testTimeout))
	return n
}

func startHastyNode(t *testing.T, change func(o *Options)) *testNode {
	t.Helper()
	return newHastyNode(t, change).start()
}

func startHastyNodes(t *testing.T, count int) (nodes []*testNode) {
	t.Helper()
	for range count {
		nodes = append(nodes, startHastyNode(t, nil))
	}
	return nodes
}
