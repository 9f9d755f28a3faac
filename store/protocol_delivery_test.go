package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// No way to a job leads past the majority rule, and waiting consumers keep their places.
func TestNoDeliveryWithoutAMajority(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	var before, during testWaiter
	block := func(w *testWaiter) {
		require.NoError(t, errorOf(r.s.Block(r.now, []byte("q"), Taking{}, w, &r.fx)))
	}
	block(&before)
	r.s.SetView(&View{Minority: true})
	r.add(r.spec("q", "first"))
	delayed := r.spec("q", "second")
	delayed.Delay = 1
	r.add(delayed)
	block(&during)
	r.pass(2)
	require.Empty(t, r.fetch("q", 1))
	require.False(t, before.claimed || during.claimed)

	r.s.SetView(&View{})
	at, due := r.s.Next()
	require.True(t, due && at <= r.now)
	r.pass(0)
	require.Equal(t, []string{"first", "second"}, []string{before.body, during.body})
}
