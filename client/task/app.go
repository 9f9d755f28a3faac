package task

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/taskname"
)

// App enqueues tasks, and runs those that are registered with it. Set its fields, register the tasks and make the declarations before
// the first use. After that, it is safe for concurrent use.
type App struct {
	Client *client.Client

	// Name tells the schedules of this application from those of others in the cluster. Only [App.Apply] needs it.
	Name string

	// OnEnqueue surrounds each Enqueue. For the tasks of a batch, next only stores the message in the batch.
	OnEnqueue []Middleware

	// OnRun surrounds each run of a registered task.
	OnRun []Middleware

	// Outbox is the table for [Task.EnqueueTx]. "" means disqo_outbox.
	Outbox string

	tasks    map[string]registered
	queues   []string
	declared declarations
}

type registered struct {
	timeLimit time.Duration
	run       func(ctx context.Context, args json.RawMessage) error
}

// Register lets the workers of app run the task with this function. Its error has the meaning that it has for a [client.Handler]: the
// task is retried, unless the error is one such as [client.Bury]. Register panics if app already has a task of that name.
func (t *Task[A]) Register(app *App, run func(ctx context.Context, args A) error) {
	if _, taken := app.tasks[t.name]; taken {
		panic(fmt.Sprintf("disqo: two tasks have the name %q: rename one of them", t.name))
	}
	if app.tasks == nil {
		app.tasks = map[string]registered{}
	}
	app.tasks[t.name] = registered{t.defaults.timeLimit, func(ctx context.Context, encoded json.RawMessage) error {
		var args A
		err := json.Unmarshal(encoded, &args)
		if err == nil && t.signature != nil {
			err = t.signature.check(encoded)
		}
		if err != nil {
			return client.NotReady(fmt.Errorf("cannot read the arguments of task %q: %w", t.name, err))
		}
		return run(ctx, args)
	}}
	if !slices.Contains(app.queues, t.defaults.queue) {
		app.queues = append(app.queues, t.defaults.queue)
	}
}

const usualHandlers = 10

// Worker returns a worker that runs ten tasks at a time. It serves the queues of the registered tasks, which take turns. You can change
// its fields before Run.
func (a *App) Worker() *client.Worker {
	return &client.Worker{Client: a.Client, Queues: slices.Clone(a.queues), RoundRobin: true, Handlers: usualHandlers, Handle: a.run}
}

// run is the handler of all jobs.
func (a *App) run(ctx context.Context, j *client.Job) error {
	m, counts, err := parseMessage(j.Body)
	if err != nil {
		return client.NotReady(fmt.Errorf("the body is not a task: %w", err))
	}
	t, known := a.tasks[m.Task]
	taskname.Set(j, m.Task, known || m.Task == batchTask)
	if m.Task == batchTask {
		return a.takeBatch(ctx, j, m.Args)
	}
	if !known {
		return client.NotReady(fmt.Errorf("task %q is not registered with this worker", m.Task))
	}
	if t.timeLimit > 0 {
		j.LimitTime(t.timeLimit)
	}
	ctx = context.WithValue(ctx, runKey{}, &running{Job: j, Counts: counts, app: a})
	return through(ctx, a.OnRun, m, func(ctx context.Context) error { return t.run(ctx, m.Args) })
}

// Run is what a running task knows about itself.
type Run struct {
	*client.Job         // has the ID and the tries, and takes the progress
	Counts      *Counts // of the batch, if this is its final task; otherwise nil
}

// running is what the context of a task has under runKey.
type running struct {
	Run
	app     *App
	opening sync.Once
	journal *journal // nil until the task uses steps
}

type runKey struct{}

// Current returns the run to which a task's context belongs. If a test calls the function directly, it is an empty run.
func Current(ctx context.Context) *Run {
	if r, ok := ctx.Value(runKey{}).(*running); ok {
		return &r.Run
	}
	return &Run{Job: &client.Job{}}
}

// SetResult sets the value that [Handle.Wait] decodes. It returns an error if encoding/json cannot encode it.
func (r *Run) SetResult(value any) error {
	encoded, err := encode(value)
	if err != nil {
		return fmt.Errorf("disqo: cannot encode the result: %w", err)
	}
	r.Job.SetResult(encoded)
	return nil
}
