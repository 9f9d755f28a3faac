package client

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
)

// pool has connections to one node. go-redis keeps them and checks the idle ones, but it never connects for a call or by itself:
//
//   - Its dialer returns a [lazyConn], which connects at its first write.
//   - Before that write, go-redis asks for the credentials. Only an attempt of the [connector] gets them.
//
// So a call that finds no idle connection gets errNoConnection without any cost to the node. It then waits for the connector.
type pool struct {
	client    *redis.Client
	connector *connector
}

var errNoConnection = errors.New("disqo: no connection is free")

func newPool(o redis.Options, c *connector) *pool {
	client := redis.NewClient(&o)
	client.AddHook(handshakeHook{})
	return &pool{client: client, connector: c}
}

// use calls trip, which makes one round trip, until it finds a connection. It returns an error only if nothing was sent.
func (p *pool) use(ctx context.Context, trip func() error) error {
	for ctx.Err() == nil {
		if !errors.Is(trip(), errNoConnection) {
			p.connector.offer(p)
			return nil
		}
		if err := p.connector.await(ctx, p); err != nil {
			return err
		}
	}
	p.connector.offer(p) // this call may have been woken for a connection
	return notExecuted{ctx.Err()}
}

// do runs one command.
func (p *pool) do(ctx context.Context, words ...any) (cmd *redis.Cmd) {
	err := p.use(ctx, func() error {
		cmd = p.client.Do(ctx, words...)
		return cmd.Err()
	})
	if err != nil {
		return redis.NewCmdResult(nil, err)
	}
	return cmd
}

// pipeline runs commands in one round trip, and gives each its own result. Those that cannot have run get a notExecuted.
// With a hold, their connection stays there instead of returning to the pool.
func (p *pool) pipeline(ctx context.Context, commands []*redis.Cmd, h *hold) {
	unconnected := p.use(ctx, func() error {
		if h == nil {
			return runAll(ctx, p.client.Pipeline(), commands)
		}
		return runAll(ctx, h.takeFrom(p.client).Pipeline(), commands)
	})
	var stopping error
	for _, cmd := range commands {
		switch err := cmd.Err(); {
		case unconnected != nil:
			cmd.SetErr(unconnected)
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
		cmd.SetErr(nil)         // it may have found no connection before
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
