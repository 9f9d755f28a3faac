package lists

import (
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/command/scan"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/internal/glob"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// The commands of Redis for keys. A key is a queue with queued jobs, so each key is a list or a sorted set.

// DEL list [list ...]
func Del(s *session.Session, args [][]byte) {
	s.Atomically(args[1:], session.ForWriting, func() {
		if err := checkOnlyQueued(s, purgeInstead, args[1:]...); err != nil {
			s.RefuseList(err)
			return
		}
		deleted, err := s.Node.Queues.DeleteLists(args[1:])
		reply.Removed(s, deleted, err)
	})
}

// EXISTS list [list ...]
func Exists(s *session.Session, args [][]byte) {
	s.Atomically(args[1:], session.ForReading, func() {
		n := int64(0)
		for _, name := range args[1:] {
			if s.ListLen(name) > 0 {
				n++
			}
		}
		s.Reply.Int(n)
	})
}

// eachList calls yield with the name of each list of the cluster that has one of the prefixes, and of some others, until
// yield returns false.
func eachList(s *session.Session, prefixes []string, yield func(full string) bool) {
	more := true
	s.Node.Shards.ListsWith(prefixes, func(full string) bool {
		more = yield(full)
		return more
	})
	if more {
		s.EachOtherList(yield)
	}
}

// Flush returns the function of FLUSHDB or FLUSHALL.
//
// FLUSHDB [ASYNC|SYNC]
func Flush(all bool) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		unknownOption := len(args) == 2 && !arg.Is(args[1], "ASYNC") && !arg.Is(args[1], "SYNC")
		if len(args) > 2 || unknownOption {
			s.Fail(fault.ErrSyntax)
			return
		}
		deletes := func(full string) bool {
			_, own := s.Access.InDatabase(full)
			return own || all
		}
		s.AtomicallyAmong(deletes, session.ForWriting, func() {
			var lists [][]byte
			prefix := ""
			if !all {
				prefix = string(s.Access.FullName(nil))
			}
			if queue, found := s.Node.Shards.FindUnqueuedJobs(prefix, deletes); found {
				s.RefuseList(unqueuedJobsError(s, queue, "first delete the jobs of such queues with QPURGE"))
				return
			}
			s.Node.Shards.RelyOnAllRemovals(deletes)
			s.Node.Shards.ListsWith([]string{prefix}, func(full string) bool {
				if deletes(full) {
					lists = append(lists, []byte(full))
				}
				return true
			})
			if _, err := s.Node.Queues.DeleteLists(lists); err != nil {
				s.RefuseList(err)
				return
			}
			s.Reply.Status("OK")
		})
	}
}

// TYPE list
func Type(s *session.Session, args [][]byte) {
	s.Atomically(args[1:], session.ForReading, func() {
		if s.ListLen(args[1]) > 0 {
			s.Reply.Status(typeOf(s, args[1]))
		} else {
			s.Reply.Status("none")
		}
	})
}

// typeOf returns the type of a key that exists.
func typeOf(s *session.Session, full []byte) string {
	if s.Node.Shards.IsSortedSet(full) {
		return "zset"
	}
	return "list"
}

// DBSIZE. For a tenant, it counts only its own lists.
func DBSize(s *session.Session, _ [][]byte) {
	counts := func(full string) bool {
		_, own := s.Access.InDatabase(full)
		return own && s.Access.User().Counts(full)
	}
	s.AtomicallyAmong(counts, session.ForReading, func() {
		n := int64(s.Access.ListsInDatabase())
		for full := range s.EachOtherList {
			if counts(full) {
				n++
			}
		}
		s.Reply.Int(n)
	})
}

// shownBy returns a function that reports whether the client may see a list, and a filter lets it through.
func shownBy(s *session.Session, filter *scan.Filter) func(full string) bool {
	u := s.Access.User()
	return func(full string) bool {
		name, own := s.Access.InDatabase(full)
		return own && u.Queue(full) && filter.Matches(name)
	}
}

// KEYS pattern. It shows the lists that the user may access.
func Keys(s *session.Session, args [][]byte) {
	shows := shownBy(s, &scan.Filter{Pattern: glob.Simplify(string(args[1]))})
	s.AtomicallyAmong(shows, session.ForReading, func() { replyKeys(s, SelectForKeys(s, args).Prefixes, shows) })
}

func replyKeys(s *session.Session, prefixes []string, shows func(full string) bool) {
	from := len(s.Reply.B)
	n, err := reply.Whole(s, "use SCAN", func(more func() bool) {
		eachList(s, prefixes, func(full string) bool {
			if !shows(full) {
				return true
			}
			s.Reply.BulkString(s.Access.ShownName(full))
			return more()
		})
	})
	if err != nil {
		s.RefuseList(err)
		return
	}
	reply.InsertHead(s, from, func(head *resp.Reply) { head.Array(n) })
}

// SelectForDBSize returns the names that DBSIZE must ask the other nodes for. A user without any queue counts them all.
func SelectForDBSize(s *session.Session, _ [][]byte) session.Selection {
	if s.Access.User().Tenant() {
		return session.Selection{Prefixes: s.Access.Prefixes("")}
	}
	return session.Selection{Prefixes: []string{string(s.Access.FullName(nil))}}
}

// prefixMax limits what other nodes are sent of the pattern of KEYS, in bytes.
const prefixMax = 256

// SelectForKeys returns the names that KEYS must ask the other nodes for: those with the literal prefix of its pattern.
func SelectForKeys(s *session.Session, args [][]byte) session.Selection {
	return session.Selection{Prefixes: s.Access.Prefixes(glob.Prefix(string(args[1][:min(len(args[1]), prefixMax)])))}
}
