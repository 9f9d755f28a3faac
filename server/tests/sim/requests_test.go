package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A node that has just started reaches the owner of a job, whichever of their links exist by then.
func TestCommandJustAfterAStart(t *testing.T) {
	t.Parallel()
	s := newSim(Options{Seed: 1, Nodes: 2})
	defer s.endCoroutines()
	s.wholeBrokers = true
	s.profile.loss = 0
	s.profile.misdelivered = 0
	s.recoverPanics(func() {
		owner := s.addNode()
		other := s.addNode()
		s.gossip()
		s.waitForLinks()
		for after := unit.Millis(0); after < 100; after += 5 {
			id := owner.addJobs("ADDJOB mail body 0 REPLICATE 1")[0]
			s.faults.kill(other, 3*second)
			s.waitUntil(minute, func() bool { return other.alive })
			s.advance(s.now + after)
			require.Equal(t, []string{"1"}, other.askAndWait("ACKJOB "+id.String()), "%d ms after the start", after)
		}
	})
	require.Nil(t, s.failure)
}

// The return of a held job does not count as the effect of a NACK that its consumer sends at the same time.
func TestHeldReturnIsNoRequest(t *testing.T) {
	t.Parallel()
	plain := request{op: wire.OpNack}
	free := request{op: wire.OpNack, options: []string{"DELAY", "3", "FREE"}}
	held := wire.Command{Op: wire.OpNack, Free: true}
	require.False(t, plain.mayBe(held))
	require.False(t, free.mayBe(held))
	require.False(t, plain.mayBe(wire.Command{Op: wire.OpNack, Free: true, Delay: -1, Crashed: true}))
	require.True(t, plain.mayBe(wire.Command{Op: wire.OpNack, Delay: -1}))
	require.True(t, free.mayBe(wire.Command{Op: wire.OpNack, Free: true, Delay: 3}))
}

// The owner has lost a job, and got it back from a node that does not know all holders. ACKJOB at one of these must end its copy too.
func TestAckAtAHolderThatTheOwnerDoesNotKnow(t *testing.T) {
	t.Parallel()
	s := newSim(Options{Seed: 1, Nodes: 2})
	defer s.endCoroutines()
	s.wholeBrokers = true
	s.profile.loss = 0
	s.profile.misdelivered = 0
	owner := s.addNode()
	holder := s.addNode()
	s.gossip()
	s.waitForLinks()
	id := owner.addJobs("ADDJOB mail body 0 REPLICATE 2")[0]
	s.advance(s.now + newsTime)
	dropped := wire.Wrap(&wire.Dropped{ID: id})
	forget := func(sh *store.Shard, now unit.Millis, fx *model.Effects) {
		require.NoError(t, sh.Receive(now, owner.node.Peers.View().Known.At(0), dropped, fx))
	}
	require.NoError(t, owner.node.Shards.Apply(owner.node.Shards.ByHash(id.Hash()), shards.ForJobs(1), &shards.AOFPos{}, forget))
	require.Equal(t, []string{"1"}, holder.askAndWait("ACKJOB "+id.String()))
	s.advance(s.now + newsTime)
	require.False(t, holder.hasLive(id))
}

// A node stops with the only copy of a job, because its peer is leaving. An ACKJOB there counts no job, but ends it at the node's return.
func TestAckAtALeavingNodeWaitsForTheOnlyCopy(t *testing.T) {
	t.Parallel()
	s := newSim(Options{Seed: 1, Nodes: 2})
	defer s.endCoroutines()
	s.wholeBrokers = true
	s.profile.loss = 0
	s.profile.misdelivered = 0
	s.profile.logs = defaultLogs
	owner := s.addNode()
	leaver := s.addNode()
	s.gossip()
	s.waitForLinks()
	s.faults.setLeaving(leaver, true)
	s.advance(s.now + recoveryTime)
	id := owner.addJobs("ADDJOB mail body 0")[0]
	require.False(t, s.mayBeSingle(&job{repl: 2}))
	s.faults.stop(owner, minute, owner.start)
	require.True(t, s.waitUntil(minute, func() bool { return !owner.alive }))
	require.True(t, s.mayBeSingle(&job{repl: 2}))
	require.Equal(t, []string{"0"}, leaver.askAndWait("ACKJOB "+id.String()))
	require.True(t, s.waitUntil(2*minute, func() bool { return owner.alive }))
	require.True(t, owner.hasLive(id))
	require.True(t, s.waitUntil(recoveryTime, func() bool { return !owner.hasLive(id) }))
}

// A command may get its turn while the replies of a session are sent, and then wait for other nodes.
func TestSessionMayWaitWhileItAnswers(t *testing.T) {
	t.Parallel()
	s := threeVoters(t)
	p := s.procs[0]
	answered := false
	c := p.connect()
	c.whenLogged(c.s.WaitLogged, func() bool {
		p.await(func() bool { return false }, p.clock()+newsTime)
		answered = true
		return false
	}, c.s.Due)
	require.True(t, s.waitUntil(second, func() bool { return answered }))
}

func TestKickedJobIsQueuedAtTheClientsNode(t *testing.T) {
	t.Parallel()
	s := threeVoters(t)
	for _, buriedAt := range s.procs {
		for _, p := range s.procs {
			id := buriedAt.addJobs("ADDJOB mail body 0")[0].String()
			require.Equal(t, []string{"1"}, buriedAt.askAndWait("BURY "+id))
			s.advance(s.now + second)
			require.Equal(t, []string{"1", "1", "1"}, p.askAndWait("KICKJOB "+id, "QLEN mail", "ACKJOB "+id), "node %d", p.num)
		}
	}
	require.Nil(t, s.failure)
}

// One of two jobs is unknown, and a silent node might have it.
func TestPartlyDoneCommandReturnsItsCount(t *testing.T) {
	t.Parallel()
	for _, queues := range []string{"~*", "~mail"} {
		s := threeVoters(t)
		p := s.procs[0]
		ids := p.addJobs("ADDJOB mail a 0", "ADDJOB mail b 0")
		live := " " + ids[0].String()
		deleted := " " + ids[1].String()
		p.askAndWait("GETJOB COUNT 2 FROM mail", "DELJOB"+deleted+" CLUSTER", "ACL SETUSER worker on >secret +@all "+queues)
		s.advance(s.now + second)
		s.faults.freeze(s.procs[2], minute)
		s.advance(s.now + second)
		cn := p.connect()
		cn.send("AUTH worker secret", "NACK"+live+deleted+" DELAY 0", "QLEN mail LOCAL", "NACK"+deleted)
		require.True(t, s.waitUntil(clientTimeout, func() bool { return len(cn.replies) == 4 }))
		require.Equal(t, []string{"1", "1"}, cn.replies[1:3], queues)
		require.Contains(t, cn.replies[3], "-TRYAGAIN", queues)
	}
}

// The owner decides whether a delayed job is retrying, because a holder may not have heard of its NACK yet.
func TestScanDirectlyAfterANack(t *testing.T) {
	t.Parallel()
	s := newSim(Options{Seed: 1, Nodes: 2})
	defer s.endCoroutines()
	s.wholeBrokers = true
	s.profile.loss = 0
	s.profile.misdelivered = 0
	owner := s.addNode()
	holder := s.addNode()
	s.gossip()
	s.waitForLinks()
	id := owner.addJobs("ADDJOB mail body 0 REPLICATE 2 DELAY 100")[0].String()
	s.advance(s.now + newsTime)
	scan := func(state string) string { return holder.askAndWait("JSCAN 0 BUSYLOOP CLUSTER STATE " + state)[0] }
	require.Contains(t, scan("scheduled"), id)
	require.Equal(t, "1", owner.askNow(nil, "NACK", id, "DELAY", "50"))
	require.NotContains(t, scan("scheduled"), id)
	require.Contains(t, scan("retrying"), id)
}
