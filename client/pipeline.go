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
		n.redis.pipeline(ctx, sent, nil)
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
