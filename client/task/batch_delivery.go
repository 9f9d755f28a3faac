package task

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
)

// takeBatch is the handler of a batch. It only postpones the job, and leaves the work to the follower. That begins after the postponement,
// which would otherwise undo a NACK of the follower, or come after its ACKJOB.
func (a *App) takeBatch(ctx context.Context, j *client.Job, args json.RawMessage) error {
	var s batchState
	if err := s.parse(args); err != nil {
		return client.NotReady(fmt.Errorf("cannot read the batch: %w", err))
	}
	j.LimitTime(0) // the worker's limit is meant for the application's tasks
	if s.Error != "" {
		return failBatch(j, s)
	}
	w := link.WorkerOf(j)
	if w == nil {
		return client.Postpone(time.Second)
	}
	postpone := client.Postpone
	if link.QueueIsOrdered(ctx, w.Client, j.Queue) {
		postpone = client.Yield
	}
	if w.Stopping.Err() != nil {
		return postpone(time.Second)
	}
	b := newFollowed(w, a.Client, j, s)
	if fail, inTest := ctx.Value(link.TestRunKey{}).(func(error)); inTest {
		link.AfterReport(j, func() { b.passInTest(fail) })
	} else {
		link.AfterReport(j, func() { followerOf(w).follow(b) })
	}
	return postpone(parkTime)
}

// failBatch uses up a try for the refusal that a follower has saved. The next delivery tries again.
func failBatch(j *client.Job, s batchState) error {
	refusal := s.Error
	s.Error = ""
	body, err := s.body()
	if err != nil {
		return err
	}
	j.SetBody(body)
	return fmt.Errorf("the batch cannot go on: %s", refusal)
}

// passInTest replaces the follower under disqotest.RunTasks, where nothing may happen beside the one handler, and only the broker's clock
// moves. It does the rounds up to the first pause, and lets the broker deliver the batch again after that.
func (b *followed) passInTest(fail func(error)) {
	b.turn = 0
	ctx := b.worker.Lasting
	next := adding
	var err error
	for next == adding && b.worker.Stopping.Err() == nil {
		next, err = b.round(ctx, 1)
	}
	if next != over {
		_, unparked := settle(idle, b.park(ctx, shortestPause))
		err = cmp.Or(err, unparked)
	}
	if err != nil {
		fail(err)
	}
}
