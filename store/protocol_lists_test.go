package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// push pushes an element that three nodes should hold. Its producer waits for two of them.
func (n *meshNode) push(queue string) {
	sp := n.mesh.spec(queue, "element", 3, 2, 300)
	sp.Side, sp.Adder = Left, adder{sp.ID}
	n.apply(func(s *Shard) {
		length, waiting, err := s.Push(n.mesh.now, []Spec{*sp}, false, &n.fx)
		require.NoError(n.t, err)
		require.Equal(n.t, []int{1, 1}, []int{length, waiting})
	})
}

// An element is in its list at once. Its producer waits until it has a copy, in whichever list it is by then.
func TestPushWaitsForCopies(t *testing.T) {
	t.Parallel()
	for _, list := range []string{"q", "moved"} {
		m := newMesh(t, 3)
		a := m.nodes[0]
		m.partition([]int{0}, []int{1, 2})
		if a.push("q"); list != "q" {
			require.True(t, a.move("q", list))
		}
		m.pass(500)
		require.Equal(t, 1, a.s.Len([]byte(list)))
		require.Len(t, a.s.adders, 1)
		m.heal()
		m.pass(10_000)
		require.Empty(t, a.s.adders)
		require.Equal(t, map[string]int{list: 3}, m.where())
	}
}

// The producer does not wait for the copies of an element that is gone, or that no other node takes.
func TestPushWithoutCopies(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a := m.nodes[0]
	a.push("q")
	a.apply(func(s *Shard) { s.Remove(m.now, []byte("q"), Left, 0, 1, &a.fx) })
	require.Empty(t, a.s.adders)
	m.pass(10_000)
	require.Zero(t, m.jobCount())

	for _, n := range m.nodes[1:] {
		n.apply(func(s *Shard) { require.NoError(t, s.SetPause(m.now, []byte("q"), PauseIn, false, &n.fx)) })
	}
	a.push("q")
	m.pass(100)
	require.Empty(t, a.s.adders)
	require.Equal(t, 1, a.s.Len([]byte("q")), "other commands may have seen the element, so it stays")
}

// Deleting many jobs at once does not send all their messages at once.
func TestMassDeletionIsPaced(t *testing.T) {
	t.Parallel()
	const jobs = paceBurst + 5000
	m := newMesh(t, 2)
	a := m.nodes[0]
	m.partition([]int{0}, []int{1})
	var fx Effects
	for range jobs {
		_, err := a.s.Add(m.now, m.spec("q", "", 2, 1, 300), &fx)
		require.NoError(t, err)
	}
	fx.Outbox.Reset()
	for range jobs {
		a.s.Remove(m.now, []byte("q"), Left, 0, jobs, &fx)
	}
	require.Len(t, fx.Outbox.Mail, paceBurst)
	sent := paceBurst
	for now := m.now; now < m.now+500; now++ {
		fx.Outbox.Reset()
		a.s.Tick(now, jobs, &fx)
		require.LessOrEqual(t, len(fx.Outbox.Mail), 1000/paceStep)
		sent += len(fx.Outbox.Mail)
	}
	require.Equal(t, jobs, sent)
}

// A purge for all nodes spares the jobs that are added after it in the same millisecond, also in front of others.
func TestPurgeSparesTheRestOfItsMillisecond(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a, name := m.nodes[0], []byte("q")
	a.apply(func(s *Shard) { s.PurgeElsewhere(name, Purgeable, m.now, &a.fx) })
	purged := m.now*1e6 + 999_999
	for _, side := range []Side{Right, Left, Left} {
		sp := m.spec("q", "later", 3, 1, 300)
		sp.Side, sp.TTL = side, Forever
		a.apply(func(s *Shard) {
			_, _, err := s.Push(m.now, []Spec{*sp}, false, &a.fx)
			require.NoError(t, err)
			require.Greater(t, s.slots.get(s.index.Find(&sp.ID)).added(), purged)
		})
	}
}

// An element has the same age at all nodes, however late its copy came. Otherwise a purge would spare that copy.
func TestLateCopyOfAnElementHasItsAge(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a, b := m.nodes[0], m.nodes[1]
	m.extraDelay = map[[2]int]int64{{0, 1}: 3000}
	pushed := m.now
	for _, side := range []Side{Right, Left} {
		sp := m.spec("q", "x", 2, 1, 300)
		sp.Side, sp.TTL = side, Forever
		a.apply(func(s *Shard) {
			_, _, err := s.Push(m.now, []Spec{*sp}, false, &a.fx)
			require.NoError(t, err)
		})
	}
	m.pass(3100)
	b.apply(func(s *Shard) {
		_, deleted := s.purgeJobs(m.now, &Purging{Queue: "q", Classes: Purgeable, CreatedUntil: (pushed + 1) * 1e6}, 100, &b.fx)
		require.Equal(t, 2, deleted)
	})
}

// A producer does not wait for nodes that cannot be reached any more.
func TestPushWhenPeersFail(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	a := m.nodes[0]
	a.push("q")
	m.fail(1, 2)
	m.pass(2000)
	require.Empty(t, a.s.adders)
	require.Equal(t, 1, a.s.Len([]byte("q")))
}

// A restart forgets the entries of a queue. If elements counted, an EXEC would fail after a rolling restart although its list is unchanged.
func TestShareCountsNoElements(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	element := r.spec("q", "element")
	element.TTL = Forever
	r.add(element)
	require.Zero(t, r.s.Share(r.now, []byte("q")).Entered)
	r.add(r.spec("q", "job"))
	require.EqualValues(t, 1, r.s.Share(r.now, []byte("q")).Entered)
}
