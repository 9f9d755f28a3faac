package conn

import (
	"runtime/debug"
	"time"

	"github.com/disqo/disqo/replication/forward"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/session"
)

// Forwarded connects a stream of another node with its session. It is to the leader what Conn is to the client's node.
type Forwarded struct {
	b      *broker.Broker
	s      *session.Forwarded
	wakeup chan struct{}
}

// NewForwarded returns a forwarded session. Serve runs it.
func NewForwarded(b *broker.Broker, commands *session.Commands, stream *forward.Stream) *Forwarded {
	g := &Forwarded{b: b, wakeup: make(chan struct{}, 1)}
	g.s = session.NewForwarded(b, commands, stream, g.Wake)
	return g
}

// Wake makes the forwarded session check its state. It does not block.
func (g *Forwarded) Wake() {
	select {
	case g.wakeup <- struct{}{}:
	default:
	}
}

// Serve runs the forwarded session until its stream ends, or quit is closed.
func (g *Forwarded) Serve(quit <-chan struct{}) {
	client := &g.s.Client
	client.Memory = g.b.ClientMemory.Open(false, client.Kill)
	defer client.Memory.Close(func() []any { return []any{"client", client.Addr} })
	g.b.Accepted.Add(client)
	defer g.b.Accepted.Remove(client)
	defer g.s.Close()
	defer func() {
		if p := recover(); p != nil {
			g.b.Log.Error("a command panicked; its connection is closed; please report this bug with the whole line", "client", client.Addr,
				"command", client.LastCommand(), "panic", p, "stack", string(debug.Stack()))
		}
	}()
	select {
	case <-quit: // it came too late to be killed
		return
	default:
	}
	alarm := time.AfterFunc(time.Hour, g.Wake)
	defer alarm.Stop()
	for armed := (time.Time{}); ; {
		g.s.Work()
		if g.s.WaitLogged() != nil {
			return
		}
		more := g.s.Answer()
		if g.s.Over() {
			return
		}
		if more {
			continue
		}
		at := g.s.Deadline()
		needsAlarm := !at.IsZero() && (at.Before(armed) || !time.Now().Before(armed))
		if needsAlarm {
			alarm.Reset(time.Until(at) + time.Millisecond)
			armed = at
		}
		<-g.wakeup
	}
}
