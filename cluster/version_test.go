package cluster

import (
	"net/netip"
	"testing"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/admission"
)

// The tests in server/tests/released run the real versions 0.1 to 0.5. These give a node the gossip about one, and its hellos.

// gossipAbout returns what gossip says about a node without an address, which is never contacted.
func gossipAbout(id string, epoch int64, outdated bool) *memberlist.Node {
	return &memberlist.Node{Name: id, Meta: meta{low: versionLow, high: versionHigh, epoch: epoch, outdated: outdated}.append(nil)}
}

func TestOutdatedNodeBecomesNoMember(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	id := newID()
	g := a.gossip.Load()
	g.NotifyJoin(gossipAbout(id, 1, true))
	g.NotifyUpdate(gossipAbout(id, 2, true))
	require.Len(t, a.Members(), 1)
	require.NoError(t, a.CheckVersions(), "a node that joins nobody works on")

	g.NotifyUpdate(gossipAbout(id, 3, false))
	m, ok := a.find(id)
	require.True(t, ok && !m.Failed && !m.Outdated, "after its upgrade: %+v", m)

	gone := newID()
	g.NotifyJoin(gossipAbout(gone, 1, true))
	g.NotifyLeave(gossipAbout(gone, 1, true))
	eventually(t, "a dead one takes no space", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.peers[gone] == nil
	})
}

// Gossip cannot tell 0.5 from 0.6.
func TestNewNodeIsRefusedByItsHello(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	id := newID()
	g := a.gossip.Load()
	a.NoteVersion(id, true)
	for epoch := range int64(2) {
		g.NotifyUpdate(gossipAbout(id, 1+epoch, false))
		require.Len(t, a.Members(), 2, "each new process is dialled")
		a.NoteVersion(id, true)
		g.NotifyUpdate(gossipAbout(id, 1+epoch, false))
		require.Len(t, a.Members(), 1)
	}
	require.NoError(t, a.Save())
	require.Empty(t, a.ident.Peers())

	a.NoteVersion(id, false)
	m, ok := a.find(id)
	require.True(t, ok && !m.Failed && !m.Outdated, "after its upgrade: %+v", m)
}

// The other peer may run 0.6, and share jobs with both.
func TestNewNodeOf05StaysBesideASupportedPeer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		otherIsLate, otherIsOutdated bool
		members                      int
	}{
		"both are new":          {members: 3},
		"the other comes later": {otherIsLate: true, members: 3},
		"both run 0.5":          {otherIsOutdated: true, members: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startNode(t, nil)
			old := newID()
			other := newID()
			g := a.gossip.Load()
			g.NotifyJoin(gossipAbout(old, 1, false))
			if test.otherIsLate {
				a.NoteVersion(old, true)
			}
			g.NotifyJoin(gossipAbout(other, 1, false))
			a.NoteVersion(old, true)
			_, listed := a.find(old)
			require.Equal(t, !test.otherIsLate, listed, "a member is not dropped while the result is open")

			a.NoteVersion(other, test.otherIsOutdated)
			require.Len(t, a.Members(), test.members)
			m, listed := a.find(old)
			require.Equal(t, listed, m.Failed)
		})
	}
}

func TestOutdatedMemberCountsAsFailed(t *testing.T) {
	t.Parallel()
	for name, gossipShowsIt := range map[string]bool{"version 0.4": true, "version 0.5": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startNode(t, nil)
			id := newID()
			g := a.gossip.Load()
			g.NotifyJoin(gossipAbout(id, 1, false))
			a.NoteVersion(id, false)
			a.NoteVersion(id, !gossipShowsIt)
			for epoch := range int64(2) {
				g.NotifyUpdate(gossipAbout(id, 2+epoch, gossipShowsIt))
				m, ok := a.find(id)
				require.True(t, ok && m.Failed && m.Outdated, "%+v", m)
			}
			eventually(t, "logged", func() bool { return a.log.count("upgrade every node to 0.6 first") == 1 })
			require.Zero(t, a.log.count("node failed"))
			require.NoError(t, a.Save())
			require.Len(t, a.ident.Peers(), 1, "it stays in nodes.conf")

			g.NotifyUpdate(gossipAbout(id, 4, false))
			a.NoteVersion(id, false)
			m, ok := a.find(id)
			require.True(t, ok && !m.Failed && !m.Outdated, "after its upgrade: %+v", m)
		})
	}
}

func TestCheckVersions(t *testing.T) {
	t.Parallel()
	member := peer{alive: true}
	old := peer{alive: true, outdatedHello: true}
	stopped := peer{meta: meta{outdated: true}}
	stranger := peer{alive: true, refused: true, meta: meta{outdated: true}}
	forgotten := peer{alive: true, refused: true, hidden: true, meta: meta{outdated: true}}
	for name, test := range map[string]struct {
		peers        []peer
		joins, fails bool
	}{
		"alone":                           {},
		"the first of three":              {peers: []peer{old, old}, fails: true},
		"the second of five":              {peers: []peer{member, old, old, old}, fails: true},
		"one of three was left behind":    {peers: []peer{member, old}},
		"all old nodes are stopped":       {peers: []peer{stopped, stopped}},
		"met by a stranger":               {peers: []peer{stranger}},
		"joins an old cluster":            {peers: []peer{stranger}, joins: true, fails: true},
		"the old node was made to forget": {peers: []peer{forgotten}, joins: true},
	} {
		c := &Cluster{peers: peerTable{}}
		if test.joins {
			c.o.Join = []string{"127.0.0.1"}
		}
		for _, p := range test.peers {
			c.peers[newID()] = &p
		}
		if test.fails {
			require.ErrorIs(t, c.CheckVersions(), admission.ErrOutdated, name)
		} else {
			require.NoError(t, c.CheckVersions(), name)
		}
	}
}

// A MEET of an outdated node neither undoes a RESET nor gets a reply.
func TestMeetByOutdatedNode(t *testing.T) {
	t.Parallel()
	a := startNode(t, nil)
	id := newID()
	require.NoError(t, a.Reset(false))
	a.handleMessage(message{kind: msgMeet, id: id, meta: meta{outdated: true, ip: netip.MustParseAddr("127.0.0.1"), bus: a.BusPort()}})
	require.Equal(t, 1, a.log.count("node="+id))
	a.mu.Lock()
	defer a.mu.Unlock()
	require.True(t, a.isolated)
}
