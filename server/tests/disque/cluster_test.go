//go:build integration

package disque

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// size is the number of nodes.
const size = 7

// nodeTimeout is the directive cluster-node-timeout of the nodes.
const nodeTimeout = 3 * time.Second

// startUnit starts seven empty nodes that know each other, as Disque's own tests do (init-tests.tcl).
func startUnit(t *testing.T) *unit {
	t.Helper()
	t.Parallel()
	u := newUnit(t, startNodes(t, size))
	for i := range u.nodes {
		require.Equal(t, "PONG", u.do(i, "PING"), "node %d", i)
		u.ok(i, "CLUSTER", "RESET", "HARD")
		u.ok(i, "CLUSTER", "LEAVING", "no")
		u.ok(i, "CONFIG", "SET", "maxmemory", "1gb")
		u.ok(i, "CONFIG", "SET", "cluster-node-timeout", strconv.FormatInt(nodeTimeout.Milliseconds(), 10))
		u.ok(i, "CONFIG", "REWRITE")
	}
	for i := range u.nodes {
		u.ids[i] = u.do(i, "CLUSTER", "MYID").(string)
	}
	u.join()
	return u
}

// startNodes starts n nodes, and kills them when the test ends. If the test fails, it keeps their files.
func startNodes(t *testing.T, n int, directives ...string) (nodes []*node) {
	t.Helper()
	path := program(t)
	work, err := os.MkdirTemp("", "disqo-disque")
	require.NoError(t, err)
	t.Cleanup(func() {
		for _, n := range nodes {
			n.kill()
		}
		if !t.Failed() {
			_ = os.RemoveAll(work)
		}
	})
	for i := range n {
		next, err := newNode(path, work, fmt.Sprintf("node_%d", i), directives...)
		require.NoError(t, err)
		nodes = append(nodes, next)
	}
	return nodes
}

// join makes each node meet the next one, and waits until all are connected.
func (u *unit) join() {
	u.t.Helper()
	for i := range len(u.nodes) - 1 {
		u.ok(i, "CLUSTER", "MEET", "127.0.0.1", strconv.Itoa(u.nodes[i+1].port))
	}
	u.waitConnected()
}

// waitConnected waits until every node has a link to every other node, and can reach it.
func (u *unit) waitConnected() {
	u.t.Helper()
	for i := range u.nodes {
		u.eventually(job{}, fmt.Sprintf("node %d reaches all others", i), func() bool { return u.reachable(i) == len(u.nodes)-1 && u.linked(i) })
	}
}

// start starts these nodes if they are down, or all that are down if none is given.
func (u *unit) start(which ...int) {
	u.t.Helper()
	if len(which) == 0 {
		for i := range u.nodes {
			which = append(which, i)
		}
	}
	var started []*node
	var errs []error
	for _, i := range which {
		if n := u.nodes[i]; !n.alive() || n.crashed() {
			errs = append(errs, n.launch())
			started = append(started, n)
		}
	}
	require.NoError(u.t, errors.Join(errs...))
	for _, n := range started {
		errs = append(errs, n.ready())
	}
	require.NoError(u.t, errors.Join(errs...))
}

// kill ends nodes with SIGKILL.
func (u *unit) kill(which ...int) {
	u.t.Helper()
	for _, i := range which {
		require.True(u.t, u.nodes[i].alive(), "node %d is already dead", i)
		u.nodes[i].kill()
	}
}
