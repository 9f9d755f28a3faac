package nodetest

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// RunHere runs a command for the node's copy of a job, and reports whether that has changed.
func RunHere(n *node.Node, op wire.Op, id *jobid.ID, logged *shards.AOFPos) (bool, error) {
	t, _ := n.OwnerCalls.Run(&wire.Request{Op: op, Delay: -1, TakeOver: true, Jobs: []wire.Target{{ID: *id}}}, nil, logged)
	return t.Sum > 0, t.Err
}

// BuryHere buries a job at this node, whoever owns it, and reports whether the job has changed.
func BuryHere(n *node.Node, id *jobid.ID, reason string) (bool, error) {
	t, _ := n.OwnerCalls.Run(&wire.Request{Op: wire.OpBury, Text: []byte(reason), TakeOver: true, Jobs: []wire.Target{{ID: *id}}}, nil, &shards.AOFPos{})
	return t.Sum > 0, t.Err
}

// Push pushes count elements of a size.
func Push(n *node.Node, list string, count, size int) error {
	bodies := slices.Repeat([][]byte{bytes.Repeat([]byte("x"), size)}, count)
	_, _, err := n.Queues.Push(&queueing.Push{Queue: []byte(list), Side: model.Right, Retry: 300, Bodies: bodies}, &shards.AOFPos{})
	return err
}

// InTxLock runs do in a TxLock of all shards, and waits until its changes are safe.
func InTxLock(n *node.Node, do func(held *node.Node) error) error {
	h := n.NewTxLock()
	h.Widen(shards.AllListsThroughout)
	held, err := h.Begin(true)
	if err != nil {
		return err
	}
	var logged shards.AOFPos
	err = do(held)
	h.End(&logged)
	if err != nil {
		return err
	}
	return logged.Wait()
}

// AOFDir is where OpenNode keeps the AOF.
const AOFDir = "/data/appendonlydir"

// OpenNode makes a node with an AOF in the given file system.
func OpenNode(t *testing.T, fs aof.FS, o persistence.Options) (*node.Node, *persistence.Loaded) {
	t.Helper()
	n, err := node.New(node.Options{ID: ID})
	require.NoError(t, err)
	o.FS = fs
	o.Dir = AOFDir
	loaded, err := n.AOF.Open(context.Background(), o)
	require.NoError(t, err)
	n.Start()
	t.Cleanup(func() { _ = n.Close() })
	return n, loaded
}

// Hour is in milliseconds.
const Hour = unit.Millis(time.Hour / time.Millisecond)

// ID is the id of a single node.
var ID = strings.Repeat("0123456789", 4)

// NewNode starts a node that ends with the test.
func NewNode(t *testing.T, o node.Options) *node.Node {
	t.Helper()
	o.ID = ID
	n, err := node.New(o)
	require.NoError(t, err)
	n.Start()
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	return n
}

// Spec describes a plain job.
func Spec(queue, body string) *model.Spec {
	return &model.Spec{Queue: []byte(queue), Body: []byte(body), Retry: 300, TTL: 86400}
}

// Add adds a job.
func Add(t testing.TB, n *node.Node, s *model.Spec) jobid.ID {
	t.Helper()
	id, _, err := n.Queues.Add(s, queueing.AwaitsCopies, &shards.AOFPos{})
	require.NoError(t, err)
	return id
}

// Fetch returns the bodies of up to count jobs.
func Fetch(t *testing.T, n *node.Node, count int, queues ...string) (bodies []string) {
	t.Helper()
	names := make([][]byte, len(queues))
	for i, q := range queues {
		names[i] = []byte(q)
		n.Shards.AwaitQueue(names[i])
	}
	_, err := n.Queues.Fetch(names, model.FetchOptions{}, count, &shards.AOFPos{}, func(j *model.Job) bool {
		bodies = append(bodies, string(j.Body))
		return true
	})
	require.NoError(t, err)
	return bodies
}

// Waiter is a consumer that waits for one job.
type Waiter struct {
	Claimed atomic.Bool
	Body    string
	Woken   chan struct{}
}

// NewWaiter returns a waiter without a job.
func NewWaiter() *Waiter { return &Waiter{Woken: make(chan struct{}, 1)} }

// Claim implements shards.Waiter.
func (w *Waiter) Claim() bool { return w.Claimed.CompareAndSwap(false, true) }

// Deliver implements shards.Waiter.
func (w *Waiter) Deliver(j *model.Job) { w.Body = string(j.Body) }

// Await implements shards.Waiter.
func (w *Waiter) Await(shards.AOFPos) {}

// Wake implements shards.Waiter.
func (w *Waiter) Wake() { w.Woken <- struct{}{} }

// LargeBody is a size in bytes, beside which other messages do not count.
const LargeBody = 100 << 10

// TwoCopies is a job for two nodes.
func TwoCopies() *model.Spec {
	return &model.Spec{Queue: []byte("q"), Body: []byte("b"), Retry: 300, TTL: 1000, Repl: 2}
}

// PlainJob makes the job of a schedule. A third argument is MAXLEN.
func PlainJob(add [][]byte) (*model.Spec, error) {
	spec := &model.Spec{Queue: add[0], Body: add[1], TTL: 1_000_000, Retry: 100_000}
	if len(add) > 2 {
		spec.MaxLen, _ = strconv.Atoi(string(add[2]))
	}
	return spec, nil
}
