package tasktests

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/client/task"
	"github.com/disqo/disqo/server/tests/servertest"
)

var besideBatch = task.Queue("default")

func TestWaitingBatchIsDeliveredOnce(t *testing.T) {
	t.Parallel()
	for _, limit := range [][]any{{"RATE", 50, 1}, {"ACTIVE", 1}, {"ORDERED"}} {
		t.Run(limit[0].(string), func(t *testing.T) {
			s := newShop(t)
			s.do(append([]any{"QSET", "default"}, limit...)...)
			s.countRuns(resize)
			finals := s.countRuns(notify)
			others := s.countRuns(work)
			b := s.batch(append(calls(3, besideBatch), resize.Call(item{})))
			f := s.follow(s.App)
			s.until("the tasks in its queue are counted", func() bool { return s.saved(b).Done == 3 })
			for n := range 5 {
				s.enqueue(work, n)
			}
			s.until("the other tasks have run", func() bool { return others.Load() == 5 })
			require.Equal(t, task.StateRunning, s.state(b))
			s.onEach("ACKJOB", s.saved(b).Waiting)
			require.Equal(t, task.Counts{Total: 4, Done: 4}, s.wait(b))
			s.until("the final task has run", func() bool { return finals.Load() == 1 })
			require.Equal(t, int64(1), f.deliveries.Load())
			require.Empty(t, f.log.String())
		})
	}
}

func TestCountsMoveBehindABacklog(t *testing.T) {
	s := newShop(t)
	resize.Register(s.App, func(_ context.Context, args item) error {
		if args.N == 5 {
			<-t.Context().Done()
		}
		return nil
	})
	b := s.batch(calls(100, besideBatch))
	s.follow(s.App)
	s.until("the first tasks are counted", func() bool { return s.saved(b).Done == 5 })
	require.GreaterOrEqual(t, s.do("QLEN", "default"), int64(94))
}

func TestQuickTasksBehindSlowOnesAreCounted(t *testing.T) {
	t.Parallel()
	for _, slow := range []int{60, 600} {
		t.Run(fmt.Sprint(slow), func(t *testing.T) {
			s := newShop(t)
			s.countRuns(resize)
			tasks := calls(slow+10, task.Delay(time.Hour))
			for i := slow + 1; i < len(tasks); i += 2 { // each shares its run with a slow one
				tasks[i] = resize.Call(item{}, besideBatch)
			}
			b := s.batch(tasks)
			s.follow(s.App)
			s.until("the quick tasks are counted", func() bool { return s.saved(b).Done == 5 })
			require.Len(t, s.saved(b).Waiting, slow+5)
		})
	}
}

func TestCancelOfAYoungBatch(t *testing.T) {
	s := newShop(t)
	b := s.batch(calls(task.MaxBatch))
	var cancelled atomic.Bool
	s.follow(s.appWith(redis.UniversalOptions{Dialer: tap(func(written string) bool {
		isSecondStep := strings.Contains(written, b.ID+":500\r\n")
		if isSecondStep && !cancelled.Load() {
			wasUnfinished, err := b.Cancel(t.Context())
			assert.NoError(t, err)
			assert.True(t, wasUnfinished)
			cancelled.Store(true)
		}
		return true
	})}))
	s.until("the batch is cancelled", cancelled.Load)
	require.Equal(t, task.StateGone, s.state(b))
	s.until("the second step is added", func() bool { return s.do("QLEN", "images").(int64) >= 500 })

	// A later batch pauses between its two counts. Meanwhile, the cancelled one could have gone on.
	later, err := s.Batch(t.Context(), calls(2, task.Queue("other")), work.Call(item{}, task.Queue("other")), besideBatch)
	require.NoError(t, err)
	s.onEach("ACKJOB", s.added(later, 2)[:1])
	s.onEach("ACKJOB", s.added(later, 1))
	s.wait(later)
	require.Equal(t, int64(500), s.do("QLEN", "images"))
	require.Empty(t, disqotest.Enqueued(t, s.broker, notify))
}

func TestBatchWhoseTasksWereCancelledWithItDoesNotFinish(t *testing.T) {
	s := newShop(t)
	b := s.batch(calls(3))
	var cancelled, asked atomic.Bool
	f := s.follow(s.appWith(redis.UniversalOptions{Dialer: tap(func(written string) bool {
		isCount := strings.Contains(written, "SHOW") && !strings.Contains(written, b.ID)
		if isCount && !cancelled.Swap(true) {
			_, err := b.Cancel(t.Context())
			assert.NoError(t, err)
		}
		if cancelled.Load() && strings.Contains(written, "NACK") {
			asked.Store(true)
		}
		return true
	})}))
	s.until("the worker has counted the cancelled tasks", asked.Load)
	f.stop()
	require.Empty(t, disqotest.Enqueued(t, s.broker, notify))
	require.Empty(t, f.log.String())
}

func TestFinishedBatchDeletesItsTasks(t *testing.T) {
	s := newShop(t)
	s.countRuns(resize)
	s.countRuns(notify)
	s.follow(s.App)
	observer := servertest.Dial(t, s.broker.Addr)
	b := s.batch(calls(600, besideBatch), task.CleanUp())
	require.Equal(t, task.Counts{Total: 600, Done: 600}, s.wait(b))
	s.until("only the batch is left", func() bool { return observer.InfoNumber("finished_jobs") == 1 })
	id, err := s.Client.Add(t.Context(), "default", []byte(`{"task":"notify"}`), client.Unique(b.ID+":599", 0), client.Delay(time.Hour))
	require.NoError(t, err)
	require.Equal(t, task.StateDelayed, s.state(s.Handle(id)), "the key of a task is free")
	require.Less(t, observer.InfoNumber("used_memory_keys"), 600*len(b.ID))
}

func TestBatchDeletesNothingUnlessAsked(t *testing.T) {
	s := newShop(t)
	b := s.batch(calls(1))
	f := s.follow(s.App)
	ids := s.added(b, 1)
	s.onEach("ACKJOB", ids)
	s.wait(b)
	f.stop()
	require.Equal(t, task.StateDone, s.state(s.Handle(ids[0])))
	_, err := resize.Enqueue(t.Context(), s.App, item{}, task.CleanUp())
	require.ErrorContains(t, err, "CleanUp is for a batch")
}

func TestFinishedBatchKeepsWhatOthersMayRead(t *testing.T) {
	s := newShop(t)
	s.countRuns(notify)
	s.do("QSET", "kept", "KEEP", 60)
	b := s.batch(slices.Concat(calls(3), calls(1, task.Keep(time.Hour)), calls(1, task.Queue("kept"))), task.CleanUp())
	f := s.follow(s.App)
	ids := s.added(b, 5)
	s.do("ACKJOB", ids[1], "RESULT", "")
	s.do("BURY", ids[2])
	s.do("ACKJOB", ids[0], ids[3], ids[4])
	require.Equal(t, task.Counts{Total: 5, Done: 4, Dead: 1}, s.wait(b))
	s.until("the plain task is deleted", func() bool { return s.state(s.Handle(ids[0])) == task.StateGone })
	f.stop()
	for i, want := range []task.State{task.StateGone, task.StateDone, task.StateDead, task.StateDone, task.StateDone} {
		require.Equal(t, want, s.state(s.Handle(ids[i])), i)
	}
}

func TestKeptTasksOfManyBatchesLeaveFewKeys(t *testing.T) {
	s := newShop(t)
	s.countRuns(notify)
	s.follow(s.App)
	s.until("the key of a task ends with it", func() bool {
		b := s.batch(calls(700, task.Keep(time.Hour)))
		ids := s.added(b, 700)
		s.onEach("ACKJOB", ids)
		s.wait(b)
		shown := s.show(ids[0])
		again, err := s.Client.Do(t.Context(), "ADDJOB", shown["queue"], "", 0, "UNIQUE", shown["unique"], "DELAY", 3600)
		require.NoError(t, err)
		return again != ids[0]
	})
}

func TestStopHandsABatchOver(t *testing.T) {
	s := newShop(t)
	finals := s.countRuns(notify)
	b := s.batch(calls(20))
	initial := s.show(b.ID)["body"]
	first := s.follow(s.App)
	ids := s.added(b, 20)
	require.Equal(t, int64(10), s.show(ids[19])["max-tries"], "a failing task ends")
	first.stop()
	require.Subset(t, s.show(b.ID), map[string]any{"state": "queued", "tries": int64(0)})

	s.do("GETJOB", "FROM", "default")
	s.do("NACK", b.ID, "FREE", "BODY", initial) // as if the step had not been saved
	s.follow(s.App)
	require.Equal(t, ids, s.added(b, 20))
	require.Equal(t, int64(20), s.do("QLEN", "images"))
	s.onEach("ACKJOB", ids)
	require.Equal(t, task.Counts{Total: 20, Done: 20}, s.wait(b))
	s.until("the final task has run", func() bool { return finals.Load() == 1 })
}

func TestStopWithASilentBroker(t *testing.T) {
	s := newShop(t)
	var silent atomic.Bool
	b := s.batch(calls(1))
	f := s.follow(s.appWith(redis.UniversalOptions{ReadTimeout: time.Second, Dialer: tap(func(string) bool { return !silent.Load() })}))
	s.added(b, 1)
	silent.Store(true)
	f.stop()
	require.Contains(t, f.log.String(), "cannot give all its batches back")
	require.NotContains(t, f.log.String(), "has not returned")
}

func TestPausedQueueHoldsUpOnlyItsTasks(t *testing.T) {
	s := newShop(t)
	s.countRuns(work)
	s.countRuns(notify)
	s.do("PAUSE", "images", "in")
	b := s.batch(append(calls(700), work.Call(item{})))
	var attempts atomic.Int64
	tapped := s.appWith(redis.UniversalOptions{Dialer: tap(func(written string) bool {
		attempts.Add(int64(strings.Count(written, "ADDJOB")))
		return true
	})})
	s.Client = tapped.Client
	f := s.follow(s.App)
	s.until("the other task is counted", func() bool { return s.saved(b).Done == 1 })
	s.until("the queue is asked again", func() bool { return attempts.Load() > 501 })
	require.Less(t, attempts.Load(), int64(600), "with one task")

	s.do("PAUSE", "images", "none")
	s.onEach("ACKJOB", s.added(b, 700))
	require.Equal(t, task.Counts{Total: 701, Done: 701}, s.wait(b))
	require.Equal(t, int64(1), f.deliveries.Load())
	require.Equal(t, 1, strings.Count(f.log.String(), "\n"))
	require.Contains(t, f.log.String(), "the queue is paused")
}

func TestRefusalFailsABatchUntilTheRightIsGiven(t *testing.T) {
	s := newShop(t)
	s.do("ACL", "SETUSER", "worker", "on", ">secret", "~*", "+@consume", "+@inspect")
	b := s.batch(calls(2))
	s.follow(s.appWith(redis.UniversalOptions{Username: "worker", Password: "secret"}))
	s.until("the batch has failed", func() bool { return s.show(b.ID)["tries"] != int64(0) })
	require.Contains(t, s.show(b.ID)["reason"], `the batch cannot go on: cannot add a task of the batch to queue "images": NOPERM`)

	s.do("ACL", "SETUSER", "worker", "+addjob", "-show") // so WAITJOB must do for counting
	ids := s.added(b, 2)
	s.do("ACKJOB", ids[0])
	s.do("BURY", ids[1])
	require.Equal(t, task.Counts{Total: 2, Done: 1, Dead: 1}, s.wait(b))
}

func TestBatchListsAThousandFailedTasks(t *testing.T) {
	s := newShop(t)
	got := make(chan []task.FailedTask, 1)
	notify.Register(s.App, func(ctx context.Context, _ item) error {
		failed, err := task.Current(ctx).FailedTasks(ctx)
		got <- failed
		return err
	})
	b := s.batch(calls(1001))
	s.follow(s.App)
	ids := s.added(b, 1001)
	s.onEach("BURY", ids)
	require.Equal(t, task.Counts{Total: 1001, Dead: 1001}, s.wait(b))
	s.until("the final task has run", func() bool { return len(got) == 1 })
	failed := <-got
	require.Len(t, failed, 1000)
	for _, f := range failed {
		require.Equal(t, ids[f.Number], f.ID)
	}
}

func TestFullWorkerLeavesAnIdleBatchToTheBroker(t *testing.T) {
	s := newShop(t)
	s.countRuns(notify)
	slow := s.enqueue(resize, 0, task.Keep(time.Hour))
	const total = 1_400_000 // weighs more than 128 MiB
	id, err := s.Client.Add(t.Context(), "default", fmt.Appendf(nil, `{"task":"disqo.batch","args":{"total":%d,"done":%d,"changed":0,`+
		`"then":{"queue":"default","bodies":["{\"task\":\"notify\"}"]},"parts":[],"waiting":[%q]}}`, total, total-1, slow.ID), client.Keep(time.Hour))
	require.NoError(t, err)
	b := s.BatchHandle(id)
	first := s.follow(s.App)
	s.until("the batch has begun", func() bool { return !strings.Contains(s.show(id)["body"].(string), `"changed":0`) })
	first.stop()
	require.Equal(t, "delayed", s.show(id)["state"], "the worker had forgotten it")

	s.do("ACKJOB", slow.ID)
	s.broker.Advance(15 * time.Second)
	s.follow(s.App)
	require.Equal(t, task.Counts{Total: total, Done: total}, s.wait(b))
}

func TestManyWaitingBatches(t *testing.T) {
	const batches = 200
	s := newShop(t)
	others := s.countRuns(work)
	var all []*task.BatchHandle
	for range batches {
		all = append(all, s.batch(calls(2)))
	}
	f := s.follow(s.App)
	for _, b := range all {
		s.added(b, 2)
	}
	s.enqueue(work, 1)
	s.until("the other task has run", func() bool { return others.Load() == 1 })

	const skipped = 5 * time.Second
	s.broker.Advance(skipped)
	for _, b := range all {
		s.until("the batch is parked again", func() bool {
			within, _ := s.show(b.ID)["next-requeue-within"].(int64)
			return within > (15*time.Second - skipped).Milliseconds()
		})
	}
	require.Equal(t, int64(batches), f.deliveries.Load())
	f.stop()
	require.Equal(t, int64(batches), s.do("QLEN", "default"))
}
