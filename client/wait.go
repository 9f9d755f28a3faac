package client

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// How a job can end.
const (
	Done = "done"
	Dead = "dead" // it failed too often, or was buried
	Gone = "gone" // it was deleted or has expired, or no node knows it any more
)

// Wait waits until a job has ended, and returns Done, Dead or Gone. A job that is done is forgotten soon, and then Gone:
// begin to wait before that, or add the job with Keep.
func (c *Client) Wait(ctx context.Context, id string) (outcome string, err error) {
	resume := c.suspendIsolation(ctx)
	defer resume()
	if _, err := c.Do(ctx, "WAITJOB", id, 1); isRefusal(err) {
		return "", err // this is no id, or the user has no right to know
	}
	for wait := idlePause; ; wait = min(2*wait, longestPause) {
		err = c.try(ctx, forever, true, nil, func(ctx context.Context, n *node) error {
			outcome, err = n.wait(ctx, id, c.answerTime)
			return passing(err)
		})
		if err == nil || isRefusal(err) {
			return outcome, err
		}
		if !pause(ctx, wait) {
			return "", context.Cause(ctx)
		}
	}
}

const forever = 1 << 62

// wait waits at one node. Its broker sends one message to the job's channel: at once if the job has ended. A node that
// is silent for answerTime gets a PING, and is given up if it does not answer that either.
func (n *node) wait(ctx context.Context, id string, answerTime time.Duration) (outcome string, err error) {
	s := n.redis.Subscribe(ctx)
	defer func() { _ = s.Close() }()
	defer context.AfterFunc(ctx, func() { _ = s.Close() })() // go-redis does not interrupt a read
	// Each step has its own limit, because go-redis connects again within any of them.
	step := func(do func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, answerTime)
		defer cancel()
		return do(ctx)
	}
	err = step(func(ctx context.Context) error { return s.Subscribe(ctx, "disqo:job:"+id) })
	for pinged := false; err == nil; {
		var reply any
		err = step(func(ctx context.Context) (err error) {
			reply, err = s.ReceiveTimeout(ctx, answerTime)
			return err
		})
		if m, ok := reply.(*redis.Message); ok {
			outcome, _, _ = strings.Cut(m.Payload, " ")
			return outcome, nil
		}
		pinged = !pinged && errors.Is(err, os.ErrDeadlineExceeded)
		if pinged {
			err = step(func(ctx context.Context) error { return s.Ping(ctx) })
		}
	}
	return "", err
}
