package link

import (
	"errors"
	"time"
)

// ErrSuspended is task.ErrSuspended.
var ErrSuspended = errors.New("disqo: the task goes on in a later delivery")

// BeginSteps tells the worker of a running *client.Job that its task uses steps. Call it at most once for a delivery. It returns an error if
// the job could never be delivered again.
var BeginSteps func(job any, steps Steps) (Delivery, error)

// Steps is the state of a task's steps, as the worker needs it for its report. It is safe for concurrent use.
type Steps interface {
	// Body returns the job's body with the state, and whether the broker may lack some of that state.
	Body() (body []byte, dirty bool)

	// Into returns another body with the state, or unchanged if it is no JSON object.
	Into(body []byte) []byte

	// Flush tries once to save a dirty state, and reports whether the broker has all of it.
	Flush() (saved bool)
}

// Delivery is what the steps of a task need from its worker. Once a method has ended the delivery, nothing that the handler does changes
// the report. It is safe for concurrent use.
type Delivery interface {
	// Ended returns an error that wraps ErrSuspended if the delivery has been ended, and otherwise nil.
	Ended() error

	// Save sends a body, once. It ends the delivery if the job is lost, or the save is not confirmed. The error is only for a body that is too
	// large. The caller must not have two saves under way.
	Save(body []byte) (saved bool, tooLarge error)

	// Sleep ends the delivery, and lets the job come again after this time. It returns Ended.
	Sleep(d time.Duration, yield bool) error

	// Check ends the delivery if the handler is cancelled, or if the task has made progress and the worker stops. It returns Ended.
	Check(progressed bool) error

	// CheckReturn ends the delivery if a handler that returned nil now would not count as finished. It returns Ended.
	CheckReturn() error
}
