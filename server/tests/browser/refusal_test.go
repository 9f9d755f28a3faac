//go:build integration

package browser

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The overview of a full cluster shows the cause and the queue without a click, but not to a user who may not see that queue.
func TestFullCluster(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, "--http-port", "any", "--maxmemory", "64mb")
	limit := func(bytes string, of ...*servertest.Server) {
		for _, n := range of {
			require.Equal(t, "+OK\r\n", n.Dial(t).Do("CONFIG", "SET", "maxmemory", bytes))
		}
	}
	c := nodes[0].Dial(t)
	other := nodes[1].Dial(t)
	c.Job("mail", "hello")
	for range 32 {
		other.Job("exports", strings.Repeat("x", 100_000), "REPLICATE", "3")
	}
	b := open(t, c, "", false)
	b.seeIn(`#queue-list td[data-label="Memory"]`, "MiB")
	b.shows("#refusal", 0)

	limit("4mb", nodes[1:]...)
	b.seeIn("#refusal", "too few other nodes have room")
	limit("4mb", nodes[0])
	b.seeIn("#refusal", "The cluster refuses new jobs: the memory of all nodes is full.")
	b.seeIn("#refusal li", "exports: ")
	b.seeIn("#refusal li", "32 queued jobs")
	b.seeIn("#refusal", "CONFIG SET maxmemory")
	b.shows("#refusal li", 1)
	b.shows("#nodes .badge.bad", 3)
	b.shows(`#nodes .meter[aria-valuenow="100"]`, 3)

	require.Equal(t, "+OK\r\n", other.Do("ACL", "SETUSER", "support", "on", ">s3cret", "~mail", "+@inspect"))
	require.Equal(t, "+OK\r\n", other.Do("CONFIG", "SET", "requirepass", "other"))
	require.Equal(t, "+OK\r\n", other.Do("AUTH", "other"))
	limited := open(t, other, "support:s3cret@", false)
	limited.seeIn("#refusal", "None of the queues that you can see is large")
	require.NotContains(t, limited.eval("document.body.textContent"), "exports")

	require.Equal(t, "+OK\r\n", other.Do("CONFIG", "SET", "maxmemory", "64mb"))
	limit("64mb", nodes[0], nodes[2])
	b.shows("#refusal", 0)
	b.shows("#nodes .badge.good", 3)
}
