package cluster

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/network"
)

const (
	testWait      = time.Minute
	testPoll      = 5 * time.Millisecond
	steadyTimeout = 15 * time.Second // cluster-node-timeout: no node fails because the machine is slow
)

// logBuffer is a log that can be searched.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (r *logBuffer) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.Write(p)
}

func (r *logBuffer) count(part string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return bytes.Count(r.text.Bytes(), []byte(part))
}

// testNode is a node in this process. It can be stopped and started again.
type testNode struct {
	*Cluster
	t       *testing.T
	dir     string
	options Options
	timeout atomic.Int64 // cluster-node-timeout
	changes atomic.Int64
	log     logBuffer
	links   chan net.Conn
	ident   *Identity
	closed  bool
	blocked atomic.Pointer[[]netip.Addr] // the network drops everything to and from these addresses
}

// resolver is the system's network with other host names.
type resolver struct {
	network.System
	lookup func(host string) ([]netip.Addr, error)
}

func withNames(lookup func(host string) ([]netip.Addr, error)) resolver {
	return resolver{lookup: lookup}
}

func (r resolver) Lookup(_ context.Context, host string) ([]netip.Addr, error) { return r.lookup(host) }

// clientPorts counts up. No client port is really open.
var clientPorts atomic.Int64

// newNode returns a node that is not started. Its bus uses 127.0.0.1 and a free port, unless change sets something
// else.
func newNode(t *testing.T, change func(o *Options)) *testNode {
	n := &testNode{t: t, dir: t.TempDir(), links: make(chan net.Conn, 16)}
	n.timeout.Store(int64(steadyTimeout))
	n.options = Options{
		ClientPort: int(20000 + clientPorts.Add(1)), LoopbackOnly: true,
		NodeTimeout: func() time.Duration { return time.Duration(n.timeout.Load()) },
		Log:         slog.New(slog.NewTextHandler(&n.log, &slog.HandlerOptions{Level: slog.LevelInfo})),
		OnChange:    func() { n.changes.Add(1) },
		OnLink:      func(nc net.Conn) { n.links <- nc },
	}
	if change != nil {
		change(&n.options)
	}
	return n
}

func (n *testNode) start() *testNode {
	n.t.Helper()
	var err error
	n.ident, err = OpenIdentity(filepath.Join(n.dir, "nodes.conf"))
	require.NoError(n.t, err)
	n.options.Identity = n.ident
	c, err := New(n.options)
	require.NoError(n.t, err)
	n.Cluster = c
	n.bus.firstBytesTime = time.Duration(n.timeout.Load())
	n.bus.checkAddress = func(ip netip.Addr) error {
		if b := n.blocked.Load(); b != nil && slices.Contains(*b, ip) {
			return &net.OpError{Op: "write", Net: "udp", Err: errNoAnswer}
		}
		return c.checkAddress(ip) // not n: a late packet of a stopped node must not read the next one's field
	}
	require.NoError(n.t, n.Start())
	n.closed = false
	n.t.Cleanup(n.stop)
	return n
}

func (n *testNode) stop() {
	if !n.closed {
		n.closed = true
		n.Close()
		_ = n.ident.Close()
	}
}

func startNode(t *testing.T, change func(o *Options)) *testNode {
	t.Helper()
	return newNode(t, change).start()
}

func startNodes(t *testing.T, count int) []*testNode {
	t.Helper()
	var nodes []*testNode
	for range count {
		nodes = append(nodes, startNode(t, nil))
	}
	return nodes
}

func (n *testNode) id() string { return n.Members()[0].ID }

func (n *testNode) meet(other *testNode) {
	n.t.Helper()
	require.NoError(n.t, n.Meet("127.0.0.1", other.options.ClientPort, other.BusPort()))
}

// chain makes each node meet the next one.
func chain(nodes []*testNode) {
	for i, n := range nodes[1:] {
		nodes[i].meet(n)
	}
}

// find returns another node as this node shows it.
func (n *testNode) find(id string) (Member, bool) {
	for _, m := range n.Members() {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// sees reports whether another node is a member that has not failed, and its address is known.
func (n *testNode) sees(id string) bool {
	m, ok := n.find(id)
	return ok && !m.Failed && !m.NoAddr && n.Cluster.isAlive(id)
}

func eventually(t *testing.T, what string, f func() bool) time.Duration {
	t.Helper()
	start := time.Now()
	require.Eventually(t, f, testWait, testPoll, what)
	return time.Since(start)
}

// meshed reports whether all nodes see each other, and no other node.
func meshed(nodes []*testNode) bool {
	for _, n := range nodes {
		for _, other := range nodes {
			if other != n && !n.sees(other.id()) {
				return false
			}
		}
		if len(n.Members()) != len(nodes) { // counted last: until then, a handshake may stand in for a node
			return false
		}
	}
	return true
}

func mesh(t *testing.T, nodes []*testNode) {
	t.Helper()
	chain(nodes)
	took := eventually(t, "full mesh", func() bool { return meshed(nodes) })
	t.Logf("mesh of %d after %v", len(nodes), took.Round(time.Millisecond))
}

func loopback(last byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, last}) }
