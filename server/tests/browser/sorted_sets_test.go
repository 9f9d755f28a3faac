//go:build integration

package browser

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A follower shows a sorted set with its scores, and offers only what works on members.
func TestSortedSet(t *testing.T) {
	t.Parallel()
	c := servertest.StartNodes(t, 2, "--http-port", "any").Followers(t)[0].Dial(t)
	require.Equal(t, ":4\r\n", c.Do("ZADD", "due", "1798689064123", "remind", "0.1", "beta", "0.1", "alpha", "-inf", "reset"))
	b := open(t, c, "", false)
	b.seeIn(".badge", "sorted set")
	b.visit("#/queue/due")
	b.until(`/reset\s+-inf.*alpha\s+0.1\s.*beta\s+0.1\s.*remind\s+1798689064123/s.test(document.querySelector('#jobs')?.innerText)`)
	require.NotRegexp(t, "Add a job|dead jobs…|no worker", b.eval("document.body.innerText"))
	b.clickInRow("alpha", "a")
	b.seeIn(".facts", "Score")
	b.see("Delete…")
	require.NotRegexp(t, "Promote|Bury", b.eval("document.body.innerText"))
	b.click("Delete…")
	b.click("Delete")
	b.see("The first 3 members")
	require.Equal(t, "$-1\r\n", c.Do("ZSCORE", "due", "alpha"))
}
