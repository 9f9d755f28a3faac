package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

func TestLeaseCheck(t *testing.T) {
	want := LeaseCheck{{ID: jobid.ID{1}, Token: 2, Tie: Tie{3, 4, 5}}, {ID: jobid.ID{6}, Token: 7, Consumer: 8}}
	data := want.Append(nil)
	require.True(t, IsLeaseCheck(data))
	got, err := DecodeLeaseCheck(append(data, "of a later version"...))
	require.NoError(t, err)
	require.Equal(t, want, got)
	for n := 1; n < len(data); n++ {
		_, err = DecodeLeaseCheck(data[:n])
		require.ErrorIs(t, err, ErrCorrupt)
	}
}
