package task

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/stepstate"
)

// State says where a task or a batch is.
type State string

// The states.
const (
	StateQueued   State = "queued"   // it waits for a worker
	StateDelayed  State = "delayed"  // it waits until it is due, sleeps, or waits for the batch of a step
	StateRunning  State = "running"  // a worker has it, or a lost worker's lease has not yet expired
	StateRetrying State = "retrying" // it has failed or postponed itself, and waits for its next try
	StateDone     State = "done"     // it has succeeded, and is kept
	StateDead     State = "dead"     // it has failed for good
	StateGone     State = "gone"     // it was cancelled or replaced, has expired, or has ended and is not kept
)

// State returns the state of the task without waiting for its end. To see [StateDone], the task or its queue needs [Keep]. If a silent node
// may have the task, the error is [client.ErrUnanswered]. The user needs +show.
func (h *Handle) State(ctx context.Context) (State, error) {
	shown, err := h.client.Do(ctx, "SHOW", h.ID, "FULL", "CLUSTER")
	switch {
	case errors.Is(err, redis.Nil):
		return StateGone, nil
	case redis.HasErrorPrefix(err, "INCOMPLETE"):
		return "", errors.Join(client.ErrUnanswered, err)
	case err != nil:
		return "", err
	}
	return stateOf(shown, clockOf(ctx, h.client)()), nil
}

// State is like [Handle.State]. A batch is running from its first delivery to its end.
func (b *BatchHandle) State(ctx context.Context) (State, error) { return b.app.Handle(b.ID).State(ctx) }

// stateOf reads a reply to SHOW FULL.
func stateOf(shown any, now time.Time) State {
	switch state := field(shown, "state"); {
	case state == "finished" || state == "acked":
		return endState(field(shown, "outcome"))
	case state == "dead":
		return StateDead
	case state == "active" || isBatchUnderWay(shown):
		return StateRunning
	case state != "delayed":
		return StateQueued
	case field(shown, "backing-off") == int64(1) && !isAsleep(shown, now):
		return StateRetrying
	}
	return StateDelayed
}

// isAsleep reports whether a task that was given back sleeps, or waits for a batch.
func isAsleep(shown any, now time.Time) bool {
	body, _ := field(shown, "body").(string)
	end, waitsForBatch := stepstate.Waits([]byte(body))
	if field(shown, "tries") == int64(0) { // the delay was rounded up; after a failure, this second may be a back-off instead
		end = end.Add(time.Second)
	}
	return waitsForBatch || end.After(now)
}

// endState gets nil for a job without KEEP, which the nodes are about to forget.
func endState(outcome any) State {
	switch outcome {
	case "done":
		return StateDone
	case "failed":
		return StateDead
	}
	return StateGone
}

// isBatchUnderWay reports whether a job is a batch that has begun. Its job is delayed while a worker follows it.
func isBatchUnderWay(shown any) bool {
	body, _ := field(shown, "body").(string)
	var m struct {
		Task string
		Args struct{ Changed int64 }
	}
	if json.Unmarshal([]byte(body), &m) != nil || m.Task != batchTask {
		return false
	}
	postponed := field(shown, "backing-off") == int64(1) && field(shown, "tries") == int64(0) // that comes before the first save
	return m.Args.Changed != 0 || postponed
}

// field returns a value from a reply that has names and values in turn, or nil.
func field(reply any, name string) any {
	for list, _ := reply.([]any); len(list) >= 2; list = list[2:] {
		if list[0] == name {
			return list[1]
		}
	}
	return nil
}
