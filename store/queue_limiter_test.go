package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

var everyQueue = Scope{Prefixes: []string{""}, Matches: func(string) bool { return true }}

// sameRules is a rulebook for all queues.
type sameRules struct{ rules *Rules }

func (b sameRules) For([]byte) *Rules { return b.rules }

func (r *testShard) setRules(rules *Rules) {
	r.s.SetRulebook(r.now, sameRules{rules}, everyQueue)
	for r.s.limiters.rebuilding {
		r.s.Tick(r.now, 3, &r.fx)
	}
}

func limitedShard(t testing.TB, rules Rules) *testShard {
	r := newTestShard(t)
	r.setRules(&rules)
	return r
}

func (r *testShard) groupSpec(group, body string) *Spec {
	spec := r.spec("q", body)
	if spec.Retry = 10; group != "" {
		spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Group: []byte(group)}
	}
	return spec
}

// addTo adds a job to a group of the queue q, without checking the shard.
func (r *testShard) addTo(group, body string) jobid.ID {
	spec := r.groupSpec(group, body)
	require.NoError(r.t, errorOf(r.s.Add(r.now, spec, &r.fx)))
	return spec.ID
}

// takeAll delivers what the queue q allows, without checking the shard.
func (r *testShard) takeAll() (ids []jobid.ID) {
	_, _ = r.s.Fetch(r.now, []byte("q"), Taking{}, 1<<30, &r.fx, func(j *Job) bool {
		ids = append(ids, j.ID)
		return true
	})
	return ids
}

func (r *testShard) waitAt(queue string) *testWaiter {
	w := &testWaiter{}
	require.NoError(r.t, errorOf(r.s.Block(r.now, []byte(queue), Taking{}, w, &r.fx)))
	r.check()
	return w
}

func (r *testShard) obstacle() Obstacle {
	st, _ := r.s.Stat(r.now, []byte("q"), true)
	return st.Obstacle
}

// No window has more than n + BURST deliveries, and a saturated queue is within 2 % of its rate, although its consumers are late.
func TestRate(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rate    Rate
		burst   uint32
		windows int64
	}{{Rate{1, 60}, 0, 100}, {Rate{1, 1}, 0, 200}, {Rate{7, 3}, 0, 50}, {Rate{50, 1}, 0, 20}, {Rate{50, 1}, 20, 40}, {Rate{50_000, 1}, 0, 3}} {
		r, window := limitedShard(t, Rules{Rate: c.rate, Burst: c.burst}), int64(c.rate.Seconds)*1000
		var times []int64
		for end := r.now + c.windows*window; r.now < end; r.now += 1 + r.rnd.Int64N(8) {
			for r.s.Len([]byte("q")) < 1000 {
				r.addTo("", "")
			}
			for _, id := range r.takeAll() {
				r.s.Ack(r.now, &id, &r.fx)
				times = append(times, r.now)
			}
		}
		most := int(c.rate.Count + c.burst)
		for i := most; i < len(times); i++ {
			if times[i]-times[i-most] <= window {
				require.Fail(t, "a window has too many", "%+v: delivery %d", c, i)
			}
		}
		require.Equal(t, times[0], times[c.burst], "the burst comes at once")
		require.InEpsilon(t, int64(c.rate.Count)*c.windows, len(times), 0.02, "%+v", c)
	}
}

// A consumer that has waited for a while is served when the limit is raised.
func TestRaisedLimitServesAWaitingConsumer(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Active: 1})
	r.addTo("", "a")
	r.addTo("", "b")
	require.Len(t, r.takeAll(), 1)
	w := r.waitAt("q")
	r.pass(1)
	r.setRules(&Rules{Active: 2})
	r.check()
	r.pass(1)
	require.Equal(t, "b", w.body)
}

func TestRateServesWaitingConsumers(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Rate: Rate{1, 60}})
	first, second := r.waitAt("q"), r.waitAt("q")
	r.addTo("", "a")
	r.addTo("", "b")
	require.Equal(t, []string{"a", ""}, []string{first.body, second.body})
	require.Equal(t, ByRate, r.obstacle())
	r.s.Ack(r.now, &first.id, &r.fx)
	r.pass(60)
	require.Empty(t, second.body)
	r.pass(0.01)
	require.Equal(t, "b", second.body)
}

func TestRateOutlastsAnEmptyQueue(t *testing.T) {
	t.Parallel()
	for _, rules := range []Rules{{Rate: Rate{1, 3600}}, {Groups: GroupRules{Fair: true, Rate: Rate{1, 3600}}}} {
		r := limitedShard(t, rules)
		id := r.addTo("ann", "a")
		require.Len(t, r.takeAll(), 1)
		r.s.Ack(r.now, &id, &r.fx)
		r.pass(1000)
		r.s.Sweep(r.now, 1, 10, &r.fx)
		id = r.addTo("ann", "b")
		require.Empty(t, r.fetch("q", 1))
		r.pass(2601)
		require.Equal(t, []string{"b"}, r.fetch("q", 1))
		r.s.Ack(r.now, &id, &r.fx)
		r.pass(3601)
		r.s.Sweep(r.now, 1, 10, &r.fx)
		require.Zero(t, r.s.Used(), "then the queue and its group are forgotten")
	}
}

func TestAnotherRateCountsFromTheLastDelivery(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Rate: Rate{1, 3600}})
	r.addTo("", "a")
	r.addTo("", "b")
	r.addTo("", "c")
	require.Len(t, r.takeAll(), 1)
	w := r.waitAt("q")
	r.setRules(&Rules{Rate: Rate{1, 2}})
	r.pass(1.9)
	require.Empty(t, w.body)
	r.pass(0.2)
	require.Equal(t, "b", w.body)
	w = r.waitAt("q")
	r.setRules(nil)
	require.Equal(t, "c", w.body, "without limits, a waiting consumer is served at once")
}

func TestNewLeaderWaitsAtMostAMinuteForTheRate(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Groups: GroupRules{Fair: true, Rate: Rate{1, 86_400}}, KnownSince: t0 - 1})
	r.s.SetView(&View{TookOverAt: t0})
	r.addTo("ann", "x")
	r.pass(61)
	require.Len(t, r.takeAll(), 1)
}

func TestFollowerDeliversNothing(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Active: 5})
	r.s.SetView(&View{Role: Undecided})
	r.addTo("", "a")
	w := r.waitAt("q")
	r.pass(1)
	require.Empty(t, w.body)
	require.Equal(t, ByLeader, r.obstacle())
	r.s.SetView(&View{Role: Leader})
	r.pass(0.1)
	require.Equal(t, "a", w.body)
}

func TestEachEndOfALeaseFreesItsSlot(t *testing.T) {
	t.Parallel()
	for how, end := range map[string]func(r *testShard, id jobid.ID){
		"ack":        func(r *testShard, id jobid.ID) { r.s.Ack(r.now, &id, &r.fx) },
		"fastack":    func(r *testShard, id jobid.ID) { r.s.FastAck(r.now, &id, &r.fx) },
		"delete":     func(r *testShard, id jobid.ID) { r.s.Delete(r.now, &id, &r.fx) },
		"bury":       func(r *testShard, id jobid.ID) { r.s.Bury(r.now, &id, Blame{}, &r.fx) },
		"nack":       func(r *testShard, id jobid.ID) { r.nack(id, nil) },
		"nack delay": func(r *testShard, id jobid.ID) { r.nack(id, &Refusal{Delay: 99}) },
		"enqueue":    func(r *testShard, id jobid.ID) { r.s.Enqueue(r.now, &id, &r.fx) },
		"purge":      func(r *testShard, _ jobid.ID) { r.purge("q", ClassActive.Of()) },
		"timeout":    func(r *testShard, _ jobid.ID) { r.pass(10) },
		"timeout in a pause": func(r *testShard, _ jobid.ID) {
			require.NoError(t, r.s.SetPause(r.now, []byte("q"), PauseIn, false, &r.fx))
			r.pass(10)
		},
	} {
		for _, rules := range []Rules{{Active: 1}, {Groups: GroupRules{Fair: true, Active: 1}}} {
			r := limitedShard(t, rules)
			id := r.addTo("ann", "a")
			r.addTo("ann", "b")
			require.Equal(t, []string{"a"}, r.fetch("q", 2), how)
			first, second := r.waitAt("q"), r.waitAt("q")
			end(r, id)
			r.pass(0)
			require.NotEmpty(t, first.body, how)
			require.Empty(t, second.body, how)
		}
	}
}

func TestLimitsApplyToJobsThatAreThere(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	for i := range 3 * rebuildBatch {
		r.addTo(fmt.Sprint("g", i%3), fmt.Sprint(i))
	}
	require.Equal(t, []string{"0"}, r.fetch("q", 1))
	r.s.SetRulebook(r.now, sameRules{&Rules{Groups: GroupRules{Fair: true, Ordered: true}}}, everyQueue)
	require.Empty(t, r.fetch("q", 9), "the limiter is closed until it knows all jobs")
	r.setRules(&Rules{Groups: GroupRules{Fair: true, Active: 2}})
	require.ElementsMatch(t, []string{"1", "2", "3", "4", "5"}, r.fetch("q", 9))
	r.setRules(&Rules{Active: 7})
	require.Equal(t, []string{"6"}, r.fetch("q", 9))
	r.setRules(nil)
	require.Len(t, r.fetch("q", 9), 9)
	require.False(t, r.s.limiters.inUse)
}

func TestBreaker(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{Breaker: Rate{3, 30}})
	for range 9 {
		r.addTo("", "x")
	}
	take := func(n int) (ids []jobid.ID) {
		_, _ = r.s.Fetch(r.now, []byte("q"), Taking{}, n, &r.fx, func(j *Job) bool {
			ids = append(ids, j.ID)
			return true
		})
		return ids
	}
	ids := take(8)
	r.nack(ids[0], nil)
	r.nack(ids[1], nil)
	r.s.Ack(r.now, &ids[2], &r.fx)
	r.nack(ids[3], nil)
	r.nack(ids[4], &Refusal{Free: true})
	r.nack(ids[5], nil)
	require.Equal(t, NoObstacle, r.obstacle(), "a success begins the count anew, and FREE is no failure")
	r.nack(ids[6], nil)
	r.s.Ack(r.now, &ids[7], &r.fx)
	r.pass(29)
	require.Empty(t, take(1), "a delivery from before the rest does not end it")
	require.Equal(t, ByBreaker, r.obstacle())

	r.pass(1)
	require.Len(t, take(9), 1)
	r.pass(10) // the lease of the trial ends
	r.pass(29)
	require.Empty(t, take(1))

	first, second, third := r.waitAt("q"), r.waitAt("q"), r.waitAt("q")
	r.pass(1)
	r.s.Discard(r.now, &first.id, &r.fx)
	r.pass(0)
	require.True(t, second.claimed && !third.claimed, "a trial without an outcome is repeated")
	r.s.Ack(r.now, &second.id, &r.fx)
	r.pass(0)
	require.True(t, third.claimed)
	require.Len(t, take(9), 4)
}

func TestQuotas(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{MaxJobs: 4, MaxBytes: 10, GroupMaxJobs: 2})
	refused := func(spec *Spec, quota string) {
		var full *RuleError
		require.ErrorAs(t, errorOf(r.s.Add(r.now, spec, &r.fx)), &full)
		require.True(t, full.Full)
		require.Contains(t, full.Text, quota)
		r.check()
	}
	refused(r.groupSpec("", "eleven bytes"), " MAXBYTES 10")
	require.Zero(t, r.s.Used(), "a refusal leaves no queue behind")
	delayed := r.groupSpec("ann", "1")
	delayed.Delay = 60
	r.add(delayed)
	dead := r.addTo("ann", "2")
	r.s.Bury(r.now, &dead, Blame{}, &r.fx)
	refused(r.groupSpec("ann", "3"), "GROUPMAXJOBS 2")
	leased := r.addTo("bob", "3")
	require.Len(t, r.takeAll(), 1)
	elsewhere := r.groupSpec("cid", "4")
	elsewhere.Unheld.Jobs = 1
	refused(elsewhere, " MAXJOBS 4")
	r.addTo("cid", "4")
	refused(r.groupSpec("dan", "5"), " MAXJOBS 4")
	r.s.Ack(r.now, &leased, &r.fx)
	refused(r.groupSpec("dan", "12345678"), " MAXBYTES 10")
	r.addTo("dan", "1234567")
	r.check()
}

func TestPushBeyondAQuotaLeavesNoFinishedJob(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{MaxJobs: 1})
	specs := []Spec{*r.spec("q", "fits"), *r.spec("q", "does not")}
	for i := range specs {
		specs[i].ID, specs[i].Side = r.id("q", false), Left
		specs[i].Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Keep: 60}
	}
	_, _, err := r.s.Push(r.now, specs, false, &r.fx)
	require.ErrorContains(t, err, "MAXJOBS")
	require.Zero(t, r.s.Len(listName))
	require.Nil(t, r.s.finished.Find(&specs[0].ID))
}
