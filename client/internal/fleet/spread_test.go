//go:build integration

package fleet

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	// An application has at least so many producers, and as many workers. When the cluster triples, none of them moves in one of 3^12 runs.
	spreadClients = 6
	grownSize     = 9
)

// A spreadApp is an application with many processes.
type spreadApp struct {
	*app
	clients []*spreadClient
	added   int // jobs that must be done
	probes  int // delayed jobs that show where a producer is
}

// A spreadClient is a producer or a worker.
type spreadClient struct {
	producer *producer
	worker   *process.Process
	home     int // the index of its first node
}

// Clients with one configured address use all nodes. They return to their nodes after a rolling restart, and new nodes get some of them.
func TestSpread(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	s := newScenario(t, languages, nodes[0])
	apps := map[*app]*spreadApp{}
	for _, a := range s.apps {
		a.Spread = true
		a.Retry = faultRetry
		apps[a] = &spreadApp{app: a}
	}
	s.step("spread", func(_ *testing.T, a *app) {
		apps[a].cover(nodes, func() *spreadClient { return &spreadClient{producer: a.startProducer()} })
		apps[a].cover(nodes, func() *spreadClient { return &spreadClient{worker: a.work()} })
	})
	addWhile(s, apps, func() {
		for _, n := range nodes {
			require.Zero(t, n.Terminate(t))
			n.start(t)
			servertest.Whole(t, nodes[0].Dial(t), nodes[1].Dial(t), nodes[2].Dial(t))
		}
	})
	s.step("return", func(t *testing.T, a *app) {
		locate := apps[a].locator(nodes)
		for _, c := range apps[a].clients {
			if c.home > 0 { // a client may use the configured node until its own has answered
				until(t, "a client returns to its node", func() bool { return locate(c) == c.home })
			}
		}
	})
	old := len(nodes)
	addWhile(s, apps, func() { nodes = grow(t, nodes) })
	s.step("move", func(t *testing.T, a *app) {
		locate := apps[a].locator(nodes)
		until(t, "a client moves to a new node", func() bool {
			return slices.ContainsFunc(apps[a].clients, func(c *spreadClient) bool { return locate(c) >= old })
		})
		apps[a].addAtEach()
		a.awaitDone(apps[a].added)
	})
}

// The announced addresses never answer, as behind a firewall.
func TestSpreadWithUnreachableNodes(t *testing.T) {
	t.Parallel()
	firewall := startProxy(t, startNode(t).Addr)
	firewall.setRule(always(".", fault{withhold: true, silence: true}))
	nodes := startCluster(t, "--advertise-port", portOf(firewall.addr))
	newScenario(t, allDrivers, nodes[0]).step("work", func(_ *testing.T, a *app) {
		const count = 20
		a.Spread = true
		a.work()
		for i := range count {
			a.add(fmt.Sprint("ok ", i))
		}
		a.awaitDone(count)
	})
}

// Nodes announce IP addresses, but their certificates have only the configured name.
func TestSpreadWithTLS(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	nodes := startCluster(t, withTLS(ca, "localhost")...)
	newScenario(t, languages, nodes[0]).step("spread", func(t *testing.T, a *app) {
		a.Nodes = []string{nodes[0].tlsAddr(t)}
		a.CA = ca.File
		a.Spread = true
		spread := &spreadApp{app: a}
		spread.cover(nodes, func() *spreadClient { return &spreadClient{producer: a.startProducer()} })
		a.work()
		spread.addAtEach()
		a.awaitDone(spread.added)
	})
}

// cover starts clients until each node has one.
func (a *spreadApp) cover(nodes []*node, start func() *spreadClient) {
	locate := a.locator(nodes)
	used := map[int]bool{}
	for started := 0; started < spreadClients || len(used) < len(nodes); started++ {
		require.Less(a.t, started, 60, "clients use only the nodes %v", used)
		c := start()
		until(a.t, "the client uses a node", func() bool {
			c.home = locate(c)
			return c.home >= 0
		})
		used[c.home] = true
		a.clients = append(a.clients, c)
	}
}

// locator returns a function that finds the index of a client's node, or -1.
func (a *spreadApp) locator(nodes []*node) func(*spreadClient) int {
	var observers []*servertest.Client
	for _, n := range nodes {
		observers = append(observers, n.Dial(a.t))
	}
	return func(c *spreadClient) int {
		if c.worker != nil {
			waits := regexp.MustCompile(fmt.Sprintf(` name=\S*\b%d\b.* flags=b`, c.worker.PID()))
			return slices.IndexFunc(observers, func(o *servertest.Client) bool { return waits.MatchString(o.Do("CLIENT", "LIST")) })
		}
		a.producer = c.producer
		a.probes++
		key := fmt.Sprint("probe", a.probes)
		if a.try(request{Body: "ok " + key, Key: key, Delay: 3600}) != "ok" {
			return -1
		}
		found := a.try(request{Call: "find", Key: key}) // an ID begins with that of the node that has created it
		return slices.IndexFunc(observers, func(o *servertest.Client) bool { return strings.Contains(found, "D-"+o.Self().ID[:8]) })
	}
}

// addAtEach adds a job with each producer.
func (a *spreadApp) addAtEach() {
	for _, c := range a.clients {
		if c.producer != nil {
			a.producer = c.producer
			a.added++
			a.add(fmt.Sprint("ok ", a.added))
		}
	}
}

// addWhile keeps all producers and workers busy during a change of the cluster.
func addWhile(s *scenario, apps map[*app]*spreadApp, change func()) {
	var changed atomic.Bool
	var adding sync.WaitGroup
	defer adding.Wait()
	defer changed.Store(true)
	adding.Go(func() {
		s.step("add", func(_ *testing.T, a *app) {
			for !changed.Load() {
				apps[a].addAtEach()
			}
		})
	})
	change()
}

// grow returns the cluster with further nodes.
func grow(t *testing.T, nodes []*node) []*node {
	var addrs []string
	for i := range grownSize {
		if i == len(nodes) {
			nodes = append(nodes, startNode(t, "--cluster-node-timeout", "4000"))
		}
		addrs = append(addrs, nodes[i].Addr)
	}
	servertest.JoinAt(t, addrs...)
	return nodes
}
