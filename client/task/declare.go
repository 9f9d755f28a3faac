package task

import (
	"cmp"
	"fmt"
	"slices"
)

// declarations are what [App.Apply] sends, in the order of the calls.
type declarations struct {
	schedules []declaredSchedule
	queues    []declaredQueue
	err       error // of the first one that is wrong
}

type declaredSchedule struct {
	name, when string
	call       Call
}

type declaredQueue struct {
	pattern string
	words   []any // of QSET
}

// Periodic declares that the cluster enqueues the task at certain times. when is a cron line such as "0 5 * * * Europe/Amsterdam", a word
// such as "@daily", or "@every 90s". Nothing is sent until [App.Apply], which also reports any error in the declaration.
func (t *Task[A]) Periodic(app *App, name, when string, args A, options ...Option) {
	d := &app.declared
	call := t.Call(args, options...)
	if err := cmp.Or(call.checkForSchedule(), call.options.check()); err != nil {
		d.refuse(fmt.Errorf("the periodic task %q: %w", name, err))
	}
	if d.hasSchedule(name) {
		d.refuse(fmt.Errorf("two periodic tasks have the name %q: rename one of them", name))
	}
	d.schedules = append(d.schedules, declaredSchedule{name, when, call})
}

// Queue declares all settings of the queues that match a name or glob. Empty settings remove those that the pattern has. Nothing is sent
// until [App.Apply], which also reports any error in the declaration.
func (a *App) Queue(pattern string, settings QueueSettings) {
	d := &a.declared
	words, err := settings.words()
	if err != nil {
		d.refuse(fmt.Errorf("the settings of %q: %w", pattern, err))
	}
	if slices.ContainsFunc(d.queues, func(q declaredQueue) bool { return q.pattern == pattern }) {
		d.refuse(fmt.Errorf("the settings of %q are declared twice: give all of them in one call", pattern))
	}
	d.queues = append(d.queues, declaredQueue{pattern, words})
}

func (d *declarations) refuse(err error) { d.err = cmp.Or(d.err, err) }

func (d *declarations) hasSchedule(name string) bool {
	return slices.ContainsFunc(d.schedules, func(s declaredSchedule) bool { return s.name == name })
}
