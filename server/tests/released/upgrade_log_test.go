//go:build integration

package released

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Without options, the release leaves the log of this version behind. After another upgrade, that log would bring back finished jobs.
func TestUpgradeRefusesOutdatedLog(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t)
	today := servertest.Binary(t)
	nodes := joinNodes(t, nil, old, old, old)
	roll := func(program string) {
		for _, n := range nodes {
			n.restart(t, program)
			nodes.awaitLinks(t)
			awaitReply(t, n.dial(t), ok, "CLUSTER", "CANSTOP")
		}
	}
	roll(today)
	var ids []string
	for _, c := range nodes.dial(t) {
		ids = append(ids, c.Job("mail", "finished later", "REPLICATE", "3"))
	}
	roll(old)
	c := nodes[0].dial(t)
	for range ids {
		id, _ := fetch(t, c, "mail")
		require.Contains(t, ids, id)
		require.Equal(t, one, c.Do("ACKJOB", id))
	}
	awaitEmpty(t, nodes.dial(t), "mail")
	waiting := c.Job("waiting", "stays", "REPLICATE", "3")

	for _, n := range nodes {
		require.NoError(t, n.Stop())
		for range 2 { // a service manager tries again
			refused := servertest.Launch(t, n.dir)
			require.Equal(t, 1, refused.ExitCode(t))
			require.Contains(t, refused.Log(), "appendonly yes")
			require.Regexp(t, "(?i)move.*appendonlydir|appendonlydir.*move", refused.Log())
		}
		require.NoError(t, os.Rename(filepath.Join(n.dir, "appendonlydir"), filepath.Join(t.TempDir(), "outdated")))
		n.start(t, today)
		nodes.awaitLinks(t)
		require.Empty(t, scan(t, n.dial(t), "mail"))
		awaitReply(t, n.dial(t), ok, "CLUSTER", "CANSTOP")
	}
	id, _ := fetch(t, nodes[0].dial(t), "waiting")
	require.Equal(t, waiting, id)
}

// A single node of the release that has no log keeps its jobs if it gets one before the upgrade.
func TestUpgradeOfSingleNodeWithoutLog(t *testing.T) {
	t.Parallel()
	n := startNode(t, releasedBinary(t), nil)
	c := n.dial(t)
	kept := keep(t, []*servertest.Client{c}, "before")
	require.Equal(t, one, c.Do("ACKJOB", c.Job("done", "done")))
	require.Equal(t, ok, c.Do("CONFIG", "SET", "appendonly", "yes"))
	servertest.Until(t, "the log is complete", upgradeWithin, func() bool { return c.Info("persistence", "aof_state") == "on" })

	plain := n.args
	n.args = slices.Concat(plain, []string{"--appendonly", "yes"})
	n.restart(t, servertest.Binary(t))
	n.args = plain
	n.restart(t, servertest.Binary(t))
	nodes := cluster{n}.dial(t)
	fetchKept(t, nodes, kept)
	awaitEmpty(t, nodes, "kept", "dead", "done")
}
