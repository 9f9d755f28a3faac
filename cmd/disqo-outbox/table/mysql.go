package table

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql/driver"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/go-sql-driver/mysql"
)

//go:embed mysql.sql
var mySQLSchema string

var mySQL = dialect{
	schema:   mySQLSchema,
	connect:  connectMySQL,
	advice:   adviseMySQL,
	badValue: func(error) bool { return false },
	now:      "now(6)",
	epoch:    "unix_timestamp(%s)",
	stored:   "coalesce(%s, '')",
	hidden:   "SELECT false",
	leaseEnd: "now(6) + INTERVAL 1000 * ? MICROSECOND",
	newLease: "INSERT IGNORE INTO {table}_lease VALUES (1, '', now(6))",
	binary:   "binary_body",
	decode:   func(body, binary []byte) ([]byte, error) { return append(body, binary...), nil },
	after:    "{table} FORCE INDEX (next_rows) WHERE failed = false AND (queue > ? OR queue = ? AND id > ?)",
	byID:     "{table} FORCE INDEX (PRIMARY)",
	delete:   "DELETE {table} FROM {table} FORCE INDEX (PRIMARY)",
}

// mySQLHosts finds the list of hosts in a URL. The driver takes no URLs, and net/url only those with one host.
var mySQLHosts = regexp.MustCompile(`(?s)^(\w+://(?:[^/?#]*@)?)([^/?#]*)(.*)$`)

func connectMySQL(address string, _ *slog.Logger) (connectors []driver.Connector, err error) {
	parts := mySQLHosts.FindStringSubmatch(address)
	hosts := strings.Split(parts[2], ",")
	for _, host := range hosts {
		u, err := url.Parse(parts[1] + host + parts[3])
		if err != nil || hasCutPassword(u) {
			return nil, ErrMalformed
		}
		connector, err := connectorOf(u)
		if err != nil {
			return nil, err
		}
		connectors = append(connectors, mySQLHost{connector, host, len(hosts)})
	}
	return connectors, nil
}

// hasCutPassword reports whether a character in the password has ended the host.
func hasCutPassword(u *url.URL) bool {
	firstParameter, _, _ := strings.Cut(u.RawQuery, "=")
	return strings.Contains(u.Path+firstParameter+u.Fragment, "@")
}

func connectorOf(u *url.URL) (driver.Connector, error) {
	config := mysql.NewConfig()
	config.User = u.User.Username()
	password, _ := u.User.Password()
	config.Passwd = cmp.Or(password, os.Getenv("MYSQL_PWD"))
	config.Net = "tcp"
	config.Addr = net.JoinHostPort(cmp.Or(u.Hostname(), "127.0.0.1"), cmp.Or(u.Port(), "3306"))
	config.DBName = strings.TrimPrefix(u.Path, "/")
	config.InterpolateParams = true // one round trip for each statement
	config.Logger = &mysql.NopLogger{}
	config.Params = map[string]string{"autocommit": "1", "time_zone": "'+00:00'"}
	config.Params["innodb_lock_wait_timeout"] = "9" // the server keeps a waiting session after the relay has given it up
	if err := applyParameters(config, u); err != nil {
		return nil, err
	}
	return mysql.NewConnector(config)
}

func applyParameters(config *mysql.Config, u *url.URL) error {
	given, err := url.ParseQuery(u.RawQuery)
	for name := range given {
		if name != "socket" && name != "tls" && name != "cacert" {
			err = errors.ErrUnsupported
		}
	}
	if err != nil {
		return errors.New("a mysql:// URL takes only the parameters socket, tls and cacert")
	}
	if given.Has("socket") {
		config.Net = "unix"
		config.Addr = given.Get("socket")
	}
	config.TLSConfig = given.Get("tls")
	if !given.Has("cacert") {
		return nil
	}
	if config.TLSConfig != "true" {
		return errors.New("the parameter cacert goes with tls=true")
	}
	pem, err := os.ReadFile(given.Get("cacert"))
	if err != nil {
		return fmt.Errorf("cacert: %w", err)
	}
	config.TLS = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}
	if !config.TLS.RootCAs.AppendCertsFromPEM(pem) {
		return fmt.Errorf("cacert: there is no certificate in %s", given.Get("cacert"))
	}
	return nil
}

// mySQLHost connects to one of so many hosts.
type mySQLHost struct {
	driver.Connector
	name  string
	hosts int
}

func (h mySQLHost) Connect(ctx context.Context) (driver.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTime(h.hosts))
	defer cancel()
	conn, err := h.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	// A server whose default is READ UNCOMMITTED would show rows that are then rolled back.
	_, err = conn.(driver.ExecerContext).ExecContext(ctx, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", nil)
	if err == nil && h.hosts > 1 {
		err = refuseReplica(ctx, conn.(driver.QueryerContext))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", h.name, err), conn.Close())
	}
	return conn, nil
}

// refuseReplica asks the server. A trial write would not do, because read_only does not stop an administrator.
func refuseReplica(ctx context.Context, conn driver.QueryerContext) error {
	rows, err := conn.QueryContext(ctx, "SELECT 1 FROM DUAL WHERE @@read_only IN ('0', 'OFF') AND @@innodb_read_only IN ('0', 'OFF')", nil)
	if err != nil {
		return err
	}
	defer rows.Close()
	if err := rows.Next(make([]driver.Value, 1)); err != io.EOF {
		return err
	}
	return errReadOnly
}

var errReadOnly = errors.New("the server is read-only")

func adviseMySQL(err error) string {
	if errors.Is(err, errReadOnly) {
		return adviceReadOnly
	}
	refusal, ok := errors.AsType[*mysql.MySQLError](err)
	if !ok {
		return ""
	}
	const login = "check the user in the URL, and set MYSQL_PWD"
	return map[uint16]string{
		1146: adviceSchema, 1054: adviceSchema, 1176: adviceSchema, 1142: adviceRights + "; --schema creates both", 1143: adviceRights,
		1044: adviceDatabase, 1046: adviceDatabase, 1049: adviceDatabase, 1290: adviceReadOnly, 1045: login, 1698: login,
		1205: adviceLocked, 1665: "set binlog_format to MIXED or ROW",
	}[refusal.Number]
}
