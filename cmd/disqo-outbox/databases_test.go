//go:build integration

package main

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// testTimeout only ends tests that hang.
const testTimeout = 2 * time.Minute

func TestMain(m *testing.M) { servertest.Main(m) }

// server is a database server in a temporary folder. Its user root needs no password.
type server struct {
	t        testing.TB
	postgres bool
	dir      string
	port     int
	command  []string
	owner    *syscall.Credential // the servers refuse to run as root
	cmd      *exec.Cmd
	log      servertest.Log
	names    atomic.Int64
}

// onEachServer runs a subtest for PostgreSQL and for MariaDB.
func onEachServer(t *testing.T, test func(*testing.T, *server)) {
	for name, start := range servers {
		t.Run(name, func(t *testing.T) { test(t, start(t)) })
	}
}

var servers = map[string]func(testing.TB) *server{"postgres": startPostgres, "mariadb": startMariaDB}

func newServer(t testing.TB) *server {
	dir, err := os.MkdirTemp("", "outbox")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	s := &server{t: t, dir: dir, port: process.FreePort()}
	if os.Getuid() == 0 {
		nobody, err := user.Lookup("nobody")
		require.NoError(t, err)
		id, _ := strconv.Atoi(nobody.Uid)
		group, _ := strconv.Atoi(nobody.Gid)
		require.NoError(t, os.Chown(dir, id, group))
		s.owner = &syscall.Credential{Uid: uint32(id), Gid: uint32(group)}
	}
	return s
}

func (s *server) program(words ...string) *exec.Cmd {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = s.dir
	cmd.Stdout = &s.log
	cmd.Stderr = &s.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.owner, Setpgid: true}
	return cmd
}

func (s *server) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	require.NoError(s.t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

func startPostgres(t testing.TB) *server {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(found) == 0 {
		servertest.Missing(t, "no PostgreSQL: apt-get install postgresql")
	}
	s := newServer(t)
	s.postgres = true
	require.NoError(t, s.program(found[0]+"/initdb", "-D", "data", "-U", "root", "-E", "UTF8", "--locale=C", "--no-sync").Run(), "%s", &s.log)
	rules := s.write("hba.conf", "local all root trust\nhost all,replication root 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n")
	s.command = []string{found[0] + "/postgres", "-D", "data", "-h", "127.0.0.1", "-p", strconv.Itoa(s.port), "-k", s.dir, "--hba_file=" + rules}
	s.start()
	t.Cleanup(s.kill)
	return s
}

// startMariaDB has defaults that the relay must override.
func startMariaDB(t testing.TB) *server {
	program := servertest.Need(t, "/usr/sbin/mariadbd")
	s := newServer(t)
	data := "--datadir=" + s.dir + "/data"
	temporary := "--tmpdir=" + s.dir // a server that starts deletes the temporary tables there, also those of other servers
	install := s.program("mariadb-install-db", "--no-defaults", data, temporary, "--auth-root-authentication-method=normal", "--skip-test-db")
	require.NoError(t, install.Run(), "%s", &s.log)
	s.command = []string{program, "--no-defaults", data, temporary, "--bind-address=127.0.0.1", "--port=" + strconv.Itoa(s.port), "--socket=" + s.dir + "/socket",
		"--skip-name-resolve", "--transaction-isolation=READ-UNCOMMITTED", "--autocommit=0", "--default-time-zone=+05:00"}
	s.start()
	t.Cleanup(s.kill)
	return s
}

func (s *server) start() {
	s.cmd = s.program(s.command...)
	require.NoError(s.t, s.cmd.Start())
	db := s.open("")
	started := servertest.Within(testTimeout, func() bool { return db.Ping() == nil })
	require.True(s.t, started, "%s", &s.log)
}

// kill ends the server without a checkpoint. The processes of PostgreSQL have groups of their own, so only it can end them.
func (s *server) kill() {
	signal := syscall.SIGKILL
	if s.postgres {
		signal = syscall.SIGQUIT
	}
	require.NoError(s.t, s.cmd.Process.Signal(signal))
	_ = s.cmd.Wait() // it reports the signal
}

func (s *server) restartWith(options ...string) {
	s.kill()
	s.command = append(s.command, options...)
	s.start()
}

// url returns the address of a database for the relay.
func (s *server) url(login, name string) string {
	scheme := "mysql"
	if s.postgres {
		scheme = "postgres"
	}
	return fmt.Sprintf("%s://%s@127.0.0.1:%d/%s", scheme, login, s.port, name)
}

func (s *server) open(name string) *sql.DB {
	driver := "mysql"
	address := fmt.Sprintf("root@tcp(127.0.0.1:%d)/%s?autocommit=1&multiStatements=true&interpolateParams=true", s.port, name)
	if s.postgres {
		driver = "pgx"
		address = s.url("root", name)
		if name == "" {
			address += "postgres"
		}
	}
	db, err := sql.Open(driver, address)
	require.NoError(s.t, err)
	db.SetMaxIdleConns(20)
	return db
}

// database has an outbox.
type database struct {
	*server
	*sql.DB
	t    testing.TB
	name string
}

func (s *server) emptyDatabase(t testing.TB, clauses ...string) *database {
	d := &database{server: s, t: t, name: fmt.Sprint("shop", s.names.Add(1)), DB: s.open("")}
	d.do("CREATE DATABASE " + d.name + " " + strings.Join(clauses, " "))
	require.NoError(t, d.Close())
	d.DB = s.open(d.name)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d
}

func (s *server) newDatabase(t testing.TB, options ...string) *database {
	d := s.emptyDatabase(t)
	d.createTables(options...)
	return d
}

func (d *database) createTables(options ...string) {
	var schema strings.Builder
	require.Zero(d.t, run(d.t.Context(), append([]string{d.address(), "--schema"}, options...), &schema, os.Stderr))
	d.do(schema.String())
	d.do(schema.String()) // a deploy may repeat it
}

func (d *database) address() string { return d.url("root", d.name) }

// sql converts the placeholders of a statement.
func (d *database) sql(text string) string {
	for n := 1; d.postgres && strings.Contains(text, "?"); n++ {
		text = strings.Replace(text, "?", fmt.Sprint("$", n), 1)
	}
	return text
}

func (d *database) do(text string, args ...any) {
	d.t.Helper()
	_, err := d.Exec(d.sql(text), args...)
	require.NoError(d.t, err, text)
}

const insertRow = "INSERT INTO disqo_outbox (queue, body) VALUES (?, ?)"

// fill inserts many rows, whose bodies are their numbers.
func (d *database) fill(queue string, rows int) {
	d.do("INSERT INTO disqo_outbox (queue, body) SELECT '" + queue + "', concat(seq, '') FROM " + d.numbers(rows))
}

// numbers returns a table whose column seq counts from 1.
func (d *database) numbers(rows int) string {
	if d.postgres {
		return fmt.Sprintf("generate_series(1, %d) AS seq", rows)
	}
	return fmt.Sprintf("seq_1_to_%d", rows)
}

func (d *database) column(query string) (values []string) {
	rows, err := d.Query(query)
	require.NoError(d.t, err)
	for rows.Next() {
		var value string
		require.NoError(d.t, rows.Scan(&value))
		values = append(values, value)
	}
	require.NoError(d.t, rows.Err())
	return values
}

func (d *database) count(condition string) (n int) {
	d.t.Helper()
	require.NoError(d.t, d.QueryRow("SELECT count(*) FROM disqo_outbox WHERE "+condition).Scan(&n))
	return n
}

func (d *database) awaitCount(want int, condition string) {
	d.t.Helper()
	servertest.Until(d.t, fmt.Sprint(want, " rows have ", condition), testTimeout, func() bool { return d.count(condition) == want })
}
