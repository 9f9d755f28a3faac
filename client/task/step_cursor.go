package task

import (
	"context"
	"time"

	"github.com/disqo/disqo/client/internal/stepstate"
)

// cursorPause is the least time between a save and the next one that a cursor causes.
const cursorPause = time.Second

// Cursor remembers how far a loop has got. It is safe for concurrent use.
type Cursor[T any] struct {
	journal *journal
	name    string
	value   T // journal.mu guards it
}

// NewCursor returns the cursor with this name. Its value is the one that an earlier delivery has set last, or else start. Like the result of a
// [Step], a value is always decoded from its JSON. A cursor may be used inside a step.
func NewCursor[T any](ctx context.Context, name string, start T) (*Cursor[T], error) {
	c := &Cursor[T]{journal: journalOf(ctx), name: name}
	saved, err := c.journal.claim(name, stepstate.Cursor)
	if err != nil {
		return nil, err
	}
	if saved.Kind == stepstate.None {
		_, c.value, err = roundTrip(name, start)
	} else {
		c.value, err = decodeSaved[T](name, saved.Value)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Value returns the current value.
func (c *Cursor[T]) Value() T {
	c.journal.mu.Lock()
	defer c.journal.mu.Unlock()
	return c.value
}

// Set changes the value. It is saved at most once a second, and when the task fails or is given back. So only a crash repeats the last items.
//
// Return any error from the task. It is [ErrSuspended] if the job was cancelled or the worker stops; the value then still counts.
func (c *Cursor[T]) Set(_ context.Context, value T) error {
	encoded, decoded, err := roundTrip(c.name, value)
	if err != nil {
		return err
	}
	j := c.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	due := j.now().Sub(j.savedAt) >= cursorPause
	if err := j.record(c.name, stepstate.Entry{Kind: stepstate.Cursor, Value: encoded}, due); err != nil {
		return err
	}
	c.value = decoded
	j.progressed = true
	return j.delivery.Check(true)
}
