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

// batch is the progress of one call of AddBatch.
type batch struct {
	*addition
	queue    string
	bodies   [][]byte
	ids      []string
	doubtful []bool // the job has no ID, but may have been added
	left     []int  // indexes of the jobs for the next round trip
	refused  error  // the first refusal of a job
}

// addPart adds the jobs in b.left. It returns an error if no node has taken or refused some of them.
func (c *Client) addPart(ctx context.Context, b *batch) error {
	limit, began := b.timeout+c.answerTime, time.Now()
	for round, wait := 1, idlePause; ; round, wait = round+1, min(2*wait, reportPause) {
		err := c.try(ctx, limit, b.repeat, nil, b.send)
		problem := classify(err)
		if problem == answered || ctx.Err() != nil || c.nodes.open.Err() != nil {
			return err
		}
		temporary := problem == busy || problem == uncertain
		hasTime := round < producerRounds && time.Since(began) < limit
		persists := b.persistent && (hasTime || !needsRoom(err)) // if all handlers waited for memory, none would free any
		if again := persists || temporary && hasTime; !again {
			return err
		}
		if round == producerRounds {
			c.log().Warn("disqo: no node takes a follow-up; repeating it until the worker stops", "queue", b.queue, "error", err)
		}
		if !pause(ctx, wait) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// send makes one round trip. The jobs that the node has neither added nor refused stay in b.left, and the error says why.
func (b *batch) send(ctx context.Context, n *node) (lost error) {
	replies, failed := n.redis.Pipelined(ctx, func(p redis.Pipeliner) error {
		for _, i := range b.left {
			p.Do(ctx, append(b.command(b.queue, b.bodies[i]), b.keyOption(i)...)...)
		}
		return nil
	})
	if failed != nil && handshakeOf(ctx).pending.Load() {
		return failed
	}
	var open []int
	for k, i := range b.left {
		id, err := replies[k].(*redis.Cmd).Text()
		if err == nil {
			b.ids[i], b.doubtful[i] = id, false
			continue
		}
		err = cmp.Or(replies[k].Err(), failed, err)
		if b.persistent {
			err = passing(err)
		}
		problem := classify(err)
		b.doubtful[i] = b.doubtful[i] || problem.mayHaveRun()
		if final := problem == answered || problem == uncertain && !b.repeat; final {
			b.refused = cmp.Or(b.refused, err)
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

// failure returns the error of the whole call. lost, which may be nil, has ended it early.
func (b *batch) failure(lost error) error {
	err := b.refused
	if lost != nil {
		err = join(err, lost)
	}
	if slices.Contains(b.doubtful, true) && !errors.Is(err, ErrUnanswered) {
		err = errors.Join(ErrUnanswered, err)
	}
	if full := needsRoom(err) || hasCode(err, "PAUSED", "MAXLEN"); full && b.persistent {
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
