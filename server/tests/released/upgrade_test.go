//go:build integration

package released

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench"
	"github.com/disqo/disqo/server/tests/servertest"
)

// upgradeWithin is the most time for each step of the test.
const upgradeWithin = 60 * time.Second

// noJobs is the reply of JSCAN if there are no jobs.
const noJobs = "*2\r\n$1\r\n0\r\n*0\r\n"

// A cluster is upgraded from each release to this version and back, one node after the other. Clients add and fetch
// jobs all the time. No job is lost, and none comes twice. Jobs that wait meanwhile, and dead ones, stay what they are.
// From 0.2 on, the clients also use lists, keys and tokens, and schedules must keep their next runs.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	for i, release := range releases {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			upgradeAndBack(t, releasedBinary(t, release), i > 0)
		})
	}
}

func upgradeAndBack(t *testing.T, old string, withFeatures bool) {
	u := startCluster(t, old)
	u.spareOnce = withFeatures
	u.loads = []*load{jobLoad(&u.starting)}
	if withFeatures {
		u.loads = append(u.loads, listLoad(), keyLoad())
	}
	defer func() {
		for _, l := range u.loads {
			t.Logf("%s: %+v", l.name, l.check.Verdict(true))
		}
	}()
	stopConsumers := u.run(t, func(l *load) []work { return l.consumers })
	var kept []string
	var state lasting
	for i, phase := range []struct{ name, program string }{{"released", old}, {"upgraded", servertest.Binary(t)}, {"downgraded", old}} {
		if i > 0 {
			u.change(t, phase.program)
		}
		kept = append(kept, u.keep(t, phase.name)...)
		if withFeatures {
			state.add(t, u.dial(t), phase.name)
			state.check(t, u.dial(t))
		}
	}
	stopConsumers()
	for _, l := range u.loads {
		v := l.check.Verdict(true)
		require.Zero(t, v.Lost.Count+v.Unexpected.Count+v.Undone.Count+v.Twice.Count+v.Duplicates, l.name)
	}
	clients := u.dial(t)
	if withFeatures {
		state.finish(t, clients)
	}
	fetchKept(t, clients, kept)
	awaitEmpty(t, clients, "plain", "kept", inbox, outbox, keyedQueue, "fenced")
}

// awaitEmpty waits until no node has a job of these queues.
func awaitEmpty(t *testing.T, nodes []*servertest.Client, queues ...string) {
	t.Helper()
	left := noJobs
	defer func() {
		if left != noJobs {
			t.Logf("jobs that are left: %.3000s", fmt.Sprint(servertest.Decode(t, left)))
		}
	}()
	for _, c := range nodes {
		for _, queue := range queues {
			servertest.Until(t, "no job is left that could come again", upgradeWithin, func() bool {
				left = c.Do("JSCAN", "BUSYLOOP", "QUEUE", queue, "REPLY", "all")
				return left == noJobs
			})
		}
	}
}

// A schedule runs with each mix of the latest release and this version, and each run that is counted has added a job.
// There is no other load, because the timers of 0.2 can hang if a schedule falls due while those of jobs run.
func TestUpgradeWhileScheduleRuns(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t, latest)
	u := startCluster(t, old)
	require.Equal(t, "+OK\r\n", u.dial(t)[0].Do("SCHEDULE", "tick", "@every 1s", "ticks", "run", "0"))
	var runs, jobs int64
	for _, program := range []string{servertest.Binary(t), old} {
		for i := range u.nodes {
			u.restart(t, i, program)
			c := servertest.Dial(t, u.addrs[i])
			counted := func() int64 { return schedules(t, c)["tick"]["runs"].(int64) }
			before := max(runs, counted())
			servertest.Until(t, "the schedule runs again", upgradeWithin, func() bool { return counted() > before })
			for runs = counted(); jobs < runs; jobs++ {
				require.Contains(t, c.Do("BLPOP", "ticks", "20"), "run", "%d runs have added %d jobs", runs, jobs)
			}
		}
	}
}

// upgrade is a cluster whose nodes change their programs, and its load.
type upgrade struct {
	nodes []upgradeNode
	addrs []string // of the nodes, for clients
	loads []*load

	// A node of 0.2 can lose an at-most-once job that it gives to a node which is just starting, because that cannot
	// answer yet. With spareOnce, no such job waits then: restart locks starting, and their producer read-locks it.
	spareOnce bool
	starting  sync.RWMutex
}

// startCluster starts three nodes of a program.
func startCluster(t *testing.T, program string) *upgrade {
	t.Helper()
	u := &upgrade{}
	for range 3 {
		n := upgradeNode{dir: t.TempDir(), port: bench.FreePort()}
		n.start(t, program)
		u.nodes, u.addrs = append(u.nodes, n), append(u.addrs, n.broker.Addr)
	}
	servertest.JoinAt(t, u.addrs...)
	return u
}

// dial connects a client to each node.
func (u *upgrade) dial(t *testing.T) (clients []*servertest.Client) {
	t.Helper()
	for _, addr := range u.addrs {
		clients = append(clients, servertest.Dial(t, addr))
	}
	return clients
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

// change gives all nodes another program, one after the other, while producers add jobs. Then it waits
// until the jobs are done.
func (u *upgrade) change(t *testing.T, program string) {
	t.Helper()
	stop := u.run(t, func(l *load) []work { return l.producers })
	for i := range u.nodes {
		u.restart(t, i, program)
		u.progress(t)
	}
	stop()
	for _, l := range u.loads {
		servertest.Until(t, "all "+l.name+" are done", upgradeWithin, func() bool { return l.check.Due() == 0 })
	}
}

// progress waits until each load has finished more jobs, so that each mix of versions has to do some work.
func (u *upgrade) progress(t *testing.T) {
	t.Helper()
	const least = 60
	for _, l := range u.loads {
		_, before := l.check.Counts()
		servertest.Until(t, "more "+l.name+" are done", upgradeWithin, func() bool {
			_, done := l.check.Counts()
			return done >= before+least
		})
	}
}

// restart stops a node in good order and starts it with another program. It waits until all nodes are linked.
func (u *upgrade) restart(t *testing.T, i int, program string) {
	t.Helper()
	require.NoError(t, u.nodes[i].broker.Stop())
	if u.spareOnce {
		u.starting.Lock()
		defer u.starting.Unlock()
		for _, addr := range slices.Delete(slices.Clone(u.addrs), i, i+1) {
			c := servertest.Dial(t, addr)
			servertest.Until(t, "no at-most-once job waits", upgradeWithin, func() bool { return c.Do("QLEN", onceQueue) == ":0\r\n" })
		}
	}
	u.nodes[i].start(t, program)
	servertest.Until(t, "all nodes are linked", upgradeWithin, func() bool {
		return !slices.ContainsFunc(u.addrs, func(addr string) bool {
			info, err := bench.Ask(t.Context(), addr, "CLUSTER", "INFO")
			return err != nil || bench.CheckInfo(info, len(u.nodes)) != nil
		})
	})
}

// run starts the producers or the consumers of all loads. stop ends them and waits for them.
func (u *upgrade) run(t *testing.T, which func(*load) []work) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for _, l := range u.loads {
		for i, step := range which(l) {
			clients.Go(func() {
				c := &upgradeClient{addrs: u.addrs, node: i % len(u.addrs)}
				defer c.close()
				for c.await(ctx) {
					step(ctx, c)
				}
			})
		}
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
	defer func() {
		if t.Failed() {
			t.Logf("kept jobs that came: %q", got)
		}
	}()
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
