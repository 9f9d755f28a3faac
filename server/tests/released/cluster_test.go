//go:build integration

package released

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// upgradeWithin is the most time for each step of a test.
const upgradeWithin = 60 * time.Second

// noJobs is the reply of JSCAN if there are no jobs.
const noJobs = "*2\r\n$1\r\n0\r\n*0\r\n"

// Directives of nodes. The release needs the profile to work as this version does by default.
var (
	withLog    = []string{"--appendonly", "yes", "--appendfsync", "always", "--aof-segment-size", "2mb"}
	withoutLog = []string{"--appendonly", "no"}
	production = []string{"--profile", "production"}

	withLogAndTubes = slices.Concat(withLog, withTubes)
)

// node is a broker that keeps its directory and its address when its program changes.
type node struct {
	*process.Process
	program string
	dir     string
	args    []string
}

func startNode(t *testing.T, program string, directives []string) *node {
	t.Helper()
	return startNodeIn(t, t.TempDir(), program, directives)
}

func startNodeIn(t *testing.T, dir, program string, directives []string) *node {
	t.Helper()
	n := &node{dir: dir, args: process.Flags("127.0.0.1", process.FreePort(), dir, directives...)}
	if i := slices.Index(n.args, "--beanstalk-port"); i >= 0 {
		n.args[i+1] = strconv.Itoa(process.FreePort())
	}
	n.start(t, program)
	return n
}

// start starts the node and waits until it has loaded its log.
func (n *node) start(t *testing.T, program string) {
	t.Helper()
	p, err := process.Start(t.Context(), process.Program{Path: program, Dir: n.dir, Args: n.args})
	require.NoError(t, err)
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("%s at %s:\n%s", program, p.Addr, p.Log())
		}
	})
	n.Process = p
	n.program = program
}

// restart stops the node in good order and starts it with another program.
func (n *node) restart(t *testing.T, program string) {
	t.Helper()
	require.NoError(t, n.Stop())
	n.start(t, program)
}

func (n *node) dial(t *testing.T) *servertest.Client { return servertest.Dial(t, n.Addr) }

// cluster is a list of nodes that know each other.
type cluster []*node

// startCluster starts a node with the production profile for each program, and joins them.
func startCluster(t *testing.T, directives []string, programs ...string) cluster {
	t.Helper()
	return joinNodes(t, slices.Concat(production, directives), programs...)
}

// joinNodes is startCluster without the profile.
func joinNodes(t *testing.T, directives []string, programs ...string) (c cluster) {
	t.Helper()
	for _, program := range programs {
		c = append(c, startNode(t, program, directives))
	}
	servertest.JoinAt(t, c.addrs()...)
	return c
}

func (c cluster) addrs() (addrs []string) {
	for _, n := range c {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// dial connects a client to each node.
func (c cluster) dial(t *testing.T) (clients []*servertest.Client) {
	t.Helper()
	for _, n := range c {
		clients = append(clients, n.dial(t))
	}
	return clients
}

// awaitLinks waits until each of these nodes has a link to the others and counts them as reachable. Their cluster may
// have more nodes.
func (c cluster) awaitLinks(t *testing.T) {
	t.Helper()
	clients := c.dial(t)
	var ids []string
	for _, client := range clients {
		ids = append(ids, client.Self().ID)
	}
	for _, client := range clients {
		servertest.Until(t, "the nodes are linked", upgradeWithin, func() bool {
			linked := slices.DeleteFunc(client.Rows(), func(r servertest.Row) bool {
				return !slices.Contains(ids, r.ID) || !r.Connected || !r.Is("noflags")
			})
			return len(linked) == len(c)-1 && reachable(t, client) >= len(linked)
		})
	}
}

// reachable returns how many other nodes a node counts as reachable.
func reachable(t *testing.T, c *servertest.Client) int {
	t.Helper()
	count, err := strconv.Atoi(c.ClusterInfo("cluster_reachable_nodes"))
	require.NoError(t, err)
	return count
}

// awaitReply repeats a command until it has this reply.
func awaitReply(t *testing.T, c *servertest.Client, want string, command ...string) {
	t.Helper()
	got := want
	defer func() {
		if got != want {
			t.Logf("the last reply: %.3000q", got)
		}
	}()
	servertest.Until(t, fmt.Sprintf("%q answers %q", command, want), upgradeWithin, func() bool {
		got = c.Do(command...)
		return got == want
	})
}

// awaitEmpty waits until no node has a job of these queues, so that none can come again.
func awaitEmpty(t *testing.T, nodes []*servertest.Client, queues ...string) {
	t.Helper()
	for _, c := range nodes {
		for _, queue := range queues {
			awaitReply(t, c, noJobs, "JSCAN", "BUSYLOOP", "QUEUE", queue, "REPLY", "all", "LOCAL")
		}
	}
}

// awaitSeconds returns when the timers of a node have run for so many seconds. Tests use it to see that something does
// not happen.
func awaitSeconds(t *testing.T, c *servertest.Client, seconds int) {
	t.Helper()
	id := c.Job("timer", "", "REPLICATE", "1", "DELAY", strconv.Itoa(seconds))
	require.Contains(t, c.Do("GETJOB", "FROM", "timer"), id)
	c.Do("ACKJOB", id)
}
