package admin

import (
	"errors"

	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/session"
)

// BGREWRITEAOF
func BgRewriteAOF(s *session.Session, _ [][]byte) {
	log := s.Log // the session may end before the rewrite
	err := s.Rewrite(func(err error) {
		if err != nil {
			log.Warn("rewriting the append-only file failed; no job is lost: fix the error and repeat the command", "error", err)
			return
		}
		log.Info("the append-only file was rewritten")
	})
	switch {
	case err == nil:
		s.Reply.Status("Background append only file rewriting started")
	case errors.Is(err, persistence.ErrRewriting), errors.Is(err, persistence.ErrOn):
		s.Reply.Error("ERR Background append only file rewriting already in progress")
	default:
		s.Fail(err)
	}
}
