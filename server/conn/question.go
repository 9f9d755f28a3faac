package conn

import (
	"runtime/debug"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/node/ask"
	"github.com/disqo/disqo/server/session"
)

// Answer runs this node's part of a command that a client of another node has sent with the option CLUSTER.
func Answer(b *broker.Broker, commands *session.Commands, q *ask.Question) {
	client := &broker.Client{Addr: "another node", FD: -1}
	client.OnWake(func() {}, nil)
	client.Memory = b.ClientMemory.Open(false, client.Kill)
	defer client.Memory.Close(func() []any { return []any{"client", client.Addr} })
	q.Answer(func(request []byte) []byte {
		defer func() {
			if p := recover(); p != nil {
				b.Log.Error("a command panicked; its connection is closed; please report this bug with the whole line",
					"client", client.Addr, "panic", p, "stack", string(debug.Stack()))
			}
		}()
		return session.AnswerFanOut(b, commands, client, request)
	})
}
