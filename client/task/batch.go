package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
)

// MaxBatch is the largest number of tasks in a batch.
const MaxBatch = 10_000

const (
	batchTask = reservedPrefix + "batch"

	usualPriority = 1024 // the broker's default

	// The options of a batch's own job.
	batchRetry = 30 * time.Second
	batchTries = 25
	batchTTL   = 7 * 24 * time.Hour
	batchKeep  = 24 * time.Hour // unless its queue has a longer one
)

// Counts say how the tasks of a batch have ended. The others are not finished.
type Counts struct {
	Total   int `json:"total"`
	Done    int `json:"done"`
	Dead    int `json:"dead"`    // failed for good
	Unknown int `json:"unknown"` // cancelled or expired, or the outcome was lost
}

// Batch runs up to [MaxBatch] tasks, and then one more, which finds their [Counts] in [Current]. A task that fails is retried first.
//
// The batch is one job, which a worker of the final task's queue follows in the background. The options of that job can be [Queue], [Delay],
// [At], [Priority], [Unique] and [CleanUp]. Its priority is also that of the tasks that have none. The tasks themselves cannot have keys.
func (a *App) Batch(ctx context.Context, tasks []Call, then Call, options ...Option) (*BatchHandle, error) {
	state, err := a.newBatch(ctx, tasks)
	if err != nil {
		return nil, err
	}
	final, err := a.partOf(ctx, then)
	if err != nil {
		return nil, fmt.Errorf("the final task of the batch: %w", err)
	}
	state.Then = &final
	o, err := batchOptions(final.Queue, options)
	if err != nil {
		return nil, err
	}
	id, err := a.addBatch(ctx, state, o)
	if err != nil {
		return nil, err
	}
	return a.BatchHandle(id), nil
}

// newBatch returns the state of a batch without a final task.
func (a *App) newBatch(ctx context.Context, tasks []Call) (*batchState, error) {
	if len(tasks) > MaxBatch {
		return nil, fmt.Errorf("disqo: a batch takes at most %d tasks, not %d: let each task handle several items", MaxBatch, len(tasks))
	}
	state := &batchState{Total: len(tasks), Parts: []part{}, Waiting: []string{}}
	for i, call := range tasks {
		p, err := a.partOf(ctx, call)
		if err != nil {
			return nil, fmt.Errorf("task %d of the batch: %w", i, err)
		}
		p.First = i
		state.appendPart(p)
	}
	return state, nil
}

// addBatch adds the job of a batch, with options from batchOptions.
func (a *App) addBatch(ctx context.Context, state *batchState, o options, more ...client.Option) (id string, err error) {
	state.CleanUp = o.cleanUp
	o.Priority = state.prioritize(o.Priority, o.queue)
	o.Keep = max(seconds(batchKeep), link.QueueKeep(ctx, a.Client, o.queue))
	body, err := state.body()
	if err != nil {
		return "", err
	}
	id, err = a.Client.Add(ctx, o.queue, body, append(o.forAdd(), more...)...)
	if err != nil {
		return "", fmt.Errorf("disqo: cannot add a batch of %d tasks and %d bytes: %w", state.Total, len(body), err)
	}
	return id, nil
}

// partOf returns a part with one task.
func (a *App) partOf(ctx context.Context, call Call) (p part, err error) {
	if call.options.keyOptions != (keyOptions{}) {
		return p, errors.New("disqo: a task in a batch cannot have a key: give the key to the batch")
	}
	if err := call.options.check(); err != nil {
		return p, err
	}
	err = a.send(ctx, call, func(_ context.Context, body []byte) error {
		p = part{Queue: call.options.queue, Options: call.options.jobOptions, Bodies: []string{string(body)}}
		return nil
	})
	return p, err
}

// The broker's limits.
const (
	groupMax = 512 // bytes
	triesMax = 65535
)

// check finds the options that the broker would refuse only later, in a batch or an outbox.
func (o jobOptions) check() error {
	switch {
	case len(o.Group) > groupMax:
		return fmt.Errorf("disqo: a Group has at most %d bytes", groupMax)
	case o.MaxTries < 0 || o.MaxTries > triesMax:
		return fmt.Errorf("disqo: MaxTries must be between 1 and %d", triesMax)
	case o.Backoff != nil && (o.Backoff[0] == 0 || o.Backoff[0] > o.Backoff[1]):
		return errors.New("disqo: the first wait of a Backoff must be above 0, and at most the longest one")
	case o.TTL > 0 && seconds(o.wait()) >= o.TTL:
		return errors.New("disqo: the TTL must be longer than the delay")
	}
	return nil
}

func batchOptions(queue string, given []Option) (options, error) {
	o, err := options{queue: queue, ofBatch: true}.with(given)
	allowed := jobOptions{Delay: o.Delay, At: o.At, Priority: o.Priority}
	if o.jobOptions != allowed || o.replace || o.catchUp != nil {
		err = cmp.Or(err, errors.New("disqo: a batch takes only Queue, Delay, At, Priority, Unique and CleanUp: give other options to its tasks"))
	}
	o.Retry = seconds(batchRetry)
	o.MaxTries = batchTries
	o.TTL = seconds(o.wait() + batchTTL)
	return o, err
}

// prioritize gives the priority of a batch, which may be nil, to its tasks that have none. It returns the priority for the batch's job,
// which must not wait behind its own tasks in that queue. That is nil if the default will do, because an ORDERED queue refuses any.
func (s *batchState) prioritize(given *uint32, queue string) *uint32 {
	own := given
	apply := func(p *part) {
		p.Options.Priority = cmp.Or(p.Options.Priority, given)
		if p.Queue == queue && urgency(p.Options.Priority) < urgency(own) {
			own = p.Options.Priority
		}
	}
	for i := range s.Parts {
		apply(&s.Parts[i])
	}
	if s.Then != nil {
		apply(s.Then)
	}
	return own
}

func urgency(priority *uint32) uint32 {
	if priority == nil {
		return usualPriority
	}
	return *priority
}
