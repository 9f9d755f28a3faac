package table

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// pgx does not know the parameters of libpq in this file. It would send them to the server as settings, which the server refuses.

// libpqOnly has those that the relay cannot honour.
var libpqOnly = strings.Fields(`keepalives keepalives_idle keepalives_interval keepalives_count tcp_user_timeout load_balance_hosts gssencmode
	gsslib gssdelegation sslcompression sslkeylogfile requiressl requirepeer sslcrl sslcrldir scram_client_key scram_server_key oauth_issuer
	oauth_client_id oauth_client_secret oauth_scope`)

// dropUnsupported warns about the parameters that have no effect, and refuses those without which the connection would be less safe.
func dropUnsupported(given map[string]string, log *slog.Logger) error {
	for _, name := range libpqOnly {
		inURL := given[name] != ""
		value := take(given, name)
		protects := value == "require" || strings.HasPrefix(name, "require") || strings.HasPrefix(name, "sslcrl")
		switch {
		case value == "" || value == "disable" || value == "0":
		case protects && inURL:
			return fmt.Errorf("the relay cannot honour %s; remove it, and protect the connection with sslmode=verify-full", name)
		default:
			log.Warn("this parameter of libpq has no effect in the relay", "parameter", name)
		}
	}
	return nil
}

// take removes a parameter, and returns it or its environment variable.
func take(given map[string]string, name string) string {
	defer delete(given, name)
	return cmp.Or(given[name], os.Getenv("PG"+strings.ToUpper(strings.ReplaceAll(name, "_", ""))))
}

var tlsVersions = map[string]uint16{"": 0, "tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}

// limitTLS applies ssl_min_protocol_version and ssl_max_protocol_version.
func limitTLS(given map[string]string, ways []*pgconn.FallbackConfig) error {
	lowest, knownLowest := tlsVersions[strings.ToLower(take(given, "ssl_min_protocol_version"))]
	highest, knownHighest := tlsVersions[strings.ToLower(take(given, "ssl_max_protocol_version"))]
	if !knownLowest || !knownHighest {
		return errors.New("ssl_min_protocol_version and ssl_max_protocol_version take a version such as TLSv1.3")
	}
	for _, way := range ways {
		if way.TLSConfig != nil {
			way.TLSConfig.MinVersion = lowest
			way.TLSConfig.MaxVersion = highest
		}
	}
	return nil
}

// pinAddresses applies hostaddr.
func pinAddresses(given map[string]string, hosts []pgx.ConnConfig) error {
	addresses := strings.FieldsFunc(take(given, "hostaddr"), func(r rune) bool { return r == ',' })
	for i := range addresses {
		if len(addresses) != len(hosts) || strings.HasPrefix(hosts[i].Host, "/") {
			return errors.New("the relay needs a host for each address in hostaddr; give the addresses as the hosts of the URL")
		}
		hosts[i].LookupFunc = func(context.Context, string) ([]string, error) { return addresses[i : i+1], nil }
	}
	return nil
}
