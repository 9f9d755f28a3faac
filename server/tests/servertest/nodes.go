package servertest

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/disqo/disqo/server/tests/seed"
)

// Nodes are servers that must behave like a single one, whichever of them a client uses.
type Nodes struct {
	all        []*node
	rng        *rand.Rand
	restarting bool // Repeat restarts the leader
}

type node struct {
	up     sync.RWMutex // each user holds it for reading, and a restart for writing
	server *Server
}

// NodesAt returns a server that is already running, such as a redis-server.
func NodesAt(t *testing.T, addr string) *Nodes {
	return &Nodes{all: []*node{{server: &Server{Addr: addr}}}, rng: seed.Rand(t)}
}

// StartNodes starts n brokers in this process, and waits until they agree on a leader.
func StartNodes(t *testing.T, n int, directives ...string) *Nodes {
	t.Helper()
	nodes := &Nodes{rng: seed.Rand(t)}
	for _, s := range Cluster(t, n, directives...) {
		nodes.all = append(nodes.all, &node{server: s})
	}
	nodes.leader(t)
	return nodes
}

// OnEachSetup runs a test on one node, on three, and on three whose leader is restarted during Repeat.
func OnEachSetup(t *testing.T, test func(*testing.T, *Nodes)) {
	inMemory := []string{"--appendonly", "no"}
	withLog := []string{"--appendfsync", "no", "--aof-segment-size", "8mb"} // with syncs, a single node would take too long
	for _, setup := range []struct {
		name       string
		size       int
		restarting bool
		directives []string
	}{
		{"one node", 1, false, inMemory},
		{"one node with a log", 1, false, withLog},
		{"three nodes", 3, false, nil},
		{"restarts", 3, true, inMemory},
		{"restarts with a log", 3, true, withLog},
	} {
		t.Run(setup.name, func(t *testing.T) {
			t.Parallel()
			nodes := StartNodes(t, setup.size, setup.directives...)
			nodes.restarting = setup.restarting
			test(t, nodes)
		})
	}
}

// Addrs returns the addresses for clients. Do not call it during Repeat.
func (n *Nodes) Addrs() (addrs []string) {
	for _, node := range n.all {
		addrs = append(addrs, node.server.Addr)
	}
	return addrs
}

// Use calls use with a random node that is up, and keeps the node up until use returns. After a restart, a node is another
// Server. Any goroutine may call it.
func (n *Nodes) Use(use func(*Server)) {
	for {
		if node := n.all[n.rng.IntN(len(n.all))]; node.up.TryRLock() {
			defer node.up.RUnlock()
			use(node.server)
			return
		}
	}
}

// MinLeaderWait is how long a node waits for the leader at least. After that, a blocking pop may time out although its list has elements.
const MinLeaderWait = time.Second

// restartsMin lets each node lead once, and one of them again after its restart.
const restartsMin = 4

// Repeat runs a round at least so many times. In a setup with restarts, it restarts the leader again and again meanwhile,
// and adds rounds until it has done so restartsMin times.
func (n *Nodes) Repeat(t *testing.T, rounds int, round func(t *testing.T, number uint64)) {
	var due atomic.Bool // more restarts will follow
	due.Store(n.restarting)
	var clients sync.WaitGroup
	var ended atomic.Bool
	clients.Go(func() {
		defer ended.Store(true)
		t.Run("clients", func(t *testing.T) {
			for i := 0; i < rounds || due.Load(); i++ {
				round(t, uint64(i))
			}
		})
	})
	defer clients.Wait()
	defer due.Store(false)
	for restarts := 1; n.restarting && !ended.Load(); restarts++ {
		n.RestartLeader(t)
		due.Store(restarts < restartsMin)
	}
}

// RestartLeader stops the leader in good order and starts it again. Clients may use it as soon as it has loaded its log.
func (n *Nodes) RestartLeader(t *testing.T) {
	t.Helper()
	leader := n.leader(t)
	leader.up.Lock()
	defer leader.up.Unlock()
	leader.server.Stop(t)
	leader.server = leader.server.Restart(t)
}

// Followers returns the nodes that do not lead.
func (n *Nodes) Followers(t *testing.T) (followers []*Server) {
	t.Helper()
	leader := n.leader(t)
	for _, node := range n.all {
		if node != leader {
			followers = append(followers, node.server)
		}
	}
	return followers
}

// leader waits until the nodes are connected and follow the same one, and returns it.
func (n *Nodes) leader(t *testing.T) (leader *node) {
	t.Helper()
	var clients []*Client
	byID := map[string]*node{}
	for _, node := range n.all {
		c := node.server.Dial(t)
		defer func() { _ = c.Conn.Close() }()
		clients = append(clients, c)
		byID[c.Self().ID] = node
	}
	Whole(t, clients...)
	Until(t, "the nodes agree on a leader", linkTimeout, func() bool {
		leaders := map[*node]bool{}
		for _, node := range n.all {
			id, _ := node.server.Broker.Node.Leader.ID()
			leader = byID[id]
			leaders[leader] = true
		}
		return len(leaders) == 1 && leader != nil
	})
	return leader
}
