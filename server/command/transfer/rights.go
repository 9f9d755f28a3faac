package transfer

import (
	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/server/session/access"
)

// A user may export and import only what the ordinary commands would let them read and create.

// mayRun reports whether the client's user has the right to a command.
func mayRun(s *session.Session, command string) bool {
	right, _ := acl.RightFor(command, "")
	return s.Access.User().May(right)
}

// checkRight returns the error that a forbidden command would get, and notes the refusal in ACL LOG.
func checkRight(s *session.Session, command string) error {
	if mayRun(s, command) {
		return nil
	}
	u := s.Access.User()
	s.Access.LogRefused(acl.ReasonCommand, u.Name, command)
	return fault.Reply(access.NoCommandPermission(u, command))
}
