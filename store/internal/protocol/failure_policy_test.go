package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

func setPolicy(r *storetest.Shard) *storetest.Shard {
	r.S.Table.Limits().Policy = func() model.Policy { return model.Policy{BackoffFirst: 10, BackoffMax: 30, KeepsExpired: true} }
	return r
}

// requireBackoff fetches the job of the queue "q" after it has waited for about so many seconds.
func requireBackoff(t *testing.T, r *storetest.Shard, seconds float64) {
	t.Helper()
	r.Pass(seconds * 0.8)
	require.Empty(t, r.Fetch("q", 1))
	r.Pass(seconds * 0.4)
	require.Len(t, r.Fetch("q", 1), 1)
}

func TestDefaultBackoffBeginsAtFirstFailure(t *testing.T) {
	t.Parallel()
	for _, lapses := range []bool{false, true} {
		r := setPolicy(storetest.LimitedShard(t, model.Rules{MaxJobs: 5}))
		spec := r.Spec("q", "x")
		spec.TTL = 1000
		spec.Retry = 5
		spec.Delay = 1
		id := r.Add(spec)
		r.Pass(2)
		r.Fetch("q", 1)
		r.Nack(id, &protocol.Refusal{Free: true, Delay: -1})
		require.Len(t, r.Fetch("q", 1), 1)
		require.Nil(t, r.Get(id).Attributes, "it takes no more memory yet")
		for _, wait := range []float64{10, 20, 30, 30} {
			if lapses {
				r.Pass(5.2)
			} else {
				r.Nack(id, nil)
			}
			requireBackoff(t, r, wait)
		}
		r.Nack(id, &protocol.Refusal{Delay: 0})
		require.Len(t, r.Fetch("q", 1), 1)
	}
}

func TestPolicyLiesBeneathSettings(t *testing.T) {
	t.Parallel()
	r := setPolicy(storetest.LimitedShard(t, model.Rules{DropsExpired: true, Defaults: model.Defaults{BackoffFirst: 50, BackoffMax: 50}}))
	for wait, own := range map[float64]*wire.Attributes{50: nil, 5: {BackoffFirst: 5, BackoffMax: 5}} {
		spec := r.Spec("q", "x")
		spec.TTL = 100
		spec.Attributes = own
		id := r.Add(spec)
		r.Fetch("q", 1)
		r.Nack(id, nil)
		requireBackoff(t, r, wait)
		r.Pass(100)
		require.Zero(t, r.S.Jobs())
	}
}

func TestPolicySparesFrameworksListsAndTubes(t *testing.T) {
	t.Parallel()
	r := setPolicy(storetest.NewShard(t))
	for _, spec := range []*model.Spec{
		r.Spec("rails", `{"job_class":"Mail","job_id":"1","arguments":[]}`),
		r.Element("list", "x", model.Tail),
		storetest.Tracked(r.Element("tube", "x", model.Tail), 0),
	} {
		spec.TTL = 5
		id := r.Add(spec)
		queue := string(spec.Queue)
		r.Fetch(queue, 1)
		require.True(t, r.Nack(id, nil))
		require.Len(t, r.Fetch(queue, 1), 1, queue)
		r.Pass(6)
		require.Zero(t, r.S.Jobs(), queue)
	}
}

func TestPolicyHoldsThroughRestart(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	setPolicy(l.Shard)
	spec := l.Spec("q", "x")
	spec.TTL = 100
	id := l.Add(spec)
	l.Fetch("q", 1)
	l.Nack(id, nil)
	l.SaveRecords()

	r, _ := l.Restart(model.Trust{Complete: true})
	r.S.Table.Limits().Policy = nil // the job has its back-off now
	requireBackoff(t, r, 10)
	r.Nack(id, nil)
	requireBackoff(t, r, 20)

	l.Now += 200_000
	r, _ = l.Restart(model.Trust{Complete: true})
	r.Pass(1)
	require.Equal(t, model.Dead, r.Get(id).State)
}

func TestPolicyHoldsThroughTakeover(t *testing.T) {
	t.Parallel()
	for _, nacked := range []bool{false, true} {
		m := storetest.NewMesh(t, 3)
		for _, n := range m.Nodes {
			setPolicy(n.Shard)
		}
		spec := m.Spec("q", "x", 3, 3, 3)
		spec.TTL = 60
		id, _ := m.Nodes[0].Add(spec)
		m.Pass(100)
		m.Nodes[0].Take("q")
		if nacked {
			m.Nodes[0].Nack(id, nil)
		}
		m.Pass(100)
		m.Kill(0)
		m.RequireNotQueued(id, 8000)
		m.Pass(20_000)
		require.Equal(t, 1, m.CountInState(id, "queued"))
		m.Pass(40_000)
		for _, node := range []int{1, 2} {
			a := m.Attributes(id, node)
			require.EqualValues(t, 10, a.BackoffFirst)
			require.EqualValues(t, 1, a.Tries)
			require.Equal(t, "expired", string(a.Reason))
		}
	}
}
