package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	glanceTime  = time.Millisecond // enough for a node that has a copy of the job
	glanceCount = 50               // jobs in one round trip, and unfinished ones after which Outcomes asks no further
	lookupTime  = 100 * time.Millisecond
)

// Outcomes returns Done, Dead or Gone for jobs that have ended, by their IDs. Add the jobs with [Keep]. The user needs +waitjob.
//
// It does not wait for the other jobs, and it stops when it has met about 50 of them. So give the IDs in the order in which the jobs are
// likely to end, and ask again for those that remain. With an error, it returns what it has found so far.
func (c *Client) Outcomes(ctx context.Context, ids []string) (outcomes map[string]string, err error) {
	outcomes = map[string]string{}
	asked := 0
	for some := range slices.Chunk(ids, glanceCount) {
		if err := c.askOutcomes(ctx, some, glanceTime, outcomes); err != nil {
			return outcomes, err
		}
		asked += len(some)
		if asked-len(outcomes) >= glanceCount {
			break
		}
	}
	for i, id := range ids { // a node without a copy has to ask the others
		if outcomes[id] != "" {
			continue
		}
		err := c.askOutcomes(ctx, ids[i:i+1], lookupTime, outcomes)
		if outcomes[id] == "" {
			return outcomes, err
		}
	}
	return outcomes, nil
}

// askOutcomes makes one round trip, in which each job has the time to end.
func (c *Client) askOutcomes(ctx context.Context, ids []string, wait time.Duration, outcomes map[string]string) error {
	return c.try(ctx, c.answerTime, true, nil, func(ctx context.Context, n *node) error {
		commands := make([]*redis.Cmd, len(ids))
		for i, id := range ids {
			commands[i] = redis.NewCmd(ctx, "WAITJOB", id, wait.Milliseconds())
		}
		n.blocking.pipeline(ctx, commands, nil)
		for i, cmd := range commands {
			outcome, err := cmd.Text()
			if err == nil {
				outcomes[ids[i]] = outcome
			} else if !errors.Is(err, redis.Nil) {
				return err
			}
		}
		return nil
	})
}
