package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReturnedIsReadWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	m := Returned{{1}, {2}}
	data := m.Append(nil)
	got, err := DecodeReturned(append(data, 9))
	require.NoError(t, err)
	require.Equal(t, m, got)
	for n := range data {
		got, err = DecodeReturned(data[:n])
		require.Error(t, err)
		require.Empty(t, got)
	}
}
