//go:build integration

package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestKeyspaceAgreesWithDBSize(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3, strings.Fields("--user ann on >pw ~s* +@all --user monitor on >pw +info +dbsize")...)
	for _, node := range nodes {
		c := node.Dial(t)
		c.Job("spread", "x")
		c.Job("at "+node.Addr, "x")
		c.Do("RPUSH", "list", "x")
		c.Do("ZADD", "set", "1", "x")
		c.Do("RPUSH", "db2:list", "x")
	}
	for _, node := range nodes {
		c := node.Dial(t)
		agree := func(db, keys string) {
			require.Equal(t, ":"+keys+"\r\n", c.Do("DBSIZE"))
			servertest.Until(t, db+" has "+keys, time.Minute, func() bool {
				return strings.Contains(c.Do("INFO", "keyspace"), db+":keys="+keys+",")
			})
		}
		c.Do("SELECT", "2")
		agree("db2", "1")
		c.Do("SELECT", "0")
		agree("db0", "6")
		c.Do("AUTH", "ann", "pw")
		agree("db0", "2")
		c.Do("AUTH", "monitor", "pw")
		agree("db0", "6")
	}
}
