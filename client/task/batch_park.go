package task

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client/internal/link"
)

const (
	parkTime = 15 * time.Second // after which another worker gets a batch that nobody has parked again
	parkTTL  = 24 * time.Hour
)

var (
	errLost        = errors.New("the batch was cancelled, or has returned to its queue")
	errParkRefused = errors.New("the broker refuses to postpone the batch")
)

// parking returns the NACK that delays the batch's job without using up a try. It reads no field that a round changes.
func (b *followed) parking(delay time.Duration, ordered bool) []any {
	words := []any{"NACK", b.delivery, "FREE", "DELAY", seconds(delay), "TTL", seconds(parkTTL)}
	if ordered {
		words = append(words, "YIELD")
	}
	return words
}

// withState adds the state to a NACK, unless it is saved already.
func (b *followed) withState(words []any) ([]any, error) {
	if !b.unsaved {
		return words, nil
	}
	body, err := b.state.body()
	if err != nil {
		return nil, err
	}
	return append(words, "BODY", body), nil
}

// park delays the batch's job, and saves its state. If it returns nil, the batch was still this worker's.
func (b *followed) park(ctx context.Context, delay time.Duration) error {
	ordered := delay > 0 && link.QueueIsOrdered(ctx, b.worker.Client, b.queue)
	words, err := b.withState(b.parking(delay, ordered))
	if err != nil {
		return err
	}
	if err := parkError(link.DoAll(ctx, b.worker.Client, [][]any{words})[0]); err != nil {
		return err
	}
	b.unsaved = false
	return nil
}

// save parks the batch if its state has changed, or if it must show that the batch has begun.
func (b *followed) save(ctx context.Context) error {
	if b.state.Changed == 0 {
		b.noteChange()
	}
	if !b.unsaved {
		return nil
	}
	return b.park(ctx, parkTime)
}

// parkError reads the reply to a NACK.
func parkError(reply *redis.Cmd) error {
	parked, err := reply.Int64()
	switch {
	case link.IsRefusal(err):
		return fmt.Errorf("%w: %w", errParkRefused, err)
	case err != nil:
		return fmt.Errorf("cannot postpone the batch: %w", err)
	case parked == 0:
		return errLost
	}
	return nil
}
