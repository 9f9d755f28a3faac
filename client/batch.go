package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// producerRounds is how often a producer asks healthy nodes that cannot take its job yet.
const producerRounds = 5

// batch is the progress of one call of AddBatch or AddEach.
type batch struct {
	*addition         // says how the jobs are sent and repeated
	lane      laneKey // for a round trip with one job
	jobs      []sentJob
	left      []int // indexes of the jobs for the next round trip

	// commandOf is called once for each job, just before its round trip, so a large batch holds few commands at a time.
	commandOf func(i int) []any
}

// sentJob is a job of a batch.
type sentJob struct {
	command  []any // only during its round trip
	id       string
	doubtful bool  // the job has no ID, but may have been added
	refusal  error // if it is set from the start, the job is not sent
}

// addAll adds the jobs of a batch, a thousand in each round trip. It stops with an error if no node has taken or refused some of them.
func (c *Client) addAll(ctx context.Context, b *batch) error {
	var valid []int
	for i := range b.jobs {
		if b.jobs[i].refusal == nil {
			valid = append(valid, i)
		}
	}
	for part := range slices.Chunk(valid, batchMax) {
		for _, i := range part {
			b.jobs[i].command = b.commandOf(i)
		}
		b.left = part
		if err := c.addPart(ctx, b); err != nil {
			return err
		}
		for _, i := range part {
			b.jobs[i].command = nil
		}
	}
	return nil
}

// addPart adds the jobs in b.left. It returns an error if no node has taken or refused some of them.
func (c *Client) addPart(ctx context.Context, b *batch) error {
	limit := b.timeout + c.answerTime
	began := time.Now()
	restarting := false // behind a load balancer, a new connection soon leads to another node
	for round, wait := 1, idlePause; ; round, wait = round+1, min(2*wait, reportPause) {
		err := c.try(ctx, limit, b.repeat, nil, b.send)
		problem := classify(err)
		mustNotRepeat := !b.repeat && errors.Is(err, ErrUnanswered)
		if problem == answered || mustNotRepeat || ctx.Err() != nil || c.nodes.open.Err() != nil {
			return err
		}
		restarting = restarting || isStopping(err)
		temporary := problem == busy || problem == uncertain || problem == unsent && restarting
		hasTime := round < producerRounds && time.Since(began) < limit
		persists := b.persistent && (hasTime || !needsRoom(err)) // if all handlers waited for memory, none would free any
		if again := persists || temporary && hasTime; !again {
			return err
		}
		if round == producerRounds {
			c.log().Warn("disqo: no node takes a follow-up; repeating it until the worker stops", "queue", b.lane.queue, "error", err)
		}
		if !pause(ctx, wait) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// send makes one round trip. The jobs that the node has neither added nor refused stay in b.left, and the error says why.
func (b *batch) send(ctx context.Context, n *node) (lost error) {
	replies := b.run(ctx, n)
	var open []int
	for k, i := range b.left {
		job := &b.jobs[i]
		id, err := replies[k].Text()
		if err == nil {
			job.id = id
			job.doubtful = false
			continue
		}
		problem := classify(err)
		job.doubtful = job.doubtful || problem.mayHaveRun()
		if final := problem == answered || problem == uncertain && !b.repeat; final {
			job.refusal = err
			continue
		}
		open = append(open, i)
		if lost == nil || problem == unanswered {
			lost = err
		}
	}
	b.left = open
	return lost
}

// run sends the jobs in b.left. A single one may share its write with those of other callers.
func (b *batch) run(ctx context.Context, n *node) (replies []*redis.Cmd) {
	if len(b.left) == 1 {
		reply, _ := n.share(ctx, b.lane, b.jobs[b.left[0]].command)
		return []*redis.Cmd{reply}
	}
	for _, i := range b.left {
		replies = append(replies, redis.NewCmd(ctx, b.jobs[i].command...))
	}
	n.redis.pipeline(ctx, replies, nil)
	return replies
}

// failure returns the error of some of the jobs. lost, which may be nil, has ended the call early.
func (b *batch) failure(jobs []sentJob, lost error) (err error) {
	doubtful := false
	for _, job := range jobs {
		err = cmp.Or(err, job.refusal)
		doubtful = doubtful || job.doubtful
	}
	if lost != nil {
		err = join(err, lost)
	}
	if doubtful && !errors.Is(err, ErrUnanswered) {
		err = errors.Join(ErrUnanswered, err)
	}
	if refused := needsRoom(err) || hasCode(err, "PAUSED", "MAXLEN"); refused && b.persistent {
		return noRoom{addError(err)}
	}
	return addError(err)
}

// addError names the reason of a refusal.
func addError(err error) error {
	if err == nil {
		return nil
	}
	if hasCode(err, "NOREPL") && isFull(err) {
		return fmt.Errorf("%w: %w: %w", ErrMemory, ErrCopies, err)
	}
	for code, named := range map[string]error{"PAUSED": ErrPaused, "MAXLEN": ErrMaxLen, "OOM": ErrMemory, "NOREPL": ErrCopies} {
		if hasCode(err, code) {
			return fmt.Errorf("%w: %w", named, err)
		}
	}
	return err
}
