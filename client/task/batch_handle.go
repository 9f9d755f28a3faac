package task

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
)

// cancelMax is how many tasks one command cancels.
const cancelMax = 1000

// BatchHandle refers to an enqueued batch.
type BatchHandle struct {
	ID string // of its job

	app *App
}

// BatchHandle returns the handle of a batch by its ID, for example in a later request. A space in the ID counts as a plus.
func (a *App) BatchHandle(id string) *BatchHandle { return &BatchHandle{ID: repairID(id), app: a} }

// Wait waits until all tasks have ended and the final one is enqueued, or ctx ends. The error is [ErrGone] if the batch was cancelled,
// or is no longer kept: that is a day after its end, or the longer KEEP of its queue.
// It is [ErrDead] if the workers could not add its tasks.
func (b *BatchHandle) Wait(ctx context.Context) (Counts, error) {
	counts := Counts{Total: -1}
	if err := b.app.Handle(b.ID).Wait(ctx, &counts); err != nil {
		return Counts{}, err
	}
	if counts.Total != counts.Done+counts.Dead+counts.Unknown {
		return Counts{}, fmt.Errorf("disqo: job %s has ended without the counts of a batch", b.ID)
	}
	return counts, nil
}

// Progress returns the counts so far. They leave out the tasks that have ended behind many unfinished ones. The user needs +show and +waitjob.
func (b *BatchHandle) Progress(ctx context.Context) (Counts, error) {
	s, err := b.state(ctx)
	if err != nil {
		return Counts{}, err
	}
	if s == nil {
		return b.Wait(ctx)
	}
	_, err = s.count(ctx, b.app.Client)
	return s.Counts, err
}

// Cancel cancels the batch and its unfinished tasks, and reports whether the batch was unfinished. The final task does not run then.
// Tasks that a worker is adding at that moment may still run. The user needs +show and +deljob.
func (b *BatchHandle) Cancel(ctx context.Context) (cancelled bool, err error) {
	s, err := b.state(ctx)
	if s == nil {
		return false, err
	}
	cancelled, err = b.app.Client.Cancel(ctx, b.ID) // first, so that it does not take the cancelled tasks for its end
	if err != nil && !errors.Is(err, client.ErrUnanswered) {
		return false, err
	}
	for ids := range slices.Chunk(s.Waiting, cancelMax) {
		words := []any{"DELJOB"}
		for _, id := range ids {
			words = append(words, id)
		}
		if _, failure := b.app.Client.Do(ctx, append(words, "UNFINISHED", "CLUSTER")...); failure != nil && err == nil {
			err = fmt.Errorf("disqo: the batch is cancelled, but some of its tasks may still run: %w", failure)
		}
	}
	return cancelled, err
}

// state returns what the batch has last saved, or nil if it has ended.
func (b *BatchHandle) state(ctx context.Context) (*batchState, error) {
	shown, err := b.app.Client.Do(ctx, "SHOW", b.ID, "FULL", "CLUSTER")
	if errors.Is(err, redis.Nil) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if state := field(shown, "state"); state == "finished" || state == "acked" {
		return nil, nil
	}
	body, _ := field(shown, "body").(string)
	var s batchState
	m, _, err := parseMessage([]byte(body))
	if err != nil || m.Task != batchTask || s.parse(m.Args) != nil {
		return nil, fmt.Errorf("disqo: job %s is not a batch", b.ID)
	}
	return &s, nil
}
