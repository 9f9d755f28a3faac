package session

import (
	"strings"

	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/store/keyspace"
)

// SelectDatabase makes a database the one of this client.
func (s *Session) SelectDatabase(n int) {
	s.database = keyspace.Prefix(n)
	s.Client.Database.Store(int32(n))
}

// ParseDatabase returns the database that the argument of SELECT names.
func (s *Session) ParseDatabase(word []byte) (int, error) {
	n, ok := arg.StrictInt(word)
	switch {
	case !ok:
		return 0, fault.ErrNotInteger
	case n != int64(int32(n)):
		return 0, fault.Reply("ERR value is out of range, value must between -2147483648 and 2147483647")
	case n < 0 || n >= int64(s.Config.Get().Databases):
		return 0, fault.Reply("ERR DB index is out of range")
	}
	return int(n), nil
}

// databaseAfter returns the prefix of the database that a transaction uses after a command, given the one before it.
func (s *Session) databaseAfter(database string, cmd *Command, args [][]byte) string {
	if cmd.Name == "select" {
		if n, err := s.ParseDatabase(args[1]); err == nil {
			return keyspace.Prefix(n)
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
	return full, keyspace.DatabaseOf(full, s.Config.Get().Databases) == 0
}

// FullName returns the full name of a queue that the client has named.
func (s *Session) FullName(name []byte) []byte { return keyspace.FullName(s.database, name) }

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
	queues, _ := cmd.QueuesIn(own, cfg) // the command itself reports the error
	for i, name := range queues {
		queues[i] = keyspace.FullName(database, name)
	}
	return own
}

// ListsByDatabase returns how many lists this node has in each database that has some. For a tenant, it counts only its own.
func (s *Session) ListsByDatabase() map[int]int {
	u, databases := s.User(), s.Config.Get().Databases
	if !u.Tenant() {
		return s.Node.Shards.ListsByDatabase(databases)
	}
	lists := map[int]int{}
	s.Node.Shards.ListsWith(u.Prefixes(""), func(full string) bool {
		if u.Queue(full) {
			lists[keyspace.DatabaseOf(full, databases)]++
		}
		return true
	})
	return lists
}

// ListsInDatabase returns what ListsByDatabase says about the client's database.
func (s *Session) ListsInDatabase() int {
	return s.ListsByDatabase()[keyspace.DatabaseOf(s.database, s.Config.Get().Databases)]
}

// Prefixes returns what the full names of the client's queues begin with, if the names in its database begin with prefix.
func (s *Session) Prefixes(prefix string) []string { return s.User().Prefixes(s.database + prefix) }
