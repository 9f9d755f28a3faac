package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// TestShardAgainstModel makes the same random changes to a shard and to a simple model. Deliveries and states must be
// the same, and in the end nothing may be left.
func TestShardAgainstModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			runModel(t, seed, 4_000)
		})
	}
}

type modelJob struct {
	id         jobid.ID
	queue      string
	body       string
	order      int
	retry      int64
	state      State
	etime, due int64
	delivered  bool
}

func runModel(t *testing.T, seed uint64, steps int) {
	r := newTestShard(t)
	r.checkRarely = true
	r.rnd = rand.New(rand.NewPCG(seed, 9))
	jobs := map[jobid.ID]*modelJob{}
	queueNames := []string{"", "a", "b", "a long name of a queue"}
	pick := func() (jobid.ID, *modelJob) {
		ids := make([]*modelJob, 0, len(jobs))
		for _, m := range jobs {
			ids = append(ids, m)
		}
		if len(ids) == 0 || r.rnd.IntN(20) == 0 {
			return r.id("a", false), nil
		}
		slices.SortFunc(ids, func(a, b *modelJob) int { return a.order - b.order })
		m := ids[r.rnd.IntN(len(ids))]
		return m.id, m
	}
	requeue := func(m *modelJob) bool {
		if m == nil || m.state != Active || m.retry == 0 && m.delivered {
			return false
		}
		m.state = Queued
		return true
	}
	for step := range steps {
		switch r.rnd.IntN(8) {
		case 0, 1, 2:
			q := queueNames[r.rnd.IntN(len(queueNames))]
			spec := r.spec(q, fmt.Sprint("body", step))
			spec.Retry = uint32(r.rnd.IntN(4) * r.rnd.IntN(40))
			spec.TTL = uint32(100 + r.rnd.IntN(1000))
			if r.rnd.IntN(4) == 0 {
				spec.Delay = uint32(r.rnd.IntN(99))
			}
			id := r.add(spec)
			m := &modelJob{id: id, queue: q, body: string(spec.Body), order: step, retry: int64(spec.Retry) * 1000, state: Queued, etime: r.now + int64(spec.TTL)*1000}
			if spec.Delay > 0 {
				m.state, m.due = Active, r.now+int64(spec.Delay)*1000
			}
			jobs[id] = m
		case 3, 4:
			q := queueNames[r.rnd.IntN(len(queueNames))]
			var want []*modelJob
			for _, m := range jobs {
				if m.queue == q && m.state == Queued {
					want = append(want, m)
				}
			}
			slices.SortFunc(want, func(a, b *modelJob) int { return a.order - b.order })
			n := min(len(want), 1+r.rnd.IntN(5))
			var bodies []string
			for _, m := range want[:n] {
				bodies = append(bodies, m.body)
				m.state, m.delivered, m.due = Active, true, r.now+m.retry
				if m.retry == 0 {
					m.due = 0
				}
			}
			require.Equal(t, bodies, r.fetch(q, n))
		case 5:
			id, m := pick()
			require.Equal(t, m != nil, r.s.Ack(r.now, &id, &r.fx))
			delete(jobs, id)
		case 6:
			id, m := pick()
			if r.rnd.IntN(2) == 0 {
				require.Equal(t, requeue(m), r.s.Nack(r.now, &id, nil, &r.fx))
			} else {
				require.Equal(t, requeue(m), r.s.Enqueue(r.now, &id, &r.fx))
			}
		case 7:
			r.now += r.rnd.Int64N(20_000)
			for id, m := range jobs {
				if m.etime <= r.now {
					delete(jobs, id)
				} else if m.state == Active && m.due != 0 && m.due <= r.now {
					requeue(m)
				}
			}
			r.pass(0)
		}
		require.Equal(t, len(jobs), r.s.Jobs())
		for id, m := range jobs {
			if got := r.get(id).State; got != m.state {
				require.Equal(t, m.state, got, "step %d", step)
			}
		}
	}
	r.pass(2000)
	require.Zero(t, r.s.Jobs())
	r.now += 1e6
	r.s.Sweep(r.now, 1000, 1000, &r.fx)
	require.Zero(t, r.s.Used())
}
