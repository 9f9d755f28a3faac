package session_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session/access"
	"github.com/disqo/disqo/server/session/route"
)

// inMulti is a session whose commands name no jobs.
type inMulti struct{}

func (inMulti) CurrentNode() *node.Node { return nil }
func (inMulti) InTransaction() bool     { return true }

func newScope(t *testing.T, directives ...string) (*access.Scope, *config.Config) {
	set, err := config.Load(directives)
	require.NoError(t, err)
	a := &access.Scope{}
	a.Init(&broker.Broker{Config: set}, &broker.Client{}, inMulti{})
	return a, set.Get()
}

func TestLogin(t *testing.T) {
	t.Parallel()
	a, cfg := newScope(t, "--requirepass", "pw")
	require.False(t, a.Authenticated(cfg))
	require.Same(t, acl.Nobody, a.User())
	a.SetLogin(broker.Login{Name: acl.DefaultName, Password: acl.HashOf([]byte("pw"))})
	require.True(t, a.Authenticated(cfg))
	a.SetLogin(broker.Login{})
	require.True(t, a.RightsLost())
}

func TestPinnedUserKeepsItsLimits(t *testing.T) {
	t.Parallel()
	a, cfg := newScope(t)
	a.Pin()
	require.Same(t, acl.Nobody, a.Refresh(cfg))
	u, err := acl.Default.With("resetkeys", "~mail")
	require.NoError(t, err)
	a.Adopt(u)
	i := slices.IndexFunc(catalog.Commands[:], func(c catalog.Command) bool { return c.Name == "qlen" })
	check := func(queue string) string {
		return a.Check(a.Refresh(cfg), &route.Traits{Command: &catalog.Commands[i]}, "qlen", [][]byte{[]byte("qlen"), []byte(queue)})
	}
	require.Empty(t, check("mail"))
	require.Equal(t, "NOPERM User default has no permissions to access the queue 'pay'", check("pay"))
	require.Equal(t, "multi", a.Refusal(acl.ReasonQueue, u.Name, "pay").Context)
}

func TestNamesInADatabase(t *testing.T) {
	t.Parallel()
	a, _ := newScope(t)
	a.SelectDatabase(3)
	full := string(a.FullName([]byte("mail")))
	require.Equal(t, "mail", a.ShownName(full))
	require.False(t, a.Sees("mail"))
	a.SelectDatabase(0)
	require.True(t, a.Sees(full))
	_, own := a.InDatabase(full)
	require.False(t, own)
}
