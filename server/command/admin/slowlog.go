package admin

import (
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/session"
)

// SLOWLOG GET [n] | LEN | RESET
func Slowlog(s *session.Session, args [][]byte) {
	sub := arg.Lower(args[1])
	switch {
	case sub == "reset" && len(args) == 2:
		s.Slowlog.Reset()
		s.Reply.Status("OK")
	case sub == "len" && len(args) == 2:
		s.Reply.Int(int64(s.Slowlog.Len()))
	case sub == "get" && len(args) <= 3:
		n := int64(10)
		if len(args) == 3 {
			var ok bool
			if n, ok = arg.ParseInt(args[2]); !ok {
				s.Fail(fault.ErrNotInteger)
				return
			}
		}
		slowlogGet(s, n)
	default:
		reply.NoSubcommand(s, "ERR Unknown SLOWLOG subcommand or wrong # of args. Try GET, RESET, LEN.", "SLOWLOG", args)
	}
}

func slowlogGet(s *session.Session, n int64) {
	list := s.Slowlog.Latest(n)
	s.Reply.Array(len(list))
	for _, e := range list {
		s.Reply.Array(4)
		s.Reply.Int(e.ID)
		s.Reply.Int(e.At.Unix())
		s.Reply.Int(e.Took.Microseconds())
		s.Reply.Array(len(e.Args))
		for _, a := range e.Args {
			s.Reply.BulkString(a)
		}
	}
}
