package store

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

const t0 = int64(1_700_000_000_000)

// testShard is a shard with a clock. Most methods call one of the shard, and then check its invariants.
type testShard struct {
	checkRarely bool // check all jobs only at each 40th call
	fuzzedLog   bool // the AOF was not written by a node, so its jobs may be impossible
	checks      int
	t           testing.TB
	s           *Shard
	now         int64
	rnd         *rand.Rand
	fx          Effects
}

func newTestShard(t testing.TB) *testShard {
	return &testShard{t: t, s: NewShard(t0, Limits{Nodes: &nodeset.List{{1}}}), now: t0, rnd: rand.New(rand.NewPCG(1, 1))}
}

func (r *testShard) id(queue string, once bool) jobid.ID {
	return jobid.New(jobid.Hash16([]byte(queue)), [2]uint64{r.rnd.Uint64(), r.rnd.Uint64()}, [4]byte{}, 86400, once)
}

func (r *testShard) spec(queue, body string) *Spec {
	return &Spec{ID: r.id(queue, false), Queue: []byte(queue), Body: []byte(body), Retry: 300, TTL: 86400, Repl: 1}
}

func (r *testShard) add(spec *Spec) jobid.ID {
	r.t.Helper()
	spec.ID = r.id(string(spec.Queue), spec.Retry == 0)
	require.NoError(r.t, errorOf(r.s.Add(r.now, spec, &r.fx)))
	r.check()
	return spec.ID
}

// errorOf returns the error of a call that has two results.
func errorOf[T any](_ T, err error) error { return err }

// fetch delivers up to n jobs of a queue and returns their bodies.
func (r *testShard) fetch(queue string, n int) (bodies []string) {
	_, err := r.s.Fetch(r.now, []byte(queue), Taking{}, n, &r.fx, func(j *Job) bool {
		bodies = append(bodies, string(j.Body))
		return true
	})
	require.NoError(r.t, err)
	r.check()
	return bodies
}

func (r *testShard) get(id jobid.ID) Job {
	j, ok := r.s.Get(&id)
	if !ok {
		require.Fail(r.t, "job is gone")
	}
	return *j
}

// pass lets so many seconds pass.
func (r *testShard) pass(seconds float64) {
	r.now += int64(seconds * 1000)
	for r.s.Tick(r.now, 3, &r.fx) {
	}
	r.check()
}

// check verifies the invariants of the shard.
func (r *testShard) check() {
	r.t.Helper()
	require.NoError(r.t, r.s.VerifyCounts())
	if r.checks++; r.checkRarely && r.checks%40 != 0 {
		return
	}
	if r.fuzzedLog {
		require.NoError(r.t, r.s.verifyStructure(r.now))
		return
	}
	require.NoError(r.t, r.s.Verify(r.now))
}

// testWaiter is a consumer that remembers the job that it got.
type testWaiter struct {
	claimed bool
	body    string
	lease   int64
	id      jobid.ID
}

func (b *testWaiter) Claim() bool { won := !b.claimed; b.claimed = true; return won }

func (b *testWaiter) Wake() {}

func (b *testWaiter) Deliver(j *Job) { b.body, b.lease, b.id = string(j.Body), j.NextQueue, j.ID }
