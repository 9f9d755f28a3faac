package persistence_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// Another program takes what the compactor frees. A change that waits for space also holds up the node's timers and links, so it
// waits only while the compactor can help it.
func TestFullDiskDelaysNoAcknowledgement(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, fs, ids := openFullNode(t)
		fs.SetCapacity(1)
		log := n.Shards.Journal().Log
		kept := log.Sizes().Kept
		for i := 0; log.Sizes().Kept > kept/3; i++ {
			began := time.Now()
			var logged shards.AOFPos
			_, err := nodetest.RunHere(n, wire.OpAck, &ids[i], &logged)
			require.NoError(t, err)
			require.NoError(t, logged.Wait())
			require.Less(t, time.Since(began), time.Second)
		}
	})
}

// openFullNode returns a node whose small disk is full of jobs, the newest first.
func openFullNode(t *testing.T) (n *node.Node, fs *memfs.FS, ids []jobid.ID) {
	fs = memfs.New()
	fs.SetCapacity(8 << 20)
	n, _ = nodetest.OpenNode(t, fs, persistence.Options{Policy: aof.No, SegmentSize: 1 << 20})
	for {
		id, err := addSafely(n, nodetest.Spec("q", strings.Repeat("x", 300)))
		if err != nil {
			require.ErrorAs(t, err, new(*aof.FullError))
			slices.Reverse(ids)
			return n, fs, ids
		}
		ids = append(ids, id)
	}
}
