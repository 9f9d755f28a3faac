package task

import (
	"cmp"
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

// Progress returns the counts so far. In a large batch, they may leave out tasks that have ended in the last minute. The user needs +show
// and +waitjob.
func (b *BatchHandle) Progress(ctx context.Context) (Counts, error) {
	saved, err := b.read(ctx)
	if err != nil {
		return Counts{}, err
	}
	if saved.ended {
		return b.Wait(ctx)
	}
	s := saved.state
	unknown := s.Unknown
	_, err = s.count(ctx, b.app.Client, probesMax, 0)
	if s.Unknown > unknown { // the batch may have ended meanwhile, and deleted its tasks
		again, failure := b.read(ctx)
		if again.ended {
			return b.Wait(ctx)
		}
		err = cmp.Or(err, failure)
	}
	return s.Counts, err
}

// Cancel cancels the batch and its unfinished tasks, and reports whether the batch was unfinished. The final task does not run then.
// Up to 500 tasks that a worker is adding at that moment may still run. After an error, call it again. The user needs +show and +deljob.
func (b *BatchHandle) Cancel(ctx context.Context) (cancelled bool, err error) {
	before, err := b.read(ctx)
	if before.state == nil {
		return false, err
	}
	if before.ended {
		return false, b.cancelTasks(ctx, before.state.Waiting)
	}
	cancelled, err = b.app.Client.Cancel(ctx, b.ID) // first, so that it does not take the cancelled tasks for its end
	if err != nil && !errors.Is(err, client.ErrUnanswered) {
		return false, err
	}
	ids := before.state.Waiting
	after, unread := b.read(ctx) // a worker may have added tasks meanwhile
	switch {
	case unread != nil:
		err = cmp.Or(err, tasksMayRun(unread))
	case after.state != nil:
		ids = append(ids, after.state.Waiting...)
	case !cancelled && err == nil: // it has finished meanwhile, and its final task may need the dead tasks
		return false, nil
	}
	slices.Sort(ids)
	return cancelled, cmp.Or(err, b.cancelTasks(ctx, slices.Compact(ids)))
}

func (b *BatchHandle) cancelTasks(ctx context.Context, ids []string) (err error) {
	for some := range slices.Chunk(ids, cancelMax) {
		if _, failure := b.app.Client.Do(ctx, append(deletion(some), "UNFINISHED", "CLUSTER")...); failure != nil {
			err = cmp.Or(err, tasksMayRun(failure))
		}
	}
	return err
}

func tasksMayRun(err error) error {
	return fmt.Errorf("disqo: the batch is cancelled, but some of its tasks may still run: %w", err)
}

// deletion returns a DELJOB without options.
func deletion(ids []string) []any {
	words := []any{"DELJOB"}
	for _, id := range ids {
		words = append(words, id)
	}
	return words
}

// savedBatch is what the broker shows of a batch.
type savedBatch struct {
	ended bool
	state *batchState // nil if it has ended, unless it was cancelled and is still kept
}

func (b *BatchHandle) read(ctx context.Context) (savedBatch, error) {
	shown, err := b.app.Client.Do(ctx, "SHOW", b.ID, "FULL", "CLUSTER")
	if errors.Is(err, redis.Nil) {
		return savedBatch{ended: true}, nil
	} else if err != nil {
		return savedBatch{}, err
	}
	state := field(shown, "state")
	saved := savedBatch{ended: state == "finished" || state == "acked"}
	if saved.ended && field(shown, "outcome") != "deleted" {
		return saved, nil
	}
	body, _ := field(shown, "body").(string)
	var s batchState
	if m, _, err := parseMessage([]byte(body)); err == nil && m.Task == batchTask && s.parse(m.Args) == nil {
		saved.state = &s
	} else if !saved.ended {
		return saved, fmt.Errorf("disqo: job %s is not a batch", b.ID)
	}
	return saved, nil
}
