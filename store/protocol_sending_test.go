package store

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// busyLinks are the Links of a node whose links are all alike.
type busyLinks struct {
	room int
	lag  int64
}

func (l *busyLinks) Room(uint16) int          { return l.room }
func (l *busyLinks) Lag(uint16) (int64, bool) { return l.lag, true }

// slowLinks makes all messages of a node take so many milliseconds. Its pings show that.
func (n *meshNode) slowLinks(ms int64) *busyLinks {
	n.mesh.extraDelay = map[[2]int]int64{}
	for to := range n.mesh.nodes {
		n.mesh.extraDelay[[2]int{n.num, to}] = ms
	}
	links := &busyLinks{room: maxOutbox, lag: ms}
	n.s.limits.Links = links
	return links
}

// stopsHearing says that the nodes which have not answered a copy of a job do not answer pings either.
func (n *meshNode) stopsHearing(id jobid.ID) {
	n.s.view.Linked = n.s.view.Linked.Minus(n.s.sent(n.s.index.Find(&id)))
}

// On a slow network a job costs as many copies as on a fast one, whether or not its producer waits.
func TestSlowLinksCarryEachCopyOnce(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 7, 70} {
		for sync := 1; sync <= 3; sync++ {
			m := newMesh(t, nodes)
			m.nodes[0].slowLinks(4000)
			for range 5 {
				m.nodes[0].add(m.spec("q", "b", 3, sync, 300))
			}
			m.pass(20_000)
			require.Equal(t, 5*2, m.sent[wire.KindReplJob], "%d nodes, SYNC %d", nodes, sync)
			require.Equal(t, 5*3, m.jobCount())
		}
	}
}

// If pings do not show the delay yet, each copy that a producer waits for gets one stand-in at most.
func TestStandInsAreLimited(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 9)
	m.nodes[0].slowLinks(4000).lag = 0
	m.nodes[0].add(m.spec("q", "b", 3, 2, 300))
	m.pass(20_000)
	require.Equal(t, 3, m.sent[wire.KindReplJob])
}

func TestLargeCopiesGetMoreTime(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	m.nodes[0].slowLinks(300).lag = 0
	m.nodes[0].add(m.spec("q", strings.Repeat("b", 1<<20), 3, 3, 300))
	m.pass(5000)
	require.Equal(t, 2, m.sent[wire.KindReplJob])
}

// A copy is sent again if the link that carries it is replaced, or the one that carries the answer. In that case it needs no
// body. Other nodes get none.
func TestCopyIsResentOverANewLink(t *testing.T) {
	t.Parallel()
	for cut, bodies := range map[[2]int]int{{0, 1}: 3, {1, 0}: 2} {
		m := newMesh(t, 3)
		m.cutLinks[cut], m.extraDelay = true, map[[2]int]int64{{0, 2}: 6000}
		id, _ := m.nodes[0].add(m.spec("q", "b", 3, 3, 300))
		m.pass(5000)
		require.Equal(t, 2, m.bodies)
		m.heal()
		m.pass(1010)
		require.Equal(t, bodies, m.bodies)
		require.Equal(t, map[jobid.ID]error{id: nil}, m.nodes[0].added)
	}
}

func TestCopyIsResentIfItsAnswerFoundNoSpace(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
	m.nodes[0].full = true
	m.pass(10)
	m.nodes[0].full = false
	m.pass(100)
	require.Equal(t, map[jobid.ID]error{id: nil}, m.nodes[0].added)
}

func TestRepairSendsTheBodyOnceIfItsAnswerFindsNoSpace(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	m.fail(1)
	id, _ := n.add(m.spec("q", "b", 1, 1, 300))
	n.s.slots.get(n.s.index.Find(&id)).repl = 2
	n.full = true
	m.connect(1)
	m.run(5000)
	n.full = false
	m.run(5000)
	require.Equal(t, 2, n.s.confirmed(n.s.index.Find(&id)).Len())
	require.Equal(t, 1, m.bodies)
}

func TestLaterCopiesWaitForRoom(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	links := m.nodes[0].slowLinks(0)
	m.fail(2)
	id, _ := m.nodes[0].add(m.spec("q", "b", 3, 2, 300))
	m.pass(10_000)
	links.room = 0
	m.connect(2)
	m.pass(30_000)
	require.Equal(t, []string{"queued", "active", ""}, m.states(id))
	links.room = 1
	m.pass(5000)
	require.Equal(t, []string{"queued", "active", "active"}, m.states(id))
	require.Equal(t, 2, m.sent[wire.KindReplJob])
}

func TestLeavingOverSlowLinksSendsEachJobOnce(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 5)
	n := m.nodes[0]
	id, _ := n.add(m.spec("q", "b", 1, 1, 300))
	n.slowLinks(7000)
	n.s.view.Leaving = true
	m.updateViews()
	for range 200 {
		n.apply(func(s *Shard) { s.Drain(m.now, 0, 100, &n.fx) })
		m.pass(100)
	}
	require.Equal(t, 1, m.sent[wire.KindReplJob])
	require.Equal(t, 1, m.countInState(id, "queued"))
	require.Zero(t, n.s.Jobs())
}

// A holder gets a job for its consumers, or from a node that leaves, without the body. It gets the body if it has lost its copy.
func TestHoldersGetNoSecondBody(t *testing.T) {
	t.Parallel()
	for _, leaves := range []bool{false, true} {
		for _, receiver := range []string{"holds", "lost"} {
			m := newMesh(t, 2)
			giver, taker := m.nodes[0], m.nodes[1]
			giver.slowLinks(0)
			giver.add(m.spec("q", "body", 2, 2, 300))
			m.pass(10)
			if receiver == "lost" {
				taker.start()
			}
			giver.s.view.Leaving, giver.s.view.Ending = true, true
			m.updateViews()
			giver.apply(func(s *Shard) { s.Retire(m.now, 0, 100, !leaves, true, &giver.fx) })
			m.pass(100)
			require.Equal(t, []string{"body"}, taker.fetch("q", 1))
			require.Equal(t, map[string]int{"holds": 1, "lost": 2}[receiver], m.bodies, "%s, leaves: %v", receiver, leaves)
		}
	}
}

// A node that stops makes no last copy with a body for a node that has just got the job from it.
func TestLastCopyAfterHandoverHasNoBody(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	giver, taker := m.nodes[0], m.nodes[1]
	giver.slowLinks(0)
	id, _ := giver.add(m.spec("q", "body", 2, 2, 300))
	m.pass(10)
	sent := m.bodies
	giver.s.view.Leaving, giver.s.view.Ending = true, true
	m.updateViews()
	giver.apply(func(s *Shard) {
		h := s.index.Find(&id)
		s.handOver(m.now, h, 1, &giver.fx)
		s.setPending(h, nodeset.Of(1)) // its confirmation is still to come
		require.True(t, s.leaveCopy(m.now, h, nodeset.Of(1), &LastCopies{}, &giver.fx))
	})
	m.pass(100)
	require.Equal(t, []string{"body"}, taker.fetch("q", 1))
	require.Equal(t, sent, m.bodies)
}

// The copies that a new leader wants wait for room, too. Each change sends at least one.
func TestWantedCopiesWaitForRoom(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	follower := m.nodes[1]
	var ids []jobid.ID
	for range 10 {
		id, _ := follower.add(m.spec("q", string(make([]byte, 1000)), 2, 2, 60))
		ids = append(ids, id)
	}
	m.pass(10)
	m.lead(0)
	for room, sent := range map[int]int{0: 1, 2500: 3, 1 << 20: 10} {
		follower.s.limits.Links = &busyLinks{room: room}
		follower.apply(func(s *Shard) { require.Equal(t, sent, s.SendWanted(m.now, ids, &follower.fx)) })
		m.pass(10)
	}
}

// On a slow link, the leader may ask again before a copy arrives. The queue may have stopped being a list since the offer.
func TestCopyThatIsWantedTwiceIsSentOnce(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	leader, follower := m.nodes[0], m.nodes[1]
	id, _ := follower.add(m.spec("q", "body", 1, 1, 60))
	follower.fetch("q", 1)
	m.lead(0)
	h := follower.s.index.Find(&id)
	follower.apply(func(s *Shard) { require.True(t, s.shareWithLeader(h, &follower.fx)) })
	for range 2 {
		follower.apply(func(s *Shard) { s.SendWanted(m.now, []jobid.ID{id}, &follower.fx) })
	}
	m.pass(10)
	require.Equal(t, 1, m.bodies)
	require.True(t, leader.s.lives(&id))
	require.Equal(t, 2, follower.s.confirmed(h).Len())
}
