package cluster

import (
	"testing"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/admission"
)

// gossipAbout returns what gossip says about a node of 0.7 or older. It has no address, so it is never contacted.
func gossipAbout(id string, epoch int64) *memberlist.Node {
	return &memberlist.Node{Name: id, Meta: meta{low: versionOf07, high: versionOf07, epoch: epoch}.append(nil)}
}

// The next release refuses 0.7 by raising versionLow, and must still work with this one.
func TestGossipTellsThisReleaseFrom07(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	g := a.gossip.Load()
	require.NoError(t, g.NotifyAlive(gossipAbout(newID(), 1)))
	own, err := decodeMeta(g.NodeMeta(0))
	require.NoError(t, err)
	require.Equal(t, versionOf07, own.low)
	require.Greater(t, own.high, versionOf07)
}

func TestOutdatedNodeCountsAsFailed(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	id := newID()
	g := a.gossip.Load()
	g.NotifyJoin(gossipAbout(id, 1))
	a.NoteVersion(id, true)
	for epoch := range int64(2) {
		g.NotifyUpdate(gossipAbout(id, 1+epoch))
		m, ok := a.find(id)
		require.True(t, ok && m.Failed && m.Outdated, "%+v", m)
	}
	eventually(t, "logged", func() bool { return a.log.count("runs version 0.6 or older: upgrade every node to 0.7 first") == 1 })
	require.Zero(t, a.log.count("node failed"), "that line would suggest CLUSTER FORGET")
	require.ErrorContains(t, a.CheckVersions(), id)
	require.NoError(t, a.Save())
	require.Len(t, a.ident.Peers(), 1, "it stays in nodes.conf")

	g.NotifyUpdate(gossipAbout(id, 3))
	a.NoteVersion(id, false)
	m, ok := a.find(id)
	require.True(t, ok && !m.Failed && !m.Outdated, "after its upgrade: %+v", m)
	require.NoError(t, a.CheckVersions())
}

func TestCheckVersions(t *testing.T) {
	t.Parallel()
	member := peer{alive: true}
	old := peer{alive: true, outdated: true}
	stopped := peer{outdated: true}
	forgotten := peer{alive: true, outdated: true, hidden: true}
	for name, test := range map[string]struct {
		peers []peer
		want  error
	}{
		"alone":                        {},
		"the first of three":           {[]peer{old, old}, admission.ErrOutdated},
		"the second of five":           {[]peer{member, old, old, old}, admission.ErrOutdated},
		"one of three was left behind": {peers: []peer{member, old}},
		"all old nodes are stopped":    {peers: []peer{stopped, stopped}},
		"the old node was forgotten":   {peers: []peer{forgotten}},
	} {
		c := &Cluster{peers: peerTable{}}
		for _, p := range test.peers {
			c.peers[newID()] = &p
		}
		require.ErrorIs(t, c.CheckVersions(), test.want, name)
	}
}
