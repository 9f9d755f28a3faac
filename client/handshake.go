package client

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"
)

// handshake is the progress of an attempt to connect. The attempt's context carries it.
type handshake struct {
	began     bool
	completed bool
	rejection error // why the first command has failed; go-redis drops that, or a part of it
}

type handshakeKey struct{}

// beginHandshake reports whether ctx is that of an attempt, and notes that it needs a new connection.
func beginHandshake(ctx context.Context) bool {
	h, isAttempt := ctx.Value(handshakeKey{}).(*handshake)
	if isAttempt {
		h.began = true
	}
	return isAttempt
}

// connect is one attempt. It leaves a new connection in the pool, unless one has become free meanwhile. go-redis connects only for a
// command, so it sends a PING. Only a configured address can refuse a login for good.
func (l *nodes) connect(n *node, p *pool) (connected bool, err error) {
	h := &handshake{}
	ctx, cancel := context.WithTimeout(context.WithValue(l.open, handshakeKey{}, h), l.options.DialTimeout+l.answerTime)
	defer cancel()
	err = p.client.WithTimeout(l.answerTime).Ping(ctx).Err()
	switch {
	case !h.began:
		return false, nil
	case h.completed && (err == nil || isReply(err)):
		l.reached(n)
		return true, nil
	}
	err = cmp.Or(h.rejection, err)
	if n.configured() && isRefusal(err) {
		return false, err
	}
	return false, notExecuted{fmt.Errorf("disqo: connecting to %s: %w", n.addr, err)}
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
		ctx.Value(handshakeKey{}).(*handshake).completed = true
		return nil
	}
}

// handshakeHook reads the reply to the HELLO with which go-redis begins a handshake.
type handshakeHook struct{}

func (handshakeHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (handshakeHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (handshakeHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		if err == nil || cmd.Name() != "hello" {
			return err
		}
		h, isAttempt := ctx.Value(handshakeKey{}).(*handshake)
		if isAttempt && (!isReply(err) || hasCode(err, "ERR max number of clients", "DENIED")) {
			h.rejection = err
		}
		return err
	}
}
