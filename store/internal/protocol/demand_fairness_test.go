package protocol_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// workload has producers and consumers of the queue "q". They act in steps of 100 ms, like the upkeep.
type workload struct {
	*storetest.Mesh
	adds, takes map[int]pacing      // by node
	skew        map[int]unit.Millis // how far the clock of a node that adds jobs is ahead, milliseconds
	step        int
	got         []string    // bodies in the order of delivery
	longestWait unit.Millis // of a delivered job, milliseconds
	addedAt     map[jobid.ID]unit.Millis
}

// pacing is so many jobs every so many steps.
type pacing struct{ jobs, every int }

func newWorkload(t *testing.T, nodes int) *workload {
	t.Parallel()
	return &workload{Mesh: storetest.NewMesh(t, nodes), addedAt: map[jobid.ID]unit.Millis{}}
}

// fill adds jobs at a node. change may be nil.
func (w *workload) fill(node, jobs int, body string, change func(*model.Spec)) {
	n := w.Nodes[node]
	n.Apply(func(s *protocol.Shard) {
		s.Table.CreateAfter((w.Now + w.skew[node]).Nanos())
		for range jobs {
			spec := w.Spec("q", body, 1, 1, 3600)
			if change != nil {
				change(spec)
			}
			spec.ID = n.NewID("q", spec.Retry == 0)
			w.addedAt[spec.ID] = w.Now
			require.NoError(w.T, storetest.ErrorOf(s.Add(w.Now, spec, &n.Fx)))
		}
	})
}

func urgent(spec *model.Spec) { spec.Attributes = &wire.Attributes{Priority: 0} }

// take lets a consumer get and acknowledge up to so many jobs.
func (w *workload) take(node, jobs int) {
	n := w.Nodes[node]
	n.Apply(func(s *protocol.Shard) {
		var ids []jobid.ID
		require.NoError(w.T, storetest.ErrorOf(s.Fetch(w.Now, []byte("q"), model.FetchOptions{}, jobs, &n.Fx, func(j *model.Job) bool {
			ids = append(ids, j.ID)
			w.got = append(w.got, string(j.Body))
			w.longestWait = max(w.longestWait, w.Now-w.addedAt[j.ID])
			return true
		})))
		for i := range ids {
			s.Ack(w.Now, &ids[i], &n.Fx)
		}
	})
}

// run lets the workload and the upkeep go on for some time.
func (w *workload) run(ms int) {
	for range ms / 100 {
		for i, n := range w.Nodes {
			due := func(p pacing) bool { return p.jobs > 0 && (w.step+7*i)%p.every == 0 }
			if due(w.adds[i]) {
				w.fill(i, w.adds[i].jobs, "new", nil)
			}
			if due(w.takes[i]) {
				w.take(i, w.takes[i].jobs)
			}
			n.Apply(func(s *protocol.Shard) {
				s.Sweep(w.Now, 300_000, 10, &n.Fx)
				s.RequestEarlier(w.Now, s.Table.View().Available(), 1000, &n.Fx)
				for s.GiveEarlier(w.Now, func(nodeset.Node) bool { return true }, &n.Fx) {
				}
			})
		}
		w.step++
		w.Pass(100)
	}
}

// overtaking returns how many other jobs were delivered before the last one with a body. So many must have that body.
func (w *workload) overtaking(body string, jobs int) (others int) {
	w.T.Helper()
	seen := 0
	for _, got := range w.got {
		if got == body {
			seen++
		} else if seen < jobs {
			others++
		}
	}
	require.Equal(w.T, jobs, seen, "jobs that were delivered")
	return others
}

func (w *workload) moved() int { return w.Sent[wire.KindYourJob] }

// Fast consumers have jobs of their own. They take less than a second's worth of them before the whole backlog of a node
// without consumers, and each job of that moves once.
func TestBacklogWithoutConsumersComesFirst(t *testing.T) {
	for name, change := range map[string]func(*model.Spec){
		"older": nil, "urgent": urgent, "at most once": func(s *model.Spec) { s.Retry = 0 }, "list": func(s *model.Spec) {
			s.Side = model.Left
			s.TTL = model.Forever
		},
	} {
		for _, consumers := range []map[int]pacing{{1: {50, 1}}, {1: {25, 1}, 2: {25, 1}}} {
			t.Run(fmt.Sprint(name, " at ", len(consumers)), func(t *testing.T) {
				w := newWorkload(t, 4)
				w.fill(0, 2000, "first", change)
				if name != "urgent" {
					w.run(2000)
				}
				for node := range consumers {
					w.fill(node, 600, "own", nil)
				}
				w.takes = consumers
				w.run(5000)
				require.Less(t, w.overtaking("first", 2000), 500)
				require.Equal(t, 2000, w.moved())
			})
		}
	}
}

// A queue is empty after each delivery, but its consumer never finds it so.
func TestConsumerThatAlwaysFindsOneJob(t *testing.T) {
	w := newWorkload(t, 2)
	w.fill(0, 20, "first", nil)
	w.run(2000)
	w.adds = map[int]pacing{1: {1, 1}}
	w.takes = map[int]pacing{1: {1, 1}}
	w.run(4000)
	require.Less(t, w.overtaking("first", 20), 10)
}

// A job keeps its age while it is delayed, as in the queue of one node.
func TestDelayedJobComesFirstAtOtherNodes(t *testing.T) {
	w := newWorkload(t, 2)
	w.fill(0, 1, "first", func(s *model.Spec) { s.Delay = 5 })
	w.run(2000)
	w.fill(1, 100, "own", nil)
	w.takes = map[int]pacing{1: {1, 1}}
	w.run(4000)
	require.InDelta(t, 33, w.overtaking("first", 1), 3)
}

// Slow consumers at three nodes get the backlog of a fourth. Each job moves once, shortly before it is needed.
func TestSlowConsumersMoveFewJobs(t *testing.T) {
	for _, every := range []int{20, 100, 1200} {
		t.Run(fmt.Sprint(every), func(t *testing.T) {
			w := newWorkload(t, 4)
			w.fill(0, 100, "first", urgent)
			w.takes = map[int]pacing{}
			for node := 1; node < 4; node++ {
				w.fill(node, 20, "own", nil)
				w.takes[node] = pacing{1, every}
			}
			w.run(8 * every * 100)
			require.Equal(t, slices.Repeat([]string{"first"}, 18), w.got[6:], "from the third job of each consumer on")
			require.LessOrEqual(t, w.moved(), len(w.got)+3*queues.RoundsKept)
		})
	}
}

// One job does not wander between slow consumers, but it does not wait for them if there are fast ones.
func TestJobMovesOnOnlyToFasterConsumers(t *testing.T) {
	w := newWorkload(t, 4)
	for node := 1; node < 4; node++ {
		w.fill(node, 100, "own", nil)
	}
	w.takes = map[int]pacing{1: {1, 100}, 2: {1, 100}}
	w.run(30_000)
	w.fill(0, 1, "first", urgent)
	w.run(30_000)
	require.Contains(t, w.got, "first")
	require.Equal(t, 1, w.moved())

	w.fill(1, 1, "second", urgent)
	w.takes = map[int]pacing{3: {1, 1}}
	w.run(2000)
	require.Contains(t, w.got, "second")
}

// If all nodes get as many jobs as their consumers take, the jobs stay. If a clock is wrong, only the jobs of that
// difference move, once.
func TestBalancedClusterMovesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		pace     pacing
		backlog  int // milliseconds
		skew     unit.Millis
		maxMoves int // at the start, when the nodes do not know yet how often their consumers come
	}{
		"fast":                    {pacing{10, 1}, 5000, 0, 0},
		"slow":                    {pacing{1, 50}, 50_000, 0, 12},
		"batches":                 {pacing{30, 30}, 9000, 0, 360},
		"wrong clock":             {pacing{10, 1}, 8000, 5000, 300},
		"wrong clock, no backlog": {pacing{10, 1}, 500, 5000, 50},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorkload(t, 3)
			w.adds = map[int]pacing{0: c.pace, 1: c.pace, 2: c.pace}
			w.skew = map[int]unit.Millis{1: c.skew}
			w.run(c.backlog)
			w.takes = w.adds
			w.run(2 * max(c.backlog, 3000))
			settled := w.moved()
			require.LessOrEqual(t, settled, c.maxMoves)
			w.run(2 * max(c.backlog, 3000))
			require.Equal(t, settled, w.moved())
		})
	}
}

// All nodes get the same number of jobs, but their consumers differ. No job waits much longer than the others, and about
// the difference moves, also among many nodes.
func TestUnequalConsumersShareTheBacklog(t *testing.T) {
	for _, nodes := range []int{2, 12} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			w := newWorkload(t, nodes)
			w.adds = map[int]pacing{}
			takes := map[int]pacing{}
			for i := range nodes {
				w.adds[i] = pacing{4, 1}
				takes[i] = pacing{1 + i%2*6, 1}
			}
			w.run(5000)
			w.takes = takes
			w.run(20_000)
			require.Less(t, w.longestWait, unit.Millis(5000+2500))
			require.Less(t, w.moved(), len(w.got)/2, "3 of 8 must move")
		})
	}
}

// A node has consumers, but they never get to a job: they take urgent ones, or fail on the first job again and again.
func TestJobThatOwnConsumersNeverReach(t *testing.T) {
	for name, busy := range map[string]func(w *workload, poison jobid.ID){
		"urgent jobs": func(w *workload, _ jobid.ID) {
			w.fill(0, 5, "other", urgent)
			w.take(0, 5)
		},
		"failures": func(w *workload, poison jobid.ID) {
			n := w.Nodes[0]
			for i := 0; i < 5 && w.States(poison)[0] == "queued"; i++ {
				n.Fetch("q", 1)
				n.Apply(func(s *protocol.Shard) { s.Nack(w.Now, &poison, nil, &n.Fx) })
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorkload(t, 2)
			poison, _ := w.Nodes[0].Add(w.Spec("q", "poison", 1, 1, 300))
			w.fill(0, 3, "first", nil)
			for i := range 40 {
				if i == 20 {
					w.fill(1, 100, "own", nil)
					w.takes = map[int]pacing{1: {1, 1}}
				}
				busy(w, poison)
				w.run(100)
			}
			w.overtaking("first", 3)
		})
	}
}

// Without deliveries, nodes send nothing. Nor do they for consumers that have told the others that they need jobs.
func TestOnlyBusyConsumersAskForEarlierJobs(t *testing.T) {
	w := newWorkload(t, 3)
	w.adds = map[int]pacing{0: {1, 2}}
	w.takes = map[int]pacing{0: {1, 1}}
	w.run(1000)
	clear(w.Sent)
	w.run(10_000)
	require.Empty(t, w.Sent)

	w.adds = nil
	w.takes = nil
	w.run(queues.NeedLasts + 1000)
	w.fill(0, 10, "first", nil)
	w.fill(1, 10, "own", nil)
	clear(w.Sent)
	w.take(1, 1)
	w.run(60_000)
	require.Equal(t, map[wire.Kind]int{wire.KindNeedEarlier: 2}, w.Sent)
}

// A queue that is paused out gives no jobs, and one that is paused in asks for none.
func TestPausedQueueKeepsItsOrderToItself(t *testing.T) {
	w := newWorkload(t, 2)
	pause := func(node int, p model.Pause) {
		n := w.Nodes[node]
		n.Apply(func(s *protocol.Shard) { require.NoError(t, s.SetPause(w.Now, []byte("q"), p, false, &n.Fx)) })
	}
	w.fill(0, 5, "first", urgent)
	w.fill(1, 100, "own", nil)
	w.takes = map[int]pacing{1: {1, 1}}
	pause(0, model.PauseOut)
	w.run(2000)
	pause(1, model.PauseIn)
	w.run(100)
	pause(0, 0)
	w.run(2000)
	require.Zero(t, w.moved())
	pause(1, 0)
	w.run(2000)
	w.overtaking("first", 5)
}

// A node that has no space for the jobs that it asked for does not ask again at once.
func TestFullNodeAsksForEarlierJobsLessOften(t *testing.T) {
	w := newWorkload(t, 2)
	w.fill(0, 5, "first", urgent)
	w.fill(1, 100, "own", nil)
	w.takes = map[int]pacing{1: {1, 1}}
	w.Nodes[1].Full = true
	w.run(5000)
	require.LessOrEqual(t, w.Sent[wire.KindNeedEarlier], 5)
	require.Equal(t, 5, w.Nodes[0].S.Queues.Len([]byte("q")))
}

// If more queues are busy than may ask, they take turns.
func TestQueuesTakeTurnsToAskForEarlierJobs(t *testing.T) {
	w := newWorkload(t, 3)
	n := w.Nodes[0]
	asked := ""
	for _, queue := range strings.Repeat("abc", 10) {
		n.Add(w.Spec(string(queue), "own", 1, 1, 300))
	}
	for range 6 {
		for _, queue := range "abc" {
			n.Fetch(string(queue), 1)
		}
		n.Apply(func(s *protocol.Shard) {
			s.RequestEarlier(w.Now, s.Table.View().Available(), 2, &n.Fx)
			e, err := wire.Decode(wire.KindNeedEarlier, n.Fx.Outbox.Buf, s.Table.Limits().Nodes)
			require.NoError(t, err)
			require.Len(t, n.Fx.Outbox.Mail, 1)
			asked += string(e.Message.(*wire.NeedEarlier).Queue)
		})
		w.Pass(queues.RoundMin)
	}
	require.Equal(t, "abcabc", asked)
}
