package client

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client/internal/pace"
)

// order says which jobs to fetch.
type order struct {
	queues  []string
	most    int
	inTurns bool // each queue gives one job in turn; otherwise the first one gives all that it has
	held    bool
	waits   bool // for a job, if the node has none
}

// orderAfter returns the order for handlers that have just finished jobs of a queue.
func (w *Worker) orderAfter(queue string, handlers int) order {
	o := order{queues: w.Queues, most: handlers, inTurns: w.RoundRobin, held: w.Held}
	o.passTurn(queue)
	return o
}

// passTurn begins the next round behind a queue, if the queues take turns.
func (o *order) passTurn(queue string) {
	if o.inTurns {
		next := slices.Index(o.queues, queue) + 1
		o.queues = slices.Concat(o.queues[next:], o.queues[:next])
	}
}

// needsCommands reports whether each job needs a command of its own, because COUNT takes one job from each queue in turn.
func (o order) needsCommands() bool { return !o.inTurns && len(o.queues) > 1 }

// fetch gets jobs. Its error is redis.Nil if none comes within pace.Fetch.
func (c *Client) fetch(ctx context.Context, o order) (jobs []*Job, err error) {
	limit := pace.Fetch + c.answerTime
	err = c.try(ctx, limit, true, nil, func(ctx context.Context, n *node) error {
		// A worker that stops still reads the reply, because it has to give the jobs back.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
		defer cancel()
		jobs, err = n.fetch(ctx, o)
		return err
	})
	return jobs, err
}

// fetch makes one round trip. It returns an error only if that brings no job.
func (n *node) fetch(ctx context.Context, o order) ([]*Job, error) {
	fetches := n.getJobs(ctx, o)
	h := o.newHold()
	n.blocking.pipeline(ctx, fetches, h)
	if jobs := n.receive(fetches, h); len(jobs) > 0 {
		return jobs, nil
	}
	return nil, fetches[0].Err()
}

// fetchAfter sends reports and then an order that does not wait, in one round trip. The reports come first, because a follower can pass
// them on together. It ignores errors of the fetch: the handlers then get their jobs from the supply, which meets them again.
func (n *node) fetchAfter(ctx context.Context, reports []*redis.Cmd, o order) []*Job {
	fetches := n.getJobs(ctx, o)
	h := o.newHold()
	n.blocking.pipeline(ctx, slices.Concat(reports, fetches), h)
	return n.receive(fetches, h)
}

// newHold returns nil unless the order is for held jobs.
func (o order) newHold() *hold {
	if !o.held {
		return nil
	}
	return &hold{}
}

// receive returns the jobs in some replies to GETJOB. h may be nil.
func (n *node) receive(fetches []*redis.Cmd, h *hold) (jobs []*Job) {
	for _, cmd := range fetches {
		rows, _ := cmd.Val().([]any)
		for _, row := range rows {
			if j := parseJob(row); j != nil {
				j.node = n
				j.hold = h
				jobs = append(jobs, j)
			}
		}
	}
	if h != nil {
		h.keepFor(len(jobs))
	}
	return jobs
}

// getJobs returns the commands for an order. At most the first one waits.
func (n *node) getJobs(ctx context.Context, o order) []*redis.Cmd {
	words := make([]any, 0, 7+len(o.queues))
	words = append(words, "WITHCOUNTERS", "WITHTOKEN", "WITHTRIES", "WITHKICKS")
	if o.held {
		words = append(words, "WITHCRASHES", "HELD")
	}
	words = append(words, "FROM")
	for _, q := range o.queues {
		words = append(words, q)
	}
	atOnce := []any{"GETJOB", "NOHANG", "LOCAL"}
	first := atOnce
	if o.waits {
		first = []any{"GETJOB", "TIMEOUT", pace.Fetch.Milliseconds()}
	}
	further := o.most - 1
	if !o.needsCommands() && further > 0 {
		first = append(first, "COUNT", o.most)
		further = 0
	}
	commands := []*redis.Cmd{redis.NewCmd(ctx, slices.Concat(first, words)...)}
	for range further {
		commands = append(commands, redis.NewCmd(ctx, slices.Concat(atOnce, words)...))
	}
	return commands
}
