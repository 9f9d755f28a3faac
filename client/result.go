package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client/internal/pace"
)

// resultMax is the size of the largest result that the broker takes, in bytes.
const resultMax = 1 << 20

// SetResult sets what WaitResult returns if the handler returns nil. A nil result is none, unlike an empty one. The handler
// must not change the bytes afterwards.
//
// The work is done even if the result has more than 1 MiB, or the broker refuses it. So the worker then logs an error, and
// acknowledges the job without a result.
func (j *Job) SetResult(result []byte) { j.result = result }

// How a job can end.
const (
	Done = "done"
	Dead = "dead" // it failed too often, was buried, or has expired
	Gone = "gone" // it was deleted, or no node knows it any more
)

// Outcome is how a job has ended.
type Outcome struct {
	Status string // Done, Dead or Gone
	Result []byte // of a job that is done; nil if it has none, which differs from an empty one
	Reason string // why a job is dead: the first line of its reason
}

// WaitResult waits until a job has ended, or ctx ends. It changes to another node if one is lost, and outlasts outages.
// Add the job with Keep: otherwise it is Gone if it ends while no node knows of the wait.
func (c *Client) WaitResult(ctx context.Context, id string) (Outcome, error) {
	resume := c.suspendIsolation(ctx)
	defer resume()
	for wait := idlePause; ; {
		var reply []any
		err := c.try(ctx, pace.Wait+c.answerTime, true, nil, func(limited context.Context, n *node) (err error) {
			reply, err = n.waitJob(limited, id)
			return err
		})
		switch {
		case err == nil:
			return parseOutcome(reply)
		case isRefusal(err):
			return Outcome{}, err
		case ctx.Err() != nil:
			return Outcome{}, context.Cause(ctx)
		case errors.Is(err, redis.Nil): // the job still lives
			wait = idlePause
		default:
			pause(ctx, wait)
			wait = min(2*wait, longestPause)
		}
	}
}

// Wait is like [Client.WaitResult], but returns only the status: Done, Dead or Gone.
func (c *Client) Wait(ctx context.Context, id string) (outcome string, err error) {
	ended, err := c.WaitResult(ctx, id)
	return ended.Status, err
}

// waitJob runs one WAITJOB. go-redis does not interrupt a read. So if ctx ends first, the command goes on in the background
// until the node replies, the client is closed, or the deadline of ctx has come.
func (n *node) waitJob(ctx context.Context, id string) ([]any, error) {
	replied := make(chan *redis.Cmd, 1)
	pool := n.blocking // the goroutine may outlive the request
	go func() { replied <- pool.do(ctx, "WAITJOB", id, pace.Wait.Milliseconds(), "WITHRESULT") }()
	select {
	case reply := <-replied:
		if deadline, _ := ctx.Deadline(); reply.Err() != nil && time.Until(deadline) <= 0 {
			<-ctx.Done() // the read times out a moment earlier, and the caller's own deadline is no fault of the node
		}
		return reply.Slice()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// parseOutcome reads the reply to WAITJOB WITHRESULT: the status, and the result, the reason or null.
func parseOutcome(reply []any) (o Outcome, err error) {
	if len(reply) < 2 {
		return o, fmt.Errorf("disqo: unexpected reply to WAITJOB: %v", reply)
	}
	o.Status, _ = reply[0].(string)
	if text, ok := reply[1].(string); o.Status == Dead {
		o.Reason, _, _ = strings.Cut(text, "\n")
	} else if ok {
		o.Result = []byte(text)
	}
	return o, nil
}

// resultOption returns the option of ACKJOB for a job's result, if it has one that the broker can take.
func (h *handler) resultOption(j *Job) []any {
	switch {
	case j.result == nil:
		return nil
	case len(j.result) > resultMax:
		h.dropResult(j, fmt.Errorf("it has %d bytes, and the limit is %d", len(j.result), resultMax))
		return nil
	}
	return []any{"RESULT", j.result}
}

// dropResult reports a result that does not reach the broker.
func (h *handler) dropResult(j *Job, err error) {
	h.logFor(j).Error("disqo: a job is acknowledged without its result", "error", err)
}
