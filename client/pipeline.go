package client

import (
	"context"

	"github.com/redis/go-redis/v9"
)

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
