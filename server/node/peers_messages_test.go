package node

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

// A message that is counted as invalid has no effect, also if only its last part is wrong.
func TestInvalidMessageIsNotApplied(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	n, from := c.nodes[0], nodeID(c.nodes[1].ID())
	id := n.add("q", 0)
	delJob := slices.Concat([]byte{0, 0, 0}, id[:])
	token := binary.LittleEndian.AppendUint64(nil, 1)
	for i, key := range [][]byte{{1}, make([]byte, 8+2), make([]byte, 8+2+2)} { // cut short twice, and empty
		n.receive(from, 1, byte(wire.KindDelJob), slices.Concat(delJob, token, key))
		invalid, _ := n.BadMessages()
		require.Equal(t, int64(i+1), invalid)
		require.Equal(t, 1, n.Jobs())
	}
	n.receive(from, 1, byte(wire.KindDelJob), delJob)
	require.Zero(t, n.Jobs())
}
