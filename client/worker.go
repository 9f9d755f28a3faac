package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// Worker gets jobs and calls a function for each.
type Worker struct {
	Client *Client
	Queues []string // in order of preference: a queue gets a turn only while those before it are empty
	Handle Handler

	// RoundRobin lets the queues take turns, so that a backlog in one does not hold up the others.
	RoundRobin bool

	// Held lets a job return to its queue as soon as the process is gone, and not only when RETRY is over. It also returns if
	// its connection breaks: then the context of the handler ends, and another worker may have the job.
	Held bool

	Handlers int                              // how many jobs run at once; 0: one
	StopTime time.Duration                    // how long running jobs may take when the worker stops; 0: 30 seconds
	Log      *slog.Logger                     // gets a line for each failure; nil: the client's
	Done     func(*Job, time.Duration, error) // is called after each job, for metrics; may be nil
}

// fetchTime is the longest wait of a GETJOB, and so of a worker that stops. Tests shorten it.
var fetchTime = 2 * time.Second

const (
	usualStopTime = 30 * time.Second
	idlePause     = 100 * time.Millisecond // after an error
	longestPause  = 5 * time.Second
)

// Run gets and does jobs until ctx ends. Then it waits for the jobs that run, up to StopTime, and gives the others back.
// It returns an error only if the worker cannot work at all, for example because of a wrong password.
func (w *Worker) Run(ctx context.Context) error {
	if w.Client == nil || w.Handle == nil || len(w.Queues) == 0 {
		return errors.New("disqo: a worker needs a Client, Queues and a Handle function")
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	handling, cut := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cut(nil)
	defer context.AfterFunc(ctx, func() {
		if pause(handling, cmp.Or(w.StopTime, usualStopTime)) {
			cut(ErrStopped)
		}
	})()
	var running sync.WaitGroup
	var warnShow sync.Once
	for range max(1, w.Handlers) {
		h := &handler{w: w, log: cmp.Or(w.Log, w.Client.log()), queues: w.Queues, warnShow: &warnShow}
		var work func()
		work = func() {
			exited := true
			defer func() {
				if exited { // runtime.Goexit in the user's function has ended the goroutine
					running.Go(work)
				}
			}()
			if err := h.run(ctx, handling); err != nil {
				stop(&refused{err})
			}
			exited = false
		}
		running.Go(work)
	}
	running.Wait()
	var r *refused
	if errors.As(context.Cause(ctx), &r) {
		return r.error
	}
	return nil
}

// refused is why a worker cannot work.
type refused struct{ error }

// handler does one job at a time. So no job waits while its lease runs.
type handler struct {
	w        *Worker
	log      *slog.Logger
	queues   []string   // in the order of the next GETJOB
	warnShow *sync.Once // shared by the handlers of a worker

	postponedAt time.Time // when it last gave a job back with Postpone(0)
}

// run gets and does jobs until ctx ends. The jobs themselves end with handling.
func (h *handler) run(ctx, handling context.Context) error {
	for wait := idlePause; ctx.Err() == nil; {
		j, err := h.w.Client.fetch(ctx, h.queues, h.w.Held)
		switch {
		case j != nil && ctx.Err() != nil: // it came when the worker was about to stop
			if j.retries() {
				h.tell(ctx, j, j.node, j.got, "NACK", "FREE")
				j.release()
			} else {
				h.do(handling, j) // nobody else would get it
			}
		case j != nil:
			if h.w.RoundRobin {
				next := slices.Index(h.queues, j.Queue) + 1
				h.queues = slices.Concat(h.queues[next:], h.queues[:next])
			}
			h.do(handling, j)
			wait = idlePause
		case err == nil || errors.Is(err, redis.Nil):
			wait = idlePause
		case isRefusal(err):
			return err
		default:
			pause(ctx, wait/2+rand.N(wait))
			wait = min(2*wait, longestPause)
		}
	}
	return nil
}

// do calls the function for a job, and tells the broker how it ended, also if the function does not return.
func (h *handler) do(ctx context.Context, j *Job) {
	defer j.release()
	j.client = h.w.Client
	l := keepLease(ctx, h.w.Client, j)
	var err error
	returned := false
	defer func() {
		if p := recover(); p != nil {
			stack := debug.Stack()
			err = &crashed{fmt.Sprintf("panic: %v", p), stack}
			h.log.Error("disqo: a handler panics", "id", j.ID, "panic", p, "stack", string(stack))
		} else if !returned {
			err = &crashed{"the handler called runtime.Goexit", debug.Stack()}
		}
		took := time.Since(j.got)
		command, options := h.outcome(l.ctx, j, err)
		first, until := l.stop()
		h.tell(ctx, j, first, until, command, options...)
		if h.w.Done != nil {
			h.w.Done(j, took, err)
		}
	}()
	err = h.w.Handle(l.ctx, j)
	returned = true
}
