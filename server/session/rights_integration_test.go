//go:build integration

package session_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/config"
)

// The rights of a user may change after a command was admitted and before it waits. CloseUnauthorized does not see the
// waiting client yet, so the command must check the rights again.
func TestRightsLostBeforeTheWait(t *testing.T) {
	t.Parallel()
	first := newSession(t)
	change := func(rules ...string) {
		require.NoError(t, first.Config.UpdateUsers(func(c *config.Config) error {
			u, err := acl.NewUser("alice")
			require.NoError(t, err)
			u, err = u.With(rules...)
			require.NoError(t, err)
			c.User, err = c.User.With(u)
			return err
		}))
	}
	for _, line := range []string{"GETJOB FROM mail", "MONITOR", "SUBSCRIBE news sports"} {
		for _, less := range [][]string{{"on", ">pw", "~mail"}, {"off"}} {
			change("on", ">pw", "~*", "&news", "&sports", "+@all")
			s := first.another()
			s.Access.SetLogin(broker.Login{Name: "alice", Password: acl.HashOf([]byte("pw"))})
			cmd, fault := s.Admit(words(line))
			require.Empty(t, fault)
			change(less...)
			s.Run(cmd, words(line))
			require.Regexp(t, `^-NOPERM`, string(s.Reply.B), line)
			require.False(t, s.Waits() || s.Subscriber.GetsPushes() || s.info.Blocked.Load(), line)
			s.Close(0, 0)
		}
	}
}
