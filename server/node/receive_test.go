package node_test

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/store/wire"
)

// A message that is counted as invalid has no effect, also if only its last part is wrong.
func TestInvalidMessageIsNotApplied(t *testing.T) {
	t.Parallel()
	c := nodetest.NewCluster(t, 2)
	n, from := c.Nodes[0], c.Nodes[1].Self.NodeID()
	id := n.Add("q", 0)
	delJob := slices.Concat([]byte{0, 0, 0}, id[:])
	token := binary.LittleEndian.AppendUint64(nil, 1)
	for i, key := range [][]byte{{1}, make([]byte, 8+2), make([]byte, 8+2+2)} { // cut short twice, and empty
		n.Receive(from, 1, byte(wire.KindDelJob), slices.Concat(delJob, token, key))
		invalid, _ := n.BadMessages()
		require.Equal(t, int64(i+1), invalid)
		require.Equal(t, 1, n.Shards.Jobs())
	}
	n.Receive(from, 1, byte(wire.KindDelJob), delJob)
	require.Zero(t, n.Shards.Jobs())
}
