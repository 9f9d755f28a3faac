package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

var someTie = wire.Tie{Consumer: wire.NewConsumer(7, 1), Stream: 2, Place: 3}

func TestATiedLeaseIsGivenBackOnce(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	id := r.add(r.spec("q", "x"))
	token := r.s.Lease(r.now, &id, Taking{Token: true, Tie: &someTie}, &r.fx).Token
	require.Equal(t, []wire.TiedLease{{ID: id, Token: token, Tie: someTie}}, r.s.TiedLeases(10))

	undo, target := &wire.Command{Op: wire.OpNack, Undone: true}, &wire.Target{ID: id, Token: token}
	require.True(t, r.s.endTiedLease(r.now, undo, target, &r.fx))
	require.Equal(t, Queued, r.get(id).State)

	_, err := r.s.WorkingOn(r.now, &id, token, &r.fx)
	require.NoError(t, err)
	r.s.setToken(&id, token, someTie, &r.fx) // a late announcement
	require.Empty(t, r.s.TiedLeases(10))
	require.False(t, r.s.endTiedLease(r.now, undo, target, &r.fx), "the worker has come back")
}

func TestTheNextDeliveryEndsATie(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	id := r.add(r.spec("q", "x"))
	r.s.Lease(r.now, &id, Taking{Token: true, Tie: &someTie}, &r.fx)
	require.True(t, r.nack(id, nil))
	require.Len(t, r.fetch("q", 1), 1)
	require.Empty(t, r.s.TiedLeases(10))
}
