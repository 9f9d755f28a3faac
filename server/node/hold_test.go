package node

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/store"
)

func push(n *Node, list string, count, size int) error {
	bodies := slices.Repeat([][]byte{bytes.Repeat([]byte("x"), size)}, count)
	_, _, err := n.Push(&Push{Spec: Spec{Queue: []byte(list), Side: Right, Retry: 300}, Bodies: bodies}, &LogPos{})
	return err
}

// inHold runs do in a Hold of all shards, and waits until its changes are safe.
func inHold(n *Node, do func(held *Node) error) error {
	h := n.NewHold()
	h.IncludeAll()
	held, err := h.Begin(true, Growth{})
	if err != nil {
		return err
	}
	var logged LogPos
	err = do(held)
	if h.End(&logged); err != nil {
		return err
	}
	return logged.Wait()
}

// Two clients empty a list and fill another one, while the compactor deletes segments. Whenever the power fails, one list
// has all elements.
func TestHoldIsLoggedWhole(t *testing.T) {
	t.Parallel()
	const elements = 3 * listBatch
	fs, options := memfs.New(), LogOptions{Policy: aof.Always, SegmentSize: 64 << 10}
	n, _ := openNode(t, fs, options)
	n.SetReclaim(100, 1)
	require.NoError(t, inHold(n, func(held *Node) error { return push(held, "a", elements, 10) }))
	swap := func(held *Node) error {
		from, to := "a", "b"
		if held.QueueLen([]byte(from)) == 0 {
			from, to = to, from
		}
		if _, err := held.DeleteLists([][]byte{[]byte(from)}); err != nil {
			return err
		}
		n.compactSoon()
		return push(held, to, elements, 10)
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	var swaps atomic.Int64
	defer clients.Wait()
	defer stop()
	for range 2 {
		clients.Go(func() {
			for ; ctx.Err() == nil; swaps.Add(1) {
				if err := inHold(n, swap); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 25 {
		before := swaps.Load()
		require.Eventually(t, func() bool { return swaps.Load() > before }, time.Minute, time.Millisecond)
		survivor, _ := openNode(t, fs.CrashRandom(rnd), options)
		require.ElementsMatch(t, []int{0, elements}, []int{survivor.QueueLen([]byte("a")), survivor.QueueLen([]byte("b"))})
		require.NoError(t, survivor.Close())
	}
}

// A Hold that writes more than AtomicLogBytes is logged in several pieces, and none is lost.
func TestLargeHold(t *testing.T) {
	t.Parallel()
	const size = 4 << 20
	fs, options := memfs.New(), LogOptions{Policy: aof.Always, SegmentSize: 1 << 20}
	n, _ := openNode(t, fs, options)
	const pushes = AtomicLogBytes/size + 2
	require.NoError(t, inHold(n, func(held *Node) (err error) {
		for i := 0; i < pushes && err == nil; i++ {
			err = push(held, "q", 1, size)
			require.Less(t, held.hold.unlogged(), AtomicLogBytes+2*size)
		}
		return err
	}))
	survivor, _ := openNode(t, fs.CrashNone(), options)
	require.Equal(t, pushes, survivor.QueueLen([]byte("q")))
}

// On a full disk, a command that is refused has changed nothing, and one that frees space works. The test needs real
// time: virtual time would stand still while the compactor waits at the gate.
func TestListsOnAFullDisk(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	n, _ := openNode(t, fs, LogOptions{Policy: aof.No, SegmentSize: 64 << 10})
	fs.SetCapacity(2 << 20)
	name, length := []byte("q"), 0
	for ; push(n, "q", 50, 1) == nil; length += 50 {
	}
	require.Equal(t, length, n.QueueLen(name))
	var full *aof.FullError
	require.ErrorAs(t, inHold(n, func(held *Node) error { return held.Trim(name, length/2, length/2) }), &full)
	require.Equal(t, length, n.QueueLen(name))
	require.NoError(t, inHold(n, func(held *Node) error { return held.Trim(name, 10, 10) }))
	require.Equal(t, length-20, n.QueueLen(name))
}

// A consumer that waits gets its job when the Hold ends, and only if it is still there.
func TestHoldServesAtItsEnd(t *testing.T) {
	t.Parallel()
	n, w := newNode(t, Options{}), newWaiter()
	_, err := n.Block([][]byte{[]byte("q")}, store.Taking{}, w)
	require.NoError(t, err)
	require.NoError(t, inHold(n, func(held *Node) error {
		add(t, held, spec("q", "deleted"))
		add(t, held, spec("q", "kept"))
		require.False(t, w.claim.Load())
		return held.Trim([]byte("q"), 1, 0)
	}))
	<-w.wake
	require.Equal(t, "kept", w.body)
	require.NoError(t, n.Verify(true))
}
