package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// lookupsMax is how often CancelKey looks for a job, which may be replaced before the cancellation arrives.
const lookupsMax = 10

// Find returns the ID of the unfinished job that has this key of [Unique] or [Replace], "" if the queue has none. A dead job counts as
// unfinished. If a fault has left several jobs with the key, it is the newest. The user needs +jscan.
//
// If no job is found, but a silent node may have one, the error is [ErrUnanswered].
func (c *Client) Find(ctx context.Context, queue, key string) (id string, err error) {
	found, err := c.scanKey(ctx, queue, key, "id")
	switch len(found) {
	case 0:
		return "", err
	case 1:
		id, _ = found[0].(string)
		return id, nil
	}
	found, err = c.scanKey(ctx, queue, key, "all") // only this form has the creation times, but it also carries the bodies
	if len(found) == 0 {
		return "", err
	}
	var newest int64
	for _, job := range found {
		list, _ := job.([]any)
		if shown := parseFields(list); shown.numbers["ctime"] >= newest {
			newest = shown.numbers["ctime"]
			id = shown.texts["id"]
		}
	}
	return id, nil
}

// Cancel deletes an unfinished job at all nodes, and reports whether there was one. A finished job keeps its result. If the job runs, the
// context of its handler ends within 5 seconds with the cause [ErrLeaseLost], unless the job has Retry 0. The user needs +deljob.
//
// If a node that may have the job does not answer, the error is [ErrUnanswered], and the job may have been cancelled.
func (c *Client) Cancel(ctx context.Context, id string) (cancelled bool, err error) {
	return c.cancel(ctx, []any{id})
}

// CancelKey is like [Client.Cancel] for all unfinished jobs of a queue that have this key. A job that was replaced while it ran has lost
// its key. The user needs +jscan and +deljob.
func (c *Client) CancelKey(ctx context.Context, queue, key string) (cancelled bool, err error) {
	for range lookupsMax {
		ids, err := c.scanKey(ctx, queue, key, "id")
		if len(ids) == 0 {
			return false, err
		}
		cancelled, err = c.cancel(ctx, ids)
		if cancelled || err != nil {
			return cancelled, err
		}
	}
	return false, errors.New("disqo: each job with this key has ended or was replaced before it could be cancelled: try again")
}

func (c *Client) cancel(ctx context.Context, ids []any) (cancelled bool, err error) {
	words := slices.Concat([]any{"DELJOB"}, ids, []any{"UNFINISHED", "CLUSTER"})
	var deleted int64
	var doubt error // of an attempt that may have deleted the jobs
	err = c.try(ctx, c.answerTime, true, nil, func(ctx context.Context, n *node) (err error) {
		deleted, err = n.redis.do(ctx, words...).Int64()
		if classify(err).mayHaveRun() {
			doubt = err
		}
		if hasCode(err, "INCOMPLETE") {
			return nil // each other node would wait for the same silent one
		}
		return err
	})
	if err == nil && deleted == 0 && doubt != nil {
		return false, errors.Join(ErrUnanswered, doubt)
	}
	return deleted > 0, err
}

// scanKey returns the unfinished jobs with a key, in a form of JSCAN's option REPLY. With an error, it returns those that it has found.
func (c *Client) scanKey(ctx context.Context, queue, key, form string) (found []any, incomplete error) {
	for cursor := any("0"); ; {
		reply, err := c.Do(ctx, "JSCAN", cursor, "QUEUE", queue, "UNIQUE", key, "REPLY", form,
			"STATE", "wait-repl", "STATE", "delayed", "STATE", "queued", "STATE", "active", "STATE", "dead", "CLUSTER")
		if err != nil {
			return found, markIncomplete(err)
		}
		parts, _ := reply.([]any)
		if len(parts) < 2 {
			return found, fmt.Errorf("disqo: unexpected reply to JSCAN: %v", reply)
		}
		page, _ := parts[1].([]any)
		found = append(found, page...)
		if len(parts) > 2 {
			incomplete = fmt.Errorf("%w: %v", ErrUnanswered, parts[2])
		}
		cursor = parts[0]
		if cursor == "0" {
			return found, incomplete
		}
	}
}
