package node

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/schedule"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

func declare(t *testing.T, n *Node, name, when string, add ...string) {
	s := &schedule.Schedule{Name: name, When: when}
	for _, word := range add {
		s.Add = append(s.Add, []byte(word))
	}
	require.NoError(t, n.SetSchedule(s, nil, &LogPos{}))
}

func listed(t *testing.T, n *Node) []*schedule.Schedule {
	list, _, err := n.scheduler.List("", 1<<30, func(string) bool { return true })
	require.NoError(t, err)
	return slices.Collect(list)
}

// plainJob makes the job of a schedule. A third argument is MAXLEN.
func plainJob(add [][]byte) (*store.Spec, error) {
	spec := &store.Spec{Queue: add[0], Body: add[1], TTL: 1_000_000, Retry: 100_000}
	if len(add) > 2 {
		spec.MaxLen, _ = strconv.Atoi(string(add[2]))
	}
	return spec, nil
}

// loneNode is a node without peers, with virtual time.
type loneNode struct {
	*Node
	now     int64
	jobTime int64    // milliseconds that each run takes
	failed  []string // the names that OnScheduleError got
}

func loneScheduler(t *testing.T) (*Node, *loneNode) {
	m := &loneNode{now: time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC).UnixMilli()}
	var err error
	m.Node, err = New(Options{
		ID: testID, Manual: true, Clock: Clock{Now: func() int64 { return m.now }},
		ScheduledJob: func(add [][]byte) (*store.Spec, error) {
			m.now += m.jobTime
			return plainJob(add)
		},
		OnScheduleError: func(name string, _ error) { m.failed = append(m.failed, name) },
	})
	require.NoError(t, err)
	return m.Node, m
}

// pass lets time pass, and runs what is due.
func (m *loneNode) pass(d time.Duration) {
	end := m.now + d.Milliseconds()
	for max(m.now, m.Due()) <= end {
		m.now = max(m.now, m.Due())
		m.RunDue()
	}
	m.now = end
}

// schedulers returns a cluster whose nodes may run schedules.
func schedulers(t *testing.T, size int) *testCluster {
	c := newTestCluster(t, size)
	c.run(4 * time.Second)
	return c
}

// inOrder returns the nodes in the order in which they run a schedule.
func (c *testCluster) inOrder(name string) []*testNode {
	rank := func(m *testNode) int { return scheduleNode{Node: m.Node}.Rank(name) }
	return slices.SortedFunc(slices.Values(c.nodes), func(a, b *testNode) int { return rank(a) - rank(b) })
}

// requireRuns checks that the nodes agree on the runs of the only schedule, and that each run has a job with its copies.
func requireRuns(t *testing.T, runs int, nodes ...*testNode) {
	t.Helper()
	for _, m := range nodes {
		require.EqualValues(t, runs, listed(t, m.Node)[0].Runs)
		require.Equal(t, runs, m.Jobs())
	}
}

// requireFirstRunInFlight checks that a node has started the first run of the only schedule, and has no result yet.
func requireFirstRunInFlight(t *testing.T, m *testNode) {
	t.Helper()
	s := listed(t, m.Node)[0]
	require.Equal(t, []any{1, uint32(0), ""}, []any{m.runsStarted, s.Runs, s.Warning})
}

func TestManySchedulesAtOnce(t *testing.T) { manySchedulesAtOnce(t, 5000) }

// The node needs longer than a minute for them, and its other timers go on meanwhile.
func manySchedulesAtOnce(t *testing.T, count int) {
	t.Parallel()
	n, c := loneScheduler(t)
	for i := range count {
		declare(t, n, strconv.Itoa(i), "TZ=UTC 1 0 * * *", "q"+strconv.Itoa(i%100), "b")
	}
	add(t, n, &store.Spec{Queue: []byte("later"), Body: []byte("b"), Delay: 61, TTL: 1000, Retry: 100})
	c.jobTime = 100_000 / int64(count)
	c.pass(62 * time.Second)
	require.Less(t, n.Jobs(), count/10)
	require.Len(t, fetch(t, n, 1, "later"), 1)
	declare(t, n, "99", "TZ=UTC 1 0 * * *", "q", "another job")
	c.pass(10 * time.Minute)
	require.Equal(t, count+1, n.Jobs())
	require.False(t, slices.ContainsFunc(listed(t, n), func(s *schedule.Schedule) bool { return s.Runs != 1 }))
}

// More runs are due than may be in flight, so the nodes begin to take over each other's.
func TestManySchedulesInACluster(t *testing.T) {
	t.Parallel()
	const count = 3072
	c := schedulers(t, 3)
	for i := range count {
		declare(t, c.nodes[i%3].Node, strconv.Itoa(i), "@every 20s", "q", "b")
	}
	c.run(33 * time.Second)
	for _, m := range c.nodes {
		require.Equal(t, count, m.Jobs())
		require.False(t, slices.ContainsFunc(listed(t, m.Node), func(s *schedule.Schedule) bool { return s.Runs != 1 }))
	}
}

func TestRunOfADyingNode(t *testing.T) {
	t.Parallel()
	for steps := range 7 { // it dies at each stage of the run
		c := schedulers(t, 3)
		order := c.inOrder("s")
		declare(t, order[0].Node, "s", "@every 10s", "q", "b")
		c.run(10*time.Second + time.Duration(steps)*50*time.Millisecond)
		order[0].stopped = true
		c.run(7 * time.Second)
		requireRuns(t, 1, order[1:]...)
	}
}

// No other node gets the job, so the run does not count. The node does not wait for ever.
func TestRunWithoutAnswers(t *testing.T) {
	t.Parallel()
	for _, after := range []time.Duration{0, 100 * time.Millisecond} { // they are not asked for the key, or get no copy
		c := schedulers(t, 2)
		order := c.inOrder("s")
		declare(t, order[0].Node, "s", "@every 1m", "q", "b")
		order[1].scheduledJob = func([][]byte) (*store.Spec, error) { return nil, store.ErrFull }
		c.run(time.Minute + after)
		receive := order[1].receive
		order[1].receive = func(store.NodeID, uint64, byte, []byte) {}
		c.run(20 * time.Second)
		s := listed(t, order[0].Node)[0]
		require.Zero(t, s.Runs)
		require.Contains(t, s.Warning, "did not answer")
		order[1].receive = receive
		c.run(35 * time.Second)
		requireRuns(t, 1, order...)
	}
}

// The second node hears late. It begins the run when the first node's job is done, and the job's own key is free again.
func TestLateNodeDoesNotRepeatARun(t *testing.T) {
	t.Parallel()
	c := schedulers(t, 2)
	order := c.inOrder("s")
	for _, m := range order {
		m.scheduledJob = func(add [][]byte) (*store.Spec, error) {
			return &store.Spec{Queue: add[0], Body: add[1], TTL: 1000, Retry: 100, Repl: 1, Unique: []byte("key")}, nil
		}
	}
	declare(t, order[0].Node, "s", "@every 10s", "q", "b")
	c.run(10*time.Second + 100*time.Millisecond)
	var late []func()
	receive := order[1].receive
	order[1].receive = func(from store.NodeID, session uint64, typ byte, payload []byte) {
		late = append(late, func() { receive(from, session, typ, payload) })
	}
	c.run(time.Second)
	_, err := order[0].runHere(wire.OpAck, &order[0].fetch("q", 1)[0], &LogPos{})
	require.NoError(t, err)
	c.run(1500 * time.Millisecond)
	requireFirstRunInFlight(t, order[1])
	order[1].receive, c.wire = receive, append(late, c.wire...)
	c.run(5 * time.Second)
	require.Zero(t, order[0].Jobs()+order[1].Jobs())
	require.EqualValues(t, 1, listed(t, order[1].Node)[0].Runs)
}

func TestNextNodeRunsIfOneCannot(t *testing.T) {
	t.Parallel()
	c := schedulers(t, 3)
	order := c.inOrder("s")
	require.NoError(t, order[0].SetPause([]byte("q"), store.PauseIn, false, &LogPos{}))
	declare(t, order[0].Node, "s", "@every 1s", "q", "b")
	c.run(12500 * time.Millisecond)
	requireRuns(t, 10, order[1:]...)
}

// The key of a job that the other nodes have refused must not pass for the job.
func TestRunWhoseCopiesAreRefused(t *testing.T) {
	t.Parallel()
	c := schedulers(t, 2)
	order := c.inOrder("s")
	require.NoError(t, order[1].SetPause([]byte("q"), store.PauseIn, false, &LogPos{}))
	declare(t, order[0].Node, "s", "@every 1m", "q", "b")
	c.run(70 * time.Second)
	require.Zero(t, listed(t, order[0].Node)[0].Runs)
	require.NoError(t, order[1].SetPause([]byte("q"), 0, false, &LogPos{}))
	c.run(30 * time.Second)
	requireRuns(t, 1, order...)
}

// A run waits for as long as the node is full. Then one job stands for all runs of that time.
func TestRunOfAFullNode(t *testing.T) {
	t.Parallel()
	n, c := loneScheduler(t)
	declare(t, n, "daily", "TZ=UTC 1 0 * * *", "q", "b")
	declare(t, n, "often", "@every 1s", "q", "b")
	n.SetMaxMemory(1)
	c.pass(10 * time.Minute)
	require.Equal(t, []string{"often", "daily"}, c.failed)
	for _, s := range listed(t, n) {
		require.Zero(t, s.Runs)
		require.Contains(t, s.Warning, "out of memory")
	}
	n.SetMaxMemory(0)
	c.pass(10 * time.Second)
	list := listed(t, n)
	require.Equal(t, []any{uint32(1), uint32(10), "", 11}, []any{list[0].Runs, list[1].Runs, list[0].Warning, n.Jobs()})
}

func TestMaxLenLeavesRunsOut(t *testing.T) {
	t.Parallel()
	c := schedulers(t, 3)
	declare(t, c.nodes[0].Node, "s", "@every 3s", "q", "b", "2")
	c.run(30 * time.Second)
	requireRuns(t, 2, c.nodes...)
}

func TestChangeWhileARunIsInFlight(t *testing.T) {
	t.Parallel()
	for when, runs := range map[string]uint32{"@every 10s": 1, "@every 1h": 0, "": 0} {
		c := schedulers(t, 3)
		first := c.inOrder("s")[0]
		n := first.Node
		declare(t, n, "s", "@every 10s", "q", "b")
		c.run(10*time.Second + 50*time.Millisecond)
		requireFirstRunInFlight(t, first)
		if when == "" {
			_, err := n.DropSchedule("s", nil, &LogPos{})
			require.NoError(t, err)
		} else {
			declare(t, n, "s", when, "other", "b")
		}
		c.run(8 * time.Second)
		for _, m := range c.nodes {
			require.Equal(t, 1, m.Jobs(), when)
			list := listed(t, m.Node)
			require.True(t, when == "" && len(list) == 0 || list[0].Runs == runs, when)
		}
	}
}

// The job of a run disappears without a word.
func TestFlushWhileARunIsInFlight(t *testing.T) {
	t.Parallel()
	c := schedulers(t, 2)
	order := c.inOrder("s")
	declare(t, order[0].Node, "s", "@every 10s", "q", "b")
	c.run(10*time.Second + 50*time.Millisecond)
	require.NoError(t, order[0].Flush(&LogPos{}))
	c.run(15 * time.Second)
	require.EqualValues(t, 2, listed(t, order[0].Node)[0].Runs)
}

// A node starts without a log, and a program declares the schedule there before the node has heard of it.
func TestDeclaredAgainAtANewNode(t *testing.T) {
	t.Parallel()
	for _, age := range []time.Duration{5 * time.Second, 25 * time.Second} { // before and after the first run
		for _, deletes := range []bool{false, true} {
			c := schedulers(t, 3)
			declare(t, c.nodes[0].Node, "s", "@every 20s", "q", "b")
			c.run(age)
			want, m := listed(t, c.nodes[0].Node), c.nodes[2]
			m.start(m.ID(), 2)
			m.Node.SetPeers([]Peer{{ID: c.nodes[0].ID()}, {ID: c.nodes[1].ID()}})
			declare(t, m.Node, "s", "@every 20s", "q", "b")
			if deletes {
				want = nil
				_, err := m.DropSchedule("s", nil, &LogPos{})
				require.NoError(t, err)
			}
			c.run(time.Second)
			for _, m := range c.nodes {
				require.Equal(t, want, listed(t, m.Node))
			}
		}
	}
}

// A node runs a schedule only if four others did not, which takes longer than the time between two runs. Still each run
// happens, late.
func TestRunsAfterOthersFailed(t *testing.T) {
	t.Parallel()
	c := schedulers(t, 5)
	order := c.inOrder("s")
	for _, m := range order[:4] {
		m.scheduledJob = func([][]byte) (*store.Spec, error) { return nil, store.ErrFull }
	}
	declare(t, order[0].Node, "s", "@every 7s", "q", "b")
	c.run(79 * time.Second)
	requireRuns(t, 10, order[4])
}

// Used counts what schedules take, also if each has an expression of its own with a time zone. This test is not parallel,
// because it measures the heap.
func TestMemoryOfSchedules(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	n, _ := loneScheduler(t)
	before := heap()
	for i := range 10_000 {
		declare(t, n, strconv.Itoa(i), fmt.Sprintf("TZ=Europe/Berlin %d %d %d * *", i%60, i/60%24, 1+i/1440), "q", "b")
	}
	grown := heap() - before
	require.Less(t, grown, n.Used())
}
