package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

func TestAckPopHasTheEffectsOfAckDelivery(t *testing.T) {
	t.Parallel()
	push := func(r *storetest.Shard, a *wire.Attributes) model.Job {
		spec := r.Element("q", "body", model.Left)
		spec.Attributes = a
		r.Add(spec)
		return zpop(r, model.Right)
	}
	for name, pop := range map[string]func(*storetest.Shard) model.Job{
		"element": func(r *storetest.Shard) model.Job { return push(r, nil) },
		"kept":    func(r *storetest.Shard) model.Job { return push(r, &wire.Attributes{Keep: 60}) },
		"member": func(r *storetest.Shard) model.Job {
			zadd(r, "body", 1)
			return zpop(r, model.Lowest)
		},
		"queued again": func(r *storetest.Shard) model.Job {
			j := push(r, nil)
			require.True(t, r.S.Return(r.Now, &j.ID, j.NextQueue, j.DeliverySeq, &r.Fx))
			return j
		},
	} {
		short := storetest.NewShard(t)
		long := storetest.NewShard(t)
		acked, err := short.S.AckPop(short.Now, new(pop(short).ID), &short.Fx)
		require.NoError(t, err)
		require.True(t, acked, name)
		require.NoError(t, storetest.ErrorOf(long.S.AckDelivery(long.Now, new(pop(long).ID), 0, &long.Fx)))
		require.Equal(t, long.S.Queues.Counts(), short.S.Queues.Counts(), name)
		require.Equal(t, long.S.Table.Usage(), short.S.Table.Usage(), name)
		short.Check()
	}
}
