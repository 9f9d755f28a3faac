package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
)

// MaxBatch is the largest number of tasks in a batch.
const MaxBatch = 10_000

const (
	batchTask = reservedPrefix + "batch"
	partMax   = 500 // tasks, which are added again if one of them is refused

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

// batchState is the arguments of a batch's job. Other languages read and write it too.
type batchState struct {
	Counts
	Changed int64    `json:"changed"` // in seconds since 1970
	Then    part     `json:"then"`
	Parts   []part   `json:"parts"`   // not yet added
	Waiting []string `json:"waiting"` // IDs that are not yet counted
}

// part has consecutive tasks with the same queue and options.
type part struct {
	Queue   string     `json:"queue"`
	Options jobOptions `json:"options"`
	First   int        `json:"first"` // the number of its first task in the batch
	Bodies  []string   `json:"bodies"`
}

// Batch runs up to [MaxBatch] tasks, and then one more, which finds their [Counts] in [Current]. A task that fails is retried first.
//
// The batch is one job, which the workers of the final task's queue look after. The options of that job can be [Queue], [Delay], [At] and
// [Unique]. The tasks themselves cannot have keys.
func (a *App) Batch(ctx context.Context, tasks []Call, then Call, options ...Option) (*BatchHandle, error) {
	if len(tasks) > MaxBatch {
		return nil, fmt.Errorf("disqo: a batch takes at most %d tasks, not %d: let each task handle several items", MaxBatch, len(tasks))
	}
	state := batchState{Counts: Counts{Total: len(tasks)}, Parts: []part{}, Waiting: []string{}}
	for i, call := range tasks {
		p, err := a.partOf(ctx, call)
		if err != nil {
			return nil, fmt.Errorf("task %d of the batch: %w", i, err)
		}
		p.First = i
		state.appendPart(p)
	}
	var err error
	state.Then, err = a.partOf(ctx, then)
	if err != nil {
		return nil, fmt.Errorf("the final task of the batch: %w", err)
	}
	o, err := batchOptions(state.Then.Queue, options)
	if err != nil {
		return nil, err
	}
	o.Keep = max(seconds(batchKeep), link.QueueKeep(ctx, a.Client, o.queue))
	body, err := state.body()
	if err != nil {
		return nil, err
	}
	id, err := a.Client.Add(ctx, o.queue, body, o.forAdd()...)
	if err != nil {
		return nil, fmt.Errorf("disqo: cannot add a batch of %d tasks and %d bytes: %w", len(tasks), len(body), err)
	}
	return a.BatchHandle(id), nil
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

func (s *batchState) appendPart(p part) {
	if n := len(s.Parts); n > 0 {
		last := &s.Parts[n-1]
		if last.Queue == p.Queue && len(last.Bodies) < partMax && reflect.DeepEqual(last.Options, p.Options) {
			last.Bodies = append(last.Bodies, p.Bodies...)
			return
		}
	}
	s.Parts = append(s.Parts, p)
}

func batchOptions(queue string, given []Option) (options, error) {
	o, err := options{queue: queue}.with(given)
	onlyTimes := o.jobOptions == jobOptions{Delay: o.Delay, At: o.At}
	if !onlyTimes || o.replace || o.catchUp {
		err = cmp.Or(err, errors.New("disqo: a batch takes only Queue, Delay, At and Unique: give other options to its tasks"))
	}
	o.Retry = seconds(batchRetry)
	o.MaxTries = batchTries
	o.TTL = seconds(o.wait() + batchTTL)
	return o, err
}

func (s *batchState) body() ([]byte, error) {
	m, err := newMessage(batchTask, s)
	if err != nil {
		return nil, err
	}
	return encode(m)
}

// count moves the tasks that have ended from Waiting to the counts, and reports whether there were any. With an error, it counts those
// that it has found.
func (s *batchState) count(ctx context.Context, c *client.Client) (changed bool, err error) {
	outcomes, err := c.Outcomes(ctx, s.Waiting)
	var overtaken []string // they go to the end, where they do not hide the others
	next := []string{}
	for _, id := range s.Waiting {
		switch outcomes[id] {
		case "":
			next = append(next, id)
			continue
		case client.Done:
			s.Done++
		case client.Dead:
			s.Dead++
		default:
			s.Unknown++
		}
		overtaken = append(overtaken, next...)
		next = next[:0]
	}
	s.Waiting = append(next, overtaken...)
	return len(outcomes) > 0, err
}
