//go:build integration

package released

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const upgradePath = "upgrade every node to 0.6 first, one release at a time, or, with appendonly yes, stop all nodes and start them with this version"

// This version refuses nodes that are older than oldestPeer.
var (
	refusedReleases = releases[:slices.Index(releases, oldestPeer)]
	refusedRelease  = refusedReleases[len(refusedReleases)-1] // its nodes work with those of oldestPeer
)

// refusalOf returns the error about an outdated node.
func refusalOf(t *testing.T, n *node) string {
	return "node " + n.dial(t).Self().ID + " at " + n.Addr + " runs version 0.5 or older: " + upgradePath
}

// awaitRefusal waits until the log of a node names the upgrade path in a line about another node.
func awaitRefusal(t *testing.T, at, about *node) {
	t.Helper()
	id := about.dial(t).Self().ID
	servertest.Until(t, "the log names the upgrade path", upgradeWithin, func() bool {
		return slices.ContainsFunc(strings.Split(at.Log(), "\n"), func(line string) bool {
			return strings.Contains(line, upgradePath) && strings.Contains(line, id)
		})
	})
}

// awaitFailedMember waits until a node lists another one as failed, and has no link to it.
func awaitFailedMember(t *testing.T, at, about *node) {
	t.Helper()
	c := at.dial(t)
	id := about.dial(t).Self().ID
	servertest.Until(t, "the old node is a failed member", upgradeWithin, func() bool {
		return slices.ContainsFunc(c.Rows(), func(r servertest.Row) bool { return r.ID == id && r.Is("fail") && !r.Connected })
	})
}

// awaitReadiness waits until /readyz of a node answers with a status, and returns the text.
func awaitReadiness(t *testing.T, n *node, status int) (text string) {
	t.Helper()
	url := "http://127.0.0.1:" + n.dial(t).Info("server", "http_port") + "/readyz"
	client := http.Client{Timeout: upgradeWithin}
	servertest.Until(t, "/readyz says "+http.StatusText(status), upgradeWithin, func() bool {
		response, err := client.Get(url)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		text = string(body)
		return response.StatusCode == status
	})
	return text
}

// upgradeAtOnce stops all nodes, and then starts them with this version.
func upgradeAtOnce(t *testing.T, nodes cluster) {
	t.Helper()
	for _, n := range nodes {
		require.NoError(t, n.Stop())
	}
	for _, n := range nodes {
		n.start(t, servertest.Binary(t))
	}
	nodes.awaitLinks(t)
}

// Nodes of a refused release keep all their jobs if they are stopped together and started with this version.
func TestUpgradeAtOnce(t *testing.T) {
	t.Parallel()
	for _, release := range refusedReleases {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			old := releasedBinary(t, release)
			nodes := startCluster(t, withLog, old, old, old)
			kept := keep(t, nodes.dial(t), "before")
			upgradeAtOnce(t, nodes)
			fetchKept(t, nodes.dial(t), kept)
			awaitEmpty(t, nodes.dial(t), "kept", "dead")
			for _, n := range nodes {
				require.NotContains(t, n.Log(), upgradePath)
			}
		})
	}
}

// An operator begins a rolling upgrade from a refused release by mistake. Both sides say what is wrong and go on working.
// After either way out, each job comes once, and none that was acknowledged meanwhile.
func TestSkippedRelease(t *testing.T) {
	t.Parallel()
	throughOldestPeer := func(t *testing.T, nodes cluster) {
		nodes[1].restart(t, releasedBinary(t, oldestPeer))
		nodes[:2].awaitLinks(t)
		nodes[1:].awaitLinks(t)
		nodes[2].restart(t, releasedBinary(t, oldestPeer))
		nodes.awaitLinks(t)
		for _, n := range nodes[1:] {
			n.restart(t, servertest.Binary(t))
			nodes.awaitLinks(t)
		}
	}
	for name, c := range map[string]struct {
		release    string
		directives []string
		wayOut     func(*testing.T, cluster)
	}{
		"through 0.6":               {refusedRelease, withLog, throughOldestPeer},
		"through 0.6 without a log": {refusedRelease, withoutLog, throughOldestPeer},
		"all at once":               {refusedRelease, withLog, upgradeAtOnce},
		"all at once from 0.4":      {"4ec6773", withLog, upgradeAtOnce},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := releasedBinary(t, c.release)
			nodes := startCluster(t, c.directives, old, old, old)
			kept := keep(t, nodes.dial(t), "before")
			var done []string
			for range 40 {
				done = append(done, nodes[1].dial(t).Job("done", "done", "REPLICATE", "3"))
			}
			nodes[0].restart(t, servertest.Binary(t))
			checkRefusal(t, nodes)
			kept = append(kept, keep(t, nodes.dial(t), "meanwhile")...)
			for i, id := range done {
				nodes[i%2].dial(t).Do("ACKJOB", id) // without a log, the first node has no copy
			}
			c.wayOut(t, nodes)
			awaitReadiness(t, nodes[0], http.StatusOK)
			fetchKept(t, nodes.dial(t), kept)
			awaitEmpty(t, nodes.dial(t), "kept", "dead", "done")
		})
	}
}

// checkRefusal checks a cluster whose first node has this version, and the others a refused one.
func checkRefusal(t *testing.T, nodes cluster) {
	t.Helper()
	c := nodes[0].dial(t)
	var refusals []string
	for _, old := range nodes[1:] {
		refusals = append(refusals, refusalOf(t, old))
		awaitRefusal(t, nodes[0], old)
		awaitRefusal(t, old, nodes[0])
	}
	servertest.Until(t, "the old nodes count as failed", upgradeWithin, func() bool { return reachable(t, c) == 0 })
	servertest.Until(t, "/readyz names an old node", upgradeWithin, func() bool {
		text := awaitReadiness(t, nodes[0], http.StatusServiceUnavailable)
		return slices.ContainsFunc(refusals, func(refusal string) bool { return strings.Contains(text, refusal) })
	})
	rows := c.Rows()
	require.Len(t, rows, len(nodes), "they stay members")
	for _, r := range rows {
		require.True(t, r.Is("myself") || r.Is("fail") && !r.Connected, "%+v", r)
	}
	for _, entry := range servertest.Decode(t, c.Do("HELLO")).([]any)[3:] {
		require.Equal(t, "100", entry.([]any)[3], "HELLO sends clients elsewhere")
	}
	require.Contains(t, c.Do("ADDJOB", "q", "refused", "0", "REPLICATE", "2"), "-NOREPL")
	require.LessOrEqual(t, strings.Count(nodes[0].Log(), upgradePath), 2*len(nodes), "the line is not repeated at each try")
}

// An operator upgrades a node to this version while another one still runs 0.5. The node of 0.6 works with both. After the
// upgrade of the old node, each job comes once, and none that was acknowledged meanwhile.
func TestNodeThatWasLeftBehind(t *testing.T) {
	t.Parallel()
	between := releasedBinary(t, oldestPeer)
	nodes := startCluster(t, withLog, between, between, releasedBinary(t, refusedRelease))
	today := nodes[0]
	old := nodes[2]
	kept := keep(t, nodes.dial(t), "before")
	var done []string
	for i := range 42 {
		done = append(done, nodes[i%3].dial(t).Job("done", "done", "REPLICATE", "3"))
	}
	today.restart(t, servertest.Binary(t))
	nodes[:2].awaitLinks(t)
	awaitRefusal(t, today, old)
	awaitRefusal(t, old, today)
	awaitFailedMember(t, today, old)
	require.Contains(t, today.dial(t).Do("JSCAN", "0", "CLUSTER"), old.dial(t).Self().ID, "the reply names the node whose jobs may be missing")
	kept = append(kept, keep(t, nodes.dial(t), "meanwhile")...)
	for i, id := range done {
		require.Equal(t, one, nodes[i/3%3].dial(t).Do("ACKJOB", id))
	}
	old.restart(t, between)
	nodes.awaitLinks(t)
	awaitReadiness(t, today, http.StatusOK)
	fetchKept(t, nodes.dial(t), kept)
	awaitEmpty(t, nodes.dial(t), "kept", "dead", "done")
}

// A new node with the directive join finds only nodes of 0.5. It is not ready, so a rolling update does not go on. It joins
// after their upgrade.
func TestJoinOutdatedCluster(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t, refusedRelease)
	nodes := startCluster(t, withLog, old, old)
	seed := nodes[0].dial(t).Self()
	today := startNode(t, servertest.Binary(t), append(slices.Clone(withLog), "--join", "127.0.0.1:"+seed.Port+"@"+seed.Bus))
	servertest.Until(t, "/readyz names the upgrade path", upgradeWithin, func() bool {
		return strings.Contains(awaitReadiness(t, today, http.StatusServiceUnavailable), upgradePath)
	})
	c := today.dial(t)
	servertest.Until(t, "the node is alone", upgradeWithin, func() bool { return c.Linked(0) })
	for _, n := range nodes {
		n.restart(t, releasedBinary(t, oldestPeer))
	}
	append(nodes, today).awaitLinks(t)
	awaitReadiness(t, today, http.StatusOK)
}

// A node of a refused release does not become a peer of a single node, whichever side says MEET. After its upgrade, it does.
func TestMeetOutdatedNode(t *testing.T) {
	t.Parallel()
	for _, release := range refusedReleases {
		meetOutdatedNode(t, release)
	}
}

func meetOutdatedNode(t *testing.T, release string) {
	for _, at := range []string{"the old node", "the new node"} {
		t.Run(release+" at "+at, func(t *testing.T) {
			t.Parallel()
			today := startNode(t, servertest.Binary(t), withLog)
			old := startNode(t, releasedBinary(t, release), withLog)
			c := today.dial(t)
			if at == "the old node" {
				old.dial(t).Meet(c)
			} else {
				r := old.dial(t).Self()
				refusal := refusalOf(t, old)
				servertest.Until(t, "MEET names the upgrade path", upgradeWithin, func() bool { // a slow answer is only logged
					return strings.Contains(c.Do("CLUSTER", "MEET", "127.0.0.1", r.Port, r.Bus), refusal)
				})
			}
			awaitRefusal(t, today, old)
			awaitRefusal(t, old, today)
			servertest.Until(t, "the node is alone", upgradeWithin, func() bool { return c.Linked(0) })
			require.Equal(t, int64(1), jobFields(t, c, c.Job("q", "alone"))["repl"])

			old.restart(t, releasedBinary(t, oldestPeer))
			old.dial(t).Meet(c)
			cluster{today, old}.awaitLinks(t)
		})
	}
}

// A node joins a cluster in which one node still runs 0.5, and hears of that from a node of 0.6. It works with the node
// of 0.6 only, and the old one still hears of its acknowledgements.
func TestGossipAboutOutdatedNode(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, withLog, releasedBinary(t, refusedRelease), releasedBinary(t, oldestPeer))
	old := nodes[0]
	between := nodes[1]
	require.NoError(t, old.Stop()) // the new node could not reach a leader of 0.5
	followerOrOnlyNode(t, nodes[1:].dial(t))
	old.start(t, old.program)
	nodes.awaitLinks(t)
	id := between.dial(t).Job("q", "held by 0.5", "REPLICATE", "2")
	growing := old.dial(t).Job("growing", "gets a third copy when the cluster grows")
	today := startNode(t, servertest.Binary(t), withLog)
	c := today.dial(t)
	c.Meet(between.dial(t))
	cluster{between, today}.awaitLinks(t)
	awaitRefusal(t, today, old)
	awaitReadiness(t, today, http.StatusOK)
	awaitFailedMember(t, today, old) // it holds copies, and only a member is awaited for as long as its upgrade takes
	require.Len(t, jobFields(t, c, c.Job("other", "two copies"))["nodes-delivered"], 2)

	got, _ := fetch(t, c, "q")
	require.Equal(t, id, got)
	require.Equal(t, one, c.Do("ACKJOB", id))
	c.Do("ACKJOB", growing) // the copy may not be here yet

	// Lists work at each node, and are one list afterwards.
	nodes = append(nodes, today)
	pushed := []string{"at 0.5", "at 0.6", "here"}
	for i, n := range nodes.dial(t) {
		require.IsType(t, int64(0), servertest.Decode(t, n.Do("RPUSH", "list", pushed[i])))
	}
	old.restart(t, releasedBinary(t, oldestPeer))
	nodes.awaitLinks(t)
	awaitEmpty(t, nodes.dial(t), "q", "growing")
	for _, n := range nodes.dial(t) {
		awaitReply(t, n, ":3\r\n", "LLEN", "list")
		require.ElementsMatch(t, pushed, lrange(t, n, "list"))
	}
}
