//go:build integration

package browser

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The table of nodes shows which one is the leader.
func TestLeader(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	b := open(t, c, "", false)
	c.Meet(servertest.Start(t).Dial(t))
	b.see("leader)")
}
