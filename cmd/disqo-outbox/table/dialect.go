package table

import (
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
)

// dialect has what differs between the databases. Its SQL has ? for each parameter, and {table} for the table's name.
type dialect struct {
	schema   string
	connect  func(address string, log *slog.Logger) ([]driver.Connector, error) // one for each host
	advice   func(error) string                                                 // "" if there is none
	badValue func(error) bool                                                   // whether the database has failed at the content of a row

	numbered bool   // parameters are $1, $2 ...
	now      string // the time
	epoch    string // a format that converts a time to seconds since 1970
	stored   string // a format that escapes the bytes of a text where necessary, and makes null empty
	hidden   string // a query whether rows may be hidden from the user
	leaseEnd string // the time after a parameter's milliseconds
	newLease string // inserts the row of the lease, unless it exists

	binary string                                    // the column binary_body
	decode func(body, binary []byte) ([]byte, error) // appends it to body

	// These keep the database from scanning the table. In MySQL, such a scan would also wait for each uncommitted row.
	after  string // the table and a condition for the rows after a queue and an ID
	byID   string // the table, for a list of IDs
	delete string
}

// Location is where an outbox is.
type Location struct {
	address string
	name    string
	dialect *dialect
}

var tableName = regexp.MustCompile(`^([A-Za-z_]\w*\.)?[A-Za-z_]\w{0,47}$`)

// Locate checks the scheme of a URL and the name of a table. Its errors do not quote the URL, which may have a password.
func Locate(address, name string) (Location, error) {
	if !tableName.MatchString(name) {
		return Location{}, errors.New("the name of the table has up to 48 letters, digits and underscores, and may follow a schema and a dot")
	}
	l := Location{address: address, name: name}
	switch scheme, _, _ := strings.Cut(address, "://"); scheme {
	case "postgres", "postgresql":
		l.dialect = &postgres
	case "mysql", "mariadb":
		l.dialect = &mySQL
	default:
		return l, errors.New("the database is a URL such as postgres://user@host/name or mysql://user@host/name")
	}
	return l, nil
}

// ErrMalformed is the error for a URL that cannot be parsed. The parsers' own errors quote pieces of it.
var ErrMalformed = errors.New("the URL of the database is malformed: check its port, and percent-encode characters such as @ / ? # % in a password")

// unclearPassword matches a URL whose password may be longer than a parser thinks.
var unclearPassword = regexp.MustCompile(`(?s)://.*(:.*[@/?#].*@|password=.*[&@])`)

// hidePassword replaces an error of the first connection if that may quote the rest of a password as a host, database or parameter.
func (l Location) hidePassword(err error) error {
	if errors.Is(err, ErrMalformed) || !unclearPassword.MatchString(l.address) {
		return err
	}
	return errors.New("the reason is hidden, because it may quote the password (to see it, move the password to PGPASSWORD or MYSQL_PWD, and write @ as %40)")
}

// Schema returns the statements that create the tables.
func (l Location) Schema() string {
	base := l.name[strings.IndexByte(l.name, '.')+1:]
	return strings.NewReplacer("{table}", l.name, "{base}", base).Replace(l.dialect.schema)
}

// statement returns SQL as the database takes it.
func (l Location) statement(text string) string {
	text = strings.ReplaceAll(text, "{table}", l.name)
	if !l.dialect.numbered {
		return text
	}
	var numbered strings.Builder
	for i, part := range strings.Split(text, "?") {
		if i > 0 {
			fmt.Fprintf(&numbered, "$%d", i)
		}
		numbered.WriteString(part)
	}
	return numbered.String()
}

// What the operator can do about an error.
const (
	adviceSchema   = "create the tables with the output of --schema, or name them with --table"
	adviceRights   = "grant the user SELECT, UPDATE and DELETE on the outbox, and SELECT, INSERT and UPDATE on the table of its lease"
	adviceDatabase = "check the name of the database in the URL, and that the user may use it"
	adviceReadOnly = "connect to the primary server, not to a replica"
	adviceLocked   = "end the transaction that has locked rows of the outbox"
	advicePolicy   = "give its user a policy for all commands with USING (true), or BYPASSRLS"
)
