//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestRelayWithoutNodeLeavesTheLease(t *testing.T) {
	t.Parallel()
	d := startPostgres(t).newDatabase(t)
	broker := servertest.Exec(t)
	link := forward(t, broker.Addr)
	first := startRelay(t, d.address(), "--to", link.addr, "--no-discovery", "--http", "127.0.0.1:0")
	awaitLog(t, first, "is active")
	second := startRelay(t, d.address(), "--to", broker.Addr)
	awaitLog(t, second, "stands by")

	link.silent.Store(true)
	awaitLog(t, second, "is active")
	awaitLog(t, first, "reaches no node")
	awaitPage(t, first, "/healthz", `^200 {"active":false.*"problem":"this relay reaches no node`)
	awaitPage(t, first, "/readyz", "^503 .*reaches no node")
	d.do(insertRow, "q", "after")
	d.awaitCount(0, "true")
	require.Equal(t, []string{"after"}, take(t, broker.Dial(t), "q"))

	link.silent.Store(false)
	awaitPage(t, first, "/readyz", `^200 {"active":false,"oldest_seconds":0,"failed_rows":0}`)
}

// A node without peers answers PING, as one does that is cut off from its cluster.
func TestRelayWhoseNodeRefusesOffersTheLease(t *testing.T) {
	t.Parallel()
	d := startPostgres(t).newDatabase(t)
	first := startRelay(t, d.address(), "--to", servertest.Exec(t).Addr)
	d.do("INSERT INTO disqo_outbox (queue, body, replicate) VALUES ('q', 'two copies', 2)")
	awaitLog(t, first, "offers the lease")
	d.do(insertRow, "other", "nobody else has taken the lease")
	d.awaitCount(0, "queue = 'other'")

	node := servertest.Exec(t)
	servertest.JoinAt(t, node.Addr, servertest.Exec(t).Addr)
	startRelay(t, d.address(), "--to", node.Addr)
	d.awaitCount(0, "true")
	require.Equal(t, []string{"two copies"}, take(t, node.Dial(t), "q"))
}

func TestRelayTurnsFromNodeWithoutPeers(t *testing.T) {
	t.Parallel()
	d := startPostgres(t).newDatabase(t)
	node := servertest.Exec(t)
	servertest.JoinAt(t, node.Addr, servertest.Exec(t).Addr)
	d.fill("q", 2000)
	d.do("UPDATE disqo_outbox SET replicate = 2")
	startRelay(t, d.address(), "--to", servertest.Exec(t).Addr+","+node.Addr, "--no-discovery")
	d.awaitCount(0, "true")
	require.Len(t, take(t, node.Dial(t), "q"), 2000)
}
