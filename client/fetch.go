package client

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client/internal/pace"
)

// upgradeTime is after how long a node is asked again with an option that it did not know.
const upgradeTime = time.Minute

// newerFields are the options of GETJOB that older nodes do not know, oldest first. The last one is only for held jobs.
var newerFields = [...]any{"WITHTRIES", "WITHKICKS", "WITHCRASHES"}

// order says which jobs to fetch.
type order struct {
	queues  []string
	most    int
	inTurns bool // each queue gives one job in turn; otherwise the first one gives all that it has
	held    bool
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
		for range len(newerFields) + 1 {
			jobs, err = n.fetch(ctx, o)
			if err == nil || !n.dropUnknownField(err) {
				break
			}
		}
		return passing(err)
	})
	return jobs, err
}

// dropUnknownField reports whether err refuses one of newerFields, and leaves that one out for a while.
func (n *node) dropUnknownField(err error) bool {
	for i, option := range newerFields {
		if hasCode(err, "ERR") && strings.Contains(err.Error(), fmt.Sprintf("'%s'", option)) {
			n.lacksUntil[i].Store(time.Now().Add(upgradeTime).Unix())
			return true
		}
	}
	return false
}

// fetch makes one round trip. It returns an error only if that brings no job.
func (n *node) fetch(ctx context.Context, o order) (jobs []*Job, err error) {
	commands := n.getJobs(ctx, o)
	var h *hold
	var p redis.Pipeliner
	if o.held {
		h = &hold{conn: n.blocking.Conn()}
		p = h.conn.Pipeline()
	} else {
		p = n.blocking.Pipeline()
	}
	_ = runAll(ctx, p, commands) // each has its own error
	for _, cmd := range commands {
		rows, _ := cmd.Val().([]any)
		for _, row := range rows {
			if j := parseJob(row); j != nil {
				j.node = n
				j.hold = h
				jobs = append(jobs, j)
			}
		}
	}
	if o.held {
		h.keepFor(len(jobs))
	}
	if len(jobs) == 0 {
		return nil, commands[0].Err()
	}
	return jobs, nil
}

// getJobs returns the commands for an order. Only the first one waits. A node of version 0.4 refuses the others.
func (n *node) getJobs(ctx context.Context, o order) []*redis.Cmd {
	words := make([]any, 0, 7+len(o.queues))
	words = append(words, "WITHCOUNTERS", "WITHTOKEN")
	now := time.Now().Unix()
	for i, option := range newerFields {
		if now < n.lacksUntil[i].Load() || option == "WITHCRASHES" && !o.held {
			break
		}
		words = append(words, option)
	}
	if o.held {
		words = append(words, "HELD")
	}
	words = append(words, "FROM")
	for _, q := range o.queues {
		words = append(words, q)
	}
	waiting := []any{"GETJOB", "TIMEOUT", pace.Fetch.Milliseconds()}
	further := o.most - 1
	if !o.needsCommands() && further > 0 {
		waiting = append(waiting, "COUNT", o.most)
		further = 0
	}
	commands := []*redis.Cmd{redis.NewCmd(ctx, slices.Concat(waiting, words)...)}
	for range further {
		commands = append(commands, redis.NewCmd(ctx, slices.Concat([]any{"GETJOB", "NOHANG", "LOCAL"}, words)...))
	}
	return commands
}
