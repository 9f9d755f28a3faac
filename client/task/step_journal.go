package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
	"github.com/disqo/disqo/client/internal/stepstate"
)

// Each save rewrites the whole job, so its state is limited.
const (
	entriesMax = 1000
	stateMax   = 256 << 10 // bytes
	nameMax    = 200       // bytes
)

// journal has the steps of one delivery. It implements link.Steps.
type journal struct {
	app      *App
	job      *client.Job
	delivery link.Delivery
	now      func() time.Time
	frame    stepstate.Frame
	unusable func(name string) error // says why the task cannot have steps; nil: it can

	// mu guards the rest. It is held during a save, so that saves keep their order, but never while the task's own code runs.
	mu         sync.Mutex
	state      *stepstate.State
	used       map[string]bool // names
	running    string          // the name of the step that runs; "": none does
	dirty      bool            // the broker may lack some of the state
	progressed bool            // a step has finished, or a cursor was set
	savedAt    time.Time       // of the last attempt, or else when the first cursor was opened
}

// errNoTask is the problem of a context that does not come from a task. Its steps could not be saved, and its sleeps would be skipped.
var errNoTask = errors.New("the context has no running task: pass on the task's own, and in a test, use RunTasks of package disqotest")

// journalOf returns the journal of a running task, and reads its state at the first call. Outside a worker, it returns an unusable one.
func journalOf(ctx context.Context) *journal {
	r, ok := ctx.Value(runKey{}).(*running)
	if !ok || link.WorkerOf(r.Job) == nil {
		j := newJournal()
		j.unusable = func(name string) error { return stepError(name, errNoTask) }
		return j
	}
	r.opening.Do(func() {
		r.journal = newJournal()
		r.journal.open(ctx, r.app, r.Job)
	})
	return r.journal
}

func newJournal() *journal {
	return &journal{now: time.Now, state: &stepstate.State{}, used: map[string]bool{}}
}

func (j *journal) open(ctx context.Context, app *App, job *client.Job) {
	state, err := stepstate.Parse(job.Body)
	if err == nil {
		j.frame, err = stepstate.FrameOf(job.Body)
	}
	if err != nil {
		j.unusable = func(name string) error {
			return fmt.Errorf("disqo: cannot look for %q in the body of the job: %w", name, err)
		}
		return
	}
	j.app = app
	j.job = job
	j.state = state
	j.now = clockOf(ctx, app.Client)
	delivery, err := link.BeginSteps(job, j)
	if err != nil {
		j.unusable = func(name string) error { return stepError(name, err) }
		return
	}
	j.delivery = delivery
}

// clockOf returns the clock that decides when a sleep is over. With package disqotest, it is the one that the test can move.
func clockOf(ctx context.Context, c *client.Client) func() time.Time {
	if now, ok := ctx.Value(link.TestClockKey{}).(func() time.Time); ok {
		return now
	}
	if now, ok := link.TestClients.Load(c); ok {
		return now.(func() time.Time)
	}
	return time.Now
}

// alone takes a name, and calls run with its saved entry while no other step, sleep or batch can begin. If run fails or panics, the name is
// free again. If the delivery has ended meanwhile, that is the error.
func (j *journal) alone(name string, kind stepstate.Kind, run func(saved stepstate.Entry) error) error {
	saved, err := j.claim(name, kind)
	if err != nil {
		return err
	}
	succeeded := false
	defer func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.running = ""
		j.used[name] = succeeded
	}()
	err = run(saved)
	succeeded = err == nil
	return cmp.Or(j.delivery.Ended(), err)
}

// claim takes a name, and returns its saved entry, which may be of the kind None. Unless it is for a cursor, the name then counts as running.
func (j *journal) claim(name string, kind stepstate.Kind) (stepstate.Entry, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.unusable != nil {
		return stepstate.Entry{}, j.unusable(name)
	}
	if err := cmp.Or(j.delivery.Ended(), j.checkName(name, kind)); err != nil {
		return stepstate.Entry{}, err
	}
	saved, err := j.state.Get(name)
	wasEmptyBatch := kind == stepstate.Batch && saved.Kind == stepstate.Step
	switch {
	case err != nil:
		return saved, fmt.Errorf("disqo: cannot read the saved entry of %q: %w", name, err)
	case saved.Kind == stepstate.None && j.state.Len() >= entriesMax:
		return saved, stepError(name, errTooMany)
	case saved.Kind != stepstate.None && saved.Kind != kind && !wasEmptyBatch:
		return saved, fmt.Errorf("disqo: %q is saved as a %s, but is now a %s: give it a new name", name, saved.Kind, kind)
	}
	j.used[name] = true
	if kind != stepstate.Cursor {
		j.running = name
	} else if j.savedAt.IsZero() {
		j.savedAt = j.now()
	}
	return saved, nil
}

var errTooMany = fmt.Errorf("a task can have %d steps, sleeps and cursors: use a cursor or a batch for a long loop", entriesMax)

// checkName returns a step error if the name cannot begin now. The caller holds mu.
func (j *journal) checkName(name string, kind stepstate.Kind) error {
	switch {
	case name == "" || len(name) > nameMax || !utf8.ValidString(name):
		return stepError(name, fmt.Errorf("a name needs 1 to %d bytes of UTF-8", nameMax))
	case j.running != "" && kind != stepstate.Cursor:
		return stepError(name, fmt.Errorf("it begins while %q runs: call steps one after another, not inside each other or in parallel", j.running))
	case j.used[name]:
		return stepError(name, errors.New("the name is used twice: give each step, sleep and cursor its own; in a loop, add the item's ID"))
	}
	return nil
}

// check returns an error if the task must not begin new work.
func (j *journal) check() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.delivery.Check(j.progressed)
}

// note records an entry, which the next save or NACK carries.
func (j *journal) note(name string, e stepstate.Entry) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.record(name, e, false)
}

// finish records and saves the entry of a step that has finished.
func (j *journal) finish(name string, e stepstate.Entry) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	err := j.record(name, e, true)
	j.progressed = j.progressed || err == nil
	return err
}

// record changes an entry, unless it returns an error. A save may end the delivery. The caller holds mu.
func (j *journal) record(name string, e stepstate.Entry, saves bool) (err error) {
	if err := j.delivery.Ended(); err != nil {
		return err
	}
	entries := j.state.Len()
	undo := j.state.Put(name, e)
	switch size := j.state.Size(); {
	case j.state.Len() > max(entries, entriesMax): // a cursor has taken the last place since claim
		err = errTooMany
	case size > stateMax:
		err = fmt.Errorf("the state would have %d bytes, and the limit is %d: %s", size, stateMax, storeElsewhere)
	case saves:
		err = j.save()
	default:
		j.dirty = true
	}
	if err != nil {
		undo()
		return stepError(name, err)
	}
	return nil
}

const storeElsewhere = "store large values elsewhere, and keep their address"

// save returns an error only if the state is too large. The caller holds mu.
func (j *journal) save() error {
	saved, tooLarge := j.delivery.Save(j.frame.With(j.state))
	if tooLarge != nil {
		return fmt.Errorf("%w: %s", tooLarge, storeElsewhere)
	}
	j.dirty = !saved
	j.savedAt = j.now()
	return nil
}

func (j *journal) Body() (body []byte, dirty bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.frame.With(j.state), j.dirty
}

func (j *journal) Into(body []byte) []byte {
	frame, err := stepstate.FrameOf(body)
	if err != nil {
		return body
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return frame.With(j.state)
}

func (j *journal) Flush() (saved bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return !j.dirty || j.save() == nil && !j.dirty
}
