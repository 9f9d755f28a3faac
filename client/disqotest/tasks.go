package disqotest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
	"github.com/disqo/disqo/client/task"
)

// clockMovesMax ends a run in which tasks enqueue or postpone themselves for ever.
const clockMovesMax = 10_000

// RunTasks runs the tasks in the queues of app's worker, one at a time, until none is left or ctx ends. That includes batches, and the
// tasks that tasks enqueue. If only delayed tasks remain, it moves the clock to the next one.
//
// A task that sleeps counts as delayed, and its sleep ends by that clock.
//
// It stops at the first task that fails, and returns its error. Call it again to run the retry after its back-off.
// The client of app must be one for b.
func (b *Broker) RunTasks(ctx context.Context, app *task.App) error {
	return b.runTasks(ctx, app, time.Time{})
}

// RunTasksFor is like [Broker.RunTasks], but lets only this much time pass on the broker's clock. The tasks that are due later stay, so the test
// can look at a task that sleeps, or cancel it. With 0, it runs only the tasks that are due now.
func (b *Broker) RunTasksFor(ctx context.Context, app *task.App, d time.Duration) error {
	return b.runTasks(ctx, app, b.Now().Add(d))
}

// RetryDead puts a dead task back into its queue, as the dashboard does. It goes on at the step that has failed.
func (b *Broker) RetryDead(t testing.TB, id string) {
	t.Helper()
	c := b.connect()
	defer c.Close()
	if kicked, err := c.Do(t.Context(), "KICKJOB", id); err != nil {
		t.Fatal(err)
	} else if kicked != int64(1) {
		t.Fatalf("disqotest: job %s is not dead", id)
	}
}

func (b *Broker) runTasks(ctx context.Context, app *task.App, end time.Time) error {
	ctx, stop := context.WithCancelCause(context.WithValue(ctx, link.TestClockKey{}, b.Now))
	defer stop(nil)
	r := &taskRun{broker: b, client: b.connect(), worker: app.Worker(), end: end, ended: make(chan struct{}, 1)}
	defer r.client.Close()
	r.observe(stop)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		stop(r.worker.Run(context.WithValue(ctx, link.TestRunKey{}, (func(error))(stop))))
	}()
	stop(cmp.Or(r.drain(ctx), errDrained))
	r.wakeWorker(stopped)
	if err := context.Cause(ctx); err != errDrained {
		return err
	}
	return nil
}

var errDrained = errors.New("no task is left")

// taskRun is one call of RunTasks.
type taskRun struct {
	broker  *Broker
	client  *client.Client
	worker  *client.Worker
	end     time.Time // by the broker's clock; zero: none
	running atomic.Bool
	ended   chan struct{} // has a value if a task has ended since drain last looked
}

// observe lets the worker report its tasks.
func (r *taskRun) observe(fail func(error)) {
	handle := r.worker.Handle
	r.worker.Handlers = 1
	r.worker.Handle = func(ctx context.Context, j *client.Job) error {
		r.running.Store(true)
		return handle(ctx, j)
	}
	r.worker.Done = func(_ *client.Job, _ time.Duration, err error) {
		if err != nil && !errors.As(err, new(interface{ Postponed() })) {
			fail(err)
		}
		select {
		case r.ended <- struct{}{}:
		default:
		}
		r.running.Store(false)
	}
}

// lookPause is after how long drain looks again although no task has ended, because the test may have deleted one.
const lookPause = 100 * time.Millisecond

// drain returns nil when the worker's queues are empty, or the time is over.
func (r *taskRun) drain(ctx context.Context) error {
	for moves := 0; moves < clockMovesMax; {
		jobs, err := r.pending(ctx)
		if err != nil {
			return err
		}
		busy := r.running.Load() || len(r.ended) > 0 || slices.ContainsFunc(jobs, func(j job) bool { return !j.delayed })
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case busy:
			select {
			case <-r.ended:
			case <-time.After(lookPause):
			}
		case !r.advance(jobs):
			return nil
		default:
			moves++
		}
	}
	return fmt.Errorf("disqotest: tasks remain after %d moves of the clock: one may enqueue or postpone itself for ever", clockMovesMax)
}

// advance moves the clock to the first of the delayed jobs. If none is due before the end, it moves the clock there, and returns false.
func (r *taskRun) advance(delayed []job) bool {
	left := r.end.Sub(r.broker.Now())
	if len(delayed) > 0 {
		next := slices.MinFunc(delayed, func(a, b job) int { return cmp.Compare(a.dueIn, b.dueIn) })
		if r.end.IsZero() || next.dueIn <= left {
			r.broker.Advance(next.dueIn + time.Millisecond)
			return true
		}
	}
	if left > 0 {
		r.broker.Advance(left)
	}
	return false
}

// pending returns the unfinished jobs in the worker's queues, except those that wait behind a delayed job of their group. One job stands for a
// backlog, which would take long to list.
func (r *taskRun) pending(ctx context.Context) ([]job, error) {
	var heldUp []string // queues
	for _, queue := range r.worker.Queues {
		reply, err := r.client.Do(ctx, "QSTAT", queue, "FULL")
		if err != nil && !errors.Is(err, redis.Nil) {
			return nil, err
		}
		stats := fieldsOf(reply)
		waitsInGroups := stats["waits-for"] == "groups" || stats["waits-for"] == "order"
		switch length, _ := stats["len"].(int64); {
		case length == 0:
		case waitsInGroups && stats["active"] == int64(0) && stats["delayed"] != int64(0):
			heldUp = append(heldUp, queue)
		default:
			return []job{{queue: queue}}, nil
		}
	}
	jobs, err := unfinished(ctx, r.client)
	hasDelayed := map[[2]string]bool{} // by queue and group
	for _, j := range jobs {
		if j.delayed && slices.Contains(heldUp, j.queue) {
			hasDelayed[[2]string{j.queue, j.group}] = true
		}
	}
	return slices.DeleteFunc(jobs, func(j job) bool {
		isBehind := j.queued && hasDelayed[[2]string{j.queue, j.group}]
		return isBehind || !slices.Contains(r.worker.Queues, j.queue)
	}), err
}

var fetchingClient = regexp.MustCompile(`(?m)^id=(\d+) .* cmd=getjob\b`)

// wakeWorker ends the GETJOB of the stopping worker, which would otherwise wait for two seconds.
func (r *taskRun) wakeWorker(stopped <-chan struct{}) {
	for wait := time.Millisecond; ; wait = min(2*wait, lookPause) {
		reply, _ := r.client.Do(context.Background(), "CLIENT", "LIST") // after an error, the worker only takes longer
		list, _ := reply.(string)
		for _, match := range fetchingClient.FindAllStringSubmatch(list, -1) {
			_, _ = r.client.Do(context.Background(), "CLIENT", "UNBLOCK", match[1])
		}
		select {
		case <-stopped:
			return
		case <-time.After(wait):
		}
	}
}
