package fanout

import (
	"slices"

	"github.com/disqo/disqo/server/node/ask"
	"github.com/disqo/disqo/server/session"
)

// SettledPart is the name of the part that says whether a node applies all settings that it knows.
const SettledPart = "rules-settled"

// AwaitSettings returns when the nodes that answer apply the settings that this one has sent. So the client may go on at any of them.
// A silent node gets the whole table when it returns.
func AwaitSettings(s *session.Session, q *session.FanOut) {
	s.Node.Waits.DeadlineIn(ask.Wait).Poll(func() bool {
		answers, _ := q.AskAll(SettledPart)
		return !slices.ContainsFunc(answers, func(a session.Answer) bool { return string(a.Reply) == ":0\r\n" })
	})
}
