package client

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// handshake records whether a request is still setting up a new connection. go-redis returns the same errors for that as for the
// command itself, but only a command that was not sent is safe to repeat. The request's context carries it.
type handshake struct {
	pending   atomic.Bool
	rejection atomic.Pointer[error] // the reply with which the node closed the connection; go-redis drops it
}

type handshakeKey struct{}

// handshakeOf returns the handshake of a request. Outside a request, it returns one that nobody reads.
func handshakeOf(ctx context.Context) *handshake {
	if h, ok := ctx.Value(handshakeKey{}).(*handshake); ok {
		return h
	}
	return &handshake{}
}

// send runs a request, and marks a failure of its handshake as notExecuted. Only a configured address can refuse a login for good.
func (n *node) send(ctx context.Context, run request) error {
	n.inUse.RLock()
	defer n.inUse.RUnlock()
	h := &handshake{}
	err := run(context.WithValue(ctx, handshakeKey{}, h), n)
	if err == nil || !h.pending.Load() {
		return err
	}
	if rejection := h.rejection.Load(); rejection != nil {
		err = *rejection
	}
	if n.configured() && isRefusal(err) {
		return err
	}
	return notExecuted{fmt.Errorf("disqo: connecting to %s: %w", n.addr, err)}
}

// greet returns an error unless the node replies within the limit. A frozen node still accepts connections.
func (n candidate) greet(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if n.health == avoided { // go-redis would log each failure to connect
		n.inUse.RLock()
		o := n.redis.Options()
		n.inUse.RUnlock()
		conn, err := o.Dialer(ctx, o.Network, n.addr)
		if err != nil {
			return err
		}
		_ = conn.Close()
	}
	err := n.send(ctx, func(ctx context.Context, n *node) error { return n.redis.Do(ctx, "HELLO").Err() })
	if classify(err) == answered {
		return nil
	}
	return notExecuted{err}
}

// onConnect returns the last step of a handshake. The user's hook, which may be nil, comes first, because it may log in.
func (n *node) onConnect(own func(context.Context, *redis.Conn) error) func(context.Context, *redis.Conn) error {
	return func(ctx context.Context, conn *redis.Conn) error {
		if own != nil {
			if err := own(ctx, conn); err != nil {
				return err
			}
		}
		if err := n.checkIdentity(ctx, conn); err != nil {
			return err
		}
		if err := introduce(ctx, conn); err != nil {
			return err
		}
		handshakeOf(ctx).pending.Store(false)
		return nil
	}
}

func newPool(o redis.Options) *redis.Client {
	pool := redis.NewClient(&o)
	pool.AddHook(handshakeHook{})
	return pool
}

// handshakeHook notices the HELLO with which go-redis begins a handshake.
type handshakeHook struct{}

func (handshakeHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (handshakeHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (handshakeHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if _, own := cmd.(*redis.Cmd); own || cmd.Name() != "hello" {
			return next(ctx, cmd)
		}
		h := handshakeOf(ctx)
		h.pending.Store(true)
		restorePassword(cmd)
		err := next(ctx, cmd)
		if hasCode(err, "ERR max number of clients", "DENIED") {
			h.rejection.Store(&err)
		}
		return err
	}
}
