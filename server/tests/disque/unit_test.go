//go:build integration

package disque

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	waitTimeout = 50 * time.Second      // for a condition, as in Disque's own test suite
	pollEvery   = 20 * time.Millisecond // between two checks of a condition
)

// unit is a test with the connections to its nodes. Subtests use the same nodes, but have their own connections.
type unit struct {
	t        *testing.T
	nodes    []*node
	ids      []string // of the nodes
	conns    []conn
	rand     *rand.Rand
	reported bool // a subtest has already logged the failure
}

// conn is a connection to a node. It ends when the node is started again.
type conn struct {
	*servertest.Client
	starts int
}

func newUnit(t *testing.T, nodes []*node) *unit {
	u := &unit{t: t, nodes: nodes, ids: make([]string, len(nodes)), conns: make([]conn, len(nodes)), rand: seed.Rand(t)}
	t.Cleanup(u.report)
	return u
}

// report fails if a node has crashed. If the test has failed, it logs the output of the nodes.
func (u *unit) report() {
	for i, n := range u.nodes {
		if n.alive() && n.crashed() {
			u.t.Errorf("node %d has crashed", i)
		}
	}
	if !u.t.Failed() || u.reported {
		return
	}
	u.t.Logf("the files of the nodes are in %s", u.nodes[0].work)
	for _, n := range u.nodes {
		u.t.Log(n.log())
	}
}

// testParallel runs subtests at the same time, and waits for them. They must not affect each other or the nodes.
func (u *unit) testParallel(tests map[string]func(*unit)) {
	u.t.Helper()
	u.run("together", func(t *testing.T) {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(u.forTest(t))
			})
		}
	})
}

// test runs one subtest.
func (u *unit) test(name string, test func(*unit)) {
	u.t.Helper()
	u.run(name, func(t *testing.T) { test(u.forTest(t)) })
}

// run ends the whole test if a subtest fails, because the nodes may not be in the state that the next one needs.
func (u *unit) run(name string, test func(*testing.T)) {
	u.t.Helper()
	if !u.t.Run(name, test) {
		u.reported = true
		u.t.FailNow()
	}
}

// forTest returns a unit with the same nodes for a subtest.
func (u *unit) forTest(t *testing.T) *unit {
	own := newUnit(t, u.nodes)
	own.ids = u.ids
	return own
}

// client returns the connection to a node. If the node was started again, it opens a new one.
func (u *unit) client(i int) *servertest.Client {
	u.t.Helper()
	n := u.nodes[i]
	require.True(u.t, n.alive(), "node %d is not running", i)
	if u.conns[i].Client == nil || u.conns[i].starts != n.starts {
		u.conns[i] = conn{u.dial(i), n.starts}
	}
	return u.conns[i].Client
}

// dial opens another connection to a node.
func (u *unit) dial(i int) *servertest.Client {
	u.t.Helper()
	return servertest.Dial(u.t, u.nodes[i].addr())
}

// try sends a command to a node, and returns the reply or error.
func (u *unit) try(i int, args ...string) any {
	u.t.Helper()
	return servertest.Decode(u.t, u.client(i).Do(args...))
}

// do is try for a command that must succeed.
func (u *unit) do(i int, args ...string) any {
	u.t.Helper()
	v := u.try(i, args...)
	if failure, ok := v.(servertest.Failure); ok {
		u.fail(job{}, "node %d replied %q to %q", i, failure, args)
	}
	return v
}

// ok is do for a command that must return +OK.
func (u *unit) ok(i int, args ...string) {
	u.t.Helper()
	require.Equal(u.t, "OK", u.do(i, args...), "node %d, %q", i, args)
}

// fails sends a command that must return an error with this code.
func (u *unit) fails(i int, code string, args ...string) {
	u.t.Helper()
	v := u.try(i, args...)
	if failure, ok := v.(servertest.Failure); !ok || !strings.HasPrefix(string(failure), code) {
		u.fail(job{}, "node %d replied %q to %q, not -%s", i, v, args, code)
	}
}

// info returns a number from INFO.
func (u *unit) info(i int, field string) int {
	u.t.Helper()
	n, err := strconv.Atoi(u.client(i).Info("default", field))
	require.NoError(u.t, err, field)
	return n
}

// reachable returns how many other nodes a node can reach.
func (u *unit) reachable(i int) int {
	u.t.Helper()
	for line := range strings.SplitSeq(u.do(i, "CLUSTER", "INFO").(string), "\r\n") {
		if value, ok := strings.CutPrefix(line, "cluster_reachable_nodes:"); ok {
			n, err := strconv.Atoi(value)
			require.NoError(u.t, err, line)
			return n
		}
	}
	u.fail(job{}, "CLUSTER INFO of node %d has no cluster_reachable_nodes", i)
	return 0
}

// clusterNodes returns the six columns of each line of CLUSTER NODES.
func (u *unit) clusterNodes(i int) (rows [][]string) {
	u.t.Helper()
	text := u.do(i, "CLUSTER", "NODES").(string)
	for line := range strings.Lines(text) {
		columns := strings.Split(strings.TrimSuffix(line, "\n"), " ")
		require.Len(u.t, columns, 6, "CLUSTER NODES of node %d: %q", i, text)
		rows = append(rows, columns)
	}
	return rows
}

// flagged returns the IDs of the nodes that have a flag in CLUSTER NODES.
func (u *unit) flagged(i int, flag string) (ids []string) {
	u.t.Helper()
	for _, row := range u.clusterNodes(i) {
		if slices.Contains(strings.Split(row[2], ","), flag) {
			ids = append(ids, row[0])
		}
	}
	return ids
}

// linked reports whether a node has a link to every other node.
func (u *unit) linked(i int) bool {
	u.t.Helper()
	rows := u.clusterNodes(i)
	return len(rows) == len(u.nodes) && !slices.ContainsFunc(rows, func(row []string) bool { return row[5] != "connected" })
}

// queue returns a new name for a queue.
func (u *unit) queue() string { return fmt.Sprintf("q%016x", u.rand.Uint64()) }

// eventually waits until a condition holds. If that takes too long, it fails with the text what and the states of the
// job.
func (u *unit) eventually(j job, what string, holds func() bool) {
	u.t.Helper()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for end := time.Now().Add(waitTimeout); !holds(); <-tick.C {
		if time.Now().After(end) {
			u.fail(j, "still false after %s: %s", waitTimeout, what)
		}
	}
}

// always checks for some time that a condition holds.
func (u *unit) always(d time.Duration, j job, what string, holds func() bool) {
	u.t.Helper()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for start := time.Now(); time.Since(start) < d; <-tick.C {
		u.must(j, holds(), "for %s: %s; false after %s", d, what, time.Since(start).Round(time.Millisecond))
	}
}

// must fails if a condition does not hold, and logs the states of the job.
func (u *unit) must(j job, holds bool, format string, args ...any) {
	u.t.Helper()
	if !holds {
		u.fail(j, "expected "+format, args...)
	}
}

// fail ends the test with a message, and logs what each node knows about the job.
func (u *unit) fail(j job, format string, args ...any) {
	u.t.Helper()
	u.t.Errorf(format, args...) // first, because the next lines can fail too
	for i, n := range u.nodes {
		u.t.Logf("node %d (port %d, id %.8s): %s", i, n.port, u.ids[i], u.describe(i, j))
	}
	u.t.FailNow()
}
