package client

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"
)

// doAll is like Do for several commands in one round trip. Only those that a node has not answered go to the next one.
func (c *Client) doAll(ctx context.Context, commands [][]any) []*redis.Cmd {
	if len(commands) == 0 {
		return nil
	}
	replies := make([]*redis.Cmd, len(commands))
	isOpen := func(reply *redis.Cmd) bool {
		if reply == nil {
			return true
		}
		problem := classify(reply.Err())
		return problem != answered && problem != uncertain
	}
	failed := c.try(ctx, c.answerTime, true, nil, func(ctx context.Context, n *node) error {
		var sent []*redis.Cmd
		for i, words := range commands {
			if isOpen(replies[i]) {
				replies[i] = redis.NewCmd(ctx, words...)
				sent = append(sent, replies[i])
			}
		}
		n.pipeline(ctx, sent)
		if i := slices.IndexFunc(sent, isOpen); i >= 0 {
			return sent[i].Err()
		}
		return nil
	})
	for i, reply := range replies {
		if isOpen(reply) {
			replies[i] = redis.NewCmdResult(nil, failed)
		}
	}
	return replies
}

// pipeline runs commands in one round trip, and gives each its own result. Those that cannot have run get a notExecuted.
func (n *node) pipeline(ctx context.Context, commands []*redis.Cmd) {
	n.inUse.RLock()
	defer n.inUse.RUnlock()
	n.pipelineOn(ctx, n.redis.Pipeline(), commands)
}

// pipelineOn is pipeline with a certain pool or connection. The caller holds inUse.
func (n *node) pipelineOn(ctx context.Context, p redis.Pipeliner, commands []*redis.Cmd) {
	unconnected := false
	failed := n.send(ctx, func(ctx context.Context, n *node) error {
		err := runAll(ctx, p, commands)
		unconnected = handshakeOf(ctx).pending.Load()
		return err
	})
	var stopping error
	for _, cmd := range commands {
		switch err := cmd.Err(); {
		case failed != nil && unconnected:
			cmd.SetErr(failed)
		case isStopping(err):
			stopping = err
		case err != nil && stopping != nil && !isReply(err):
			cmd.SetErr(stopping)
		}
	}
}

// runAll runs commands in one round trip, and returns the first error. Unlike go-redis, it keeps the replies that came before the
// connection broke.
func runAll(ctx context.Context, p redis.Pipeliner, commands []*redis.Cmd) error {
	for _, cmd := range commands {
		_ = p.Process(ctx, cmd) // it only queues the command
	}
	_, err := p.Exec(ctx)
	for _, cmd := range commands {
		switch {
		case cmd.Val() != nil:
			cmd.SetErr(nil)
		case cmd.Err() == nil:
			cmd.SetErr(err)
		}
	}
	return err
}
