package admin

import "github.com/disqo/disqo/server/session"

// MONITOR. If the client already uses MONITOR, there is no second reply.
func Monitor(s *session.Session, _ [][]byte) {
	if s.StartMonitor() {
		s.Reply.Status("OK")
	}
}
