//go:build integration

package released

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Half of the members are long dead, and were never forgotten. The others are upgraded without an outage, and say why the majority
// rule is not in force. It takes effect as soon as they are more than half of the members.
func TestUpgradeWithHalfOfTheMembersDead(t *testing.T) {
	t.Parallel()
	u, dead := startWithDeadMembers(t, 3)
	u.roll(t, servertest.Binary(t))
	for _, n := range u.cluster {
		c := n.dial(t)
		c.AwaitHealth("majority-rule-pending")
		require.Zero(t, c.InfoNumber("cluster_voters"))
		reason := c.Info("server", "health_reason")
		for _, part := range append(dead, "CLUSTER FORGET") {
			require.Contains(t, reason, part)
		}
		why, _, _ := strings.Cut(reason, ";") // the log names the nodes that were missing at its time, such as one that restarted
		n.awaitLog(t, why)
	}

	stopConsumers := u.run(t, func(l *load) []work { return l.consumers })
	u.underLoad(t, "FORGET", func() {
		require.Equal(t, ok, u.cluster[0].dial(t).Do("CLUSTER", "FORGET", dead[0]))
		u.awaitRule(t)
	})
	stopConsumers()
	require.Empty(t, u.refusals.take(""))
}

// Two of five members are long dead, and were never forgotten. They get no vote, so each of the other three can still restart.
func TestUpgradeWithTwoOfFiveMembersDead(t *testing.T) {
	t.Parallel()
	u, _ := startWithDeadMembers(t, 2)
	old := releasedBinary(t)
	u.afterRestart = func(int, string) {
		if u.countRunning(old) == 0 {
			u.awaitRule(t)
		}
	}
	u.roll(t, servertest.Binary(t), servertest.Binary(t))
}

// startWithDeadMembers starts a cluster of the release without options, and kills all but three nodes. It returns their IDs when the
// others know that they have failed.
func startWithDeadMembers(t *testing.T, count int) (u *upgrade, dead []string) {
	t.Helper()
	nodes := joinNodes(t, nil, slices.Repeat([]string{releasedBinary(t)}, 3+count)...)
	for _, n := range nodes[3:] {
		dead = append(dead, n.dial(t).Self().ID)
		n.Kill()
	}
	u = newUpgrade(nodes[:3])
	for _, c := range u.dial(t) {
		servertest.Until(t, "the dead members have failed", upgradeWithin, func() bool {
			return !slices.ContainsFunc(c.Rows(), func(r servertest.Row) bool { return slices.Contains(dead, r.ID) && !r.Is("fail") })
		})
	}
	return u, dead
}

// A cluster that had the majority rule with the release keeps its voters during the upgrade, and on the way back.
func TestUpgradeKeepsVoters(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t)
	u := newUpgrade(startCluster(t, []string{"--cluster-require-majority", "yes"}, old, old, old))
	var ids []string
	for _, c := range u.dial(t) {
		ids = append(ids, c.Self().ID)
	}
	slices.Sort(ids)
	versions := make([]int, len(ids))
	u.afterRestart = func(_ int, step string) {
		for i, n := range u.cluster {
			c := n.dial(t)
			require.Equal(t, len(ids), c.InfoNumber("cluster_voters"), step)
			awaitReply(t, c, ok, "CLUSTER", "CANSTOP")
			version := n.awaitSavedVoters(t, ids)
			require.GreaterOrEqual(t, version, versions[i], "%s: node %d has begun again with other voters", step, i+1)
			versions[i] = version
		}
	}
	for i, n := range u.cluster {
		awaitReply(t, n.dial(t), ok, "CLUSTER", "CANSTOP")
		versions[i] = n.awaitSavedVoters(t, ids)
	}
	u.roll(t, servertest.Binary(t), old)
}

// awaitSavedVoters waits until nodes.conf names these voters, and returns their version.
func (n *node) awaitSavedVoters(t *testing.T, ids []string) int {
	t.Helper()
	list := strings.Join(ids, ",")
	line := regexp.MustCompile(`(?m)^vars (?:voters|quorum) (\d+) \d+ ` + list + " " + list + "$")
	var found [][]byte
	servertest.Until(t, "the node has saved its voters", upgradeWithin, func() bool {
		text, err := os.ReadFile(filepath.Join(n.dir, "nodes.conf"))
		require.NoError(t, err)
		found = line.FindSubmatch(text)
		return found != nil
	})
	version, err := strconv.Atoi(string(found[1]))
	require.NoError(t, err)
	return version
}

// checkDefaultRule waits until the majority rule is in force, or else until each upgraded node names the nodes that run the release.
func (c cluster) checkDefaultRule(t *testing.T, old string) {
	t.Helper()
	if c.countRunning(old) == 0 {
		c.awaitRule(t)
		return
	}
	for _, n := range c {
		if n.program == old {
			continue
		}
		client := n.dial(t)
		servertest.Until(t, "the node names those without the rule", upgradeWithin, func() bool {
			reason := client.Info("server", "health_reason")
			isWrong := func(o *node) bool { return strings.Contains(reason, o.Addr) != (o.program == old) }
			return client.Info("server", "health") == "majority-rule-partial" && !slices.ContainsFunc(c, isWrong)
		})
	}
}

// awaitRule waits until the majority rule is in force, these nodes are the voters, and each is healthy.
func (c cluster) awaitRule(t *testing.T) {
	t.Helper()
	for _, n := range c {
		client := n.dial(t)
		servertest.Until(t, "the running nodes vote", upgradeWithin, func() bool { return client.InfoNumber("cluster_voters") == len(c) })
		client.AwaitHealth("ok")
		n.awaitLog(t, "the majority rule is in force")
	}
}

// countRunning returns how many nodes run a program.
func (c cluster) countRunning(program string) (count int) {
	for _, n := range c {
		if n.program == program {
			count++
		}
	}
	return count
}

// awaitLog waits until the node has logged a text since its latest start.
func (n *node) awaitLog(t *testing.T, text string) {
	t.Helper()
	servertest.Until(t, "the node logs: "+text, upgradeWithin, func() bool { return strings.Contains(n.Log(), text) })
}
