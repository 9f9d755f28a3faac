package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// withdrawals has the ways in which node 0 of three gives up a job that waits for the copy at node 2.
var withdrawals = map[string]func(s *protocol.Shard, now unit.Millis, id *jobid.ID, fx *model.Effects){
	"timeout":  func(s *protocol.Shard, now unit.Millis, id *jobid.ID, fx *model.Effects) { s.GiveUp(now, id, fx) },
	"DELJOB":   func(s *protocol.Shard, now unit.Millis, id *jobid.ID, fx *model.Effects) { s.Delete(now, id, fx) },
	"FLUSHALL": func(s *protocol.Shard, now unit.Millis, _ *jobid.ID, fx *model.Effects) { s.Flush(now, 0, 65535, fx) },
	"refused": func(s *protocol.Shard, now unit.Millis, id *jobid.ID, fx *model.Effects) {
		_ = s.Receive(now, 2, wire.Wrap(&wire.Dropped{ID: *id}), fx) // only a copy can be refused
	},
}

// addHalf lets node 0 add a job with a key, and cuts it off from some nodes before their copies arrive.
func addHalf(m *storetest.Mesh, repl int, missed ...int) jobid.ID {
	sp := m.Unique("key", repl, 60)
	sp.Retry = 300
	m.Nodes[0].AddUnique(sp)
	for !m.Nodes[0].S.Table.Lives(&sp.ID) {
		m.Pass(1)
	}
	m.Partition([]int{0}, missed)
	m.Pass(5)
	return sp.ID
}

func TestRecallLeavesNothing(t *testing.T) {
	t.Parallel()
	for name, withdraw := range withdrawals {
		t.Run(name, func(t *testing.T) {
			m := storetest.NewMesh(t, 3)
			id := addHalf(m, 3, 2)
			origin := m.Nodes[0]
			require.Equal(t, 2, m.JobCount())
			origin.Apply(func(s *protocol.Shard) { withdraw(s, m.Now, &id, &origin.Fx) })
			m.Pass(10)
			require.Zero(t, m.JobCount())
			for _, n := range m.Nodes {
				require.Zero(t, n.S.Table.Keys().Len(), "the producer may add the job again")
			}
		})
	}
}

func TestRecallSparesAConfirmedJob(t *testing.T) {
	t.Parallel()
	for name, withdraw := range withdrawals {
		for _, then := range []string{"running", "restarted"} {
			t.Run(name+","+then, func(t *testing.T) {
				m := storetest.NewMesh(t, 3)
				id := addHalf(m, 3, 2)
				origin := m.Nodes[0]
				origin.Silent = true
				m.Fail(0)
				answer := m.Nodes[2].AddUnique(m.Unique("key", 2, 60))
				m.Pass(50)
				require.Equal(t, id, answer())
				for _, n := range m.Nodes[1:] {
					require.True(t, n.S.Table.Lives(&id), "node %d has no copy", n.Num)
					if then == "restarted" {
						storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
					}
				}
				m.Heal()
				origin.Apply(func(s *protocol.Shard) { withdraw(s, m.Now, &id, &origin.Fx) })
				m.Connect(0)
				m.Run(8000)
				require.Equal(t, 1, m.CountInState(id, "queued"), m.States(id))
			})
		}
	}
}

func TestRepeatedAddFailsWithoutCopies(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := addHalf(m, 3, 2)
	m.Fail(0)
	demanding := m.Unique("key", 3, 60)
	m.Nodes[1].AddUnique(demanding)
	modest := m.Nodes[1].AddUnique(m.Unique("key", 2, 60))
	m.Pass(6000)
	require.Equal(t, model.ErrTooFewNodes, m.Nodes[1].Added[demanding.ID])
	require.Equal(t, id, modest())
}

// The first leader has reached only the node that leads next.
func TestRepeatedPushGetsItsCopies(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Pass(10)
	first := model.Attempt{At: m.Now}
	id, _, err := pushSeeded(m.Nodes[0], 300, model.Attempt{})
	require.NoError(t, err)
	m.Pass(5)
	m.Fail(0)
	holder := m.Nodes[1]
	other := m.Nodes[2]
	if other.S.Table.Lives(&id) {
		holder, other = other, holder
	}
	_, waiting, err := pushSeeded(holder, 300, first)
	require.NoError(t, err)
	require.Equal(t, 1, waiting)
	m.Pass(10)
	require.Equal(t, map[jobid.ID]error{id: nil}, holder.Added)
	require.True(t, other.S.Table.Lives(&id))
}

func TestRepeatedAddOfACompleteJobNeedsNoSilentHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	first := m.Nodes[0].AddUnique(m.Unique("key", 3, 60))
	m.Pass(10)
	m.Fail(2)
	for _, n := range m.Nodes[:2] {
		again := n.AddUnique(m.Unique("key", 3, 60))
		m.Pass(10)
		require.Equal(t, first(), again())
	}
}

// addAndGiveUp lets node 0 give up a job with a key. Its copy for node 1 takes this long, and no other leaves the node.
func addAndGiveUp(m *storetest.Mesh, delay unit.Millis) jobid.ID {
	sp := m.Unique("key", 3, 60)
	sp.Retry = 60
	origin := m.Nodes[0]
	origin.AddUnique(sp)
	m.Pass(1) // the answers to the claim are on their way
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: delay}
	m.CutLinks[[2]int{0, 2}] = true
	m.Pass(5)
	m.ExtraDelay = nil
	delete(m.CutLinks, [2]int{0, 2})
	origin.Apply(func(s *protocol.Shard) { s.GiveUp(m.Now, &sp.ID, &origin.Fx) })
	return sp.ID
}

// requireOnly waits for longer than RETRY, and checks that a job has replaced the one that was given up.
func requireOnly(t *testing.T, m *storetest.Mesh, repeated, givenUp jobid.ID) {
	t.Helper()
	require.NotEqual(t, givenUp, repeated)
	m.Run(70_000)
	require.Equal(t, []string{"", "", ""}, m.States(givenUp))
	require.Equal(t, 1, m.CountInState(repeated, "queued"), m.States(repeated))
}

// Node 1 gets a copy, and its links fail before the recall arrives. The producer repeats its command meanwhile.
func TestRecallIsRepeatedOverANewLink(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := addAndGiveUp(m, 0)
	m.Nodes[1].Silent = true
	m.Fail(1)
	require.True(t, m.Nodes[1].S.Table.Lives(&id))
	repeated := m.Nodes[2].AddUnique(m.Unique("key", 2, 60))
	m.Pass(50)
	m.Connect(1)
	requireOnly(t, m, repeated(), id)
}

// Node 1 is too slow for the producer and for its repeated command. When it catches up, it reads the claim before the recall.
func TestClaimThatNobodyAwaitsDoesNotKeepACopy(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.AOFDelay = map[[2]int]unit.Millis{{0, 1}: 3000}
	id := addAndGiveUp(m, 1000)
	m.AOFDelay = nil
	m.ExtraDelay = map[[2]int]unit.Millis{{2, 1}: 2000}
	repeated := m.Nodes[2].AddUnique(m.Unique("key", 2, 60))
	m.ExtraDelay = nil
	m.Nodes[1].Silent = true
	m.Fail(1)
	m.Pass(500)
	m.Nodes[1].Alive = true
	m.UpdateViews()
	m.Pass(2000)
	require.True(t, m.Nodes[1].S.Table.Lives(&id))
	requireOnly(t, m, repeated(), id)
}

// The job that a repeated command has found gets a copy at its origin again. That node must not deny it later.
func TestRecallIsNotRepeatedByAHolder(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	id := addHalf(m, 3, 1, 2)
	origin := m.Nodes[0]
	m.Heal()
	m.CutLinks[[2]int{0, 2}] = true
	m.Pass(5)
	m.Partition([]int{0}, []int{1, 2})
	origin.Apply(func(s *protocol.Shard) { s.GiveUp(m.Now, &id, &origin.Fx) })
	origin.Silent = true
	m.Fail(0)
	repeated := m.Nodes[2].AddUnique(m.Unique("key", 2, 60))
	m.Pass(50)
	require.Equal(t, id, repeated())
	m.Heal()
	m.Connect(0)
	m.Run(8000)
	require.True(t, origin.S.Table.Lives(&id), m.States(id))
	m.Connect(0)
	m.Pass(5)
	for _, n := range m.Nodes[1:] {
		require.True(t, n.S.Table.Confirmed(n.S.Table.Handle(&id)).Has(n.NumberOf(0)), "node %d counts the copy", n.Num)
	}
	require.Equal(t, 1, m.CountInState(id, "queued"), m.States(id))
}
