//go:build integration

package sentinel_test

import (
	"net"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const waitTimeout = 30 * time.Second

const okReply = "+OK\r\n"

func TestMain(m *testing.M) { servertest.Main(m) }

// start starts a node with a sentinel port, and returns the address of that port too.
func start(t *testing.T, directives ...string) (srv *servertest.Server, sentinel string) {
	t.Helper()
	srv = servertest.Start(t, append([]string{"--sentinel-port", "any"}, directives...)...)
	return srv, local(srv.Broker.Sentinel.Port)
}

// node is a process of a cluster.
type node struct {
	*servertest.Process
	id, sentinel string
	data         *servertest.Client
}

// startCluster starts three processes that have agreed on a leader.
func startCluster(t *testing.T) (leader node, others []node) {
	t.Helper()
	var addrs []string
	for range 3 {
		p := servertest.Exec(t, "--sentinel-port", "any")
		c := p.Dial(t)
		id := servertest.Decode(t, c.Do("CLUSTER", "MYID")).(string)
		others = append(others, node{p, id, "127.0.0.1:" + c.Info("server", "sentinel_port"), c})
		addrs = append(addrs, p.Addr)
	}
	servertest.JoinAt(t, addrs...)
	leader = agreedLeader(t, others)
	return leader, slices.DeleteFunc(others, func(n node) bool { return n.id == leader.id })
}

// agreedLeader waits until the nodes name the same one of them as their leader and as the master.
func agreedLeader(t *testing.T, nodes []node) (leader node) {
	t.Helper()
	sentinels := map[string]*servertest.Client{}
	for _, n := range nodes {
		sentinels[n.id] = servertest.Dial(t, n.sentinel)
	}
	servertest.Until(t, "the nodes agree on a leader", waitTimeout, func() bool {
		id := nodes[0].data.ClusterInfo("cluster_leader")
		i := slices.IndexFunc(nodes, func(n node) bool { return n.id == id })
		if i < 0 || slices.ContainsFunc(nodes, func(n node) bool { return n.data.ClusterInfo("cluster_leader") != id }) {
			return false
		}
		leader = nodes[i]
		return !slices.ContainsFunc(nodes, func(n node) bool { return master(t, sentinels[n.id]) != leader.Addr })
	})
	return leader
}

// master asks a sentinel for the address of the master.
func master(t *testing.T, c *servertest.Client) string {
	t.Helper()
	words := servertest.Decode(t, c.Do("SENTINEL", "get-master-addr-by-name", "mymaster")).([]any)
	require.Len(t, words, 2)
	return net.JoinHostPort(words[0].(string), words[1].(string))
}

// records returns the records in a RESP2 reply.
func records(t *testing.T, reply string) (list []map[string]string) {
	t.Helper()
	for _, item := range servertest.Decode(t, reply).([]any) {
		record := map[string]string{}
		for pair := range slices.Chunk(item.([]any), 2) {
			record[pair[0].(string)] = pair[1].(string)
		}
		list = append(list, record)
	}
	return list
}

// bulks returns an array of strings in RESP.
func bulks(words ...string) string { return string(servertest.Command(words...)) }

func local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
