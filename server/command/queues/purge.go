package queues

import (
	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
)

// QPURGE queue [STATE s]... [bcast]
func QPurge(s *session.Session, args [][]byte) {
	var classes store.Classes
	bcast := false
	for i := 2; i < len(args); i++ {
		switch {
		case arg.Is(args[i], "BCAST"):
			bcast = true
		case arg.Is(args[i], "STATE") && i+1 < len(args):
			i++
			c, ok := purgeable[arg.Lower(args[i])]
			if !ok {
				s.Fail(fault.Reply("ERR STATE must be queued, active, delayed, wait-repl or dead"))
				return
			}
			classes |= c
		default:
			s.Fail(arg.UsageError(fault.ErrSyntax, "QPURGE", args, i))
			return
		}
	}
	if classes == 0 {
		classes = store.Purgeable
	}
	deleted, err := s.Node.Queues.Purge(args[1], classes, bcast, &s.Logged)
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Int(int64(deleted))
}

// purgeable maps the states in QPURGE to classes of jobs.
var purgeable = map[string]store.Classes{
	"queued":    store.ClassQueued.Of(),
	"active":    store.ClassActive.Of() | store.ClassDelayed.Of(),
	"delayed":   store.ClassDelayed.Of(),
	"wait-repl": store.ClassWaiting.Of(),
	"dead":      store.ClassDead.Of(),
}
