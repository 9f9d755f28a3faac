package archive

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/store/jobid"
)

func TestIndexKeepsTheFirstOfEachTypeAndID(t *testing.T) {
	t.Parallel()
	const ids = blockLocations + 1
	var x index
	for file, kind := range []dump.Type{dump.Key, dump.Job, dump.Job} {
		for i := ids - 1; i >= 0; i-- {
			x.add(location{place: int64(i - file), id: jobid.ID{1, byte(i), byte(i >> 8)}, file: uint32(file), kind: kind, stage: kind})
		}
	}
	x.sort()
	require.Len(t, x.order, 2*ids)
	for i, key := range x.order {
		file := 1 - i/ids // jobs precede keys
		require.EqualValues(t, file, x.at(key.number).file)
		require.EqualValues(t, i%ids-file, key.place)
	}
}
