package conn

import (
	"runtime/debug"
	"time"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/forward"
	"github.com/disqo/disqo/server/session"
)

// Guest connects a stream of another node with its session. It is to the leader what Conn is to the client's node.
type Guest struct {
	b      *broker.Broker
	s      *session.Guest
	wakeup chan struct{}
}

// NewGuest returns a guest. Serve runs it.
func NewGuest(b *broker.Broker, commands *session.Commands, stream *forward.Stream) *Guest {
	g := &Guest{b: b, wakeup: make(chan struct{}, 1)}
	g.s = session.NewGuest(b, commands, stream, g.Wake)
	return g
}

// Wake makes the guest check its state. It does not block.
func (g *Guest) Wake() {
	select {
	case g.wakeup <- struct{}{}:
	default:
	}
}

// Serve runs the guest until its stream ends, or quit is closed.
func (g *Guest) Serve(quit <-chan struct{}) {
	client := &g.s.Client
	client.Memory = g.b.ClientMemory.Open(false, client.Kill)
	defer client.Memory.Close(func() []any { return []any{"client", client.Addr} })
	g.b.Guests.Add(client)
	defer g.b.Guests.Remove(client)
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
		if g.s.Work(); g.s.WaitLogged() != nil {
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
