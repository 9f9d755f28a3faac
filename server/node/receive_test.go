package node_test

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A message that is counted as invalid has no effect, also if only its last part is wrong.
func TestInvalidMessageIsNotApplied(t *testing.T) {
	t.Parallel()
	c := nodetest.NewCluster(t, 2)
	n := c.Nodes[0]
	from := c.Nodes[1].Self.NodeID()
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

// A node takes as many copies of a run as it would take one by one, and an invalid message among them costs no other.
func TestRunIsLikeSingleMessages(t *testing.T) {
	t.Parallel()
	const jobs, size = 10, 100 << 10
	for name, tt := range map[string]struct {
		prepare func(*nodetest.Node)
		taken   int
	}{
		"healthy":     {func(*nodetest.Node) {}, jobs},
		"leaving":     {func(n *nodetest.Node) { n.Departure.SetLeaving(true) }, 0},
		"nearly full": {func(n *nodetest.Node) { n.Shards.SetMaxMemory(6 * size) }, 4},
	} {
		c := nodetest.NewCluster(t, 2)
		c.Run(time.Second) // over a new link, the copies would be sent again
		sender := c.Nodes[0]
		n := c.Nodes[1]
		receive := n.Receive
		run := [][]byte{{0}}
		n.Receive = func(from nodeset.ID, session uint64, typ byte, payloads ...[]byte) {
			if wire.Kind(typ) == wire.KindReplJob {
				run = append(run, payloads...)
			} else {
				receive(from, session, typ, payloads...)
			}
		}
		sender.AddBacklog(jobs, size, 2, 300)
		require.Equal(t, 1+jobs, len(run))
		tt.prepare(n)
		receive(sender.Self.NodeID(), 1, byte(wire.KindReplJob), run...)
		require.Equal(t, tt.taken, n.Shards.Jobs(), name)
		invalid, _ := n.BadMessages()
		require.EqualValues(t, 1, invalid)
	}
}
