package admin

import (
	"slices"

	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/session"
)

// COMMAND [COUNT | DOCS [name ...] | INFO [name ...] | LIST]
func Command(s *session.Session, args [][]byte) {
	rows := slices.DeleteFunc(s.Commands.Offered(), func(cmd *session.Command) bool { return !works(cmd) })
	sub := ""
	if len(args) > 1 {
		sub = arg.Lower(args[1])
	}
	switch {
	case len(args) == 1, sub == "info" && len(args) == 2:
		s.Reply.Array(len(rows))
		for i := range rows {
			describe(s, rows[i])
		}
	case sub == "count" && len(args) == 2:
		s.Reply.Int(int64(len(rows)))
	case sub == "docs":
		s.Reply.Map(0)
	case sub == "list" && len(args) == 2:
		s.Reply.Array(len(rows))
		for i := range rows {
			s.Reply.BulkString(rows[i].Name)
		}
	case sub == "info":
		s.Reply.Array(len(args) - 2)
		for _, name := range args[2:] {
			if cmd := s.Commands.Find(name); works(cmd) {
				describe(s, cmd)
			} else {
				s.Reply.Null()
			}
		}
	default:
		reply.NoSubcommand(s, "ERR Unknown subcommand or wrong number of arguments.", "COMMAND", args)
	}
}

// describe writes the entry of a command for COMMAND. It has six elements in RESP2, and ten in RESP3, because RESP3
// clients expect the format of Redis 7. Only the commands of Redis have positions of keys.
func describe(s *session.Session, cmd *session.Command) {
	r := &s.Reply
	if r.Proto == 3 {
		r.Array(10)
	} else {
		r.Array(6)
	}
	r.BulkString(cmd.Name)
	r.Int(int64(cmd.Arity))
	names := cmd.Flags.Names()
	r.Array(len(names))
	for _, f := range names {
		r.Status(f)
	}
	step := 0
	if cmd.Keys.First != 0 {
		step = 1
	}
	for _, n := range [...]int{cmd.Keys.First, cmd.Keys.Last, step} {
		r.Int(int64(n))
	}
	if r.Proto == 3 {
		for range 4 { // ACL categories, tips, key specifications, subcommands
			r.Array(0)
		}
	}
}

// works reports whether a command is one of the port that the client uses.
func works(cmd *session.Command) bool { return cmd != nil && !cmd.OtherPort }
