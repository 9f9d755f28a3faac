package cluster

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestForget(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	mesh(t, nodes)
	a, b, c := nodes[0], nodes[1], nodes[2]
	id := c.id()
	require.ErrorIs(t, a.Forget(a.id()), ErrSelf)
	require.ErrorIs(t, a.Forget(newID()), ErrUnknown)
	require.NoError(t, a.Forget(id))
	require.ErrorIs(t, a.Forget(id), ErrUnknown)
	_, err := a.Dial(t.Context(), id)
	require.ErrorIs(t, err, ErrUnknown)
	a.UpdateAddress(id, "127.0.0.9", 1, 1)
	eventually(t, "saved", func() bool { return len(a.ident.Peers()) == 1 })
	require.NoError(t, c.SetLeaving(true)) // makes the others gossip about it
	eventually(t, "gossip came", func() bool { m, _ := b.find(id); return m.Leaving })
	_, ok := a.find(id)
	require.False(t, ok)
	require.Len(t, b.Members(), 3)

	a.meet(c)
	eventually(t, "met again", func() bool { return meshed(nodes) })
	require.NoError(t, a.Forget(id))
	c.meet(a)
	eventually(t, "met from there", func() bool { return meshed(nodes) })
}

// A MEET at one node undoes the FORGETs of all nodes, whichever of them it is sent to.
func TestMeetUndoesForgetEverywhere(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		forgetAt []int // these nodes forget node 2
		at, with int   // of the MEET
	}{
		"all forget it, one meets it":                         {[]int{0, 1, 3}, 0, 2},
		"all forget it, it meets one":                         {[]int{0, 1, 3}, 2, 0},
		"some forget it, one of them meets it":                {[]int{0, 3}, 0, 2},
		"some forget it, it meets one of them":                {[]int{0, 3}, 2, 0},
		"some forget it, one that has not forgotten meets it": {[]int{0, 3}, 1, 2},
		"some forget it, it meets one that has not forgotten": {[]int{0, 3}, 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 4)
			mesh(t, nodes)
			id := nodes[2].id()
			for range 2 { // a MEET does not weaken later FORGETs
				for _, i := range test.forgetAt {
					require.NoError(t, nodes[i].Forget(id))
				}
				require.NoError(t, nodes[2].SetLeaving(!nodes[2].Self().Leaving)) // makes the others gossip about it
				settled(t, nodes, id)
				for _, i := range test.forgetAt {
					_, ok := nodes[i].find(id)
					require.False(t, ok, "gossip does not undo a FORGET")
				}
				nodes[test.at].meet(nodes[test.with])
				took := eventually(t, "known to all", func() bool { return meshed(nodes) })
				t.Logf("known to all after %v", took)
				settled(t, nodes, id)
			}
		})
	}
}

// settled waits until all nodes have heard by gossip what a node says about itself.
func settled(t *testing.T, nodes []*testNode, id string) {
	t.Helper()
	at := slices.IndexFunc(nodes, func(n *testNode) bool { return n.id() == id })
	eventually(t, "gossip came", func() bool {
		nodes[at].mu.Lock()
		want := nodes[at].meta()
		nodes[at].mu.Unlock()
		return !slices.ContainsFunc(nodes, func(n *testNode) bool {
			n.mu.Lock()
			defer n.mu.Unlock()
			return n != nodes[at] && n.peers[id].meta != want
		})
	})
}

// Only a MEET ends a FORGET. A RESET ends with the node's next epoch.
func TestForgetAndTime(t *testing.T) {
	t.Parallel()
	r, id, now := peerTable{}, newID(), time.Now()
	m := meta{low: 1, high: 1, epoch: 5, metEpoch: 5}
	r.setAlive(id, m, now)
	r.hide(id, false, 0, now)
	r.setDead(id, now)
	now = now.Add(1000 * time.Hour)
	r.expire(now, time.Second)
	m.epoch = 6
	r.setAlive(id, m, now)
	require.Empty(t, r.members(), "it was restarted")
	m.epoch, m.metEpoch = 7, 7
	r.setAlive(id, m, now)
	require.Len(t, r.members(), 1, "another node has met it")

	unheard := peerTable{}
	unheard.addSaved(Member{ID: id}, now)
	unheard.hide(id, false, 0, now)
	unheard.setAlive(id, m, now)
	require.Empty(t, unheard.members(), "that MEET came before the FORGET")

	r.hide(id, true, 0, now)
	r.unhide(id, m.epoch, true)
	require.Empty(t, r.members(), "a late message from before the reset")
	m.epoch = 8
	r.setAlive(id, m, now)
	require.Len(t, r.members(), 1, "it left by itself and came back")

	for range membersMax {
		r.hide(newID(), true, 0, now)
	}
	require.Len(t, r, membersMax)
	require.False(t, r.hasCapacity(newID()))
	require.True(t, r.hasCapacity(id))
}

func TestResetHard(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	mesh(t, nodes)
	a, rest := nodes[0], nodes[1:]
	was := a.id()
	start := time.Now()
	require.NoError(t, a.Reset(true))
	t.Logf("reset took %v", time.Since(start))
	require.NotEqual(t, was, a.id())
	require.Equal(t, a.id(), a.ident.ID())
	require.Len(t, a.Members(), 1)
	require.Empty(t, a.ident.Peers())
	eventually(t, "the others forgot it at once", func() bool { return meshed(rest) })
	t.Logf("forgotten after %v", time.Since(start))

	// The others gossip among themselves and send to the node. That changes nothing.
	require.NoError(t, rest[0].SetLeaving(true))
	eventually(t, "seen", func() bool { m, _ := rest[1].find(rest[0].id()); return m.Leaving })
	g := rest[0].gossip.Load()
	require.NoError(t, g.join(netip.AddrPortFrom(loopback(1), uint16(a.BusPort()))), "it answers, but ignores gossip")
	require.Len(t, a.Members(), 1)
	eventually(t, "it is not a member of any cluster", func() bool { return meshed(rest) })

	rest[1].meet(a)
	eventually(t, "met", func() bool { return meshed(nodes) })
	for _, n := range rest {
		_, ok := n.find(was)
		require.False(t, ok)
	}
}

func TestResetSoft(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	mesh(t, nodes)
	a, rest := nodes[0], nodes[1:]
	was := a.id()
	require.NoError(t, a.Reset(false))
	require.Equal(t, was, a.id())
	require.Len(t, a.Members(), 1)
	eventually(t, "the others forgot it", func() bool { return meshed(rest) })
	a.meet(rest[0])
	eventually(t, "met", func() bool { return meshed(nodes) })
	require.NoError(t, a.Reset(false))
	eventually(t, "forgotten again", func() bool { return meshed(rest) })
	rest[1].meet(a)
	eventually(t, "met again", func() bool { return meshed(nodes) })
}

// Disque's test suite does this before each unit.
func TestResetAllAndMeet(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 5)
	mesh(t, nodes)
	for _, n := range nodes {
		require.NoError(t, n.Reset(true))
		n.timeout.Store(int64(3 * time.Second))
	}
	mesh(t, nodes)
	for _, n := range nodes {
		require.Zero(t, n.log.count("node failed"), "%s", &n.log.text)
	}
}

func TestResetThatCannotBeSaved(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	mesh(t, nodes)
	a := nodes[0]
	was := a.id()
	a.ident.mu.Lock()
	path := a.ident.path
	a.ident.path = a.dir + "/no/such/nodes.conf"
	a.ident.mu.Unlock()
	require.Error(t, a.Reset(true))
	require.Equal(t, was, a.id())
	require.True(t, meshed(nodes), "nothing has happened")
	require.Error(t, a.SetLeaving(true))
	require.False(t, a.Members()[0].Leaving)
	a.ident.mu.Lock()
	a.ident.path = path
	a.ident.mu.Unlock()
	a.stop()
	require.ErrorIs(t, a.Reset(false), ErrClosed)
	require.ErrorIs(t, a.Meet("127.0.0.1", 1, 0), ErrClosed)
}

// A restarted node does not learn of a forgotten node again, even if the others still consider that node alive.
func TestForgetOutlivesARestart(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	mesh(t, nodes)
	a, b, c := nodes[0], nodes[1], nodes[2]
	id := c.id()
	c.stop()
	require.NoError(t, a.Forget(id))
	require.NoError(t, a.Save())
	a.stop()
	a.start()
	eventually(t, "back", func() bool { return a.sees(b.id()) && b.sees(a.id()) })
	require.True(t, b.sees(id), "b was not told")
	require.Never(t, func() bool { _, ok := a.find(id); return ok }, 500*time.Millisecond, testPoll)
}
