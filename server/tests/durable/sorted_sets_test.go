//go:build linux && integration

package durable

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Members, scores and the expiry time survive a crash, a compaction and a backup.
func TestSortedSetSurvives(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := startWithLog(t, dir, "always")
	c := p.Dial(t)
	servertest.Each(c, []string{
		"ZADD first 2 b 0.5 a -inf z 2 B 7 removed 9 popped", "ZINCRBY first 3 a", "ZREM first removed", "ZPOPMAX first",
		"EXPIREAT first 4000000000", "RENAME first s",
	}, strings.Fields)
	eventually(t, "the pop is acknowledged", func() bool { return infoNumber(t, c, "registered_jobs") == 4 })
	require.Equal(t, ":1\r\n", c.Do("ZADD", "s", "0", "last"))
	check := func(c *servertest.Client) {
		t.Helper()
		require.Equal(t, "[z -inf last 0 B 2 b 2 a 3.5]", fmt.Sprint(servertest.Decode(t, c.Do("ZRANGE", "s", "0", "-1", "WITHSCORES"))))
		require.Equal(t, ":4000000000\r\n:1\r\n", c.Do("EXPIRETIME", "s")+c.Do("DBSIZE"))
	}
	servertest.Replied(t, "*6...", c.Do("BACKUP", "backup"))
	check(startRestored(t, dir, filepath.Join(dir, "backup"), "always"))

	p.Kill(t)
	p = startWithLog(t, dir, "always")
	c = p.Dial(t)
	check(c)
	servertest.Replied(t, "+Background...", c.Do("BGREWRITEAOF"))
	eventually(t, "the rewrite has finished", func() bool { return info(c, "aof_rewrite_in_progress") == "0" })
	p.Kill(t)
	check(startWithLog(t, dir, "always").Dial(t))
}
