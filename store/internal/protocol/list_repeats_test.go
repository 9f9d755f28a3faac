package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/pastelements"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// pushSeeded makes an attempt at a push of one element, which has the same id each time.
func pushSeeded(n *storetest.Node, retry int, earlier model.Attempt) (id jobid.ID, waiting int, err error) {
	seed := jobid.Seed{Random: [2]uint64{1, 2}}
	sp := n.Mesh.Spec("q", "element", 2, 2, retry)
	id = seed.Next(jobid.Hash16(storetest.ListName), model.Forever, retry == 0)
	sp.TTL = model.Forever
	sp.Side = model.Right
	sp.Adder = storetest.Adder{ID: id}
	sp.ID = id
	n.Apply(func(s *protocol.Shard) {
		_, waiting, err = s.PushOnce(n.Mesh.Now, []model.Spec{*sp}, false, earlier, &n.Fx)
	})
	return id, waiting, err
}

func TestRepeatedPush(t *testing.T) {
	t.Parallel()
	finish := func(n *storetest.Node, id jobid.ID) {
		n.Mesh.Pass(10)
		n.Ack(id)
		n.Mesh.Pass(10)
		require.Zero(n.T, n.Mesh.JobCount())
	}
	for name, c := range map[string]struct {
		between         func(*storetest.Node, jobid.ID)
		length, waiting int
		err             error
	}{
		"without its copy": {between: func(*storetest.Node, jobid.ID) {}, length: 1, waiting: 1},
		"queued":           {between: func(n *storetest.Node, _ jobid.ID) { n.Mesh.Pass(10) }, length: 1, waiting: 1},
		"finished":         {between: finish},
		"deleted": {err: protocol.ErrInDoubt, between: func(n *storetest.Node, _ jobid.ID) {
			n.Apply(func(s *protocol.Shard) { s.Remove(n.Mesh.Now, storetest.ListName, model.Left, 0, 1, &n.Fx) })
			n.Mesh.Pass(10)
		}},
		"flushed": {err: protocol.ErrInDoubt, between: func(n *storetest.Node, _ jobid.ID) {
			n.Mesh.Pass(10)
			n.Apply(func(s *protocol.Shard) { s.Flush(n.Mesh.Now, 0, 0xffff, &n.Fx) })
		}},
		"finished long ago": {err: protocol.ErrInDoubt, between: func(n *storetest.Node, id jobid.ID) {
			finish(n, id)
			n.S.PastElements.Expire(n.Mesh.Now + pastelements.GenerationLasts)
			n.S.PastElements.Expire(n.Mesh.Now + 2*pastelements.GenerationLasts)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := storetest.NewMesh(t, 2)
			m.Lead(0)
			m.Pass(10)
			n := m.Nodes[0]
			first := model.Attempt{At: m.Now}
			id, _, err := pushSeeded(n, 300, model.Attempt{})
			require.NoError(t, err)
			c.between(n, id)
			_, waiting, err := pushSeeded(n, 300, first)
			require.Equal(t, c.err, err)
			require.Equal(t, c.waiting, waiting)
			require.Equal(t, c.length, n.S.Queues.Len(storetest.ListName))
		})
	}
}

func TestAtMostOnceElementIsNotPushedAgain(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Pass(10)
	_, _, err := pushSeeded(m.Nodes[0], 0, model.Attempt{At: m.Now})
	require.ErrorIs(t, err, protocol.ErrInDoubt)
}

func TestFirstLeaderHoldsARepeatedElement(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Fail(2)
	m.Pass(10)
	n := m.Nodes[0]
	id, _, err := pushSeeded(n, 300, model.Attempt{At: m.Now, Leader: n.NumberOf(2)})
	require.NoError(t, err)
	m.Pass(5000)
	require.True(t, n.S.Table.Holders(n.S.Table.Handle(&id)).Has(n.NumberOf(2)))
}
