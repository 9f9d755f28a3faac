package client

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/client/internal/link"
)

// checkpoint is the worker's side of a task's steps, for one delivery. It implements link.Delivery. A job without steps has none.
type checkpoint struct {
	handler *handler
	job     *Job
	steps   link.Steps

	ending   atomic.Pointer[suspension] // nil: the delivery goes on
	refusal  atomic.Pointer[error]      // the failure that has replaced the verdict; nil: none has
	warnFull sync.Once
}

func init() {
	link.BeginSteps = func(job any, steps link.Steps) (link.Delivery, error) {
		j := job.(*Job)
		if !j.retries() {
			return nil, errors.New("the job has RETRY 0, so it could never go on: enqueue it with a Retry, or give its queue one")
		}
		c := &checkpoint{handler: j.execution.handler, job: j, steps: steps}
		j.lease.checkpoint.Store(c)
		return c, nil
	}
}

// end ends the delivery, unless that has happened before.
func (c *checkpoint) end(s *suspension) {
	s.overdue = errors.Is(context.Cause(c.job.lease.ctx), ErrTimeLimit)
	c.ending.CompareAndSwap(nil, s)
}

func (c *checkpoint) Ended() error {
	if s := c.ending.Load(); s != nil {
		return s
	}
	return nil
}

func (c *checkpoint) Sleep(d time.Duration, yield bool) error {
	c.end(&suspension{outcome: deferred, wake: time.Now().Add(min(d, longestRetry)), yield: yield})
	return c.Ended()
}

// Check asks the lease, because a look at the handler's context would count as one by the task.
func (c *checkpoint) Check(progressed bool) error {
	if cause := context.Cause(c.job.lease.ctx); cause != nil {
		c.end(&suspension{outcome: interrupted, cause: cause})
	} else if progressed && c.handler.linked.Stopping.Err() != nil {
		c.end(&suspension{outcome: interrupted, cause: ErrStopped})
	}
	return c.Ended()
}

func (c *checkpoint) CheckReturn() error {
	if c.job.lease.handling.mayHaveGivenUp() {
		return c.Check(false)
	}
	return c.Ended()
}

// Save counts as a beat, so no report overtakes it, and it sends nothing after one.
func (c *checkpoint) Save(body []byte) (saved bool, tooLarge error) {
	l := c.job.lease
	if c.Ended() != nil || !l.beginBeat() {
		return false, nil
	}
	defer l.beating.Done()
	switch seconds, err := c.send(body); {
	case err == nil && seconds > 0:
		return true, nil
	case err == nil, hasCode(err, "NOJOB"):
		l.end(ErrLeaseLost)
		c.end(&suspension{outcome: interrupted, cause: ErrLeaseLost})
	case hasCode(err, "OOM"):
		c.warnFull.Do(func() {
			c.handler.logFor(c.job).Warn("disqo: a task goes on without saving its steps, because the broker is full", "error", err)
		})
	case isReply(err) && strings.Contains(err.Error(), "exceeds max-job-size"):
		return false, err
	default:
		c.end(&suspension{outcome: deferred, cause: err})
	}
	return false, nil
}

// send gives the body to one node, because a copy that arrived late would undo later saves. It tries another node only if it has sent nothing.
func (c *checkpoint) send(body []byte) (seconds int64, err error) {
	j := c.job
	failed := j.client.try(context.Background(), j.client.answerTime, false, j.node, func(ctx context.Context, n *node) error {
		seconds, err = n.redis.do(ctx, "WORKING", j.delivery(), "BODY", body).Int64()
		if isReply(err) && !errors.As(err, new(notExecuted)) {
			return nil
		}
		return err
	})
	if failed != nil {
		return 0, failed
	}
	return seconds, err
}
