package task

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/client/internal/link"
)

const (
	runners    = 4
	parkPeriod = 5 * time.Second
	parkMax    = 500             // commands in one round trip
	stopTime   = 2 * time.Second // for the rounds that run when the worker begins to stop, and again for waking the batches
	quietTime  = time.Minute     // after a warning, because an outage or a paused queue hits each round
)

// follower follows the batches of one running worker. Its keeper parks them all, so that a slow round lets none return to its queue.
// Its runners do one round at a time, so that a large batch holds up no others.
type follower struct {
	worker *link.Worker
	roster roster
	keys   keyBudget
	nudge  chan struct{} // has a value if a waiting runner should look at the roster

	mu       sync.Mutex
	warnedAt time.Time
}

// followerOf returns the follower of a worker, and starts it at the first call. It ends when the worker stops.
func followerOf(w *link.Worker) *follower {
	w.FollowerOnce.Do(func() {
		f := &follower{worker: w, roster: roster{byID: map[string]*entry{}}, nudge: make(chan struct{}, 1)}
		w.Follower = f
		w.Spawn(f.run)
	})
	return w.Follower.(*follower)
}

// follow takes a batch that its handler has postponed.
func (f *follower) follow(b *followed) {
	b.keys = &f.keys
	if !f.roster.put(b) {
		f.wake([]*followed{b})
	}
	f.nudgeRunner()
}

func (f *follower) nudgeRunner() {
	select {
	case f.nudge <- struct{}{}:
	default:
	}
}

func (f *follower) run() {
	rounds, cut := context.WithCancel(f.worker.Lasting)
	defer cut()
	var running sync.WaitGroup
	for range runners {
		running.Go(func() {
			for b := f.next(); b != nil; b = f.next() {
				f.doRound(rounds, b)
			}
		})
	}
	f.keep()
	late := time.AfterFunc(stopTime, cut)
	defer late.Stop()
	running.Wait()
	f.roster.close()
	f.wake(f.roster.all())
}

// next waits until a batch is due. It returns nil when the worker stops.
func (f *follower) next() *followed {
	for f.worker.Stopping.Err() == nil {
		b, wait := f.roster.take(time.Hour)
		if b != nil {
			f.nudgeRunner() // another one must wait for the batch after this
			return b
		}
		due := time.NewTimer(wait)
		select {
		case <-due.C:
		case <-f.nudge:
		case <-f.worker.Stopping.Done():
		}
		due.Stop()
	}
	return nil
}

func (f *follower) doRound(ctx context.Context, b *followed) {
	defer func() {
		if p := recover(); p != nil {
			f.roster.forget(b)
			f.logFor(b).Error("disqo: a batch panics, so it comes again", "panic", p, "stack", string(debug.Stack()))
		}
	}()
	next, err := b.round(ctx, max(1, f.roster.size()))
	f.note(b, next, err)
	if next != over {
		f.roster.giveBack(b, next)
	}
}

// keep parks all batches again and again, until the worker stops.
func (f *follower) keep() {
	period := time.NewTicker(parkPeriod)
	defer period.Stop()
	for {
		select {
		case <-period.C:
			f.parkAll(f.worker.Stopping)
		case <-f.worker.Stopping.Done():
			return
		}
	}
}

func (f *follower) parkAll(ctx context.Context) {
	ordered := map[string]bool{} // by queue
	for batches := range slices.Chunk(f.roster.all(), parkMax) {
		commands := make([][]any, len(batches))
		for i, b := range batches {
			if _, known := ordered[b.queue]; !known {
				ordered[b.queue] = link.QueueIsOrdered(ctx, f.worker.Client, b.queue)
			}
			commands[i] = b.parking(parkTime, ordered[b.queue])
		}
		if ctx.Err() != nil {
			return
		}
		for i, reply := range link.DoAll(ctx, f.worker.Client, commands) {
			next, err := settle(idle, parkError(reply))
			f.note(batches[i], next, err)
		}
	}
}

// note forgets a batch that is over, and logs an error. Those during a stop are left to wake, which saves what a round could not.
func (f *follower) note(b *followed, next roundEnd, err error) {
	if next == over {
		f.roster.forget(b)
	}
	switch {
	case err == nil:
	case next == over:
		f.logFor(b).Error("disqo: the worker cannot follow a batch, so it comes again", "error", err)
	case f.worker.Stopping.Err() == nil && f.mayWarn():
		f.logFor(b).Warn("disqo: a batch is held up; the worker keeps trying, and repeats this at most once a minute", "error", err)
	}
}

func (f *follower) mayWarn() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.warnedAt) < quietTime {
		return false
	}
	f.warnedAt = time.Now()
	return true
}

func (f *follower) logFor(b *followed) *slog.Logger {
	return f.worker.Log().With("id", b.id, "queue", b.queue, "task", batchTask)
}

// wake returns batches to their queues, so that other workers go on at once. None of them is in a round.
func (f *follower) wake(all []*followed) {
	ctx, cancel := context.WithTimeout(f.worker.Lasting, stopTime)
	defer cancel()
	var failure error
	for batches := range slices.Chunk(all, parkMax) {
		var commands [][]any
		for _, b := range batches {
			words, err := b.withState([]any{"NACK", b.delivery, "FREE", "DELAY", 0})
			if err != nil {
				failure = cmp.Or(failure, err)
				continue
			}
			commands = append(commands, words)
		}
		for _, reply := range link.DoAll(ctx, f.worker.Client, commands) {
			if err := parkError(reply); !errors.Is(err, errLost) {
				failure = cmp.Or(failure, err)
			}
		}
	}
	if failure != nil {
		f.worker.Log().Warn("disqo: the worker stops, but cannot give all its batches back, so they come again within 15 seconds", "error", failure)
	}
}
