package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/wire"
)

func (r *testShard) kindOf(id jobid.ID) jobkind.Kind {
	h := r.s.index.Find(&id)
	return r.s.slots.kind(h, r.s.slots.get(h))
}

func TestKindOutlastsCopiesAndRestarts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spec Spec
		want jobkind.Kind
	}{
		"ADDJOB":                     {Spec{TTL: 100}, jobkind.Plain},
		"highest TTL":                {Spec{TTL: Forever}, jobkind.PlainAtLeader},
		"highest TTL and a priority": {Spec{TTL: Forever, Attributes: &wire.Attributes{}}, jobkind.PlainAtLeader},
		"push":                       {Spec{TTL: Forever, Side: Left}, jobkind.Element},
		"push with a TTL":            {Spec{TTL: 100, Side: Left}, jobkind.Element},
		"ZADD":                       {Spec{TTL: Forever, Side: Tail, Attributes: &wire.Attributes{Scored: true}}, jobkind.Member},
		"put":                        {Spec{TTL: Forever, Side: Tail, Tracked: true}, jobkind.Tube},
		"put with a TTL":             {Spec{TTL: 100, Side: Tail, Tracked: true}, jobkind.Tube},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, 2)
			sp := m.spec("q", "b", 2, 2, 60)
			sp.TTL, sp.Side, sp.Tracked, sp.Attributes = c.spec.TTL, c.spec.Side, c.spec.Tracked, c.spec.Attributes
			id, _ := m.nodes[0].add(sp)
			m.pass(10)
			for _, n := range m.nodes {
				require.Equal(t, c.want, n.kindOf(id))
				restartFromLog(n, Trust{Complete: true}, logSnapshot(n)...)
				require.Equal(t, c.want, n.kindOf(id))
				require.Equal(t, c.want.LeaderServes(), n.s.IsList(m.now, listName))
			}
		})
	}
}

// An offer would leave the element in no queue, because that leader does not claim it.
func TestLeaderWithoutKindsIsHandedElementsWithATTL(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	follower, sp := m.nodes[1], m.spec("q", "b", 2, 2, 60)
	sp.Side = Left
	id, _ := follower.add(sp)
	m.pass(10)
	m.lead(0)
	follower.apply(func(s *Shard) {
		s.Offer(m.now, 0, 100, &wire.Gather{Step: wire.AskAll, LacksKinds: true}, nil, &follower.fx)
		s.PassMisplaced(m.now, &follower.fx)
	})
	m.pass(10)
	require.Equal(t, []string{"queued", "active"}, m.states(id))
}

func TestDelayLeavesTheJobOfATubeTimeToRun(t *testing.T) {
	t.Parallel()
	for name, how := range map[string]*Refusal{
		"release": {Delay: 20}, "free NACK": {Delay: 20, Free: true}, "back-off": {Delay: -1}, "end of the lease": nil,
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, 2)
			owner, sp := m.nodes[0], tracked(m.spec("q", "b", 2, 2, 1), 0)
			sp.TTL, sp.Attributes = 5, &wire.Attributes{BackoffFirst: 20, BackoffMax: 20}
			id, _ := owner.add(sp)
			m.pass(10)
			require.Len(t, owner.fetch("q", 1), 1)
			if how != nil {
				owner.apply(func(s *Shard) { require.True(t, s.nack(m.now, s.index.Find(&id), how, &owner.fx)) })
			}
			m.run(25_000)
			require.Equal(t, []string{"queued", "active"}, m.states(id))
		})
	}
}

func TestJobWithTheHighestTTLHasARunningTime(t *testing.T) {
	t.Parallel()
	timesWith := func(ttl uint32) Times {
		m := newMesh(t, 1)
		n, sp := m.nodes[0], m.spec("q", "b", 1, 1, 60)
		sp.TTL = ttl
		id, _ := n.add(sp)
		n.fetch("q", 1)
		m.pass(50)
		require.True(t, n.ack(id))
		times, _ := n.s.TimesOf(listName)
		return times
	}
	require.NotZero(t, timesWith(Forever).Running)
	require.Equal(t, timesWith(100), timesWith(Forever))
}
