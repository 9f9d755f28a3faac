//go:build integration

package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

const password = "s3cret"

// refused runs a relay that cannot start.
func refused(t *testing.T, exitCode int, advice string, args ...string) {
	t.Helper()
	var log strings.Builder
	require.Equal(t, exitCode, run(t.Context(), args, io.Discard, &log), log.String())
	require.Contains(t, log.String(), advice)
	require.NotContains(t, log.String(), password)
}

func TestWrongUsage(t *testing.T) {
	t.Parallel()
	const address = "postgres://app@127.0.0.1:1/shop"
	refused(t, wrongUsage, "postgres://user@host/name", "app:"+password+"@db/shop")
	refused(t, wrongUsage, "only one database", address, "127.0.0.1:7711")
	refused(t, wrongUsage, "name of the table", address, "--table", "t; DROP TABLE orders")
	refused(t, wrongUsage, "--key-time", address, "--key-time", "1s")
	refused(t, wrongUsage, "DISQO_PASSWORD", address, "--to", "app:"+password+"@127.0.0.1:1")
	for scheme, cuts := range map[string]string{"postgres": "%/@", "mysql": "%/?#"} {
		for _, cut := range cuts {
			refused(t, wrongUsage, "percent-encode", scheme+"://app:1"+string(cut)+password+"@127.0.0.1:1/shop")
		}
	}
	refused(t, cannotStart, "sslmode", "postgres://app:"+password+"@127.0.0.1:1/shop?sslmode=wrong&password="+password)
	refused(t, cannotStart, "only the parameters", "mysql://app@127.0.0.1:1/shop?password="+password)
}

// Each URL has a password with a character that is not escaped, so a parser takes a piece of it for something else.
func TestNoPieceOfAPasswordIsPrinted(t *testing.T) {
	t.Parallel()
	const port = "127.0.0.1:1"
	for _, scheme := range []string{"postgres://", "mysql://"} {
		for _, rest := range []string{
			"app:x@" + password + "@" + port + "/shop",
			"app:x@" + port + "/" + password + "@" + port + "/shop",
			"app:x@" + port + "/" + password + "?a=b@" + port + "/shop",
			"app:x@" + port + "?tls=" + password + "@" + port + "/shop",
			"app:x@" + port + "?target_session_attrs=" + password + "@" + port + "/shop",
			port + "/" + password + "?a=b@" + port + "/shop",
			port + "/shop?password=x&" + password,
			port + "/shop?password=x&dbname=" + password,
			"app:" + password + " " + password + "@" + port + "/shop",
		} {
			var log strings.Builder
			require.NotZero(t, run(t.Context(), []string{scheme + rest}, &log, &log), rest)
			require.NotContains(t, log.String(), password, rest)
		}
	}
}

func TestStatementBasedBinaryLog(t *testing.T) {
	t.Parallel()
	s := startMariaDB(t)
	s.restartWith("--log-bin=changes", "--binlog-format=STATEMENT")
	refused(t, cannotStart, "set binlog_format to MIXED or ROW", s.newDatabase(t).address())
}

func testMistakes(t *testing.T, o *outbox) {
	refused(t, cannotStart, "--schema", o.address(), "--table", "other")
	refused(t, cannotStart, "name of the database", o.url("root", "other"))
	refused(t, cannotStart, "check the user", o.url("stranger:"+password, o.name))
	closed := strings.Replace(o.url("root:"+password, o.name), fmt.Sprint(o.port), fmt.Sprint(process.FreePort()), 1)
	refused(t, cannotStart, "check its host", closed)
	refused(t, cannotStart, "DISQO_PASSWORD", o.address(), "--to", o.broker.Addr, "--user", "nobody", "--password", password)
}

// The users have exactly the rights that the manual names. The broker has TLS, and the table another name.
func testRights(t *testing.T, o *outbox) {
	authority := servertest.NewAuthority(t)
	cert, key := authority.IssueForHost("broker")
	secure := fmt.Sprint(process.FreePort())
	broker := servertest.Exec(t, "--tls-port", secure, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no")
	c := broker.Dial(t)
	c.Expect("OK", "ACL SETUSER relay on >"+password+" ~mail +addjob")
	d := o.newDatabase(t, "--table", "Jobs")
	args := []string{d.url("relay:"+password, d.name), "--table", "Jobs",
		"--to", "127.0.0.1:" + secure, "--tls", "--sni", "broker", "--cacert", authority.File, "--user", "relay", "--password", password}
	d.do("CREATE USER relay " + map[bool]string{true: "PASSWORD", false: "IDENTIFIED BY"}[d.postgres] + " '" + password + "'")
	for _, grant := range []string{"SELECT ON Jobs", "DELETE ON Jobs", "UPDATE ON Jobs", "SELECT, INSERT ON Jobs_lease"} {
		d.do("GRANT " + grant + " TO relay")
		refused(t, cannotStart, "grant the user", args...)
	}
	d.do("GRANT UPDATE ON Jobs_lease TO relay")

	d.do("INSERT INTO Jobs (queue, body, delay) VALUES ('forbidden', 'a', 0), ('mail', 'b', 3600)")
	log := startRelay(t, args...)
	servertest.Until(t, "the relay names the missing right", testTimeout, func() bool { return log.Has("NOPERM") })
	require.Equal(t, "b", shown(t, c, "mail")["body"])
	c.Expect("OK", "ACL SETUSER relay ~forbidden")
	c.Await("1", "QLEN forbidden")
	require.NotContains(t, log.String(), password)
}

func TestThroughPgBouncer(t *testing.T) {
	t.Parallel()
	program := servertest.Need(t, "/usr/sbin/pgbouncer")
	d := startPostgres(t).newDatabase(t)
	pooler := newServer(t)
	pooler.postgres = true
	pooler.command = []string{program, pooler.write("pgbouncer.ini", fmt.Sprintf(`[databases]
* = host=127.0.0.1 port=%d user=root
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = 2
server_round_robin = 1
`, d.port, pooler.port))}
	pooler.start()
	t.Cleanup(pooler.kill)
	broker := servertest.Exec(t)
	for range 2 {
		startRelay(t, pooler.url("root", d.name), "--to", broker.Addr)
	}
	d.fill("q", 3000)
	d.awaitCount(0, "true")
	require.Len(t, take(t, broker.Dial(t), "q"), 3000)
}

// Each relay draws its node, so one of several uses another one than it was given.
func TestSpread(t *testing.T) {
	t.Parallel()
	d := startPostgres(t).newDatabase(t)
	given := servertest.Exec(t)
	other := servertest.Exec(t)
	servertest.JoinAt(t, given.Addr, other.Addr)
	c := other.Dial(t)
	for relays := 0; c.Do("QLEN", "q") == ":0\r\n"; relays++ {
		require.Less(t, relays, 40, "all relays use the given node")
		t.Run("relay", func(t *testing.T) {
			d.fill("q", 1)
			startRelay(t, d.address(), "--to", given.Addr, "--spread")
			d.awaitCount(0, "true")
		})
	}
}

// checkMetrics also makes sure that the manual and the alerts know the same metrics.
func checkMetrics(t *testing.T, page string, failed int) {
	require.Contains(t, page, fmt.Sprintf("\ndisqo_outbox_failed_rows %d\n", failed))
	promtool := servertest.Need(t, "promtool")
	for _, args := range [][]string{{"check", "metrics"}, {"check", "rules", "../../docs/outbox-alerts.yml"}} {
		cmd := exec.CommandContext(t.Context(), promtool, args...)
		cmd.Stdin = strings.NewReader(page)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	metric := regexp.MustCompile(`disqo_outbox_[a-z_]+`)
	manual, err := os.ReadFile("../../docs/reference/outbox.md")
	require.NoError(t, err)
	alerts, err := os.ReadFile("../../docs/outbox-alerts.yml")
	require.NoError(t, err)
	require.Subset(t, metric.FindAllString(string(manual), -1), metric.FindAllString(page, -1))
	require.Subset(t, metric.FindAllString(page, -1), metric.FindAllString(string(alerts), -1))
}
