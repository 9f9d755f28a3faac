package node

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
)

func declare(t *testing.T, n *Node, name, when string, add ...string) {
	s := &Schedule{Name: name, When: when}
	for _, word := range add {
		s.Add = append(s.Add, []byte(word))
	}
	require.NoError(t, n.SetSchedule(s, nil, &LogPos{}))
}

func listed(t *testing.T, n *Node) []*Schedule {
	list, _, err := n.Schedules("", 1<<30, func(string) bool { return true })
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

func loneScheduler(t *testing.T) (*Node, *scheduleClock) {
	c := &scheduleClock{now: millis(t, "2026-05-01 00:00", "UTC")}
	n, _ := scheduler(t, c, "UTC")
	n.scheduledJob = plainJob
	return n, c
}

// schedulers returns a cluster whose nodes may run schedules.
func schedulers(t *testing.T, size int) *testCluster {
	c := newTestCluster(t, size)
	for _, m := range c.nodes {
		m.scheduledJob = plainJob
	}
	c.run(4 * time.Second)
	return c
}

// inOrder returns the nodes in the order in which they run a schedule.
func (c *testCluster) inOrder(name string) []*testNode {
	return slices.SortedFunc(slices.Values(c.nodes), func(a, b *testNode) int { return a.scheduleRank(name) - b.scheduleRank(name) })
}

// requireRuns checks that the nodes agree on the runs of the only schedule, and that each run has a job with its copies.
func requireRuns(t *testing.T, runs int, nodes ...*testNode) {
	t.Helper()
	for _, m := range nodes {
		require.EqualValues(t, runs, listed(t, m.Node)[0].Runs)
		require.Equal(t, runs, m.Jobs())
	}
}

// The node needs longer than a minute for them, and its other timers go on meanwhile.
func TestManySchedulesAtOnce(t *testing.T) {
	t.Parallel()
	count := 100_000
	if testing.Short() {
		count = 5000
	}
	n, c := loneScheduler(t)
	for i := range count {
		declare(t, n, strconv.Itoa(i), "TZ=UTC 1 0 * * *", "q"+strconv.Itoa(i%100), "b")
	}
	add(t, n, &store.Spec{Queue: []byte("later"), Body: []byte("b"), Delay: 61, TTL: 1000, Retry: 100})
	step := 100_000 / int64(count)
	n.scheduledJob = func(add [][]byte) (*store.Spec, error) {
		c.now += step
		return plainJob(add)
	}
	c.pass(n, 62*time.Second)
	require.Less(t, n.Jobs(), count/10)
	require.Len(t, fetch(t, n, 1, "later"), 1)
	declare(t, n, "99", "TZ=UTC 1 0 * * *", "q", "another job")
	c.pass(n, 10*time.Minute)
	require.Equal(t, count+1, n.Jobs())
	require.False(t, slices.ContainsFunc(listed(t, n), func(s *Schedule) bool { return s.Runs != 1 }))
}

// More runs are due than may be in flight, so the nodes begin to take over each other's.
func TestManySchedulesInACluster(t *testing.T) {
	t.Parallel()
	const count = 12 * runsInFlight
	c := schedulers(t, 3)
	for i := range count {
		declare(t, c.nodes[i%3].Node, strconv.Itoa(i), "@every 20s", "q", "b")
	}
	c.run(21 * time.Second)
	for _, m := range c.nodes {
		require.LessOrEqual(t, len(m.schedules.running), runsInFlight)
	}
	c.run(12 * time.Second)
	for _, m := range c.nodes {
		require.Equal(t, count, m.Jobs())
		require.False(t, slices.ContainsFunc(listed(t, m.Node), func(s *Schedule) bool { return s.Runs != 1 }))
	}
}

// A node that is behind with its work leaves no run out, also if the next one is due by then.
func TestBusyNodeMakesEachRun(t *testing.T) {
	t.Parallel()
	n, c := loneScheduler(t)
	for i := range 300 {
		declare(t, n, strconv.Itoa(i), "* * * * * *", "q", "b")
	}
	n.scheduledJob = func(add [][]byte) (*store.Spec, error) {
		if n.Jobs() < 300 {
			c.now += 10
		}
		return plainJob(add)
	}
	c.pass(n, 5500*time.Millisecond)
	require.Equal(t, 5*300, n.Jobs())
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
	_, err := order[0].Ack(&order[0].fetch("q", 1)[0], 0, &LogPos{})
	require.NoError(t, err)
	c.run(1500 * time.Millisecond)
	require.Len(t, order[1].schedules.running, 1)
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
	var logged []string
	n.onScheduleError = func(name string, _ error) { logged = append(logged, name) }
	declare(t, n, "daily", "TZ=UTC 1 0 * * *", "q", "b")
	declare(t, n, "often", "@every 1s", "q", "b")
	n.SetMaxMemory(1)
	c.pass(n, 10*time.Minute)
	require.Equal(t, []string{"often", "daily"}, logged)
	for _, s := range listed(t, n) {
		require.Zero(t, s.Runs)
		require.Contains(t, s.Warning, "out of memory")
	}
	n.SetMaxMemory(0)
	c.pass(n, 10*time.Second)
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
		n := c.inOrder("s")[0].Node
		declare(t, n, "s", "@every 10s", "q", "b")
		c.run(10*time.Second + 50*time.Millisecond)
		require.Len(t, n.schedules.running, 1)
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
	require.Empty(t, order[0].schedules.running)
	require.EqualValues(t, 2, listed(t, order[0].Node)[0].Runs)
}

func TestDeclaredAgain(t *testing.T) {
	t.Parallel()
	n, c := loneScheduler(t)
	declare(t, n, "s", "@every 24h", "q", "b")
	c.pass(n, 30*time.Hour)
	want := listed(t, n)[0]
	for _, again := range [][2]string{{"@every 24h", "b"}, {"@every 1d", "b"}, {"@every 1d", "another body"}} {
		declare(t, n, "s", again[0], "q", again[1])
		want.When, want.Add[1] = again[0], []byte(again[1])
		require.Equal(t, want, listed(t, n)[0])
	}
	declare(t, n, "s", "@every 25h", "q", "b")
	s := listed(t, n)[0]
	require.Equal(t, []any{uint32(0), c.now + 25*time.Hour.Milliseconds()}, []any{s.Runs, s.Next.UnixMilli()})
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

// setStored sets the text of a schedule, as a node of another version does.
func setStored(t *testing.T, n *Node, name, text string, ran int64) {
	require.NoError(t, n.apply(n.byQueue([]byte(name)), reservation{}, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		s.SetSchedule(now, name, text, ran, fx)
	}))
}

// A node that is down at the time of a run, again and again, must not put the schedule off for ever.
func TestMissedRunKeepsTheInterval(t *testing.T) {
	t.Parallel()
	n, c := loneScheduler(t)
	setStored(t, n, "s", `{"when":"@every 24h","add":["cQ==","Yg=="]}`, c.now-30*time.Hour.Milliseconds())
	require.Equal(t, c.now+18*time.Hour.Milliseconds(), listed(t, n)[0].Next.UnixMilli())
}

func TestSchedulesOfOtherVersions(t *testing.T) {
	t.Parallel()
	n, c := loneScheduler(t)
	const job = `"add":["cQ==","Yg=="]}`
	for name, text := range map[string]string{
		"a": `{"when":"TZ=UTC 30 4 28 * 2",` + job, "b": `{"when":"TZ=Mars/One @daily",` + job,
		"c": `{"when":"@daily","cron":"@sunrise",` + job, "d": "?",
	} {
		setStored(t, n, name, text, c.now)
	}
	list := listed(t, n)
	require.Len(t, list, 4)
	require.Equal(t, "2026-07-28", list[0].Next.UTC().Format(time.DateOnly))
	require.Contains(t, list[0].Warning, "version 0.2")
	for _, s := range list[1:] {
		require.Contains(t, s.Warning, "cannot read it")
		require.Zero(t, s.Next)
		ok, err := n.DropSchedule(s.Name, nil, &LogPos{})
		require.True(t, ok && err == nil)
	}
	declare(t, n, "a", "TZ=UTC 30 4 28 * 2", "q", "b")
	list = listed(t, n)
	require.Equal(t, []any{1, "2026-05-05", ""}, []any{len(list), list[0].Next.UTC().Format(time.DateOnly), list[0].Warning})
	require.JSONEq(t, `{"when":"CRON_TZ=UTC 30 4 * * 2","cron":"TZ=UTC 30 4 28 * 2",`+job, n.storedSchedule("a").Text)
}

func TestListingOfSchedules(t *testing.T) {
	t.Parallel()
	n, _ := loneScheduler(t)
	body := strings.Repeat("b", 44_000)
	for i := range listingBatch + 200 {
		declare(t, n, fmt.Sprintf("%04d", i), "@daily", strconv.Itoa(i), body)
	}
	visits := 0
	list, count, err := n.Schedules("0007", 2, func(string) bool { visits++; return true })
	require.NoError(t, err)
	require.Equal(t, []any{2, 2, "0008"}, []any{count, visits, slices.Collect(list)[0].Name})
	_, count, _ = n.Schedules("", 1000, func(queue string) bool { return len(queue) == 4 })
	require.Equal(t, listingBatch+200-1000, count)
	_, _, err = n.Schedules("", 1<<30, func(string) bool { return true })
	require.ErrorIs(t, err, ErrScheduleListing)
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
