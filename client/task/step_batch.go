package task

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
	"github.com/disqo/disqo/client/internal/stepstate"
)

const (
	batchKeyTime = time.Hour       // in which a step does not add its batch twice
	roomPause    = 5 * time.Second // after a paused or full queue has refused the batch
	outcomeTime  = time.Second     // for the outcome of a batch that has ended, which may be at another node

	// Between its looks at a batch, a task sleeps for a part of the time that it has waited.
	waitParts    = 4
	shortestLook = time.Second
	longestLook  = 30 * time.Second
)

// BatchStep is a [Step] that runs a batch, and returns its counts. It calls tasks only to add the batch. Until that has ended, it returns
// [ErrSuspended], which the task should return. The task occupies no handler meanwhile.
//
// The options are those of [App.Batch], except [Unique]. The batch's job is in the queue of the running task unless they have a [Queue]. If the
// batch was cancelled, all its tasks count as unknown. If it is dead, BatchStep returns an error.
func BatchStep(ctx context.Context, name string, tasks func(ctx context.Context) ([]Call, error), options ...Option) (Counts, error) {
	j := journalOf(ctx)
	var counts Counts
	err := j.alone(name, stepstate.Batch, func(e stepstate.Entry) (err error) {
		switch {
		case e.Kind == stepstate.None:
			return j.beginBatch(ctx, name, tasks, options)
		case e.Value == nil:
			counts, err = j.awaitBatch(ctx, name, e)
		default:
			counts, err = decodeSaved[Counts](name, e.Value)
		}
		return err
	})
	if err != nil {
		return Counts{}, err
	}
	return counts, nil
}

// beginBatch adds the batch and ends the delivery. It returns nil only for an empty batch.
func (j *journal) beginBatch(ctx context.Context, name string, tasks func(context.Context) ([]Call, error), options []Option) error {
	if err := j.check(); err != nil {
		return err
	}
	calls, err := tasks(ctx)
	if err != nil {
		return err
	}
	if err := j.delivery.Check(false); err != nil { // a cancelled task must not start a batch
		return err
	}
	if len(calls) == 0 {
		return j.finishBatch(name, stepstate.Entry{Kind: stepstate.Step}, Counts{})
	}
	e, err := j.addBatch(ctx, name, calls, options)
	if link.LacksRoom(err) {
		return j.delivery.Sleep(roomPause, !link.QueueIsOrdered(ctx, j.app.Client, j.job.Queue))
	} else if err != nil {
		return fmt.Errorf("batch step %q: %w", name, err)
	}
	if err := j.note(name, e); err != nil {
		return err
	}
	return j.delivery.Sleep(shortestLook, e.Yield)
}

func (j *journal) addBatch(ctx context.Context, name string, calls []Call, options []Option) (stepstate.Entry, error) {
	e := stepstate.Entry{Kind: stepstate.Batch, Total: len(calls), Since: j.now()}
	o, err := batchOptions(j.job.Queue, options)
	if err != nil {
		return e, err
	}
	if o.key != "" {
		return e, errors.New("disqo: the batch of a step has its own key: leave out Unique")
	}
	o.keyOptions = keyOptions{key: IdempotencyKey(ctx, name), stays: batchKeyTime}
	state, err := j.app.newBatch(ctx, calls)
	if err != nil {
		return e, err
	}
	if e.Yield, err = j.yields(ctx, o.queue, state.Parts); err != nil {
		return e, err
	}
	e.ID, err = j.app.addBatch(ctx, state, o, client.FollowUp())
	return e, err
}

// yields reports whether the task gives up its place while it waits for a batch whose job is in this queue. In an ORDERED queue, it does so only
// if it would block the batch.
func (j *journal) yields(ctx context.Context, queue string, parts []part) (bool, error) {
	if !link.QueueIsOrdered(ctx, j.app.Client, j.job.Queue) {
		return true, nil
	}
	var groups []string // of the jobs that share the task's queue
	if queue == j.job.Queue {
		groups = append(groups, "")
	}
	for _, p := range parts {
		if p.Queue == j.job.Queue {
			groups = append(groups, p.Options.Group)
		}
	}
	if len(groups) == 0 {
		return false, nil
	}
	own, err := j.job.Group(ctx)
	if err != nil {
		return false, fmt.Errorf("disqo: cannot read the group of the task: %w", err)
	}
	return slices.Contains(groups, own), nil
}

// awaitBatch saves and returns the counts of a batch that has ended. Otherwise it ends the delivery.
func (j *journal) awaitBatch(ctx context.Context, name string, e stepstate.Entry) (Counts, error) {
	outcome, err := outcomeOfBatch(ctx, j.app.Client, e.ID)
	switch {
	case link.IsRefusal(err):
		return Counts{}, fmt.Errorf("disqo: cannot look at the batch of step %q: %w", name, err)
	case outcome.Status == "": // it goes on, or no node can tell now
		waited := j.now().Sub(e.Since)
		return Counts{}, j.delivery.Sleep(min(max(waited/waitParts, shortestLook), longestLook), e.Yield)
	case outcome.Status == client.Dead:
		return Counts{}, fmt.Errorf("disqo: the batch of step %q is dead: retry job %s first, and then this task: %s", name, e.ID, outcome.Reason)
	}
	counts, err := decodeValue[Counts](outcome.Result)
	if err != nil || counts.Total != e.Total { // it is gone, or someone else has acknowledged it
		counts = Counts{Total: e.Total, Unknown: e.Total}
	}
	return counts, j.finishBatch(name, e, counts)
}

func (j *journal) finishBatch(name string, e stepstate.Entry, counts Counts) error {
	e.Value, _ = encode(counts) // numbers always have an encoding
	return j.finish(name, e)
}

// outcomeOfBatch does not wait for the batch. The status is "" unless it is known to have ended.
func outcomeOfBatch(ctx context.Context, c *client.Client, id string) (client.Outcome, error) {
	l := lookout{client: c, ends: map[string]taskEnd{}}
	if err := l.look(ctx, []string{id}); err != nil || l.ends[id] == unfinished {
		return client.Outcome{}, err
	}
	if l.ends[id] == gone {
		return client.Outcome{Status: client.Gone}, nil
	}
	reply, err := c.Do(ctx, "WAITJOB", id, outcomeTime.Milliseconds(), "WITHRESULT")
	list, _ := reply.([]any)
	if len(list) < 2 {
		return client.Outcome{}, err
	}
	status, _ := list[0].(string)
	text, _ := list[1].(string)
	if status == client.Dead {
		return client.Outcome{Status: status, Reason: text}, nil
	}
	return client.Outcome{Status: status, Result: []byte(text)}, nil
}
