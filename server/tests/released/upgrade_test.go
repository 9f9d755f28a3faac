package released

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench"
	"github.com/disqo/disqo/server/tests/servertest"
)

// release is the released commit with which the cluster begins and ends.
const release = "1a4eecd"

// upgradeWithin is the most time for each step of the test.
const upgradeWithin = 60 * time.Second

// noJobs is the reply of JSCAN if there are no jobs.
const noJobs = "*2\r\n$1\r\n0\r\n*0\r\n"

// A cluster is upgraded from the released commit to this version and back, one node after the other. Clients add and
// fetch jobs all the time. No job is lost, and none comes twice. Jobs that wait meanwhile, and dead ones, stay what
// they are.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t, release)
	u := &upgrade{check: bench.NewChecker()}
	for range 3 {
		n := upgradeNode{dir: t.TempDir(), port: bench.FreePort()}
		n.start(t, old)
		u.nodes, u.addrs = append(u.nodes, n), append(u.addrs, n.broker.Addr)
	}
	servertest.JoinAt(t, u.addrs...)
	defer func() { t.Logf("%+v", u.check.Verdict(true)) }()
	stopConsumers := u.run(t, u.consume, "plain", "plain", "plain", onceQueue)
	kept := u.keep(t, "released")
	u.change(t, servertest.Binary(t), "plain", "plain", "plain", onceQueue)
	kept = append(kept, u.keep(t, "upgraded")...)
	u.change(t, old, "plain", "plain", "plain", onceQueue)
	kept = append(kept, u.keep(t, "downgraded")...)
	stopConsumers()
	v := u.check.Verdict(true)
	require.Greater(t, v.Added, 300, "too few to show anything")
	require.Zero(t, v.Lost.Count+v.Unexpected.Count+v.Undone.Count+v.Twice.Count+v.Duplicates)
	var clients []*servertest.Client
	for _, addr := range u.addrs {
		clients = append(clients, servertest.Dial(t, addr))
	}
	fetchKept(t, clients, kept)
	servertest.Until(t, "no job is left that could come again", upgradeWithin, func() bool {
		return !slices.ContainsFunc(clients, func(c *servertest.Client) bool {
			return c.Do("JSCAN", "BUSYLOOP", "QUEUE", "plain")+c.Do("JSCAN", "BUSYLOOP", "QUEUE", "kept") != noJobs+noJobs
		})
	})
}

// upgrade is a cluster whose nodes change their programs, and its load.
type upgrade struct {
	nodes []upgradeNode
	addrs []string // of the nodes, for clients
	check *bench.Checker
}

// upgradeNode is a node. It keeps its directory and its address when its program changes.
type upgradeNode struct {
	dir    string
	port   int
	broker *bench.Process
}

// start starts the node and waits until it has loaded its log.
func (n *upgradeNode) start(t *testing.T, program string) {
	t.Helper()
	p, err := bench.StartProcess(t.Context(), bench.Program{
		Path: program, Dir: n.dir, Args: bench.Flags("127.0.0.1", n.port, n.dir, "--appendonly", "yes", "--appendfsync", "always"),
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("%s at %s:\n%s", program, p.Addr, p.Log())
		}
	})
	n.broker = p
}

// change gives all nodes another program, one after the other, while producers add jobs to these queues. Then it waits
// until the jobs are done.
func (u *upgrade) change(t *testing.T, program string, queues ...string) {
	t.Helper()
	stop := u.run(t, u.produce, queues...)
	for i := range u.nodes {
		u.restart(t, i, program)
	}
	stop()
	servertest.Until(t, "all jobs are done", upgradeWithin, func() bool { return u.check.Due() == 0 })
}

// restart stops a node in good order and starts it with another program. It waits until all nodes are linked.
func (u *upgrade) restart(t *testing.T, i int, program string) {
	t.Helper()
	require.NoError(t, u.nodes[i].broker.Stop())
	u.nodes[i].start(t, program)
	servertest.Until(t, "all nodes are linked", upgradeWithin, func() bool {
		return !slices.ContainsFunc(u.addrs, func(addr string) bool {
			info, err := bench.Ask(t.Context(), addr, "CLUSTER", "INFO")
			return err != nil || bench.CheckInfo(info, len(u.nodes)) != nil
		})
	})
}

// run starts a client for each of these queues. stop ends them and waits for them.
func (u *upgrade) run(t *testing.T, work func(context.Context, *upgradeClient, string), queues ...string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for i, queue := range queues {
		clients.Go(func() {
			c := &upgradeClient{addrs: u.addrs, node: i % len(u.addrs)}
			defer c.close()
			work(ctx, c, queue)
		})
	}
	stop = func() { cancel(); clients.Wait() }
	t.Cleanup(stop)
	return stop
}

// keep adds jobs that are fetched only at the end, and dead jobs. It returns their bodies.
func (u *upgrade) keep(t *testing.T, when string) (bodies []string) {
	t.Helper()
	for i, addr := range u.addrs {
		c := servertest.Dial(t, addr)
		body := func(what string) string {
			bodies = append(bodies, what+" "+when+" at node "+string(rune('1'+i)))
			return bodies[len(bodies)-1]
		}
		c.Job("kept", body("2"), "PRIORITY", "2")
		c.Job("kept", body("1"), "PRIORITY", "1")
		c.Job("kept", body("3"), "PRIORITY", "3")
		c.Job("kept", body("0 delayed"), "PRIORITY", "0", "DELAY", "2")
		require.Equal(t, ":1\r\n", c.Do("BURY", c.Job("dead", body("buried"))))
		c.Job("dead", body("tried"), "MAXTRIES", "1")
		tried := servertest.Decode(t, c.Do("GETJOB", "FROM", "dead")).([]any)[0].([]any)
		require.Equal(t, ":1\r\n", c.Do("NACK", tried[1].(string)))
	}
	return bodies
}

// fetchKept fetches the jobs of keep, each once. Those with priorities come in their order, and dead ones not before
// KICK.
func fetchKept(t *testing.T, nodes []*servertest.Client, want []string) {
	t.Helper()
	var got []string
	fetch := func(c *servertest.Client, queue string) (bodies []string) {
		jobs, _ := servertest.Decode(t, c.Do("GETJOB", "TIMEOUT", "50", "COUNT", "100", "FROM", queue)).([]any) // 0.1.0 moves a job away from each next poll
		for _, job := range jobs {
			bodies = append(bodies, job.([]any)[2].(string))
			c.Do("ACKJOB", job.([]any)[1].(string))
		}
		got = append(got, bodies...)
		return bodies
	}
	for _, c := range nodes {
		require.Empty(t, fetch(c, "dead"))
	}
	nodes[0].Do("KICK", "dead", "COUNT", "100")
	defer func() { t.Logf("kept jobs that came: %q", got) }()
	servertest.Until(t, "all kept jobs come", upgradeWithin, func() bool {
		for _, c := range nodes {
			fetch(c, "dead")
			byPriority := func(a, b string) int { return int(a[0]) - int(b[0]) }
			require.True(t, slices.IsSortedFunc(fetch(c, "kept"), byPriority))
		}
		return len(got) >= len(want)
	})
	require.ElementsMatch(t, want, got)
}
