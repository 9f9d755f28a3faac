//go:build integration

package compose_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// kept is what a cluster must still have after its containers were stopped or replaced.
type kept struct {
	nodes map[int]string // IDs by number
	jobs  []string       // IDs
}

// keep adds jobs at each node: with the default copies, with one copy, and for at most one delivery.
func (f *cluster) keep() kept {
	t := f.p.t
	k := kept{nodes: f.ids()}
	for _, c := range f.refresh() {
		for _, options := range [][]any{nil, {"REPLICATE", 1}, {"REPLICATE", 1, "RETRY", 0}} {
			k.jobs = append(k.jobs, must(t, c.addr, append([]any{"ADDJOB", "kept", "body", 0}, options...)...))
		}
	}
	return k
}

// ids returns the IDs of the nodes by number.
func (f *cluster) ids() map[int]string {
	ids := map[int]string{}
	for _, c := range f.refresh() {
		ids[c.number] = must(f.p.t, c.addr, "CLUSTER", "MYID")
	}
	return ids
}

// check checks that the nodes are the same, and that each job is at one of them.
func (k kept) check(t *testing.T, f *cluster) {
	t.Helper()
	f.waitConnected(len(k.nodes), startTimeout)
	require.Equal(t, k.nodes, f.ids())
	var held string
	for _, c := range f.refresh() {
		held += must(t, c.addr, "JSCAN", "BUSYLOOP", "QUEUE", "kept")
	}
	for _, id := range k.jobs {
		require.Contains(t, held, id)
	}
}
