package task

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Task is the definition of a task with arguments of type A, which is a struct that encoding/json can encode. Producers and workers
// share it, usually as a variable of a package.
type Task[A any] struct {
	name      string
	start     []byte // of a body, up to the arguments
	defaults  options
	signature *signature // nil unless the task is Strict
}

// reservedPrefix begins the names of the tasks that every worker knows.
const reservedPrefix = "disqo."

// New defines a task. Keep its name when the code moves, because waiting jobs have it. New panics if the name is empty or begins
// with "disqo.", and if [Strict] cannot check the type A.
func New[A any](name string, defaults ...Option) *Task[A] {
	if name == "" || strings.HasPrefix(name, reservedPrefix) {
		panic(fmt.Sprintf("disqo: a task cannot have the name %q: choose one that does not begin with %q", name, reservedPrefix))
	}
	t := &Task[A]{name: name, defaults: options{queue: defaultQueue}}
	quoted, _ := encode(name) // a string always has an encoding
	t.start = fmt.Appendf(nil, `{"task":%s,"args":`, quoted)
	for _, set := range defaults {
		set(&t.defaults)
	}
	if t.defaults.strict {
		var err error
		if t.signature, err = signatureOf(reflect.TypeFor[A]()); err != nil {
			panic(fmt.Sprintf("disqo: task %q cannot be Strict: %v", name, err))
		}
	}
	return t
}

// Name returns the name of the task.
func (t *Task[A]) Name() string { return t.name }

// Enqueue adds a job that runs the task. Its errors are those of [client.Client.Add].
func (t *Task[A]) Enqueue(ctx context.Context, app *App, args A, options ...Option) (*Handle, error) {
	var h *Handle
	call := t.Call(args, options...)
	err := app.send(ctx, call, func(ctx context.Context, body []byte) error {
		id, err := app.Client.Add(ctx, call.options.queue, body, call.options.forAdd()...)
		h = &Handle{ID: id, client: app.Client}
		if call.options.Keep == 0 {
			h.unkeptIn = call.options.queue
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return h, nil
}

// Schedule lets the cluster enqueue the task at certain times, as [client.Client.Schedule] does. It runs no middleware. The schedule stays
// until it is deleted; use [Task.Periodic] for one that follows your code.
func (t *Task[A]) Schedule(ctx context.Context, app *App, name, when string, args A, options ...Option) error {
	call := t.Call(args, options...)
	if err := call.checkForSchedule(); err != nil {
		return err
	}
	return app.schedule(ctx, name, when, call, "")
}

func (c Call) checkForSchedule() error {
	if c.err == nil && c.options.At != 0 {
		return errors.New("disqo: a schedule has its own times: leave out At")
	}
	return c.err
}

// schedule creates or replaces a schedule. declaredBy is "" unless Apply does that.
func (a *App) schedule(ctx context.Context, name, when string, call Call, declaredBy string) error {
	body, err := encode(struct {
		*Message
		DeclaredBy string `json:"declared_by,omitempty"`
	}{call.message, declaredBy})
	if err != nil {
		return err
	}
	options := call.options.forAdd()
	if call.options.catchUp != nil {
		options = append(options, call.options.catchUp)
	}
	return a.Client.Schedule(ctx, name, when, call.options.queue, body, options...)
}

// Find returns the unfinished job that has this key in the task's queue, or nil. See [client.Client.Find].
func (t *Task[A]) Find(ctx context.Context, app *App, key string) (*Handle, error) {
	id, err := app.Client.Find(ctx, t.defaults.queue, key)
	if id == "" {
		return nil, err
	}
	return app.Handle(id), nil
}

// Cancel cancels the unfinished jobs that have this key in the task's queue, and reports whether there were any. See [client.Client.CancelKey].
func (t *Task[A]) Cancel(ctx context.Context, app *App, key string) (cancelled bool, err error) {
	return app.Client.CancelKey(ctx, t.defaults.queue, key)
}

// Call is a task with its arguments and options, for a batch.
type Call struct {
	message *Message
	start   []byte // of its body
	options options
	err     error
}

// Call prepares the task for [App.Batch], which reports any error in the arguments or options.
func (t *Task[A]) Call(args A, options ...Option) Call {
	o, err := t.defaults.with(options)
	if err != nil {
		return Call{err: err}
	}
	m, err := newMessage(t.name, args)
	return Call{message: m, start: t.start, options: o, err: err}
}

// send passes a call through the middleware, and gives its body to deliver.
func (a *App) send(ctx context.Context, call Call, deliver func(ctx context.Context, body []byte) error) error {
	if call.err != nil {
		return call.err
	}
	if call.message == nil {
		return errors.New("disqo: a Call is empty: make it with the method Call of a task")
	}
	if call.options.catchUp != nil {
		return errors.New("disqo: CatchUp and NoCatchUp are for a schedule: give them only to Periodic or Schedule")
	}
	if len(a.OnEnqueue) == 0 { // the encoder would scan the arguments again
		return deliver(ctx, slices.Concat(call.start, call.message.Args, []byte("}")))
	}
	m := *call.message // middleware may change it, and the call may be used again
	delivered := false
	err := through(ctx, a.OnEnqueue, &m, func(ctx context.Context) error {
		body, err := encode(&m)
		if err != nil {
			return fmt.Errorf("disqo: cannot encode task %q: %w", m.Task, err)
		}
		err = deliver(ctx, body)
		delivered = err == nil
		return err
	})
	if err == nil && !delivered {
		return fmt.Errorf("disqo: task %q was not enqueued, but its middleware returned no error: return the result of next", m.Task)
	}
	return err
}
