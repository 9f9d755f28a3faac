package table

import (
	"cmp"
	"context"
	"database/sql/driver"
	_ "embed"
	"encoding/base64"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

//go:embed postgres.sql
var postgresSchema string

var postgres = dialect{
	schema:   postgresSchema,
	connect:  connectPostgres,
	advice:   advisePostgres,
	badValue: isBadValue,
	numbered: true,
	now:      "now()",
	epoch:    "extract(epoch FROM %s)::float8",
	stored:   "encode(convert_to(coalesce(%s, ''), 'SQL_ASCII'), 'escape')",
	hidden:   postgresHidden,
	leaseEnd: "now() + ?::float8 * interval '1 millisecond'",
	newLease: "INSERT INTO {table}_lease VALUES (1, '', now()) ON CONFLICT DO NOTHING",
	binary:   "encode(binary_body, 'base64')", // pgx reads only one of the values of bytea_output
	decode:   base64.StdEncoding.AppendDecode,
	after:    "{table} WHERE failed = false AND queue >= " + storedQueue + " AND (queue, id) > (" + storedQueue + ", ?::bigint)",
	byID:     "{table}",
	delete:   "DELETE FROM {table}",
}

// storedQueue reverses the format stored. SQL_ASCII means that no bytes are converted.
const storedQueue = "convert_from(decode(?, 'escape'), 'SQL_ASCII')"

// postgresHidden is true if row-level security applies to the user, unless its policies for SELECT plainly allow all rows.
const postgresHidden = `SELECT row_security_active('{table}') AND (
	SELECT bool_or(polpermissive AND total) IS NOT true OR bool_or(NOT polpermissive AND NOT total) IS true
	FROM (SELECT *, pg_get_expr(polqual, polrelid) = 'true' AS total FROM pg_policy WHERE polrelid = '{table}'::regclass) AS policy
	WHERE polcmd IN ('r', '*') AND EXISTS (SELECT FROM unnest(polroles) AS role WHERE role = 0 OR pg_has_role(role, 'USAGE')))`

// postgresCut matches a URL that has an @ in its host, its database or the name of its first parameter. That is the end of a password.
var postgresCut = regexp.MustCompile(`^\w+://[^@/]*[@/][^?]*(\?[^=]*)?@`)

func connectPostgres(address string, log *slog.Logger) (connectors []driver.Connector, err error) {
	config, err := parsePostgres(address)
	if err != nil {
		return nil, err
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec // a pooler may not know prepared statements
	given := config.RuntimeParams
	given["client_encoding"] = "UTF8"
	given["application_name"] = cmp.Or(given["application_name"], take(given, "fallback_application_name"), "disqo-outbox")
	ways := append([]*pgconn.FallbackConfig{{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}}, config.Fallbacks...)
	hosts := splitHosts(*config, ways)
	if err := errors.Join(dropUnsupported(given, log), limitTLS(given, ways), pinAddresses(given, hosts)); err != nil {
		return nil, err
	}
	for _, host := range hosts {
		host.ConnectTimeout = cmp.Or(host.ConnectTimeout, connectTime(len(hosts)))
		if len(hosts) > 1 {
			host.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
		}
		noPing := stdlib.OptionShouldPing(func(context.Context, stdlib.ShouldPingParams) bool { return false }) // it would have no deadline
		connectors = append(connectors, stdlib.GetConnector(host, noPing))
	}
	return connectors, nil
}

func parsePostgres(address string) (*pgx.ConnConfig, error) {
	if postgresCut.MatchString(address) {
		return nil, ErrMalformed
	}
	config, err := pgx.ParseConfig(address)
	if err == nil {
		return config, nil
	}
	text := err.Error() // it begins with the URL, of which pgx hides only some passwords
	if strings.Contains(text, "`: failed to parse as URL") || strings.HasSuffix(text, "`: invalid port") {
		return nil, ErrMalformed
	}
	return nil, errors.New("the URL of the database has a mistake: " + strings.TrimLeft(text[strings.LastIndexByte(text, '`')+1:], ": "))
}

// splitHosts returns a configuration for each host. A host can have two ways to connect, with TLS and without.
func splitHosts(config pgx.ConnConfig, ways []*pgconn.FallbackConfig) (hosts []pgx.ConnConfig) {
	for i, way := range ways {
		if i > 0 && way.Host == config.Host && way.Port == config.Port {
			hosts[len(hosts)-1].Fallbacks = append(hosts[len(hosts)-1].Fallbacks, way)
			continue
		}
		config.Host = way.Host
		config.Port = way.Port
		config.TLSConfig = way.TLSConfig
		config.Fallbacks = nil
		hosts = append(hosts, config)
	}
	return hosts
}

// isBadValue reports an error of the classes for data, limits and corruption.
func isBadValue(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refusal.Severity != "FATAL" && slices.Contains([]string{"22", "54", "XX"}, refusal.Code[:min(2, len(refusal.Code))])
}

func advisePostgres(err error) string {
	if errors.Is(err, pgconn.ErrReadOnlyConnection) {
		return adviceReadOnly
	}
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return ""
	}
	if refusal.Routine == "ExecWithCheckOptions" { // its code is that of a missing right
		return advicePolicy
	}
	const login = "check the user in the URL, and set PGPASSWORD"
	return map[string]string{
		"42P01": adviceSchema, "42703": adviceSchema, "3F000": adviceSchema, "42501": adviceRights, "3D000": adviceDatabase,
		"25006": adviceReadOnly, "28000": login, "28P01": login,
	}[refusal.Code]
}
