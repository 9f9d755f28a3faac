package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/unit"
)

// The probe of the majority rule is cheap without a plan before it, so more seeds try where a partition hits a change of the voters.
func TestMajority(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4 * *simCount) {
		require.Nil(t, runMajorityProbe(Options{Seed: *simSeed + seed}), "seed %d", *simSeed+seed)
	}
}

func runMajorityProbe(o Options) *Failure {
	o.Nodes = 3 + int(o.Seed%3)
	o.Time = time.Millisecond
	s := newSim(o)
	s.chooseRule(true)
	s.recoverPanics(func() {
		for range o.Nodes {
			s.addNode()
		}
		s.gossip()
		s.probeMajority(s.rule)
	})
	s.endCoroutines()
	return s.failure
}

// threeVoters returns a cluster that has settled under the majority rule.
func threeVoters(t *testing.T) *sim {
	s := newSim(Options{Seed: 1, Nodes: 3, Time: time.Millisecond})
	t.Cleanup(s.endCoroutines)
	s.wholeBrokers = true
	for range s.o.Nodes {
		s.addNode()
	}
	s.gossip()
	s.advance(recoveryTime)
	return s
}

// A job becomes due at a node without a majority, before a waiting consumer's session has noticed that.
func TestWaitingConsumerGetsNoJobWithoutAMajority(t *testing.T) {
	t.Parallel()
	s := threeVoters(t)
	p := without(s.procs, s.leaderOf(s.procs[0]))[0]
	c := p.connect()
	c.send("ADDJOB due body 0 REPLICATE 1 DELAY 3")
	require.True(t, s.waitUntil(second, func() bool { return len(c.replies) == 1 }))
	c.send("GETJOB FROM due")
	s.net.separate([]*proc{p}, without(s.procs, p))
	require.True(t, s.waitUntil(minute, func() bool { return len(c.replies) == 2 }))
	require.False(t, isError(c.replies[0]), c.replies[0])
	require.Contains(t, c.replies[1], "-LEAVING")
}

// A partition ends at about the time when the nodes call each other absent, so only some of them have done so. A node must not work
// again on the vote of a peer whose report is still on its way.
func TestRegainedMajorityLasts(t *testing.T) {
	t.Parallel()
	for lasts := unit.Millis(3000); lasts < 3700; lasts += 20 {
		s := newSim(Options{Seed: uint64(lasts), Nodes: 4, Time: time.Millisecond})
		for range s.o.Nodes {
			s.addNode()
		}
		s.gossip()
		s.advance(recoveryTime)
		s.net.separate(s.procs[:2], s.procs[2:])
		s.advance(s.now + lasts)
		s.faults.heal()
		worked := map[*proc]bool{}
		for end := s.now + recoveryTime; s.now < end; s.advance(s.now + 10) {
			for _, p := range s.procs {
				require.False(t, worked[p] && !p.works(), "node %d, after a partition of %d ms", p.num, lasts)
				worked[p] = p.works()
			}
		}
		require.True(t, worked[s.procs[0]])
		s.endCoroutines()
	}
}

// The leader is cut off just as it adds voters. When it returns with that step, the side that has worked meanwhile must go on.
func TestLateVotersKeepTheMajority(t *testing.T) {
	t.Parallel()
	for lasts := unit.Millis(2200); lasts < 3400; lasts += 100 {
		s := newSim(Options{Seed: uint64(lasts), Nodes: 3, Time: time.Millisecond})
		s.profile.loss = 0
		s.profile.misdelivered = 0
		for range s.o.Nodes {
			s.addNode()
		}
		s.gossip()
		s.advance(recoveryTime)
		leader := s.leaderOf(s.procs[0])
		working := without(s.procs, leader)
		cut := []*proc{leader, s.addNode(), s.addNode()}
		require.True(t, s.waitUntil(minute, func() bool { return leader.voters.text != working[0].voters.text }))
		s.net.separate(cut, working)
		s.advance(s.now + lasts)
		s.faults.heal()
		if working[0].works() && working[1].works() {
			stops := func() bool { return !working[0].works() || !working[1].works() }
			require.False(t, s.waitUntil(recoveryTime, stops), "after a partition of %d ms", lasts)
		}
		require.True(t, s.waitUntil(recoveryTime, func() bool { return working[0].node.Peers.Voters() == len(s.procs) }))
		s.endCoroutines()
	}
}

// The others forget a leader that does not hear of it. They must wait until its backing has ended.
func TestForgottenLeaderEndsBeforeTheNextBegins(t *testing.T) {
	t.Parallel()
	t.Run("separated", func(t *testing.T) { forgetLeader(t, true) })
	t.Run("its pings are answered", func(t *testing.T) { forgetLeader(t, false) })
}

func forgetLeader(t *testing.T, separated bool) {
	s := threeVoters(t)
	leader := s.leaderOf(s.procs[0])
	others := without(s.procs, leader)
	if separated {
		s.net.separate([]*proc{leader}, others)
	}
	s.recoverPanics(func() {
		for _, p := range others {
			p.strangers = []*proc{leader}
			p.node.SetPeers(s.net.peersOf(p))
		}
		require.True(t, s.waitUntil(recoveryTime, func() bool { return others[0].servesAsLeader() || others[1].servesAsLeader() }))
	})
	require.Nil(t, s.failure)
}

// A node that is removed just after it has got new voters does not go on with the backing of the old ones.
func TestRemovedNodeLosesItsBacking(t *testing.T) {
	t.Parallel()
	s := threeVoters(t)
	_, p := s.drawRoles()
	s.addNode()
	require.True(t, s.waitUntil(minute, func() bool { return p.node.Peers.Voters() == len(s.procs) }))
	require.True(t, p.works())
	p.node.SetPeers(nil)
	require.False(t, p.works())
}

// A node loses all its peers while a push waits for the leader. It has no majority then, so it must not serve the list itself.
func TestWaitingPushFailsAtARemovedNode(t *testing.T) {
	t.Parallel()
	s := threeVoters(t)
	leader, p := s.drawRoles()
	s.faults.freeze(leader, minute)
	s.advance(s.now + 2*second)
	c := p.begin("RPUSH list element")
	s.advance(s.now + 10)
	p.node.SetPeers(nil)
	require.True(t, s.waitUntil(second, func() bool { return len(c.replies) == 1 }))
	require.Contains(t, c.replies[0], "-LEAVING")
	require.Zero(t, p.node.Shards.Jobs())
}

// A new node has worked without the rule, and then hears of the voters from a minority. It must stop at once.
func TestNewNodeStopsWhenItHearsOfVoters(t *testing.T) {
	t.Parallel()
	s := threeVoters(t)
	old := slices.Clone(s.procs)
	fresh := []*proc{s.addNode(), s.addNode()}
	s.net.separate(old[:1], old[1:])
	s.net.separate(fresh, old[1:])
	heal := s.net.separate(fresh, old[:1])
	know := func(strangers []*proc) {
		for _, p := range fresh {
			p.strangers = strangers
			p.node.SetPeers(s.net.peersOf(p))
		}
	}
	know(old)
	require.True(t, s.waitUntil(second, fresh[0].works))
	know(nil)
	heal()
	require.True(t, s.waitUntil(recoveryTime, fresh[0].needsMajority))
	require.False(t, fresh[0].works())
}
