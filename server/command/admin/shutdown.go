package admin

import (
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/session"
)

// SHUTDOWN [REWRITE-AOF]
func Shutdown(s *session.Session, args [][]byte) {
	for i, word := range args[1:] {
		if i > 0 || !arg.Is(word, "REWRITE-AOF") {
			s.Fail(arg.UsageError(fault.ErrSyntax, "SHUTDOWN", args, i+1))
			return
		}
	}
	if len(args) == 2 {
		if err := s.RewriteAndWait(); err != nil {
			s.Log.Warn("SHUTDOWN REWRITE-AOF: rewriting the append-only file failed; no job is lost: fix the error and repeat the command", "error", err)
			s.Reply.Error("ERR Errors trying to SHUTDOWN. Check logs.")
			return
		}
	}
	s.Closing = true
	s.Shutdown()
}
