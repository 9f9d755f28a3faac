package command

import (
	"math"

	"github.com/disqo/disqo/server/glob"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// The commands of Redis for keys. A key is a queue with queued jobs, so each key is a list.

// DEL list [list ...]
func del(s *session.Session, args [][]byte) {
	s.Atomically(args[1:], true, func() {
		deleted, err := s.Node.DeleteLists(args[1:])
		replyRemoved(s, deleted, err)
	})
}

// EXISTS list [list ...]
func exists(s *session.Session, args [][]byte) {
	s.Atomically(args[1:], false, func() {
		n := int64(0)
		for _, name := range args[1:] {
			if s.ListLen(name) > 0 {
				n++
			}
		}
		s.Reply.Int(n)
	})
}

// allLists returns the function of a command that looks at all lists at once.
func allLists(run func(*session.Session, [][]byte)) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) { s.Atomically(nil, false, func() { run(s, args) }) }
}

// eachList calls yield with the name of each list of the cluster, until yield returns false.
func eachList(s *session.Session, yield func(full string) bool) {
	more := true
	s.Node.ScanLists(0, -1, func(full string) bool {
		more = yield(full)
		return more
	})
	if more {
		s.EachOtherList(yield)
	}
}

// flush returns the function of FLUSHDB or FLUSHALL.
//
// FLUSHDB [ASYNC|SYNC]
func flush(all bool) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		if len(args) > 2 || len(args) == 2 && !session.Is(args[1], "ASYNC") && !session.Is(args[1], "SYNC") {
			s.Fail(session.ErrSyntax)
			return
		}
		s.Atomically(nil, true, func() {
			var lists [][]byte
			s.Node.ScanLists(0, -1, func(full string) bool {
				if _, own := s.InDatabase(full); own || all {
					lists = append(lists, []byte(full))
				}
				return true
			})
			if _, err := s.Node.DeleteLists(lists); err != nil {
				s.RefuseList(err)
				return
			}
			s.Reply.Status("OK")
		})
	}
}

// TYPE list
func typeOf(s *session.Session, args [][]byte) {
	if s.ListLen(args[1]) > 0 {
		s.Reply.Status("list")
	} else {
		s.Reply.Status("none")
	}
}

// DBSIZE. For a tenant, it counts only its own lists.
func dbSize(s *session.Session, _ [][]byte) {
	n, u := int64(0), s.User()
	eachList(s, func(full string) bool {
		if _, own := s.InDatabase(full); own && u.Counts(full) {
			n++
		}
		return true
	})
	s.Reply.Int(n)
}

// KEYS pattern. It shows the lists that the user may access.
func keys(s *session.Session, args [][]byte) {
	pattern, u := glob.Simplify(string(args[1])), s.User()
	from := len(s.Reply.B)
	n, err := writeWhole(s, "use SCAN", func(more func() bool) {
		eachList(s, func(full string) bool {
			name, own := s.InDatabase(full)
			if !own || !u.Queue(full) || !matchesKey(pattern, name) {
				return true
			}
			s.Reply.BulkString(name)
			return more()
		})
	})
	if err != nil {
		s.RefuseList(err)
		return
	}
	insertHead(s, from, func(head *resp.Reply) { head.Array(n) })
}

// matchesKey matches the name of a list with a pattern. Only the pattern * matches the empty name.
func matchesKey(pattern, name string) bool { return pattern == "*" || glob.Match(pattern, name) }

// SCAN cursor [MATCH pattern] [COUNT n] [TYPE type]. It shows the lists that the user may access.
func scan(s *session.Session, args [][]byte) {
	a := scanArgs{count: 10}
	var ok bool
	if a.cursor, ok = parseCursor(args[1]); !ok {
		s.Reply.Error("ERR invalid cursor")
		return
	}
	pattern, lists := "*", true
	for i := 2; i < len(args); i += 2 {
		if i+1 == len(args) {
			s.Fail(session.ErrSyntax)
			return
		}
		switch {
		case session.Is(args[i], "MATCH"):
			pattern = glob.Simplify(string(args[i+1]))
		case session.Is(args[i], "COUNT"):
			n, ok := session.StrictInt(args[i+1])
			if !ok {
				s.Fail(session.ErrNotInteger)
				return
			}
			if n < 1 {
				s.Fail(session.ErrSyntax)
				return
			}
			a.count = min(n, math.MaxInt32/10)
		case session.Is(args[i], "TYPE"):
			lists = session.Is(args[i+1], "LIST")
		default:
			s.Fail(session.ErrSyntax)
			return
		}
	}
	u := s.User()
	replyScan(s, &a, func(cursor uint64, steps int, more func() bool) uint64 {
		show := func(full string) bool {
			name, own := s.InDatabase(full)
			if !lists || !own || !u.Queue(full) || !matchesKey(pattern, name) {
				return true
			}
			s.Reply.BulkString(name)
			return more()
		}
		if cursor == 0 { // no cursor leads to the queues of other nodes, so the first step has them all
			s.EachOtherList(func(full string) bool { return show(full) || len(s.Reply.B) < s.ReplyLimit() })
		}
		return s.Node.ScanLists(cursor, steps, show)
	})
}
