package leader_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/peers"
)

const votersSettle = 12 * time.Second

// votingCluster returns some voters, the leader first, followed by spare nodes that are no members yet.
func votingCluster(t *testing.T, voters, spare int) (*nodetest.Cluster, []*nodetest.Node) {
	c := nodetest.NewCluster(t, voters+spare)
	n := slices.Clone(c.Nodes)
	setRoster(n[:voters])
	for _, m := range n[voters:] {
		m.SetPeers(nil)
	}
	for _, m := range n {
		m.Peers.SetRule(quorum.Always)
	}
	c.Run(votersSettle)
	at := slices.IndexFunc(n, func(m *nodetest.Node) bool { return m.Leader.Leads() })
	n[0], n[at] = n[at], n[0]
	return c, n
}

// setRoster makes some nodes each other's peers.
func setRoster(members []*nodetest.Node, replaced ...*nodetest.Node) {
	var list []peers.Peer
	for _, m := range members {
		gone := slices.Contains(replaced, m)
		list = append(list, peers.Peer{ID: m.Self.ID(), Failed: gone, Replaced: gone})
	}
	for i, m := range members {
		m.SetPeers(slices.Concat(list[:i], list[i+1:]))
	}
}

// isolate breaks all links of some nodes.
func isolate(nodes ...*nodetest.Node) {
	for _, m := range nodes {
		c := m.Cluster
		for _, o := range c.Nodes {
			c.Broken[[2]*nodetest.Node{m, o}] = c.Now
			c.Broken[[2]*nodetest.Node{o, m}] = c.Now
		}
	}
}

// requireVoters lets the cluster settle. Then some nodes must work, with a leader and so many voters.
func requireVoters(t *testing.T, voters int, nodes ...*nodetest.Node) {
	t.Helper()
	nodes[0].Cluster.Run(votersSettle)
	for _, m := range nodes {
		require.False(t, m.Peers.LacksMajority())
		require.Zero(t, m.Leader.VacantSince())
		require.Equal(t, voters, m.Peers.Voters())
	}
}

func TestLeavingNodesKeepNeededVotes(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 5, 0)
	n[3].Stopped = true
	n[4].Stopped = true
	n[1].Departure.SetLeaving(true)
	n[2].Departure.SetLeaving(true)
	isolate(n[3:]...)
	requireVoters(t, 5, n[:3]...)
	n[3].Stopped = false
	n[4].Stopped = false
	clear(c.Broken)
	requireVoters(t, 3, n...)
}

func TestLeavingWaitsForVotersThatOnlySeemToLive(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 5, 0)
	for _, m := range n[3:] {
		c.Broken[[2]*nodetest.Node{m, n[0]}] = c.Now // the leader's own links still look good
	}
	n[1].Departure.SetLeaving(true)
	n[2].Departure.SetLeaving(true)
	c.Run(500 * time.Millisecond)
	isolate(n[3:]...)
	requireVoters(t, 5, n[:3]...)
}

func TestLeaderFailsWhileANodeLeaves(t *testing.T) {
	t.Parallel()
	for size := 3; size <= 4; size++ {
		for after := time.Duration(0); after < 400*time.Millisecond; after += 50 * time.Millisecond {
			c, n := votingCluster(t, size, 0)
			n[1].Departure.SetLeaving(true)
			c.Run(after)
			isolate(n[0])
			requireVoters(t, 3, n[1:]...)
		}
	}
}

func TestNodesLeaveAndStopInTurn(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 0)
	for i, m := range n[:2] {
		m.Departure.SetLeaving(true)
		c.Run(time.Second)
		isolate(m)
		requireVoters(t, 2-i, n[i+1:]...)
	}
}

func TestNodeJoinsAndDiesWhileAVoterIsDown(t *testing.T) {
	t.Parallel()
	_, n := votingCluster(t, 3, 1)
	isolate(n[2])
	setRoster(n)
	requireVoters(t, 3, n[0], n[1], n[3])
	isolate(n[3])
	requireVoters(t, 3, n[:2]...)
}

func TestNewNodeAwaitsItsVoteForALimitedTime(t *testing.T) {
	t.Parallel()
	for _, linked := range []bool{true, false} {
		c, n := votingCluster(t, 3, 1)
		if !linked {
			c.Broken[[2]*nodetest.Node{n[3], n[2]}] = c.Now
		}
		setRoster(n)
		c.Run(time.Second)
		require.True(t, n[3].Peers.AwaitsVote())
		c.Run(7 * time.Second)
		require.Equal(t, !linked, n[3].Peers.AwaitsVote())
		c.Run(votersSettle)
		require.False(t, n[3].Peers.AwaitsVote())
	}
}

func TestReplacementTakesTheVote(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 1)
	isolate(n[2])
	setRoster(n, n[2])
	requireVoters(t, 3, n[0], n[1], n[3])
	isolate(n[0])
	requireVoters(t, 3, n[1], n[3])
	clear(c.Broken)
	setRoster(n)
	requireVoters(t, 4, n...)
}

func TestReplacementsAreNoMajorityUntilRecovered(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 2)
	isolate(n[:3]...)
	setRoster(n, n[:2]...)
	for range 2 { // first without links to the last voter, then with them
		c.Run(votersSettle)
		for _, m := range n {
			require.True(t, m.Peers.LacksMajority())
		}
		clear(c.Broken)
		isolate(n[:2]...)
	}
	c.Run(votersSettle)
	lost, err := n[4].Peers.RecoverMajority()
	require.NoError(t, err)
	require.ElementsMatch(t, []string{n[0].Self.ID(), n[1].Self.ID()}, lost)
	setRoster(n[2:])
	requireVoters(t, 3, n[2:]...)
}

func TestRemovalOfANeededVoterIsRefused(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 0)
	require.NoError(t, n[0].Peers.CheckRemoval(n[1].Self.ID()))
	isolate(n[2])
	c.Run(votersSettle)
	for _, m := range n[:2] {
		require.ErrorContains(t, n[0].Peers.CheckRemoval(m.Self.ID()), "no majority of the 3 voters")
	}
	require.NoError(t, n[0].Peers.CheckRemoval(n[2].Self.ID()))
	require.NoError(t, n[2].Peers.CheckRemoval(n[2].Self.ID()), "it has no majority to lose")
}

func TestAnnouncedRemovalsCountUntilWithdrawnOrExpired(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 0)
	p := n[0].Peers
	first := n[1].Self.ID()
	second := n[2].Self.ID()
	p.AnnounceRemoval(first)
	p.AnnounceRemoval(first)
	require.NoError(t, p.CheckRemoval(first))
	for range 2 {
		require.ErrorContains(t, p.CheckRemoval(second), "are being removed")
		p.WithdrawRemoval(first)
	}
	require.NoError(t, p.CheckRemoval(second))
	p.AnnounceRemoval(first)
	c.Run(votersSettle)
	require.NoError(t, p.CheckRemoval(second))
}

func TestRecoveryIsRefusedWhileNodesMayLive(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 5, 0)
	refused := func(reason string) {
		t.Helper()
		_, err := n[0].Peers.RecoverMajority()
		require.ErrorContains(t, err, reason)
	}
	refused("has a majority")
	isolate(n[0])
	c.Run(2500 * time.Millisecond)
	refused("may still be alive")
	delete(c.Broken, [2]*nodetest.Node{n[0], n[1]})
	delete(c.Broken, [2]*nodetest.Node{n[1], n[0]})
	c.Run(votersSettle)
	refused("has no link to it")
	n[0].Peers.SetRule(quorum.Never)
	refused("is off")
}

func TestSwitchingTheRuleOffAndOnRecovers(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 5, 0)
	isolate(n[:3]...)
	c.Run(votersSettle)
	setRoster(n[3:])
	for _, rule := range []quorum.Rule{quorum.Never, quorum.Always} { // faster than any message
		for _, m := range n[3:] {
			m.Peers.SetRule(rule)
		}
	}
	requireVoters(t, 2, n[3:]...)
}

func TestSearchEndsWhenAllMembersAreForgotten(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 0)
	isolate(n[1:]...)
	n[0].Joins = true
	n[0].Start(n[0].Self.ID(), 1)
	setRoster(n)
	c.Run(time.Second)
	require.False(t, n[0].Peers.Standalone())
	setRoster(n[:1])
	require.True(t, n[0].Peers.Standalone())
}

func TestNewNodeTakesTheVoteOfAnAbsentOne(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 1)
	isolate(n[2])
	setRoster(n)
	requireVoters(t, 3, n[0], n[1], n[3])
	require.True(t, n[0].Peers.VotersAre([]string{n[0].Self.ID(), n[1].Self.ID(), n[3].Self.ID()}))
	isolate(n[0])
	requireVoters(t, 3, n[1], n[3])
	clear(c.Broken)
	requireVoters(t, 4, n...)
}

func TestVotersThatNeverKnewADeadNodeAgreeThatItIsGone(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 2)
	for i, dead := range n[1:3] {
		isolate(dead)
		setRoster(slices.Concat(n[:1], n[2+i:4+i]))
		n[0].SetPeers(peersOf(n[1 : 4+i]))
		requireVoters(t, 3, n[0], n[3+i])
	}
	c.Run(time.Minute)
	require.Equal(t, 2, n[0].Peers.View().Gone.Len())
}

func peersOf(nodes []*nodetest.Node) (list []peers.Peer) {
	for _, m := range nodes {
		list = append(list, peers.Peer{ID: m.Self.ID()})
	}
	return list
}

// A node gets no vote while it has no link to one of the voters.
func TestNodeWithoutAVoteIsNoticed(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 1)
	c.Broken[[2]*nodetest.Node{n[2], n[3]}] = c.Now
	setRoster(n)
	c.Run(time.Minute)
	require.Equal(t, 3, n[0].Peers.Voters())
	require.Contains(t, []string{"no-vote", "unlinked"}, n[3].Peers.Impairment().Name)
	require.Zero(t, n[0].Peers.Impairment())

	clear(c.Broken)
	requireVoters(t, 4, n...)
	require.Zero(t, n[3].Peers.Impairment())
}

func TestMissingLinkIsNoticed(t *testing.T) {
	t.Parallel()
	c, n := votingCluster(t, 3, 0)
	c.Broken[[2]*nodetest.Node{n[1], n[2]}] = c.Now
	c.Run(5 * time.Second)
	require.Empty(t, n[1].Peers.Impairment().Name)
	c.Run(time.Minute)
	require.Equal(t, "unlinked", n[1].Peers.Impairment().Name)
	require.Empty(t, n[0].Peers.Impairment().Name)
	clear(c.Broken)
	c.Run(time.Second)
	require.Empty(t, n[1].Peers.Impairment().Name)
}
