//go:build integration

package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestWorkersOfUsersAndDatabases(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--user", "mailer", "on", ">pw", "~mail", "+@inspect")
	both := named(t, nodes[0], "both")
	other := named(t, nodes[0], "other")
	third := named(t, nodes[0], "third")
	both.Job("billing", "x", "REPLICATE", "1")
	require.Contains(t, both.Do("GETJOB", "FROM", "mail", "billing"), "billing")
	fetchIDs(t, other, "billing", 1)
	require.Equal(t, ok, third.Do("SELECT", "3"))
	fetchIDs(t, third, "mail", 1)
	for _, n := range nodes {
		c := dial(t, n, 3)
		require.Equal(t, []any{"db3:mail"}, workersOf(t, c, "CLUSTER")["third"]["queues"])
		require.Equal(t, ok, c.Do("SELECT", "3"))
		seen := workersOf(t, c, "QUEUE", "mail", "CLUSTER")
		require.Len(t, seen, 1)
		require.Equal(t, []any{"mail"}, seen["third"]["queues"])

		c = n.Dial(t)
		require.Equal(t, ok, c.Do("AUTH", "mailer", "pw"))
		seen = workersOf(t, c, "CLUSTER")
		require.Len(t, seen, 1)
		require.Equal(t, []any{[]any{"mail"}, int64(1), int64(0)}, []any{seen["both"]["queues"], seen["both"]["queue-count"], seen["both"]["job-count"]})
		require.Contains(t, c.Do("WORKERS", "QUEUE", "billing"), "-NOPERM")
	}
}

// The leader runs these commands, but the workers belong to their own node.
func TestForwardedWorkers(t *testing.T) {
	t.Parallel()
	nodes := servertest.StartNodes(t, 3)
	followers := nodes.Followers(t)
	c := followers[0].Dial(t)
	getter := named(t, followers[0], "getter")
	popper := named(t, followers[0], "popper")
	require.Equal(t, ":1\r\n", c.Do("LPUSH", "list", "x"))
	eventually(t, "the node knows the list", func() bool { return c.Do("QLEN", "list") == ":1\r\n" })
	ids := fetchIDs(t, getter, "list", 1)
	require.Len(t, ids, 1)
	popper.Send("BRPOP empty 0\r\n")
	blockedClients(t, c, 1)
	require.Equal(t, ids, workersOf(t, c)["getter"]["ids"])
	for _, addr := range nodes.Addrs() {
		at := servertest.Dial(t, addr)
		all := workersOf(t, at, "CLUSTER")
		require.Len(t, all, 2)
		w := all["getter"]
		require.Equal(t, []any{c.Self().ID, getter.Conn.LocalAddr().String(), ids}, []any{w["node"], w["addr"], w["ids"]})
		require.Equal(t, []any{c.Self().ID, int64(1), []any{"empty"}}, []any{all["popper"]["node"], all["popper"]["waiting"], all["popper"]["queues"]})
		require.Equal(t, "getter", workerOf(t, at, ids[0], "CLUSTER"))
		if addr != followers[0].Addr {
			require.Empty(t, workersOf(t, at, "LOCAL"))
		}
	}
	silent := followers[1].Dial(t).Self().ID
	followers[1].Stop(t)
	list := decode(t, c.Do("WORKERS", "CLUSTER")).([]any)
	require.Equal(t, []any{"incomplete: no answer from " + silent}, list[2:])
}
