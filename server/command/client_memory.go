package command

import (
	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/session"
)

// rightKill is the right to close the connections of others.
var rightKill, _ = acl.RightFor("client", "kill")

// clientNoEvict is CLIENT NO-EVICT ON|OFF. Others are closed in place of such a client, so as in Redis it is for
// administrators.
func clientNoEvict(s *session.Session, mode []byte) {
	on, u := session.Is(mode, "ON"), s.User()
	mayKill := u.May(rightKill) && u.Every()
	switch {
	case !on && !session.Is(mode, "OFF"):
		s.Fail(session.ErrSyntax)
	case on && !mayKill:
		s.Reply.Error(session.NoCommandPermission(u, "client|no-evict"))
	default:
		s.Client.Memory.NoEvict.Store(on) // HTTP clients cannot send this, and all others have an account
		s.Reply.Status("OK")
	}
}
