package store

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// lead makes one of two nodes the leader.
func (m *mesh) lead(leader int) {
	for i, n := range m.nodes {
		v := *n.s.view
		if v.Role, v.Current, v.Gathered = Leader, v.Linked, v.Linked; i != leader {
			v.Role, v.Leader = Follower, v.Linked.At(0)
		}
		n.s.SetView(&v)
	}
}

// A pop that has waited at one leader takes no element away from the next one.
func TestRequestOfAListEndsWithItsWaiter(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	former, next := m.nodes[0], m.nodes[1]
	var ticket *Ticket
	former.apply(func(s *Shard) {
		var err error
		ticket, err = s.Block(m.now, listName, Taking{Side: Left}, &testWaiter{}, &former.fx)
		require.NoError(t, err)
	})
	m.pass(5)
	require.Len(t, next.s.demand, 1)
	former.apply(func(s *Shard) { s.Unblock(ticket, &former.fx) })
	m.pass(5)
	m.lead(1)
	next.push("q")
	require.Equal(t, 1, next.s.Len(listName))
}

// The leader may be about to queue its copy of an element. So if there is a copy too many, another node drops one.
func TestLeaderKeepsItsCopyOfAnElement(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.lead(0)
	sp := m.spec("q", "element", 3, 3, 300)
	sp.TTL = Forever
	id, _ := m.nodes[0].add(sp)
	m.pass(10)
	for _, n := range m.nodes {
		n.s.slots.get(n.s.index.Find(&id)).repl = 2
	}
	m.lead(1)
	n := m.nodes[2]
	n.apply(func(s *Shard) {
		s.send(nodeset.Of(n.numberOf(1)), &wire.Surplus{ID: id, Holders: nodeset.Of(nodeset.Self, n.numberOf(0))}, &n.fx)
	})
	m.pass(10)
	require.True(t, m.nodes[1].s.lives(&id))
	require.False(t, n.s.lives(&id))
}

// A new leader waits for a slow follower. Meanwhile a lease ends at another one, which has answered. The leader may claim that element.
func TestElementThatReturnsAfterTheOfferGoesToTheLeader(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	leader, follower := m.nodes[0], m.nodes[1]
	sp := m.spec("q", "element", 2, 2, 1)
	sp.TTL = Forever
	id, _ := follower.add(sp)
	m.pass(5)
	require.Len(t, follower.fetch("q", 1), 1)
	for n, role := range map[*meshNode]Role{leader: Elect, follower: Joining} {
		v := *n.s.view
		if v.Role, v.Current = role, v.Linked; n == follower {
			v.Leader = n.numberOf(0)
		}
		n.s.SetView(&v)
	}
	follower.apply(func(s *Shard) { s.Offer(m.now, 0, 100, &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &follower.fx) })
	m.pass(1200)
	leader.apply(func(s *Shard) { s.Claim(m.now, 0, 100, &leader.fx) })
	require.Equal(t, []string{"queued", "active"}, m.states(id))
}

// The former leader took a delivery back just before it died. Only a follower has heard of that.
func TestNewLeaderLearnsThatALeaseHasEnded(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	former, leader, follower := m.nodes[0], m.nodes[1], m.nodes[2]
	sp := m.spec("q", "element", 3, 3, 3600)
	sp.TTL = Forever
	id, _ := former.add(sp)
	m.pass(5)
	var got Job
	former.apply(func(s *Shard) { got = *s.pop(m.now, s.lookup(listName), Taking{Token: true}, &former.fx) })
	m.pass(5)
	m.extraDelay = map[[2]int]int64{{0, 1}: 60_000}
	former.apply(func(s *Shard) { require.True(t, s.Return(m.now, &id, got.NextQueue, got.DeliverySeq, &former.fx)) })
	m.pass(500)
	for n, role := range map[*meshNode]Role{leader: Elect, follower: Joining} {
		v := *n.s.view
		v.Role, v.Current, v.Leader = role, v.Linked, n.numberOf(1)
		n.s.SetView(&v)
	}
	require.Equal(t, copyLeased, leader.s.slots.get(leader.s.index.Find(&id)).state)
	follower.apply(func(s *Shard) { s.Offer(m.now, 0, 100, &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &follower.fx) })
	m.pass(5)
	leader.apply(func(s *Shard) { s.Claim(m.now, 0, 100, &leader.fx) })
	require.Equal(t, 1, leader.s.Len(listName))
}

// queueAtFollower queues jobs of 1 KiB at node 1, before that follows node 0.
func (m *mesh) queueAtFollower(jobs int) {
	for range jobs {
		sp := m.spec(string(listName), strings.Repeat("x", 1<<10), 1, 1, 300)
		sp.TTL = Forever
		m.nodes[1].add(sp)
	}
	m.lead(0)
}

// Jobs that overflow the link to the leader would be in no queue.
func TestJobsGoToTheLeaderAsFastAsTheLinkAllows(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.queueAtFollower(50)
	follower, backlogged := m.nodes[1], true
	follower.s.limits.Backlogged = func(uint16) bool { return backlogged }
	follower.apply(func(s *Shard) { require.False(t, s.Yield(m.now, listName, true, &follower.fx)) })
	require.Equal(t, 50, follower.s.Len(listName))

	backlogged = false
	for more := true; more; {
		follower.apply(func(s *Shard) {
			more = s.PassMisplaced(m.now, &follower.fx)
			require.Less(t, len(follower.fx.Outbox.Buf), 2*passBytes)
		})
	}
	m.pass(5)
	require.Equal(t, 50, m.nodes[0].s.Len(listName))
}

// If all nodes stop, the leader has no successor. It may close its links before it has refused a job.
func TestNoJobGoesToALeaderThatStops(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.queueAtFollower(1)
	follower := m.nodes[1]
	follower.s.view.LeaderEnds = true
	follower.apply(func(s *Shard) {
		s.Yield(m.now, listName, true, &follower.fx)
		s.PassMisplaced(m.now, &follower.fx)
	})
	require.Equal(t, 1, follower.s.Len(listName))
}

// The receiver may have answered the leader before the job arrives.
func TestJobsOfAFollowerThatStopsAreInTransit(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.queueAtFollower(1)
	follower := m.nodes[1]
	require.False(t, follower.s.MayHaveJobsInTransit(m.now, listName))
	follower.s.view.Ending = true
	follower.apply(func(s *Shard) { s.Retire(m.now, 0, 100, true, true, &follower.fx) })
	require.Zero(t, follower.s.Len(listName))
	require.True(t, follower.s.MayHaveJobsInTransit(m.now, listName))
	require.False(t, follower.s.MayHaveJobsInTransit(m.now, []byte("other")))
}

// RENAME puts elements into a list that are older than the expiry time of its earlier life.
func TestOldElementEndsAnExpiryAtAFollower(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	leader, follower := m.nodes[0], m.nodes[1]
	leader.push("q")
	leader.apply(func(s *Shard) { s.SetExpiry(m.now, listName, m.now+60_000, &leader.fx) })
	m.pass(5)
	q := follower.s.lookup(listName)
	require.NotZero(t, q.list.expiresAt())
	follower.apply(func(s *Shard) { s.learnList(q, s.view.Leader, &wire.Job{Pushed: m.now - 1000}, &follower.fx) })
	require.Zero(t, q.list.expiresAt())
}

// A follower leaves an element to the leader, and does not know that it has attributes there.
func TestOfferedElementWithAttributesIsQueued(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	follower, leader := m.nodes[0], m.nodes[1]
	sp := m.spec("q", "element", 2, 2, 300)
	sp.TTL = Forever
	follower.add(sp)
	m.pass(5)
	m.lead(1)
	var ids []jobid.ID
	follower.apply(func(s *Shard) { _, ids = s.Offer(m.now, 0, 1<<20, &wire.Gather{Step: wire.AskAll}, nil, &follower.fx) })
	require.Len(t, ids, 1)
	leader.apply(func(s *Shard) {
		h := s.index.Find(&ids[0])
		s.reschedule(h, func() { s.addAttributes(h) })
		require.Empty(t, s.Wanted(m.now, leader.numberOf(0), ids, nil, &leader.fx))
		s.Claim(m.now, 0, 1<<20, &leader.fx)
	})
	m.run(2000)
	require.Equal(t, []string{"active", "queued"}, m.states(ids[0]))
}

// The leader forgets the expiry time with the last job of a list. A follower that still has one must not keep the time.
func TestExpiryEndsWithTheLeadersLastJob(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	leader, follower := m.nodes[0], m.nodes[1]
	id, _ := leader.add(m.spec("q", "element", 2, 2, 300))
	m.pass(5)
	leader.apply(func(s *Shard) { s.SetExpiry(m.now, listName, m.now+60_000, &leader.fx) })
	m.pass(5)
	q := follower.s.lookup(listName)
	require.NotZero(t, q.list.expiresAt())
	leader.apply(func(s *Shard) { s.drop(m.now, s.index.Find(&id), &leader.fx) })
	m.pass(5)
	require.Zero(t, q.list.expiresAt())
}

// A push that began before its node resigned still ends the expiry time of an empty list.
func TestPushAtAResignedLeaderEndsAnExpiry(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	n := m.nodes[0]
	n.push("q")
	n.apply(func(s *Shard) { s.SetExpiry(m.now, listName, m.now+60_000, &n.fx) })
	require.Len(t, n.fetch("q", 1), 1)
	v := *n.s.view
	v.Role = Undecided
	n.s.SetView(&v)
	n.push("q")
	require.Zero(t, n.s.ExpiresAt(listName))
}

// A node that has just started answers no ADDJOB before the leader knows it. The next list command would miss the job.
func TestAddWaitsUntilTheLeaderKnowsItsNode(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	n := m.nodes[0]
	n.s.view.Starting = true
	id, _ := n.add(m.spec("q", "body", 2, 2, 300))
	m.pass(20)
	require.Empty(t, n.added)
	n.s.view.Starting = false
	require.NoError(t, n.s.Verify(0))
	m.pass(copiesFirst)
	require.Equal(t, map[jobid.ID]error{id: nil}, n.added)
	require.Equal(t, []string{"queued", "active"}, m.states(id))
}

// The lease of an element ends at a follower, where a consumer waits. A leader that is gathering must not hear that the element
// is queued there, or it would queue it too.
func TestElementThatAFollowerDeliversAgainIsNotClaimed(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	follower, leader := m.nodes[0], m.nodes[1]
	sp := m.spec("q", "element", 2, 2, 1)
	sp.TTL = Forever
	id, _ := follower.add(sp)
	m.pass(5)
	require.Len(t, follower.fetch("q", 1), 1)
	follower.apply(func(s *Shard) {
		_, err := s.Block(m.now, listName, Taking{}, &testWaiter{}, &follower.fx)
		require.NoError(t, err)
	})
	m.pass(500)
	m.lead(1)
	for range 700 {
		m.pass(1)
		leader.apply(func(s *Shard) { s.Claim(m.now, 0, 1<<20, &leader.fx) })
		require.Equal(t, []string{"active", "active"}, m.states(id))
	}
}

// The same if a client refuses the element at the follower.
func TestElementThatIsRefusedAtAFollowerIsNotClaimed(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	follower, leader := m.nodes[0], m.nodes[1]
	sp := m.spec("q", "element", 2, 2, 300)
	sp.TTL = Forever
	id, _ := follower.add(sp)
	m.pass(5)
	require.Len(t, follower.fetch("q", 1), 1)
	follower.apply(func(s *Shard) {
		_, err := s.Block(m.now, listName, Taking{}, &testWaiter{}, &follower.fx)
		require.NoError(t, err)
	})
	m.pass(500)
	m.lead(1)
	require.True(t, follower.nack(id, nil))
	for range 200 {
		m.pass(1)
		leader.apply(func(s *Shard) { s.Claim(m.now, 0, 1<<20, &leader.fx) })
		require.Equal(t, []string{"active", "active"}, m.states(id))
	}
}

// The same if the follower cannot hand the element over at once, and a consumer comes a moment later.
func TestElementThatWaitsAtAFollowerIsNotClaimed(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	follower, leader := m.nodes[0], m.nodes[1]
	sp := m.spec("q", "element", 2, 2, 1)
	sp.TTL = Forever
	id, _ := follower.add(sp)
	m.pass(5)
	require.Len(t, follower.fetch("q", 1), 1)
	m.pass(500)
	m.lead(1)
	follower.s.passAt = m.now + 600
	m.pass(550)
	require.Equal(t, []string{"queued", "active"}, m.states(id))
	require.Len(t, follower.fetch("q", 1), 1)
	leader.apply(func(s *Shard) { s.Claim(m.now, 0, 1<<20, &leader.fx) })
	require.Equal(t, []string{"active", "active"}, m.states(id))
}

// A push turns a list around, and its copy overtakes the MOVED of an element from the same millisecond, which waits for the
// AOF. The follower must end with the leader's direction.
func TestFollowerHearsThatAListHasTurned(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	leader, follower := m.nodes[0], m.nodes[1]
	push := func(side Side) {
		sp := m.spec("q", "element", 2, 1, 300)
		sp.TTL, sp.Side = Forever, side
		leader.add(sp)
	}
	for _, side := range []Side{Right, Left} {
		push(side)
		require.Len(t, leader.fetch("q", 1), 1)
	}
	push(Left)
	var first []networkMessage
	held := []networkMessage{m.inFlight[0]} // the first copy stands for the MOVED
	for _, l := range m.inFlight[1:] {
		if l.kind == wire.KindList {
			held = append(held, l)
		} else {
			first = append(first, l)
		}
	}
	m.inFlight = slices.Concat(first, held)
	m.pass(5)
	require.Equal(t, Left, leader.s.lookup(listName).list.tail)
	require.Equal(t, Left, follower.s.lookup(listName).list.tail)
}

// A new leader queues an element with attributes together with the others.
func TestElementsWithAttributesAreGathered(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	sp := m.spec("q", "element", 2, 2, 300)
	sp.TTL, sp.Attributes = Forever, &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 5}
	m.nodes[0].add(sp)
	m.pass(10)
	m.lead(1)
	next := m.nodes[1]
	next.apply(func(s *Shard) { s.Claim(m.now, 0, 100, &next.fx) })
	require.Equal(t, 1, next.s.Len(listName))
}

// An earlier leader's delivery comes back when a follower has already delivered the job again.
func TestLateGiveBackKeepsTheLeaseOfAFollower(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.lead(0)
	leader, follower := m.nodes[0], m.nodes[1]
	id, _ := leader.add(m.spec("q", "b", 3, 3, 10))
	m.pass(100)
	m.moveJob("q", 0, 1)
	m.pass(10)
	require.Len(t, follower.fetch("q", 1), 1)
	m.pass(200)
	leader.apply(func(s *Shard) { s.GiveBack(m.now, &id, m.now+1000, 1, &leader.fx) })
	m.requireNotQueued(id, 2000)

	j := follower.s.slots.get(follower.s.index.Find(&id))
	leader.apply(func(s *Shard) { s.GiveBack(m.now, &id, j.qtime, j.flags>>seqShift, &leader.fx) })
	m.pass(10)
	require.Len(t, follower.fetch("q", 1), 1, "the follower's own delivery returns")
}

// A leader may resign just after a command has asked it for a queue. WATCH would take the elements that leave for a change.
func TestFormerLeaderPassesNothingBeforeItsOffer(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(1)
	n := m.nodes[0]
	joining := *n.s.view
	joining.Role = Joining
	m.lead(0)
	n.apply(func(s *Shard) { s.ServeLists(m.now, 1, &n.fx) })
	n.push("q")
	m.pass(5)
	counts := n.s.ChangeCounts()
	n.s.SetView(&joining)
	n.apply(func(s *Shard) {
		require.False(t, s.Yield(m.now, listName, true, &n.fx))
		s.Offer(m.now, 0, 1<<20, &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &n.fx)
		require.True(t, s.Yield(m.now, listName, true, &n.fx))
	})
	require.Equal(t, counts, n.s.ChangeCounts())
}
