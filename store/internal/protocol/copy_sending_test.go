package protocol_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// On a slow network a job costs as many copies as on a fast one, whether or not its producer waits.
func TestSlowLinksCarryEachCopyOnce(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 7, 70} {
		for sync := 1; sync <= 3; sync++ {
			m := storetest.NewMesh(t, nodes)
			m.Nodes[0].SlowLinks(4000)
			for range 5 {
				m.Nodes[0].Add(m.Spec("q", "b", 3, sync, 300))
			}
			m.Pass(20_000)
			require.Equal(t, 5*2, m.Sent[wire.KindReplJob], "%d nodes, SYNC %d", nodes, sync)
			require.Equal(t, 5*3, m.JobCount())
		}
	}
}

// If pings do not show the delay yet, each copy that a producer waits for gets one stand-in at most.
func TestStandInsAreLimited(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 9)
	m.Nodes[0].SlowLinks(4000).LagMs = 0
	m.Nodes[0].Add(m.Spec("q", "b", 3, 2, 300))
	m.Pass(20_000)
	require.Equal(t, 3, m.Sent[wire.KindReplJob])
}

// Nodes that are late but send other messages are only busy, and get more time than silent ones.
func TestBusyNodeIsReplacedLater(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		delay  unit.Millis
		heard  bool
		copies int
	}{{300, false, 3}, {300, true, 2}, {2000, true, 3}} {
		m := storetest.NewMesh(t, 9)
		links := m.Nodes[0].SlowLinks(c.delay)
		links.LagMs = 0
		links.Heard = c.heard
		m.Nodes[0].Add(m.Spec("q", "b", 3, 2, 300))
		m.Pass(5000)
		require.Equal(t, c.copies, m.Sent[wire.KindReplJob], "%+v", c)
	}
}

// A node with a stalled disk is heard too. If it is the only late one, the producer's timeout must not pass.
func TestOnlyLateNodeIsReplacedAtOnce(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 9)
	links := m.Nodes[0].SlowLinks(300)
	links.LagMs = 0
	links.Heard = true
	m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
	m.Pass(60)
	require.Equal(t, 2, m.Sent[wire.KindReplJob])
}

// The other holders ask a slow node before its copy has arrived. They must not go on counting that copy as missing.
func TestAllHoldersCountALateCopy(t *testing.T) {
	t.Parallel()
	late := 0
	for slow := 1; slow < 4; slow++ {
		m := storetest.NewMesh(t, 4)
		m.ExtraDelay = map[[2]int]unit.Millis{{0, slow}: 500}
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
		m.Pass(5000)
		late += m.JobCount() - 3
		for _, n := range m.Nodes {
			if h := n.S.Table.Handle(&id); h != 0 {
				require.Equal(t, m.JobCount(), n.S.Table.Confirmed(h).Len(), "at node %d, if node %d is slow", n.Num, slow)
			}
		}
	}
	require.Positive(t, late)
}

// Several nodes are slow, so holders ask each other before their copies have arrived. In the end, each counts all copies.
func TestSlowHoldersAndStandInsCountEachOther(t *testing.T) {
	t.Parallel()
	delays := [...]unit.Millis{0, 120, 500, 900}
	standIns := 0
	for choice := range 1 << 8 { // two bits for each link of node 0
		m := storetest.NewMesh(t, 5)
		m.ExtraDelay = map[[2]int]unit.Millis{}
		for i := range 4 {
			m.ExtraDelay[[2]int{0, i + 1}] = delays[choice>>(2*i)&3]
		}
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
		m.Pass(5000)
		standIns += m.JobCount() - 3
		requireAllCopiesCount(t, m, id)
	}
	require.Positive(t, standIns)
}

func requireAllCopiesCount(t *testing.T, m *storetest.Mesh, id jobid.ID) {
	t.Helper()
	for _, n := range m.Nodes {
		if h := n.S.Table.Handle(&id); h != 0 {
			require.Equal(t, m.JobCount(), n.S.Table.Confirmed(h).Len(), "at node %d, with the delays %v and %v", n.Num, m.ExtraDelay, m.AOFDelay)
		}
	}
}

func TestLargeCopiesGetMoreTime(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 5)
	m.Nodes[0].SlowLinks(300).LagMs = 0
	m.Nodes[0].Add(m.Spec("q", strings.Repeat("b", 1<<20), 3, 3, 300))
	m.Pass(5000)
	require.Equal(t, 2, m.Sent[wire.KindReplJob])
}

// A copy is sent again if the link that carries it is replaced, or the one that carries the answer. In that case it needs no
// body. Other nodes get none.
func TestCopyIsResentOverANewLink(t *testing.T) {
	t.Parallel()
	for cut, bodies := range map[[2]int]int{{0, 1}: 3, {1, 0}: 2} {
		m := storetest.NewMesh(t, 3)
		m.CutLinks[cut] = true
		m.ExtraDelay = map[[2]int]unit.Millis{{0, 2}: 6000}
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
		m.Pass(5000)
		require.Equal(t, 2, m.Bodies)
		m.Heal()
		m.Pass(1010)
		require.Equal(t, bodies, m.Bodies)
		require.Equal(t, map[jobid.ID]error{id: nil}, m.Nodes[0].Added)
	}
}

func TestCopyIsResentIfItsAnswerFoundNoSpace(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
	m.Nodes[0].Full = true
	m.Pass(10)
	m.Nodes[0].Full = false
	m.Pass(100)
	require.Equal(t, map[jobid.ID]error{id: nil}, m.Nodes[0].Added)
}

func TestRepairSendsTheBodyOnceIfItsAnswerFindsNoSpace(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	m.Fail(1)
	id, _ := n.Add(m.Spec("q", "b", 1, 1, 300))
	n.S.Table.SetRepl(n.S.Table.Handle(&id), 2)
	n.Full = true
	m.Connect(1)
	m.Run(5000)
	n.Full = false
	m.Run(5000)
	require.Equal(t, 2, n.S.Table.Confirmed(n.S.Table.Handle(&id)).Len())
	require.Equal(t, 1, m.Bodies)
}

func TestLaterCopiesWaitForRoom(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	links := m.Nodes[0].SlowLinks(0)
	m.Fail(2)
	id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 2, 300))
	m.Pass(10_000)
	links.RoomBytes = 0
	m.Connect(2)
	m.Pass(30_000)
	require.Equal(t, []string{"queued", "active", ""}, m.States(id))
	links.RoomBytes = 1
	m.Pass(5000)
	require.Equal(t, []string{"queued", "active", "active"}, m.States(id))
	require.Equal(t, 2, m.Sent[wire.KindReplJob])
}

func TestLeavingOverSlowLinksSendsEachJobOnce(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 5)
	n := m.Nodes[0]
	id, _ := n.Add(m.Spec("q", "b", 1, 1, 300))
	n.SlowLinks(7000)
	n.S.Table.View().Departure = model.Leaves
	m.UpdateViews()
	for range 200 {
		n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
		m.Pass(100)
	}
	require.Equal(t, 1, m.Sent[wire.KindReplJob])
	require.Equal(t, 1, m.CountInState(id, "queued"))
	require.Zero(t, n.S.Jobs())
}

// A holder gets a job for its consumers, or from a node that leaves, without the body. It gets the body if it has lost its copy.
func TestHoldersGetNoSecondBody(t *testing.T) {
	t.Parallel()
	for _, leaves := range []bool{false, true} {
		for _, receiver := range []string{"holds", "lost"} {
			m := storetest.NewMesh(t, 2)
			giver := m.Nodes[0]
			taker := m.Nodes[1]
			giver.SlowLinks(0)
			giver.Add(m.Spec("q", "body", 2, 2, 300))
			m.Pass(10)
			if receiver == "lost" {
				taker.Start()
			}
			giver.S.Table.View().Departure = model.Stops
			m.UpdateViews()
			giver.Apply(func(s *protocol.Shard) {
				s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{KeepsJobs: !leaves, FirstRound: true}, &giver.Fx)
			})
			m.Pass(100)
			require.Equal(t, []string{"body"}, taker.Fetch("q", 1))
			require.Equal(t, map[string]int{"holds": 1, "lost": 2}[receiver], m.Bodies, "%s, leaves: %v", receiver, leaves)
		}
	}
}

// A node that stops makes no last copy with a body for a node that has just got the job from it.
func TestLastCopyAfterHandoverHasNoBody(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	giver := m.Nodes[0]
	taker := m.Nodes[1]
	giver.SlowLinks(0)
	id, _ := giver.Add(m.Spec("q", "body", 2, 2, 300))
	m.Pass(10)
	sent := m.Bodies
	giver.S.Table.View().Departure = model.Stops
	m.UpdateViews()
	giver.Apply(func(s *protocol.Shard) {
		h := s.Table.Handle(&id)
		protocol.HandOver(s, m.Now, h, 1, &giver.Fx)
		s.Queues.SetPending(h, nodeset.Of(1)) // its confirmation is still to come
		require.True(t, protocol.LeaveCopy(&s.Leaving, m.Now, h, nodeset.Of(1), &giver.Fx))
	})
	m.Pass(100)
	require.Equal(t, []string{"body"}, taker.Fetch("q", 1))
	require.Equal(t, sent, m.Bodies)
}

// The copies that a new leader wants wait for room, too. Each change sends at least one.
func TestWantedCopiesWaitForRoom(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	follower := m.Nodes[1]
	var ids []jobid.ID
	for range 10 {
		id, _ := follower.Add(m.Spec("q", string(make([]byte, 1000)), 2, 2, 60))
		ids = append(ids, id)
	}
	m.Pass(10)
	m.Lead(0)
	for room, sent := range map[int]int{0: 1, 2500: 3, 1 << 20: 10} {
		follower.S.Table.Limits().Links = &storetest.BusyLinks{RoomBytes: room}
		follower.Apply(func(s *protocol.Shard) { require.Equal(t, sent, s.Gathering.SendWanted(m.Now, ids, &follower.Fx)) })
		m.Pass(10)
	}
}

// On a slow link, the leader may ask again before a copy arrives. The queue may have stopped being a list since the offer.
func TestCopyThatIsWantedTwiceIsSentOnce(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	leader := m.Nodes[0]
	follower := m.Nodes[1]
	id, _ := follower.Add(m.Spec("q", "body", 1, 1, 60))
	follower.Fetch("q", 1)
	m.Lead(0)
	h := follower.S.Table.Handle(&id)
	follower.Apply(func(s *protocol.Shard) { require.True(t, protocol.ShareWithLeader(s, h, &follower.Fx)) })
	for range 2 {
		follower.Apply(func(s *protocol.Shard) { s.Gathering.SendWanted(m.Now, []jobid.ID{id}, &follower.Fx) })
	}
	m.Pass(10)
	require.Equal(t, 1, m.Bodies)
	require.True(t, leader.S.Table.Lives(&id))
	require.Equal(t, 2, follower.S.Table.Confirmed(h).Len())
}
