package session

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/disqo/disqo/server/config"
)

// A database is a name space for queues. The queue "mail" of database 3 has the full name "db3:mail", by which all
// commands in database 0, HTTP, the dashboard and the rights of users know it. So a queue has one name, and database 0
// reaches all queues.

// databasePrefix returns what the names of the queues of a database begin with.
func databasePrefix(n int) string {
	if n == 0 {
		return ""
	}
	return "db" + strconv.Itoa(n) + ":"
}

// SelectDatabase makes a database the one of this client.
func (s *Session) SelectDatabase(n int) {
	s.database = databasePrefix(n)
	s.Client.Database.Store(int32(n))
}

// ParseDatabase returns the database that the argument of SELECT names.
func (s *Session) ParseDatabase(arg []byte) (int, error) {
	n, ok := StrictInt(arg)
	switch {
	case !ok:
		return 0, ErrNotInteger
	case n != int64(int32(n)):
		return 0, Fault("ERR value is out of range, value must between -2147483648 and 2147483647")
	case n < 0 || n >= int64(s.Config.Get().Databases):
		return 0, Fault("ERR DB index is out of range")
	}
	return int(n), nil
}

// databaseAfter returns the prefix of the database that a transaction uses after a command, given the one before it.
func (s *Session) databaseAfter(database string, cmd *Command, args [][]byte) string {
	if cmd.Name == "select" {
		if n, err := s.ParseDatabase(args[1]); err == nil {
			return databasePrefix(n)
		}
	}
	return database
}

// ShownName returns the name of a queue as this client knows it.
func (s *Session) ShownName(full string) string { return strings.TrimPrefix(full, s.database) }

// Sees reports whether QSCAN and JSCAN show a queue to this client: database 0 shows all.
func (s *Session) Sees(full string) bool { return strings.HasPrefix(full, s.database) }

// InDatabase reports whether a queue belongs to the client's database, and returns its name there.
func (s *Session) InDatabase(full string) (name string, own bool) {
	if s.database != "" {
		return strings.CutPrefix(full, s.database)
	}
	return full, DatabaseOf(full, s.Config.Get().Databases) == 0
}

// DatabaseOf returns the database to which the full name of a queue belongs, if there are so many.
func DatabaseOf(full string, databases int) int {
	if !strings.HasPrefix(full, "db") {
		return 0
	}
	number, _, found := strings.Cut(full[2:], ":")
	n, err := strconv.Atoi(number)
	if !found || err != nil || n <= 0 || n >= databases || !strings.HasPrefix(full, databasePrefix(n)) {
		return 0
	}
	return n
}

// FullName returns the full name of a queue that the client has named.
func (s *Session) FullName(name []byte) []byte { return nameIn(s.database, name) }

// nameIn returns the full name of a queue in the database with that prefix.
func nameIn(database string, name []byte) []byte {
	if database == "" {
		return name
	}
	return append([]byte(database), name...)
}

// CheckQueueName returns an error if the full name of a queue is too long.
func CheckQueueName(name []byte, cfg *config.Config) error {
	if len(name) > cfg.MaxQueueName {
		return Fault(fmt.Sprintf("ERR queue name of %d bytes exceeds max-queue-name %d", len(name), cfg.MaxQueueName))
	}
	return nil
}

// withFullNames returns the arguments of a command with the full names of queues. In MULTI, these are the names in the
// database that the command will use in EXEC.
func (s *Session) withFullNames(cmd *Command, args [][]byte, cfg *config.Config) [][]byte {
	database := s.database
	if s.tx != nil {
		database = s.tx.database
	}
	return fullNamesIn(database, cmd, args, cfg)
}

// fullNamesIn is withFullNames for the database with that prefix.
func fullNamesIn(database string, cmd *Command, args [][]byte, cfg *config.Config) [][]byte {
	if database == "" {
		return args
	}
	own := append([][]byte(nil), args...)
	queues, _ := cmd.queuesIn(own, cfg) // the command itself reports the error
	for i, name := range queues {
		queues[i] = nameIn(database, name)
	}
	return own
}
