package jobtests

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// spreadClients is so large that one of three nodes stays unused in fewer than one in a billion runs.
const spreadClients = 60

func spreading(t *testing.T, o redis.UniversalOptions) *client.Client {
	c := connectWith(t, o)
	c.Spread = true
	return c
}

func nodeOf(t *testing.T, c *client.Client) string {
	t.Helper()
	id, err := c.Do(t.Context(), "CLUSTER", "MYID")
	require.NoError(t, err)
	return id.(string)
}

// clientAt returns a client that is configured with one node, and prefers another one.
func clientAt(t *testing.T, configured, preferred *servertest.Server) (c *client.Client, name string) {
	t.Helper()
	id := preferred.Dial(t).Self().ID
	servertest.Until(t, "a client prefers the node", testTimeout, func() bool {
		name += "x"
		c = spreading(t, redis.UniversalOptions{Addrs: []string{configured.Addr}, ClientName: name})
		return nodeOf(t, c) == id
	})
	return c, "name=" + name + " "
}

func TestSpreadReachesAllNodesWithTheFirstCommand(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3)
	used := map[string]bool{}
	for range spreadClients {
		used[nodeOf(t, spreading(t, redis.UniversalOptions{Addrs: []string{nodes[0].Addr}}))] = true
	}
	require.Len(t, used, 3)
}

func TestSpreadWithoutDiscoveryUsesTheConfiguredAddresses(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3)
	used := map[string]bool{}
	for range spreadClients {
		c := spreading(t, redis.UniversalOptions{Addrs: []string{nodes[0].Addr, nodes[1].Addr}})
		c.NoDiscovery = true
		id := nodeOf(t, c)
		require.Equal(t, id, nodeOf(t, c))
		used[id] = true
	}
	require.Equal(t, map[string]bool{nodes[0].Dial(t).Self().ID: true, nodes[1].Dial(t).Self().ID: true}, used)
}

// Connecting to the nodes' own addresses hangs until the client is closed. So a call that waited for one would fail.
func TestSpreadWorksIfOnlyTheConfiguredAddressIsReachable(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3)
	var dials atomic.Int32
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == "gateway:7711" {
			return new(net.Dialer).DialContext(ctx, network, nodes[0].Addr)
		}
		dials.Add(1)
		<-ctx.Done()
		return nil, errors.New("no route")
	}
	c := spreading(t, redis.UniversalOptions{Addrs: []string{"gateway:7711"}, Dialer: dial})
	for range 20 {
		add(t, c, "q")
	}
	servertest.Until(t, "the favorite is probed once", testTimeout, func() bool { return dials.Load() == 1 })
}

func TestSpreadReturnsToItsNodeAfterARestart(t *testing.T) {
	discoverAlways(t)
	nodes := servertest.Cluster(t, 3)
	c, _ := clientAt(t, nodes[0], nodes[1])
	own := nodeOf(t, c)
	nodes[1].Stop(t)
	add(t, c, "q", client.Replicate(1))
	nodes[1].Restart(t)
	servertest.Until(t, "the client returns", testTimeout, func() bool { return nodeOf(t, c) == own })
}

// The connection that holds a job stays until the job has ended.
func TestSpreadClosesTheConnectionsToALeavingNode(t *testing.T) {
	discoverAlways(t)
	nodes := servertest.Cluster(t, 3)
	c, name := clientAt(t, nodes[0], nodes[1])
	own := nodeOf(t, c)
	add(t, c, "q")
	started := make(chan struct{}, 1)
	finish, end := context.WithCancel(t.Context())
	defer end()
	done := make(chan error, 1)
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Held: true,
		Handle: func(context.Context, *client.Job) error {
			started <- struct{}{}
			<-finish.Done()
			return nil
		},
		Done: func(_ *client.Job, _ time.Duration, err error) { done <- err }})
	next(t, started)
	leaving := nodes[1].Dial(t)
	leaving.Expect("OK", "CLUSTER LEAVING yes")
	servertest.Until(t, "the client moves", testTimeout, func() bool { return nodeOf(t, c) != own })
	nodeOf(t, c)
	require.Contains(t, leaving.Do("CLIENT", "LIST"), name)
	end()
	require.NoError(t, next(t, done))
	servertest.Until(t, "its connections close", testTimeout, func() bool {
		nodeOf(t, c)
		return !strings.Contains(leaving.Do("CLIENT", "LIST"), name)
	})
	require.Empty(t, started)
}
