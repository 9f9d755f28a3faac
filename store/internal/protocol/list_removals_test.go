package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// detachAll begins the removal of the queue q.
func detachAll(r *storetest.Shard, now unit.Millis) {
	r.S.BeginRemoval(now, r.S.Queues.Snapshot(storetest.ListName, model.Run{Count: r.S.Queues.Len(storetest.ListName)}), &r.Fx)
}

func TestImportDoesNotSkipADetachedJob(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	spec := weekOld(r, "body", 0)
	restoreIn(r, spec)
	detachAll(r, r.Now)
	require.Equal(t, model.Unsettled, restoreIn(r, spec))
	r.S.HurryAck(r.Now, &spec.ID, &r.Fx)
	require.Equal(t, model.Absent, restoreIn(r, spec))
	r.Pass(1)
	require.Equal(t, []string{"body"}, r.Fetch("q", 2))
}

func TestPurgeLeavesNothingOfADetachedJob(t *testing.T) {
	t.Parallel()
	for which, kept := range map[model.Classes]bool{model.ClassQueued.Of(): true, model.Purgeable | model.PurgeKeys: false} {
		r := storetest.NewShard(t)
		spec := r.Spec("q", "body")
		spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Keep: 100}
		id := r.Add(spec)
		detachAll(r, r.Now)
		require.Zero(t, r.Purge("q", which))
		r.Pass(1)
		require.Equal(t, kept, r.S.HasJobOrResult(&id))
	}
}

// An offer does not wait for a removal that has stalled, for example because the process was frozen.
func TestDetachedJobIsNotOffered(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	m.Lead(0)
	former := m.Nodes[0]
	spec := m.Spec("q", "element", 2, 2, 300)
	spec.TTL = model.Forever
	former.Add(spec)
	m.Pass(10)
	detachAll(former.Shard, m.Now)
	m.Lead(1)
	former.Apply(func(s *protocol.Shard) {
		offered := s.Gathering.Offer(m.Now, model.WholeWalk(), &wire.Gather{Step: wire.AskAll, Round: 1}, nil, &former.Fx)
		require.Empty(t, offered)
	})
	m.Run(5000)
	require.Zero(t, m.JobCount())
}
