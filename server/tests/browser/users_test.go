//go:build integration

package browser

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A user who is limited to some queues sees those. Whatever is forbidden shows its error.
func TestLimitedUser(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	bury(t, c, c.Job("mail", "for ada"), "REASON", "bounced")
	secret := c.Job("payroll", "salary of ada")
	require.Equal(t, "+OK\r\n", c.Do("ACL", "SETUSER", "support", "on", ">s3cret", "~mail"))
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "requirepass", "other"))
	require.Equal(t, "+OK\r\n", c.Do("AUTH", "other"))
	b := launch(t, c, "support:s3cret@", false)
	b.allow("403")
	b.seeIn("#offline", "NOPERM")
	require.NotRegexp(t, "Loading|Connecting", b.eval("document.body.innerText"))

	require.Equal(t, "+OK\r\n", c.Do("ACL", "SETUSER", "support", "+@inspect"))
	b.tile("dead", "1")
	b.tile("queued", "0")
	b.seeIn("tbody tr", "mail")
	require.NotContains(t, b.eval("document.body.textContent"), "payroll")
	b.search("ada")
	b.seeIn("#jobs", "1 job")
	require.NotContains(t, b.eval("document.body.textContent"), "payroll")
	b.click("Select")
	b.click("Retry")
	b.seeIn(".notice.bad", "NOPERM")

	for _, view := range []string{"#/queue/payroll", jobView(secret), "#/config", "#/slowlog"} {
		b.visit("#/")
		b.tile("dead", "1")
		b.visit(view)
		b.seeIn("main .problem", "NOPERM")
		require.NotRegexp(t, "Loading|salary", b.eval("document.body.innerText"), view)
	}
}
