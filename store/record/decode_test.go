package record

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

func TestParseRefuses(t *testing.T) {
	t.Parallel()
	state := append([]byte{recState}, make([]byte, StateSize-1)...)
	_, err := Parse(state)
	require.NoError(t, err)
	state[26] = MaxState + 1
	for name, rec := range map[string][]byte{
		"empty": nil, "kind": {99}, "put": append([]byte{recPut}, make([]byte, PutFixed)...), "state": state,
		"short": state[:9], "pause": {recQueue, 4, 'q'}, "flush": {recFlush, 9, 0, 3, 0},
	} {
		_, err := Parse(rec)
		require.ErrorIs(t, err, wire.ErrCorrupt, name)
	}
}
