package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// pushSeeded makes an attempt at a push of one element, which has the same id each time.
func (n *meshNode) pushSeeded(retry int, earlier Attempt) (id jobid.ID, waiting int, err error) {
	seed, sp := jobid.Seed{Random: [2]uint64{1, 2}}, n.mesh.spec("q", "element", 2, 2, retry)
	id = seed.Next(jobid.Hash16(listName), Forever, retry == 0)
	sp.ID, sp.TTL, sp.Side, sp.Adder = id, Forever, Right, adder{id}
	n.apply(func(s *Shard) { _, waiting, err = s.PushOnce(n.mesh.now, []Spec{*sp}, false, earlier, &n.fx) })
	return id, waiting, err
}

func TestRepeatedPush(t *testing.T) {
	t.Parallel()
	finish := func(n *meshNode, id jobid.ID) {
		n.mesh.pass(10)
		n.ack(id)
		n.mesh.pass(10)
		require.Zero(n.t, n.mesh.jobCount())
	}
	for name, c := range map[string]struct {
		between         func(*meshNode, jobid.ID)
		length, waiting int
		err             error
	}{
		"without its copy": {between: func(*meshNode, jobid.ID) {}, length: 1, waiting: 1},
		"queued":           {between: func(n *meshNode, _ jobid.ID) { n.mesh.pass(10) }, length: 1},
		"finished":         {between: finish},
		"deleted": {err: ErrInDoubt, between: func(n *meshNode, _ jobid.ID) {
			n.apply(func(s *Shard) { s.Remove(n.mesh.now, listName, Left, 0, 1, &n.fx) })
			n.mesh.pass(10)
		}},
		"flushed": {err: ErrInDoubt, between: func(n *meshNode, _ jobid.ID) {
			n.mesh.pass(10)
			n.apply(func(s *Shard) { s.Flush(n.mesh.now, 0, 0xffff, &n.fx) })
		}},
		"finished long ago": {err: ErrInDoubt, between: func(n *meshNode, id jobid.ID) {
			finish(n, id)
			n.s.pastElements.expire(n.mesh.now + pastElementsLast)
			n.s.pastElements.expire(n.mesh.now + 2*pastElementsLast)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, 2)
			m.lead(0)
			m.pass(10)
			n, first := m.nodes[0], Attempt{At: m.now}
			id, _, err := n.pushSeeded(300, Attempt{})
			require.NoError(t, err)
			c.between(n, id)
			_, waiting, err := n.pushSeeded(300, first)
			require.Equal(t, c.err, err)
			require.Equal(t, c.waiting, waiting)
			require.Equal(t, c.length, n.s.Len(listName))
		})
	}
}

func TestAtMostOnceElementIsNotPushedAgain(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.pass(10)
	_, _, err := m.nodes[0].pushSeeded(0, Attempt{At: m.now})
	require.ErrorIs(t, err, ErrInDoubt)
}

func TestFirstLeaderHoldsARepeatedElement(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 3)
	m.fail(2)
	m.pass(10)
	n := m.nodes[0]
	id, _, err := n.pushSeeded(300, Attempt{At: m.now, Leader: n.numberOf(2)})
	require.NoError(t, err)
	m.pass(5000)
	require.True(t, n.s.holders(n.s.index.Find(&id)).Has(n.numberOf(2)))
}
