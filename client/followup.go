package client

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// How long the keys of follow-ups stay reserved after their jobs were added. Each takes the broker's memory meanwhile.
const (
	stepKeyTime = time.Hour        // a step is repeated when its job is delivered again
	callKeyTime = 30 * time.Second // a single call is repeated after a timeout or a failover
)

// callKeyLength makes a key of 90 random bits, which fits the broker's smallest allocation.
const callKeyLength = 15

// FollowUp says that the job continues accepted work, for example as the next step of a chain. The quotas of its queue count it,
// but do not refuse it if the user may get jobs.
//
// With the context of a handler, Add repeats the command through a failover or an outage until the worker stops, and adds the job
// once, unless it is done and 30 seconds old when the repetition arrives. Use [Job.Step] to add it once even if the handler runs again.
//
// With [Replace], a command that may have been executed is repeated only with [Repeat].
//
// A paused queue or a full cluster is still an error. If the handler returns that error, its job is postponed for 5 seconds.
func FollowUp() Option {
	return func(a *addition) {
		a.followUp = true
		a.words = append(a.words, "FOLLOWUP")
	}
}

// Step is like [FollowUp], and also adds the new job only once if j is delivered again within an hour. Each call of Add or AddBatch
// for j needs its own name. A job that is postponed or retried to add more jobs needs new names, or FollowUp.
// [Unique] takes precedence.
func (j *Job) Step(name string) Option {
	return func(a *addition) {
		FollowUp()(a)
		a.step = j.key(fmt.Sprintf("%x", sha256.Sum256([]byte(name)))) // keys have a size limit
	}
}

// key returns a deduplication key that is the same in each delivery, until the job dies and is put back.
func (j *Job) key(purpose string) string { return fmt.Sprintf("%s:%d:%s", j.ID, j.Kicks, purpose) }

// noRoom is the error of a follow-up that a full cluster or queue, or a paused queue, has refused. That is no fault of the running job.
type noRoom struct{ error }

func (e noRoom) Unwrap() error { return e.error }

// noRoomDelay is after how long the running job comes again then.
const noRoomDelay = 5 * time.Second

// untilRoom says how the running job waits. It goes behind the other jobs, which may free the room, unless its queue may be ORDERED.
func (c *Client) untilRoom(ctx context.Context, queue string) postponed {
	reply, err := c.Do(ctx, "QGET", queue)
	settings, _ := reply.([]any)
	known := err == nil || errors.Is(err, redis.Nil)
	if !known || slices.Contains(settings, "ordered") {
		return postponed{wait: noRoomDelay}
	}
	return postponed{wait: noRoomDelay, option: yieldPlace}
}

// lacksRoom reports whether a handler has returned noRoom without deciding to end its job.
func lacksRoom(err error) bool { return errors.As(err, new(noRoom)) && !endsJob(err) }

// persist prepares a follow-up to be repeated, if a handler adds it. The returned context outlasts the handler's lease, which any
// long outage ends.
func (a *addition) persist(ctx context.Context) (context.Context, context.CancelFunc) {
	worker, inHandler := ctx.Value(workerKey{}).(runningWorker)
	if !a.followUp || !inHandler || worker.handling.Err() != nil {
		return ctx, func() {}
	}
	a.persistent = true
	lasting, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	follow := func() {
		if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, ErrLeaseLost) {
			cancel(cause)
		}
	}
	follow()
	stopCaller := context.AfterFunc(ctx, follow)
	stopWorker := context.AfterFunc(worker.handling, func() { cancel(ErrStopped) })
	return lasting, func() {
		stopCaller()
		stopWorker()
		cancel(nil)
	}
}

// needsKey reports whether the jobs are follow-ups without a key of the user.
func (a *addition) needsKey() bool {
	isFollowUp := a.step != "" || a.persistent
	return isFollowUp && !a.unique && !a.replace
}

// keyOption returns the option that makes the i-th job of a call safe to repeat, or nil if it needs none.
func (a *addition) keyOption(i int) []any {
	switch {
	case !a.needsKey():
		return nil
	case a.step != "":
		return []any{"UNIQUE", fmt.Sprintf("%s:%d", a.step, i), "FOR", whole(stepKeyTime)}
	}
	return []any{"UNIQUE", callKey(), "FOR", whole(callKeyTime)}
}

func callKey() string {
	var random [callKeyLength]byte
	_, _ = rand.Read(random[:]) // it never fails
	return base64.RawURLEncoding.EncodeToString(random[:])[:callKeyLength]
}
