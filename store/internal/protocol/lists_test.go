package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/pace"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// An element is in its list at once. Its producer waits until it has a copy, in whichever list it is by then.
func TestPushWaitsForCopies(t *testing.T) {
	t.Parallel()
	for _, list := range []string{"q", "moved"} {
		m := storetest.NewMesh(t, 3)
		a := m.Nodes[0]
		m.Partition([]int{0}, []int{1, 2})
		a.Push("q")
		if list != "q" {
			require.True(t, a.Move("q", list))
		}
		m.Pass(500)
		require.Equal(t, 1, a.S.Queues.Len([]byte(list)))
		require.Equal(t, 1, a.S.Sizes().Adders)
		m.Heal()
		m.Pass(10_000)
		require.Zero(t, a.S.Sizes().Adders)
		require.Equal(t, map[string]int{list: 3}, m.Where())
	}
}

// The producer does not wait for the copies of an element that is gone, or that no other node takes.
func TestPushWithoutCopies(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	a.Push("q")
	a.Apply(func(s *protocol.Shard) { s.Remove(m.Now, []byte("q"), model.Left, 0, 1, &a.Fx) })
	require.Zero(t, a.S.Sizes().Adders)
	m.Pass(10_000)
	require.Zero(t, m.JobCount())

	for _, n := range m.Nodes[1:] {
		n.Apply(func(s *protocol.Shard) {
			require.NoError(t, s.SetPause(m.Now, []byte("q"), model.PauseIn, false, &n.Fx))
		})
	}
	a.Push("q")
	m.Pass(100)
	require.Zero(t, a.S.Sizes().Adders)
	require.Equal(t, 1, a.S.Queues.Len([]byte("q")), "other commands may have seen the element, so it stays")
}

// Deleting many jobs at once does not send all their messages at once.
func TestMassDeletionIsPaced(t *testing.T) {
	t.Parallel()
	const jobs = pace.Burst + 5000
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	m.Partition([]int{0}, []int{1})
	var fx model.Effects
	for range jobs {
		_, err := a.S.Add(m.Now, m.Spec("q", "", 2, 1, 300), &fx)
		require.NoError(t, err)
	}
	fx.Outbox.Reset()
	for range jobs {
		a.S.Remove(m.Now, []byte("q"), model.Left, 0, jobs, &fx)
	}
	require.Len(t, fx.Outbox.Mail, pace.Burst)
	sent := pace.Burst
	for now := m.Now; now < m.Now+500; now++ {
		fx.Outbox.Reset()
		a.S.Tick(now, jobs, &fx)
		require.LessOrEqual(t, len(fx.Outbox.Mail), 1000/pace.Step)
		sent += len(fx.Outbox.Mail)
	}
	require.Equal(t, jobs, sent)
}

// A purge for all nodes spares the jobs that are added after it in the same millisecond, also in front of others.
func TestPurgeSparesTheRestOfItsMillisecond(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	name := []byte("q")
	a.Apply(func(s *protocol.Shard) { s.PurgeElsewhere(name, model.Purgeable, m.Now, &a.Fx) })
	purged := unit.Nanos(m.Now*1e6 + 999_999)
	for _, side := range []model.Side{model.Right, model.Left, model.Left} {
		sp := m.Spec("q", "later", 3, 1, 300)
		sp.Side = side
		sp.TTL = model.Forever
		a.Apply(func(s *protocol.Shard) {
			_, _, err := s.Push(m.Now, []model.Spec{*sp}, false, &a.Fx)
			require.NoError(t, err)
			require.Greater(t, s.Table.Added(s.Table.Handle(&sp.ID)), purged)
		})
	}
}

// An element has the same age at all nodes, however late its copy came. Otherwise a purge would spare that copy.
func TestLateCopyOfAnElementHasItsAge(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	b := m.Nodes[1]
	m.ExtraDelay = map[[2]int]unit.Millis{{0, 1}: 3000}
	pushed := m.Now
	for _, side := range []model.Side{model.Right, model.Left} {
		sp := m.Spec("q", "x", 2, 1, 300)
		sp.Side = side
		sp.TTL = model.Forever
		a.Apply(func(s *protocol.Shard) {
			_, _, err := s.Push(m.Now, []model.Spec{*sp}, false, &a.Fx)
			require.NoError(t, err)
		})
	}
	m.Pass(3100)
	b.Apply(func(s *protocol.Shard) {
		deleted := protocol.PurgeJobs(s, m.Now, &protocol.Purging{Queue: "q", Classes: model.Purgeable, CreatedUntil: (pushed + 1).Nanos()}, 100, &b.Fx)
		require.Equal(t, 2, deleted)
	})
}

// A producer does not wait for nodes that cannot be reached any more.
func TestPushWhenPeersFail(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	a := m.Nodes[0]
	a.Push("q")
	m.Fail(1, 2)
	m.Pass(2000)
	require.Zero(t, a.S.Sizes().Adders)
	require.Equal(t, 1, a.S.Queues.Len([]byte("q")))
}

// A restart forgets the entries of a queue. If elements counted, an EXEC would fail after a rolling restart although its list is unchanged.
func TestShareCountsNoElements(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	element := r.Spec("q", "element")
	element.TTL = model.Forever
	r.Add(element)
	require.Zero(t, r.S.Share(r.Now, []byte("q")).Entered)
	r.Add(r.Spec("q", "job"))
	require.EqualValues(t, 1, r.S.Share(r.Now, []byte("q")).Entered)
}
