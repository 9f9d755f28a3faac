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
	args     []string
	security *process.Security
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
	return startSecuredNode(t, servertest.SecureIfAsked(t), directives...)
}

// startSecuredNode is like startNode. security may be nil.
func startSecuredNode(t *testing.T, security *process.Security, directives ...string) *node {
	port := newPort()
	usual := process.Flags("127.0.0.1", port, t.TempDir(), security.Flags(port)...)
	n := &node{args: slices.Concat(usual, strings.Fields(*extraDirectives), directives), security: security}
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
	n.Security = n.security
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
	var processes []*servertest.Process
	security := servertest.SecureIfAsked(t)
	for range 3 {
		n := startSecuredNode(t, security, append([]string{"--cluster-node-timeout", "4000"}, directives...)...)
		nodes = append(nodes, n)
		processes = append(processes, n.Process)
	}
	servertest.JoinProcesses(t, processes...)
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
