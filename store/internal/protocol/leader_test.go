package protocol_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A pop that has waited at one leader takes no element away from the next one.
func TestRequestOfAListEndsWithItsWaiter(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	former := m.Nodes[0]
	next := m.Nodes[1]
	var ticket *queues.Ticket
	former.Apply(func(s *protocol.Shard) {
		var err error
		ticket, err = s.Block(m.Now, storetest.ListName, model.FetchOptions{Side: model.Left}, &storetest.Waiter{}, &former.Fx)
		require.NoError(t, err)
	})
	m.Pass(5)
	require.Equal(t, 1, next.S.Sizes().Demand)
	former.Apply(func(s *protocol.Shard) { s.Unblock(ticket, &former.Fx) })
	m.Pass(5)
	m.Lead(1)
	next.Push("q")
	require.Equal(t, 1, next.S.Queues.Len(storetest.ListName))
}

// The leader may be about to queue its copy of an element. So if there is a copy too many, another node drops one.
func TestLeaderKeepsItsCopyOfAnElement(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Lead(0)
	sp := m.Spec("q", "element", 3, 3, 300)
	sp.TTL = model.Forever
	id, _ := m.Nodes[0].Add(sp)
	m.Pass(10)
	for _, n := range m.Nodes {
		n.S.Table.SetRepl(n.S.Table.Handle(&id), 2)
	}
	m.Lead(1)
	n := m.Nodes[2]
	n.Apply(func(s *protocol.Shard) {
		protocol.Send(s, nodeset.Of(n.NumberOf(1)), &wire.Surplus{ID: id, Holders: nodeset.Of(nodeset.Self, n.NumberOf(0))}, &n.Fx)
	})
	m.Pass(10)
	require.True(t, m.Nodes[1].S.Table.Lives(&id))
	require.False(t, n.S.Table.Lives(&id))
}

// A new leader waits for a slow follower. Meanwhile a lease ends at another one, which has answered. The leader may claim that element.
func TestElementThatReturnsAfterTheOfferGoesToTheLeader(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	leader := m.Nodes[0]
	follower := m.Nodes[1]
	sp := m.Spec("q", "element", 2, 2, 1)
	sp.TTL = model.Forever
	id, _ := follower.Add(sp)
	m.Pass(5)
	require.Len(t, follower.Fetch("q", 1), 1)
	for n, role := range map[*storetest.Node]model.Role{leader: model.Elect, follower: model.Joining} {
		v := *n.S.Table.View()
		v.Role = role
		v.Connected = v.Available()
		if n == follower {
			v.Leader = n.NumberOf(0)
		}
		n.S.SetView(&v)
	}
	follower.Apply(func(s *protocol.Shard) {
		s.Gathering.Offer(m.Now, model.WholeWalk(), &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &follower.Fx)
	})
	m.Pass(1200)
	leader.Apply(func(s *protocol.Shard) {
		s.Gathering.QueueElements(m.Now, model.WholeWalk(), wire.Stage{}, &leader.Fx)
	})
	require.Equal(t, []string{"queued", "active"}, m.States(id))
}

// The former leader took a delivery back just before it died. Only a follower has heard of that.
func TestNewLeaderLearnsThatALeaseHasEnded(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	former := m.Nodes[0]
	leader := m.Nodes[1]
	follower := m.Nodes[2]
	sp := m.Spec("q", "element", 3, 3, 3600)
	sp.TTL = model.Forever
	id, _ := former.Add(sp)
	m.Pass(5)
	var got model.Job
	former.Apply(func(s *protocol.Shard) {
		got = *protocol.Pop(s, m.Now, s.Queues.Lookup(storetest.ListName), model.FetchOptions{Token: true}, &former.Fx)
	})
	m.Pass(5)
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 60_000}
	former.Apply(func(s *protocol.Shard) {
		require.True(t, s.Return(m.Now, &id, got.NextQueue, got.DeliverySeq, &former.Fx))
	})
	m.Pass(500)
	for n, role := range map[*storetest.Node]model.Role{leader: model.Elect, follower: model.Joining} {
		v := *n.S.Table.View()
		v.Role = role
		v.Connected = v.Available()
		v.Leader = n.NumberOf(1)
		n.S.SetView(&v)
	}
	require.Equal(t, jobstate.CopyLeased, leader.S.Table.Slot(leader.S.Table.Handle(&id)).State())
	follower.Apply(func(s *protocol.Shard) {
		s.Gathering.Offer(m.Now, model.WholeWalk(), &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &follower.Fx)
	})
	m.Pass(5)
	leader.Apply(func(s *protocol.Shard) {
		s.Gathering.QueueElements(m.Now, model.WholeWalk(), wire.Stage{}, &leader.Fx)
	})
	require.Equal(t, 1, leader.S.Queues.Len(storetest.ListName))
}

// queueAtFollower queues jobs of 1 KiB at node 1, before that follows node 0.
func queueAtFollower(m *storetest.Mesh, jobs int) {
	for range jobs {
		sp := m.Spec(string(storetest.ListName), strings.Repeat("x", 1<<10), 1, 1, 300)
		sp.TTL = model.Forever
		m.Nodes[1].Add(sp)
	}
	m.Lead(0)
}

// Jobs that overflow the link to the leader would be in no queue.
func TestJobsGoToTheLeaderAsFastAsTheLinkAllows(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	queueAtFollower(m, 50)
	follower := m.Nodes[1]
	backlogged := true
	follower.S.Table.Limits().Backlogged = func(nodeset.Node) bool { return backlogged }
	follower.Apply(func(s *protocol.Shard) {
		require.False(t, s.Passing.Begin(m.Now, storetest.ListName, true, &follower.Fx))
	})
	require.Equal(t, 50, follower.S.Queues.Len(storetest.ListName))

	backlogged = false
	for more := true; more; {
		follower.Apply(func(s *protocol.Shard) {
			more = s.Passing.Step(m.Now, &follower.Fx)
			require.Less(t, len(follower.Fx.Outbox.Buf), 2*protocol.PassBytes)
		})
	}
	m.Pass(5)
	require.Equal(t, 50, m.Nodes[0].S.Queues.Len(storetest.ListName))
}

// If all nodes stop, the leader has no successor. It may close its links before it has refused a job.
func TestNoJobGoesToALeaderThatStops(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	queueAtFollower(m, 1)
	follower := m.Nodes[1]
	follower.S.Table.View().LeaderEnds = true
	follower.Apply(func(s *protocol.Shard) {
		s.Passing.Begin(m.Now, storetest.ListName, true, &follower.Fx)
		s.Passing.Step(m.Now, &follower.Fx)
	})
	require.Equal(t, 1, follower.S.Queues.Len(storetest.ListName))
}

// The receiver may have answered the leader before the job arrives.
func TestJobsOfAFollowerThatStopsAreInTransit(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	queueAtFollower(m, 1)
	follower := m.Nodes[1]
	require.False(t, follower.S.Queues.MayHaveJobsInTransit(m.Now, storetest.ListName))
	follower.S.Table.View().Departure = model.Stops
	follower.Apply(func(s *protocol.Shard) {
		s.Leaving.Retire(m.Now, model.WholeWalk(), model.Retirement{KeepsJobs: true, FirstRound: true}, &follower.Fx)
	})
	require.Zero(t, follower.S.Queues.Len(storetest.ListName))
	require.True(t, follower.S.Queues.MayHaveJobsInTransit(m.Now, storetest.ListName))
	require.False(t, follower.S.Queues.MayHaveJobsInTransit(m.Now, []byte("other")))
}

// RENAME puts elements into a list that are older than the expiry time of its earlier life.
func TestOldElementEndsAnExpiryAtAFollower(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	leader := m.Nodes[0]
	follower := m.Nodes[1]
	leader.Push("q")
	leader.Apply(func(s *protocol.Shard) { s.SetExpiry(m.Now, storetest.ListName, m.Now+60_000, &leader.Fx) })
	m.Pass(5)
	q := follower.S.Queues.Lookup(storetest.ListName)
	require.NotZero(t, q.ExpiresAt())
	follower.Apply(func(s *protocol.Shard) {
		s.Queues.LearnList(q, s.Table.View().Leader, &wire.Job{Pushed: m.Now - 1000}, &follower.Fx)
	})
	require.Zero(t, q.ExpiresAt())
}

// A follower leaves an element to the leader, and does not know that it has attributes there.
func TestOfferedElementWithAttributesIsQueued(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	follower := m.Nodes[0]
	leader := m.Nodes[1]
	sp := m.Spec("q", "element", 2, 2, 300)
	sp.TTL = model.Forever
	follower.Add(sp)
	m.Pass(5)
	m.Lead(1)
	var ids []jobid.ID
	follower.Apply(func(s *protocol.Shard) {
		ids = s.Gathering.Offer(m.Now, model.WholeWalk(), &wire.Gather{Step: wire.AskAll}, nil, &follower.Fx)
	})
	require.Len(t, ids, 1)
	leader.Apply(func(s *protocol.Shard) {
		h := s.Table.Handle(&ids[0])
		s.Queues.Reschedule(h, func() { s.Table.AddAttributes(h) })
		require.Empty(t, s.Gathering.Wanted(m.Now, leader.NumberOf(0), ids, nil, &leader.Fx))
		s.Gathering.QueueElements(m.Now, model.WholeWalk(), wire.Stage{}, &leader.Fx)
	})
	m.Run(2000)
	require.Equal(t, []string{"active", "queued"}, m.States(ids[0]))
}

// The leader forgets the expiry time with the last job of a list. A follower that still has one must not keep the time.
func TestExpiryEndsWithTheLeadersLastJob(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	leader := m.Nodes[0]
	follower := m.Nodes[1]
	id, _ := leader.Add(m.Spec("q", "element", 2, 2, 300))
	m.Pass(5)
	leader.Apply(func(s *protocol.Shard) { s.SetExpiry(m.Now, storetest.ListName, m.Now+60_000, &leader.Fx) })
	m.Pass(5)
	q := follower.S.Queues.Lookup(storetest.ListName)
	require.NotZero(t, q.ExpiresAt())
	leader.Apply(func(s *protocol.Shard) { protocol.Drop(s, m.Now, s.Table.Handle(&id), &leader.Fx) })
	m.Pass(5)
	require.Zero(t, q.ExpiresAt())
}

// A push that began before its node resigned still ends the expiry time of an empty list.
func TestPushAtAResignedLeaderEndsAnExpiry(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	n := m.Nodes[0]
	n.Push("q")
	n.Apply(func(s *protocol.Shard) { s.SetExpiry(m.Now, storetest.ListName, m.Now+60_000, &n.Fx) })
	require.Len(t, n.Fetch("q", 1), 1)
	v := *n.S.Table.View()
	v.Role = model.Undecided
	n.S.SetView(&v)
	n.Push("q")
	require.Zero(t, n.S.Queues.ExpiresAt(storetest.ListName))
}

// A node that has just started answers no ADDJOB before the leader knows it. The next list command would miss the job.
func TestAddWaitsUntilTheLeaderKnowsItsNode(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	n := m.Nodes[0]
	n.S.Table.View().Starting = true
	id, _ := n.Add(m.Spec("q", "body", 2, 2, 300))
	m.Pass(20)
	require.Empty(t, n.Added)
	n.S.Table.View().Starting = false
	require.NoError(t, n.S.Verify(0))
	m.Pass(protocol.CopiesFirst)
	require.Equal(t, map[jobid.ID]error{id: nil}, n.Added)
	require.Equal(t, []string{"queued", "active"}, m.States(id))
}

// The lease of an element ends at a follower, where a consumer waits. A leader that is gathering must not hear that the element
// is queued there, or it would queue it too.
func TestElementThatAFollowerDeliversAgainIsNotClaimed(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	follower := m.Nodes[0]
	leader := m.Nodes[1]
	sp := m.Spec("q", "element", 2, 2, 1)
	sp.TTL = model.Forever
	id, _ := follower.Add(sp)
	m.Pass(5)
	require.Len(t, follower.Fetch("q", 1), 1)
	follower.Apply(func(s *protocol.Shard) {
		_, err := s.Block(m.Now, storetest.ListName, model.FetchOptions{}, &storetest.Waiter{}, &follower.Fx)
		require.NoError(t, err)
	})
	m.Pass(500)
	m.Lead(1)
	for range 700 {
		m.Pass(1)
		leader.Apply(func(s *protocol.Shard) {
			s.Gathering.QueueElements(m.Now, model.WholeWalk(), wire.Stage{}, &leader.Fx)
		})
		require.Equal(t, []string{"active", "active"}, m.States(id))
	}
}

// The same if a client refuses the element at the follower.
func TestElementThatIsRefusedAtAFollowerIsNotClaimed(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	follower := m.Nodes[0]
	leader := m.Nodes[1]
	sp := m.Spec("q", "element", 2, 2, 300)
	sp.TTL = model.Forever
	id, _ := follower.Add(sp)
	m.Pass(5)
	require.Len(t, follower.Fetch("q", 1), 1)
	follower.Apply(func(s *protocol.Shard) {
		_, err := s.Block(m.Now, storetest.ListName, model.FetchOptions{}, &storetest.Waiter{}, &follower.Fx)
		require.NoError(t, err)
	})
	m.Pass(500)
	m.Lead(1)
	require.True(t, follower.Nack(id, nil))
	for range 200 {
		m.Pass(1)
		leader.Apply(func(s *protocol.Shard) {
			s.Gathering.QueueElements(m.Now, model.WholeWalk(), wire.Stage{}, &leader.Fx)
		})
		require.Equal(t, []string{"active", "active"}, m.States(id))
	}
}

// The same if the follower cannot hand the element over at once, and a consumer comes a moment later.
func TestElementThatWaitsAtAFollowerIsNotClaimed(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	follower := m.Nodes[0]
	leader := m.Nodes[1]
	sp := m.Spec("q", "element", 2, 2, 1)
	sp.TTL = model.Forever
	id, _ := follower.Add(sp)
	m.Pass(5)
	require.Len(t, follower.Fetch("q", 1), 1)
	m.Pass(500)
	m.Lead(1)
	follower.S.SetPassAt(m.Now + 600)
	m.Pass(550)
	require.Equal(t, []string{"queued", "active"}, m.States(id))
	require.Len(t, follower.Fetch("q", 1), 1)
	leader.Apply(func(s *protocol.Shard) {
		s.Gathering.QueueElements(m.Now, model.WholeWalk(), wire.Stage{}, &leader.Fx)
	})
	require.Equal(t, []string{"active", "active"}, m.States(id))
}

// A push turns a list around, and its copy overtakes the MOVED of an element from the same millisecond, which waits for the
// AOF. The follower must end with the leader's direction.
func TestFollowerHearsThatAListHasTurned(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	leader := m.Nodes[0]
	follower := m.Nodes[1]
	push := func(side model.Side) {
		sp := m.Spec("q", "element", 2, 1, 300)
		sp.TTL = model.Forever
		sp.Side = side
		leader.Add(sp)
	}
	for _, side := range []model.Side{model.Right, model.Left} {
		push(side)
		require.Len(t, leader.Fetch("q", 1), 1)
	}
	push(model.Left)
	var first []storetest.NetworkMessage
	held := []storetest.NetworkMessage{m.InFlight[0]} // the first copy stands for the MOVED
	for _, l := range m.InFlight[1:] {
		if l.Kind == wire.KindList {
			held = append(held, l)
		} else {
			first = append(first, l)
		}
	}
	m.InFlight = slices.Concat(first, held)
	m.Pass(5)
	require.Equal(t, model.Left, leader.S.Queues.Lookup(storetest.ListName).Tail())
	require.Equal(t, model.Left, follower.S.Queues.Lookup(storetest.ListName).Tail())
}

// A new leader queues an element with attributes together with the others.
func TestElementsWithAttributesAreGathered(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	sp := m.Spec("q", "element", 2, 2, 300)
	sp.TTL = model.Forever
	sp.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: 5}
	m.Nodes[0].Add(sp)
	m.Pass(10)
	m.Lead(1)
	next := m.Nodes[1]
	next.Apply(func(s *protocol.Shard) { s.Gathering.QueueElements(m.Now, model.WholeWalk(), wire.Stage{}, &next.Fx) })
	require.Equal(t, 1, next.S.Queues.Len(storetest.ListName))
}

// An earlier leader's delivery comes back when a follower has already delivered the job again.
func TestLateGiveBackKeepsTheLeaseOfAFollower(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Lead(0)
	leader := m.Nodes[0]
	follower := m.Nodes[1]
	id, _ := leader.Add(m.Spec("q", "b", 3, 3, 10))
	m.Pass(100)
	m.MoveJob("q", 0, 1)
	m.Pass(10)
	require.Len(t, follower.Fetch("q", 1), 1)
	m.Pass(200)
	leader.Apply(func(s *protocol.Shard) { s.GiveBack(m.Now, &id, m.Now+1000, 1, &leader.Fx) })
	m.RequireNotQueued(id, 2000)

	j := follower.S.Table.Slot(follower.S.Table.Handle(&id))
	leader.Apply(func(s *protocol.Shard) { s.GiveBack(m.Now, &id, j.Due(), j.DeliverySeq(), &leader.Fx) })
	m.Pass(10)
	require.Len(t, follower.Fetch("q", 1), 1, "the follower's own delivery returns")
}

// A leader may resign just after a command has asked it for a queue. WATCH would take the elements that leave for a change.
func TestFormerLeaderPassesNothingBeforeItsOffer(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(1)
	n := m.Nodes[0]
	joining := *n.S.Table.View()
	joining.Role = model.Joining
	m.Lead(0)
	n.Apply(func(s *protocol.Shard) { s.Gathering.Serve(m.Now, 1, &n.Fx) })
	n.Push("q")
	m.Pass(5)
	counts := n.S.Queues.ChangeCounts()
	n.S.SetView(&joining)
	n.Apply(func(s *protocol.Shard) {
		require.False(t, s.Passing.Begin(m.Now, storetest.ListName, true, &n.Fx))
		s.Gathering.Offer(m.Now, model.WholeWalk(), &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &n.Fx)
		require.True(t, s.Passing.Begin(m.Now, storetest.ListName, true, &n.Fx))
	})
	require.Equal(t, counts, n.S.Queues.ChangeCounts())
}
