//go:build integration

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// writePause bounds the load.
const writePause = 10 * time.Millisecond

// writeOrders inserts orders with their jobs until ctx ends, and rolls back each third one. The table of orders says what was committed.
func writeOrders(ctx context.Context, d *database, writer int, commits *atomic.Int64) {
	tick := time.NewTicker(writePause)
	defer tick.Stop()
	for n := 0; ctx.Err() == nil; n++ {
		<-tick.C
		name := fmt.Sprintf("%d %08d", writer, n)
		tx, err := d.Begin()
		if err != nil {
			continue
		}
		_, first := tx.Exec(d.sql("INSERT INTO orders VALUES (?)"), name)
		_, second := tx.Exec(d.sql("INSERT INTO disqo_outbox (queue, body, group_key) VALUES ('q', ?, ?)"), name, fmt.Sprint(writer))
		if n%3 == 0 || first != nil || second != nil {
			_ = tx.Rollback() // the database may be down
		} else if tx.Commit() == nil {
			commits.Add(1)
		}
	}
}

func TestFaultsLoseAndInventNothing(t *testing.T) {
	t.Parallel()
	program := buildRelay(t)
	for name, start := range servers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testFaults(t, program, start(t).newDatabase(t))
		})
	}
}

func testFaults(t *testing.T, program string, d *database) {
	var nodes []*servertest.Process
	var addrs []string
	for range 3 {
		n := servertest.Exec(t, "--cluster-node-timeout", "4000")
		nodes = append(nodes, n)
		addrs = append(addrs, n.Addr)
	}
	servertest.JoinAt(t, addrs...)
	spawn := func(role string) *process.Process {
		p := spawnRelay(t, program, d.address(), "--to", strings.Join(addrs, ","))
		servertest.Until(t, "the relay "+role, testTimeout, func() bool { return strings.Contains(p.Log(), role) })
		return p
	}
	d.do("CREATE TABLE orders (name varchar(20))")
	var commits atomic.Int64
	var writers sync.WaitGroup
	writing, stop := context.WithCancel(t.Context())
	defer writers.Wait()
	defer stop()
	for writer := range 3 {
		writers.Go(func() { writeOrders(writing, d, writer, &commits) })
	}
	goesOn := func(after string) {
		t.Helper()
		enough := commits.Load() + 100
		servertest.Until(t, "rows are committed after "+after, testTimeout, func() bool { return commits.Load() > enough })
		d.do(insertRow, "marks", after)
		d.awaitCount(0, "queue = 'marks'")
	}

	first := spawn("is active")
	second := spawn("stands by")
	goesOn("the start")
	require.NoError(t, first.Cmd.Process.Signal(syscall.SIGSTOP))
	goesOn("a relay is frozen")
	require.NoError(t, first.Cmd.Process.Signal(syscall.SIGCONT))
	second.Kill()
	goesOn("a relay is killed")
	d.kill()
	d.start()
	servertest.Until(t, "the test has new connections", testTimeout, func() bool { return d.Ping() == nil })
	goesOn("the database is killed")
	require.NoError(t, nodes[0].Cmd.Process.Signal(syscall.SIGSTOP))
	goesOn("a node is silent")
	require.NoError(t, nodes[0].Cmd.Process.Signal(syscall.SIGCONT))
	goesOn("the node is back")
	nodes[1].Kill(t)
	goesOn("a node is killed")
	stop()
	writers.Wait()
	d.awaitCount(0, "true")
	require.NoError(t, first.Stop())

	want := d.column("SELECT name FROM orders")
	slices.Sort(want)
	clients := []*servertest.Client{nodes[0].Dial(t), nodes[2].Dial(t)}
	var got []string
	servertest.Within(testTimeout, func() bool {
		for _, c := range clients {
			got = append(got, take(t, c, "q")...)
		}
		return len(slices.Compact(slices.Sorted(slices.Values(got)))) >= len(want)
	})
	slices.Sort(got)
	t.Logf("%d rows, %d deliveries", len(want), len(got))
	require.Equal(t, want, slices.Compact(got), "a silent node can cause duplicates, but nothing else")
}

// Relays are killed while they drain a backlog, and the jobs are done before the next one goes on.
func TestKilledRelaysAddNoSecondJob(t *testing.T) {
	t.Parallel()
	program := buildRelay(t)
	onEachServer(t, func(t *testing.T, s *server) {
		const rows = 20_000
		d := s.newDatabase(t)
		broker := servertest.Exec(t)
		c := broker.Dial(t)
		d.fill("q", rows)
		var got []string
		for kills := 0; d.count("true") > 0; kills++ {
			d.do("DELETE FROM disqo_outbox_lease") // instead of waiting for its end
			p := spawnRelay(t, program, d.address(), "--to", broker.Addr)
			servertest.Until(t, "the relay works", testTimeout, func() bool { return c.Do("QLEN", "q") != ":0\r\n" || d.count("true") == 0 })
			if kills >= 10 {
				d.awaitCount(0, "true")
			}
			p.Kill()
			got = append(got, take(t, c, "q")...)
		}
		require.Len(t, got, rows)
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(got))), rows)
	})
}
