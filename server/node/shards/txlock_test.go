package shards_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
)

// A TxLock that writes more than AtomicAOFBytes is logged in several pieces, and none is lost.
func TestLargeTxLock(t *testing.T) {
	t.Parallel()
	const size = 4 << 20
	fs, options := memfs.New(), persistence.Options{Policy: aof.Always, SegmentSize: 1 << 20}
	n, _ := nodetest.OpenNode(t, fs, options)
	const pushes = shards.AtomicAOFBytes/size + 2
	require.NoError(t, nodetest.InTxLock(n, func(held *node.Node) (err error) {
		for i := 0; i < pushes && err == nil; i++ {
			err = nodetest.Push(held, "q", 1, size)
			require.Less(t, held.Shards.Unlogged(), shards.AtomicAOFBytes+2*size)
		}
		return err
	}))
	survivor, _ := nodetest.OpenNode(t, fs.CrashNone(), options)
	require.Equal(t, pushes, survivor.Shards.QueueLen([]byte("q")))
}

// On a full disk, a command that is refused has changed nothing, and one that frees space works. The test needs real
// time: virtual time would stand still while the compactor waits at the gate.
func TestListsOnAFullDisk(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	n, _ := nodetest.OpenNode(t, fs, persistence.Options{Policy: aof.No, SegmentSize: 64 << 10})
	fs.SetCapacity(2 << 20)
	name, length := []byte("q"), 0
	for ; nodetest.Push(n, "q", 50, 1) == nil; length += 50 {
	}
	require.Equal(t, length, n.Shards.QueueLen(name))
	var full *aof.FullError
	require.ErrorAs(t, nodetest.InTxLock(n, func(held *node.Node) error { return held.Queues.Trim(name, length/2, length/2) }), &full)
	require.Equal(t, length, n.Shards.QueueLen(name))
	require.NoError(t, nodetest.InTxLock(n, func(held *node.Node) error { return held.Queues.Trim(name, 10, 10) }))
	require.Equal(t, length-20, n.Shards.QueueLen(name))
}

// A consumer that waits gets its job when the TxLock ends, and only if it is still there.
func TestTxLockServesAtItsEnd(t *testing.T) {
	t.Parallel()
	n, w := nodetest.NewNode(t, node.Options{}), nodetest.NewWaiter()
	_, err := n.Queues.Block([][]byte{[]byte("q")}, store.FetchOptions{}, w)
	require.NoError(t, err)
	require.NoError(t, nodetest.InTxLock(n, func(held *node.Node) error {
		nodetest.Add(t, held, nodetest.Spec("q", "deleted"))
		nodetest.Add(t, held, nodetest.Spec("q", "kept"))
		require.False(t, w.Claimed.Load())
		return held.Queues.Trim([]byte("q"), 1, 0)
	}))
	<-w.Woken
	require.Equal(t, "kept", w.Body)
	require.NoError(t, n.Shards.Verify(true))
}
