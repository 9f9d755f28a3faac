//go:build integration

package main

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestPostgres(t *testing.T) {
	t.Parallel()
	s := startPostgres(t)
	for name, test := range map[string]func(*testing.T, *server){
		"encodings": testEncodings, "row-level security": testRowSecurity, "URLs": testLibpqURLs,
	} {
		t.Run(name, func(t *testing.T) { test(t, s) })
	}
}

// WIN1252 has no character for the byte 0x81, and SQL_ASCII stores any bytes.
func testEncodings(t *testing.T, s *server) {
	for _, encoding := range []string{"SQL_ASCII", "WIN1252"} {
		d := s.emptyDatabase(t, "TEMPLATE template0 ENCODING "+encoding)
		d.createTables()
		d.do("ALTER DATABASE " + d.name + " SET bytea_output = 'escape'")
		d.do(`INSERT INTO disqo_outbox (queue, body, group_key, unique_key) VALUES
			('q', 'before', 'g', null), ('q', E'\x81', 'g', null), ('q', '', E'\x81', null), ('q', '', null, E'\x81'), ('q', 'after', 'g', null)`)
		d.do(`INSERT INTO disqo_outbox (queue, body) SELECT E'q\x81', '' FROM generate_series(1, 600)`)
		d.do(`INSERT INTO disqo_outbox (queue, binary_body) VALUES ('z', '\x00ff')`)
		broker := servertest.Exec(t)
		log := startRelay(t, d.address(), "--to", broker.Addr)
		d.awaitCount(0, "NOT failed")
		require.Equal(t, 603, d.count("error LIKE '%cannot read this row%'"))
		require.Contains(t, log.String(), "id=2 queue=q ")
		require.Equal(t, []string{"before", "after"}, take(t, broker.Dial(t), "q"))
		require.Equal(t, []string{"\x00\xff"}, take(t, broker.Dial(t), "z"))
	}
}

func testRowSecurity(t *testing.T, s *server) {
	d := s.newDatabase(t)
	broker := servertest.Exec(t)
	c := broker.Dial(t)
	d.do("CREATE ROLE relays; CREATE USER tenant PASSWORD '" + password + "' IN ROLE relays; GRANT ALL ON disqo_outbox, disqo_outbox_lease TO tenant")
	log := startRelay(t, d.url("tenant:"+password, d.name), "--to", broker.Addr, "--http", "127.0.0.1:0")
	change := func(statement, health string) {
		t.Helper()
		d.do(statement)
		awaitPage(t, log, "/healthz", health)
	}
	const hidden = "^503 .*can hide rows"
	change("ALTER TABLE disqo_outbox ENABLE ROW LEVEL SECURITY", hidden)
	awaitLog(t, log, "can hide rows")
	require.Contains(t, get(t, log, "/metrics"), "\ndisqo_outbox_database_up 0\n")
	change("CREATE POLICY others ON disqo_outbox TO pg_monitor USING (true); CREATE POLICY own ON disqo_outbox USING (queue = 'own')", hidden)
	d.do("INSERT INTO disqo_outbox (queue, body) VALUES ('own', ''), ('q', 'hidden')")
	c.Await("1", "QLEN own")

	change("CREATE POLICY relay ON disqo_outbox FOR SELECT TO relays USING (true)", "^503 .*from changing rows")
	change("DROP POLICY relay ON disqo_outbox; CREATE POLICY relay ON disqo_outbox TO relays USING (true)", "^200")
	d.awaitCount(0, "true")
	require.Equal(t, []string{"hidden"}, take(t, c, "q"))
	change("CREATE POLICY few ON disqo_outbox AS RESTRICTIVE USING (queue = 'own')", hidden)
	change("DROP POLICY few ON disqo_outbox; ALTER TABLE disqo_outbox_lease ENABLE ROW LEVEL SECURITY", "^503 .*violates.*USING")
	change("ALTER USER tenant BYPASSRLS", "^200")
}

func testLibpqURLs(t *testing.T, s *server) {
	d := s.newDatabase(t)
	broker := servertest.Exec(t)
	_, err := d.Exec("CREATE USER odd SUPERUSER PASSWORD 'a?b#c'")
	require.NoError(t, err)
	named := d.at(fmt.Sprint("db.invalid:", d.port))
	for address, warning := range map[string]string{
		d.address() + "?keepalives=1&keepalives_idle=30&tcp_user_timeout=1000": "keepalives_idle",
		d.address() + "?gssencmode=prefer":                                     "gssencmode",
		d.address() + "?gssencmode=disable&sslcompression=0":                   "",
		d.address() + "?fallback_application_name=a@b&connect_timeout=30":      "",
		d.at(fmt.Sprint(url.QueryEscape(d.dir), ":", d.port)):                  "",
		d.at() + fmt.Sprint("?host=", d.dir, "&port=", d.port):                 "",
		d.at(d.addr(), "127.0.0.2"):                                            "",
		d.url("odd:a?b#c", d.name):                                             "",
		named + "?hostaddr=127.0.0.1":                                          "",
	} {
		t.Run(address, func(t *testing.T) {
			out, err := exec.CommandContext(t.Context(), "psql", "-X", "-c", "SELECT 1", address).CombinedOutput()
			require.NoError(t, err, "%s", out)
			log := startRelay(t, address, "--to", broker.Addr)
			d.do(insertRow, "q", "")
			d.awaitCount(0, "true")
			require.Equal(t, warning != "", log.Has("has no effect"))
			require.Contains(t, log.String(), warning)
		})
	}
	for _, parameter := range []string{"gssencmode=require", "sslcrl=revoked.pem", "requirepeer=postgres", "requiressl=1"} {
		refused(t, cannotStart, "cannot honour", d.address()+"?"+parameter)
	}
	refused(t, cannotStart, "a host for each address", d.address()+"?hostaddr=127.0.0.1,127.0.0.2")
}

func TestTLSVersions(t *testing.T) {
	t.Parallel()
	s := startPostgres(t)
	cert, key := servertest.NewAuthority(t).Issue("db")
	for name, file := range map[string]string{"data/server.crt": cert, "data/server.key": key} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		path := s.write(name, string(text))
		require.NoError(t, os.Chmod(path, 0o600))
		if s.owner != nil {
			require.NoError(t, os.Chown(path, int(s.owner.Uid), int(s.owner.Gid)))
		}
	}
	s.restartWith("--ssl=on", "--ssl_max_protocol_version=TLSv1.2")
	address := s.newDatabase(t).address() + "?sslmode=require&ssl_min_protocol_version="
	refused(t, cannotStart, "such as TLSv1.3", address+"1.3")
	refused(t, cannotStart, "protocol version", address+"TLSv1.3")
	awaitLog(t, startRelay(t, address+"TLSv1.2", "--to", servertest.Exec(t).Addr), "is active")
}
