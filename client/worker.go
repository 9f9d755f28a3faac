package client

import (
	"context"
	"errors"
	"log/slog"
	"time"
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

	// TimeLimit is how long a handler may run; 0: no limit. Then its context ends with the cause ErrTimeLimit, and the job has failed,
	// even if the handler hangs. The handler keeps its place among the Handlers until it returns. What it returns then is ignored, except
	// that nil still ends the job if the handler has not watched its context. A handler that still runs 5 seconds later is stuck: the
	// worker logs that, and shows it in its [Worker.Monitor].
	TimeLimit time.Duration

	// OnDead is called once when a job has failed for good in this worker, after the broker has accepted that: with Bury or Fail, on its
	// last try, or with a delay beyond its deadline. It gets the job's error. Its own error or panic is logged. ctx ends when Run returns.
	// The user needs +show, and a failure may cost a SHOW. It may be nil.
	//
	// It misses deaths that the broker decides alone, such as a crash on the last try or the end of the TTL, and those whose reply is lost.
	OnDead func(ctx context.Context, j *Job, err error) error

	// LogOutcomes logs a line at the level Info for each run of a job, with its task, try, outcome and duration.
	LogOutcomes bool

	Handlers int                              // how many jobs run at once; 0: one
	StopTime time.Duration                    // how long running jobs may take when the worker stops; 0: 30 seconds
	Log      *slog.Logger                     // gets a line for each failure, and for the stop; nil: the client's
	Done     func(*Job, time.Duration, error) // is called after each job, for metrics; may be nil
}

const (
	idlePause    = 100 * time.Millisecond // after an error
	longestPause = 2 * time.Second        // a worker must be back soon after a fault
)

// Run gets and does jobs until ctx ends. Then it waits for the jobs that run, up to StopTime, but not for stuck handlers. It cancels
// the handlers that remain, gives them 5 seconds more, gives their jobs back, and returns at most 2 seconds later. What such a handler
// returns afterwards is ignored.
//
// It returns an error only if the worker cannot work at all, for example because of a wrong password. It handles no signals; see
// [Worker.RunUntilSignal].
func (w *Worker) Run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	return w.run(ctx, stop, nil)
}

func (w *Worker) check() error {
	if w.Client == nil || w.Handle == nil || len(w.Queues) == 0 {
		return errors.New("disqo: a worker needs a Client, Queues and a Handle function")
	}
	if w.TimeLimit < 0 {
		return errors.New("disqo: the TimeLimit of a worker is negative: use 0 for no limit")
	}
	return nil
}
