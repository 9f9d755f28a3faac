package node

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// The disk is full, the log has only live records, and the node restarts several times. All jobs can still be
// acknowledged, in any order. Afterwards, the node takes new jobs.
func TestFullDiskIsEmptied(t *testing.T) {
	t.Parallel()
	var seeds sync.WaitGroup // they mostly wait for the compactor, so all run at once, whatever -parallel says
	for seed := range uint64(6) {
		seeds.Go(func() { t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) { fillAndEmpty(t, seed) }) })
	}
	seeds.Wait()
}

func fillAndEmpty(t *testing.T, seed uint64) {
	rnd := rand.New(rand.NewPCG(seed, 1))
	o := LogOptions{Policy: aof.EverySec, SegmentSize: 256 << 10}
	fs := memfs.New()
	fs.SetCapacity(16*o.SegmentSize - rnd.Int64N(o.SegmentSize))
	var ids []store.ID
	var n *Node
	for range 4 {
		n, _ = openNode(t, fs, o)
		for err := error(nil); err == nil; {
			var logged LogPos
			for range 100 {
				var id store.ID
				if id, _, err = n.Add(spec("q", strings.Repeat("x", 300)), false, &logged); err != nil {
					break
				}
				ids = append(ids, id)
			}
			var full *aof.FullError
			require.True(t, err == nil || errors.As(err, &full), "%v", err)
			require.NoError(t, logged.Wait())
		}
		require.Equal(t, len(ids), n.Jobs())
		fs = fs.Clone()
		require.NoError(t, n.Close())
	}
	n, _ = openNode(t, fs, o)
	rnd.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	for i, id := range ids {
		var logged LogPos
		ok, err := n.runHere(wire.OpAck, &id, &logged)
		require.NoError(t, err, "%d of %d acknowledged: %+v", i, len(ids), n.LogInfo())
		require.True(t, ok)
		require.NoError(t, logged.Wait())
	}
	require.Eventually(t, func() bool {
		_, err := addSafely(n, spec("q", "more"))
		return err == nil
	}, 10*time.Second, time.Millisecond)
}

// The disk of a node is full while another node restarts. Later, its waiting consumer still gets a job from there.
func TestFullDiskWhileAPeerRestarts(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	full, other := c.nodes[0], c.nodes[1]
	o := LogOptions{FS: memfs.New(), Dir: logDir, Policy: aof.No, SegmentSize: 64 << 10}
	o.FS.(*memfs.FS).SetCapacity(4 * o.SegmentSize)
	_, err := full.OpenLog(t.Context(), o)
	require.NoError(t, err)
	w := newWaiter()
	ticket, err := full.Block([][]byte{[]byte("q")}, store.Taking{}, w)
	require.NoError(t, err)
	c.run(time.Second)
	for err == nil {
		_, _, err = full.Add(spec("rest", strings.Repeat("x", 300)), false, &LogPos{})
	}
	other.start(other.ID(), 7)
	other.Node.SetPeers([]Peer{{ID: full.ID()}})
	c.run(time.Second)
	o.FS.(*memfs.FS).SetCapacity(0)
	other.add("q", 0)
	c.run(time.Second)
	full.Unblock(ticket)
	require.Equal(t, "b", w.body)
}
