package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/disqo/disqo/client"
)

// Errors of waiting for a task or a batch.
var (
	ErrDead = errors.New("disqo: the task has failed for good")
	ErrGone = errors.New("disqo: the task was cancelled, replaced or has expired, or its outcome is no longer kept")
)

// Handle refers to an enqueued task.
type Handle struct {
	ID string // of its job

	client   *client.Client
	unkeptIn string // its queue, if it is known to have no Keep of its own
}

// Handle returns the handle of a task by its ID, for example in a later request. A space in the ID counts as a plus.
func (a *App) Handle(id string) *Handle { return &Handle{ID: repairID(id), client: a.Client} }

// repairID undoes what a query string does to an ID that was not percent-encoded. The broker would take the result for an unknown job.
func repairID(id string) string { return strings.ReplaceAll(id, " ", "+") }

// Wait waits until the task has ended, or ctx ends. If the task has set a result, Wait decodes it into result, which may be nil. If the
// task has not succeeded, the error is [ErrDead] with the reason, or [ErrGone]. The task or its queue needs [Keep], and the user +waitjob.
func (h *Handle) Wait(ctx context.Context, result any) error {
	if err := h.checkKept(ctx); err != nil {
		return err
	}
	outcome, err := h.client.WaitResult(ctx, h.ID)
	switch {
	case err != nil:
		return err
	case outcome.Status == client.Dead:
		return fmt.Errorf("%w: %s", ErrDead, outcome.Reason)
	case outcome.Status != client.Done:
		return ErrGone
	case result == nil || outcome.Result == nil:
		return nil
	}
	if err := json.Unmarshal(outcome.Result, result); err != nil {
		return fmt.Errorf("disqo: cannot decode the result of the task: %w", err)
	}
	return nil
}

func (h *Handle) checkKept(ctx context.Context) error {
	if h.unkeptIn == "" {
		return nil
	}
	queue, err := readDefaults(ctx, h.client, h.unkeptIn)
	if err != nil {
		return fmt.Errorf("disqo: %w", err)
	}
	if queue.keep == 0 {
		return errors.New("disqo: the broker forgets this task when it ends: to wait for it, give it the option task.Keep")
	}
	return nil
}

// Progress returns what the running task has last reported, or "". See [client.Client.Progress].
func (h *Handle) Progress(ctx context.Context) (string, error) { return h.client.Progress(ctx, h.ID) }

// Cancel deletes the task unless it has finished, and reports whether it did. If the task runs, its context ends within 5 seconds. See
// [client.Client.Cancel].
func (h *Handle) Cancel(ctx context.Context) (cancelled bool, err error) {
	return h.client.Cancel(ctx, h.ID)
}
