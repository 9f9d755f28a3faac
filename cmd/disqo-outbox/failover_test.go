//go:build integration

package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// replicated returns a database with a table of orders, and its copy at a standby.
func replicated(t *testing.T, start func(testing.TB) *server) (primary, standby *database) {
	first := start(t)
	var second *server
	if first.postgres {
		second = newServer(t)
		second.postgres = true
		backup := filepath.Join(filepath.Dir(first.command[0]), "pg_basebackup")
		require.NoError(t, second.program(backup, "-d", first.url("root", ""), "-D", "data", "-R", "-c", "fast", "--no-sync").Run(), "%s", &second.log)
		second.command = append(slices.Clone(first.command), "-p", strconv.Itoa(second.port), "-k", second.dir)
		second.start()
		t.Cleanup(second.kill)
	} else {
		first.restartWith("--log-bin=changes", "--server-id=2")
		second = start(t)
		admin := second.open("")
		defer admin.Close()
		_, err := admin.Exec(fmt.Sprintf("SET GLOBAL read_only = 1; CHANGE MASTER TO master_host = '127.0.0.1', master_port = %d, master_user = 'root'; START SLAVE", first.port))
		require.NoError(t, err)
	}
	primary = first.newDatabase(t)
	primary.do("CREATE TABLE orders (name varchar(20))")
	standby = &database{server: second, DB: second.open(primary.name), t: t, name: primary.name}
	t.Cleanup(func() { require.NoError(t, standby.Close()) })
	awaitReplication(primary, standby)
	return primary, standby
}

func awaitReplication(primary, standby *database) {
	const orders = "SELECT count(*) FROM orders"
	var want, got int
	require.NoError(primary.t, primary.QueryRow(orders).Scan(&want))
	servertest.Until(primary.t, "the standby has all orders", testTimeout, func() bool { return standby.QueryRow(orders).Scan(&got) == nil && got == want })
}

func (d *database) promote() {
	d.do(map[bool]string{true: "SELECT pg_promote()", false: "STOP SLAVE; SET GLOBAL read_only = 0"}[d.postgres])
}

// demote leaves the server running. In MariaDB, root can still write.
func (d *database) demote() {
	if d.postgres {
		d.do("ALTER SYSTEM SET default_transaction_read_only = on")
		d.do("SELECT pg_reload_conf()")
	} else {
		d.do("SET GLOBAL read_only = 1")
	}
}

// at returns the URL of the database at other hosts.
func (d *database) at(hosts ...string) string {
	return strings.Replace(d.address(), d.addr(), strings.Join(hosts, ","), 1)
}

// load has writers that commit orders.
type load struct {
	t       *testing.T
	commits atomic.Int64
	stop    func()
}

func startLoad(t *testing.T, d *database, firstWriter int) *load {
	var writers sync.WaitGroup
	writing, cancel := context.WithCancel(t.Context())
	l := &load{t: t, stop: func() {
		cancel()
		writers.Wait()
	}}
	t.Cleanup(l.stop)
	for writer := range 3 {
		writers.Go(func() { writeOrders(writing, d, firstWriter+writer, &l.commits) })
	}
	return l
}

func (l *load) goOn() {
	enough := l.commits.Load() + 100
	servertest.Until(l.t, "rows are committed", testTimeout, func() bool { return l.commits.Load() > enough })
}

func TestFailover(t *testing.T) {
	t.Parallel()
	for name, start := range servers {
		for _, way := range []string{"moved address", "silent host", "demoted host"} {
			t.Run(name+" with a "+way, func(t *testing.T) {
				t.Parallel()
				testFailover(t, start, way)
			})
		}
	}
}

// The standby misses the last deletions, whose jobs are done by the time it takes over.
func testFailover(t *testing.T, start func(testing.TB) *server, way string) {
	primary, standby := replicated(t, start)
	broker := servertest.Exec(t)
	c := broker.Dial(t)
	front := forward(t, primary.addr())
	address := map[string]string{
		"moved address": primary.at(front.addr),
		"silent host":   primary.at(front.addr, standby.addr()),
		"demoted host":  primary.at(standby.addr(), front.addr),
	}[way]
	logs := make([]*servertest.Log, 2)
	for i := range logs {
		logs[i] = startRelay(t, address, "--to", broker.Addr, "--http", "127.0.0.1:0")
		awaitLog(t, logs[i], "this relay")
	}
	before := startLoad(t, primary, 0)
	before.goOn()
	c.Do("PAUSE", "q", "in")
	before.goOn()
	before.stop()
	awaitReplication(primary, standby)
	standby.promote()
	require.Greater(t, standby.count("true"), 50)
	after := startLoad(t, standby, 3)
	c.Do("PAUSE", "q", "none")
	primary.awaitCount(0, "true")
	got := take(t, c, "q")

	switch way {
	case "silent host":
		front.silent.Store(true)
	case "moved address":
		front.target.Store(standby.addr())
		fallthrough
	default:
		primary.demote()
	}
	standby.do(insertRow, "marks", "")
	standby.awaitCount(0, "queue = 'marks'")
	after.goOn()
	after.stop()
	standby.awaitCount(0, "true")
	for _, log := range logs {
		awaitPage(t, log, "/readyz", `^200 .*"oldest_seconds":0,`)
	}
	got = append(got, take(t, c, "q")...)
	require.Len(t, got, int(before.commits.Load()+after.commits.Load()))
	require.ElementsMatch(t, standby.column("SELECT name FROM orders"), got)
}

func TestReadOnlyServerIsUnhealthy(t *testing.T) {
	t.Parallel()
	onEachServer(t, func(t *testing.T, s *server) {
		d := s.newDatabase(t)
		d.do("CREATE USER relay " + map[bool]string{true: "PASSWORD", false: "IDENTIFIED BY"}[d.postgres] + " '" + password + "'")
		d.do("GRANT ALL ON disqo_outbox TO relay; GRANT ALL ON disqo_outbox_lease TO relay")
		log := startRelay(t, d.url("relay:"+password, d.name), "--to", servertest.Exec(t).Addr, "--http", "127.0.0.1:0")
		awaitPage(t, log, "/healthz", `^200 {"active":true`)
		d.demote()
		awaitPage(t, log, "/healthz", "^503 .*connect to the primary")
		awaitLog(t, log, "connect to the primary")
		refused(t, cannotStart, "connect to the primary", d.at(d.addr(), forward(t, d.addr()).addr))
	})
}
