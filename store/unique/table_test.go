package unique

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// After a partition, several jobs may have the same key. Each can go without the others.
func TestJobsWithOneKey(t *testing.T) {
	t.Parallel()
	for gone := range byte(3) {
		k, name := NewTable(), Name{"q", "key"}
		for i := range byte(3) {
			k.Add(&jobid.ID{i}, name)
		}
		k.Remove(k.Of(jobid.ID{gone}))
		left := []byte{gone}
		for o := k.Named(name); o != nil; o = o.Next() {
			left = append(left, o.ID[0])
		}
		require.ElementsMatch(t, []byte{0, 1, 2}, left)
		require.NoError(t, k.Verify(func(uint32) bool { return true }))
	}
}
