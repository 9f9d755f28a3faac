package top

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
)

const (
	sampleTimeout = 5 * time.Second // the most time from the first command of a sample to its last reply

	// Waits between attempts to reach a broker that does not answer. Each wait is twice as long as the one before.
	backOffFirst = 250 * time.Millisecond
	backOffMax   = 5 * time.Second
)

// broker connects to the broker again after an error. Only one goroutine may use it.
type broker struct {
	*options
	session client.Session
}

// sample takes a sample. It connects first if there is no connection.
func (b *broker) sample(ctx context.Context) (*sample, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	var s *sample
	err := b.session.Use(ctx, &b.Options, func(conn *client.Conn) (err error) {
		s, err = takeSample(ctx, conn, b.nodeOnly)
		return err
	})
	if err != nil {
		if op, ok := errors.AsType[*net.OpError](err); ok {
			err = op.Err // without the addresses, so that the text fits in a line
		}
		return nil, fmt.Errorf("%s: %w", b.Addr, err)
	}
	return s, nil
}

func (b *broker) drop() { b.session.Close() }

// sampleResult is a sample, or an error and the wait before the next attempt.
type sampleResult struct {
	sample *sample
	err    error
	wait   time.Duration
}

// follow sends a sample each interval until ctx ends. After an error it waits longer, up to backOffMax.
func (b *broker) follow(ctx context.Context, out chan<- sampleResult) {
	defer b.drop()
	wait := b.interval
	backOff := backOffFirst
	for pause(ctx, wait) {
		s, err := b.sample(ctx)
		wait = b.interval
		if err == nil {
			backOff = backOffFirst
		} else {
			wait = backOff
			backOff = min(2*backOff, backOffMax)
		}
		select {
		case out <- sampleResult{s, err, wait}:
		case <-ctx.Done():
		}
	}
}

// pause waits for d and returns true. If ctx ends first, it returns false at once.
func pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
