package table_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

func kindOf(r *storetest.Shard, id jobid.ID) jobkind.Kind {
	h := r.S.Table.Handle(&id)
	return r.S.Table.KindOf(h, r.S.Table.Slot(h))
}

func TestKindOutlastsCopiesAndRestarts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spec model.Spec
		want jobkind.Kind
	}{
		"ADDJOB":                     {model.Spec{TTL: 100}, jobkind.Plain},
		"highest TTL":                {model.Spec{TTL: model.Forever}, jobkind.PlainAtLeader},
		"highest TTL and a priority": {model.Spec{TTL: model.Forever, Attributes: &wire.Attributes{}}, jobkind.PlainAtLeader},
		"push":                       {model.Spec{TTL: model.Forever, Side: model.Left}, jobkind.Element},
		"push with a TTL":            {model.Spec{TTL: 100, Side: model.Left}, jobkind.Element},
		"ZADD":                       {model.Spec{TTL: model.Forever, Side: model.Tail, Attributes: &wire.Attributes{Scored: true}}, jobkind.Member},
		"put":                        {model.Spec{TTL: model.Forever, Side: model.Tail, Tracked: true}, jobkind.Tube},
		"put with a TTL":             {model.Spec{TTL: 100, Side: model.Tail, Tracked: true}, jobkind.Tube},
	} {
		t.Run(name, func(t *testing.T) {
			m := storetest.NewMesh(t, 2)
			sp := m.Spec("q", "b", 2, 2, 60)
			sp.TTL = c.spec.TTL
			sp.Side = c.spec.Side
			sp.Tracked = c.spec.Tracked
			sp.Attributes = c.spec.Attributes
			id, _ := m.Nodes[0].Add(sp)
			m.Pass(10)
			for _, n := range m.Nodes {
				require.Equal(t, c.want, kindOf(n.Shard, id))
				storetest.RestartFromLog(n, model.Trust{Complete: true}, storetest.LogSnapshot(n)...)
				require.Equal(t, c.want, kindOf(n.Shard, id))
				require.Equal(t, c.want.LeaderServes(), n.S.Queues.IsList(m.Now, storetest.ListName))
			}
		})
	}
}

func TestDelayLeavesTheJobOfATubeTimeToRun(t *testing.T) {
	t.Parallel()
	for name, how := range map[string]*protocol.Refusal{
		"release": {Delay: 20}, "free NACK": {Delay: 20, Free: true}, "back-off": {Delay: -1}, "end of the lease": nil,
	} {
		t.Run(name, func(t *testing.T) {
			m := storetest.NewMesh(t, 2)
			owner := m.Nodes[0]
			sp := storetest.Tracked(m.Spec("q", "b", 2, 2, 1), 0)
			sp.TTL = 5
			sp.Attributes = &wire.Attributes{BackoffFirst: 20, BackoffMax: 20}
			id, _ := owner.Add(sp)
			m.Pass(10)
			require.Len(t, owner.Fetch("q", 1), 1)
			if how != nil {
				owner.Apply(func(s *protocol.Shard) { require.True(t, s.Nack(m.Now, &id, how, &owner.Fx)) })
			}
			m.Run(25_000)
			require.Equal(t, []string{"queued", "active"}, m.States(id))
		})
	}
}

func TestJobWithTheHighestTTLHasARunningTime(t *testing.T) {
	t.Parallel()
	timesWith := func(ttl uint32) model.Times {
		m := storetest.NewMesh(t, 1)
		n := m.Nodes[0]
		sp := m.Spec("q", "b", 1, 1, 60)
		sp.TTL = ttl
		id, _ := n.Add(sp)
		n.Fetch("q", 1)
		m.Pass(50)
		require.True(t, n.Ack(id))
		times, _ := n.S.Queues.TimesOf(storetest.ListName)
		return times
	}
	require.NotZero(t, timesWith(model.Forever).Running)
	require.Equal(t, timesWith(100), timesWith(model.Forever))
}

func TestKindsOfOlderRecords(t *testing.T) {
	t.Parallel()
	for want, spec := range map[jobkind.Kind]model.Spec{
		jobkind.Plain:   {TTL: 100},
		jobkind.Element: {TTL: model.Forever, Side: model.Left},
		jobkind.Member:  {TTL: model.Forever, Side: model.Tail, Attributes: &wire.Attributes{Scored: true}},
		jobkind.Tube:    {TTL: model.Forever, Side: model.Tail, Tracked: true},
	} {
		m := storetest.NewMesh(t, 2)
		n := m.Nodes[0]
		sp := m.Spec("q", "b", 2, 2, 60)
		sp.TTL = spec.TTL
		sp.Side = spec.Side
		sp.Tracked = spec.Tracked
		sp.Attributes = spec.Attributes
		id, _ := n.Add(sp)
		m.Pass(10)
		records := storetest.LogSnapshot(n)
		for _, rec := range records {
			if r, _ := record.Parse(rec); r.Kind == record.KindPut {
				rec[3] = 0 // the high byte of sync
			}
		}
		storetest.RestartFromLog(n, model.Trust{Complete: true}, records...)
		require.Equal(t, want, kindOf(n.Shard, id))
	}
}
