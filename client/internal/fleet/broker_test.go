//go:build integration

package fleet

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A node is a broker process that can be restarted at its address.
type node struct {
	*servertest.Process
	args []string
}

var usedPorts sync.Map

// newPort returns a port that no other scenario gets, so that nobody answers in place of a node that is down.
func newPort() int {
	for {
		port := process.FreePort()
		if _, used := usedPorts.LoadOrStore(port, true); !used {
			return port
		}
	}
}

func startNode(t *testing.T, directives ...string) *node {
	usual := process.Flags("127.0.0.1", newPort(), t.TempDir())
	n := &node{args: slices.Concat(usual, strings.Fields(*extraDirectives), directives)}
	n.start(t)
	return n
}

// start runs the program in DISQO, or else that of the checkout.
func (n *node) start(t *testing.T) {
	path := os.Getenv("DISQO")
	if path == "" {
		path = servertest.Binary(t)
	}
	n.Process = servertest.Spawn(t, process.Program{Path: path, Args: n.args})
	ctx, cancel := context.WithTimeout(t.Context(), *testTimeout)
	defer cancel()
	require.NoError(t, n.WaitAddr(ctx))
}

// freeze returns when all threads of the node have stopped.
func (n *node) freeze(t *testing.T) {
	require.NoError(t, n.Cmd.Process.Signal(syscall.SIGSTOP))
	until(t, "the node is frozen", func() bool {
		pid, err := syscall.Wait4(n.PID(), nil, syscall.WUNTRACED|syscall.WNOHANG, nil)
		require.NoError(t, err)
		return pid == n.PID()
	})
}

// startCluster returns three nodes. The first is the leader.
func startCluster(t *testing.T, directives ...string) []*node {
	var nodes []*node
	var addrs []string
	for range 3 {
		n := startNode(t, append([]string{"--cluster-node-timeout", "4000"}, directives...)...)
		nodes = append(nodes, n)
		addrs = append(addrs, n.Addr)
	}
	servertest.JoinAt(t, addrs...)
	leader := slices.Index(nodes, awaitLeader(t, nodes...))
	nodes[0], nodes[leader] = nodes[leader], nodes[0]
	return nodes
}

// awaitLeader waits until these nodes agree that one of them leads.
func awaitLeader(t *testing.T, nodes ...*node) (leader *node) {
	var clients []*servertest.Client
	byID := map[string]*node{}
	for _, n := range nodes {
		c := n.Dial(t)
		clients = append(clients, c)
		byID[c.Self().ID] = n
	}
	until(t, "the nodes agree on a leader", func() bool {
		id := clients[0].ClusterInfo("cluster_leader")
		leader = byID[id]
		return leader != nil && !slices.ContainsFunc(clients, func(c *servertest.Client) bool { return c.ClusterInfo("cluster_leader") != id })
	})
	return leader
}

func portOf(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }
