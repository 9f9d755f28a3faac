package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
)

// No way to a job leads past the majority rule, and waiting consumers keep their places.
func TestNoDeliveryWithoutAMajority(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	var before, during storetest.Waiter
	block := func(w *storetest.Waiter) {
		require.NoError(t, storetest.ErrorOf(r.S.Block(r.Now, []byte("q"), model.FetchOptions{}, w, &r.Fx)))
	}
	block(&before)
	r.S.SetView(&model.View{Minority: true})
	r.Add(r.Spec("q", "first"))
	delayed := r.Spec("q", "second")
	delayed.Delay = 1
	r.Add(delayed)
	block(&during)
	r.Pass(2)
	require.Empty(t, r.Fetch("q", 1))
	require.False(t, before.Claimed || during.Claimed)

	r.S.SetView(&model.View{})
	at, due := r.S.Next()
	require.True(t, due && at <= r.Now)
	r.Pass(0)
	require.Equal(t, []string{"first", "second"}, []string{before.Body, during.Body})
}
