package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// A lease keeps a job from other workers while its handler runs. WORKING answers how long that is. So the first one
// comes soon, and the next ones after a third of the time at the latest.
type lease struct {
	c      *Client
	job    *Job            // nil once the beats have ended: the runtime may keep their stopped timer
	ctx    context.Context // of the handler
	cancel context.CancelCauseFunc

	handling   handlerContext             // ctx, as the handler gets it
	checkpoint atomic.Pointer[checkpoint] // nil: the job uses no steps

	// Only one beat runs at a time. These fields are its own until stop has waited for it.
	node  *node         // that renewed the lease last; the one that delivered the job may hang
	retry time.Duration // the length of the lease; usualLease until the broker has said it
	until time.Time
	known bool          // the broker has said when the lease ends
	again time.Duration // the pause after the last error

	mu       sync.Mutex
	timer    *time.Timer // nil: the job has no lease
	due      time.Time   // of the next beat, unless a new text of progress brings it forward
	progress progress
	stopped  bool
	endedAt  time.Time // when end was first called
	beating  sync.WaitGroup
}

const (
	firstBeat   = 300 * time.Millisecond // RETRY is at least a second
	usualLease  = 300 * time.Second      // what the broker gives if the producer says nothing
	beatParts   = 3
	longestBeat = 5 * time.Second        // only a beat finds out that the job is lost, however long its RETRY is
	beatAgain   = 100 * time.Millisecond // after an error; it doubles up to a second
)

func keepLease(ctx context.Context, c *Client, j *Job) *lease {
	l := &lease{c: c, job: j, node: j.node, retry: usualLease, until: j.got.Add(usualLease)}
	l.progress.lastBeat = j.got
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	l.handling.Context = l.ctx
	if j.retries() {
		l.beatAfter(firstBeat)
	}
	return l
}

// end cancels the handler.
func (l *lease) end(cause error) {
	l.mu.Lock()
	if l.endedAt.IsZero() {
		l.endedAt = time.Now()
	}
	l.mu.Unlock()
	l.cancel(cause)
}

// sinceEnd returns how long ago the handler was cancelled, or 0.
func (l *lease) sinceEnd() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.endedAt.IsZero() {
		return 0
	}
	return time.Since(l.endedAt)
}

// isLost reports whether the handler was cancelled because the job was, or because another worker may have it.
func (l *lease) isLost() bool { return errors.Is(context.Cause(l.ctx), ErrLeaseLost) }

// beat sends WORKING, and plans the next one. It goes on after the context of the handler has ended because the worker
// stops: the handler may still run.
func (l *lease) beat() {
	defer l.beating.Done()
	ctx := context.WithoutCancel(l.ctx)
	// If the lease ran out without a failed beat, this process was suspended, and the job may still be its own.
	if l.until.After(time.Now()) || l.again > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, l.until)
		defer cancel()
	}
	// A node that hangs must leave time to ask another one.
	limit := max(l.retry/beatParts, time.Second)
	if !l.known && l.again == 0 {
		limit = time.Second // the lease may be short
	}
	words := append([]any{"WORKING", l.job.delivery()}, l.progressOption()...)
	a, err := l.c.tell(ctx, l.node, min(l.c.answerTime, limit), words...)
	switch left := time.Until(l.until); {
	case err == nil && a.value > 0:
		l.retry = time.Duration(a.value) * time.Second
		l.known = true
		l.node = a.node
		l.until = a.asked.Add(l.retry)
		l.again = 0
		l.beatAfter(min(l.retry/beatParts, longestBeat))
	case err == nil, left <= 0:
		l.end(ErrLeaseLost)
	default:
		l.again = min(max(beatAgain, 2*l.again), l.retry/beatParts, time.Second)
		l.beatAfter(min(l.again, left))
	}
}

func (l *lease) beatAfter(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stopped {
		l.beating.Add(1)
		l.due = time.Now().Add(d)
		l.timer = time.AfterFunc(l.untilBeat(), l.beat)
	}
}

// beginBeat reports whether a WORKING may still be sent. If so, stop waits until the caller has called beating.Done.
func (l *lease) beginBeat() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stopped {
		l.beating.Add(1)
	}
	return !l.stopped
}

// untilBeat returns the time until the next beat. The caller holds mu.
func (l *lease) untilBeat() time.Duration {
	if l.progress.changed {
		return min(time.Until(l.due), progressPause-time.Since(l.progress.lastBeat))
	}
	return time.Until(l.due)
}

// stop ends the beats, and waits for the last one: a WORKING after a NACK would take the job out of its queue. It
// returns the node to ask first, and when another worker may get the job.
func (l *lease) stop() (first *node, until time.Time) {
	l.mu.Lock()
	l.stopped = true
	if l.timer != nil && l.timer.Stop() {
		l.beating.Done()
	}
	l.mu.Unlock()
	l.beating.Wait()
	l.cancel(nil) // the context of the worker would keep this one for ever
	l.mu.Lock()
	defer l.mu.Unlock()
	l.job = nil
	return l.node, l.until
}
