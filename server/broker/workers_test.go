package broker

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
)

// The index has a limit, and gives its memory back when the leases are over.
func TestIndexOfLeasesIsBounded(t *testing.T) {
	t.Parallel()
	n, err := node.New(node.Options{ID: "0123456789012345678901234567890123456789"})
	require.NoError(t, err)
	t.Cleanup(func() { n.Close() })
	all := &Workers{node: n}
	w := all.Add(WorkerID{ID: 1})
	for i := range indexMax + leasesMax {
		var id jobid.ID // the node knows none of these jobs
		binary.LittleEndian.PutUint64(id[8:], uint64(i+1))
		w.Got(&id, 1, 1)
		_, _, _, known := all.Who(shards.Lease{ID: id, Seq: 1})
		if known != (i < indexMax) {
			require.Fail(t, "the index has the first leases", "lease %d", i)
		}
	}
	require.LessOrEqual(t, len(w.leases), leasesMax)
	require.Len(t, all.leases, indexMax)
	w.Close()
	all.sweep()
	require.Nil(t, all.leases)
	require.Empty(t, all.open)
	require.Empty(t, all.unindexed)
}
