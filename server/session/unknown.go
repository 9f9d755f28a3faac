package session

import (
	"strings"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/session/table"
)

// errProxy does not begin with ERR, because it is what the client gets for its first command; see fault.Refusal.
const errProxy = "DENIED Disqo does not speak the PROXY protocol: switch it off at the load balancer"

// isProxyHeader reports whether an inline command is really a header of the PROXY protocol. Version 1 is one line.
// Version 2 begins with two empty lines and one that has only a zero byte.
func isProxyHeader(args [][]byte) bool {
	if len(args) == 1 {
		return string(args[0]) == "\x00"
	}
	knownFamily := arg.Is(args[1], "TCP4") || arg.Is(args[1], "TCP6") || arg.Is(args[1], "UNKNOWN")
	return string(args[0]) == "PROXY" && knownFamily
}

// refuseUnknown returns the error for an unknown command. It closes a connection that speaks another protocol.
func (s *Session) refuseUnknown(args [][]byte) (refusal string) {
	switch name := args[0]; {
	case isProxyHeader(args): // the client does not know of the header, so it would take each reply for that of its next command
		WarnOfProxy(s.Broker, s.Client.Addr, "RESP")
		s.Closing = true
		return errProxy
	case arg.Is(name, "POST") || arg.Is(name, "HOST:"):
		s.Log.Warn("an HTTP request came to the RESP port; its connection is closed, as a web page may have sent it; point HTTP clients at http-port",
			"client", s.Client.Addr)
		s.Closing = true
	}
	name := string(args[0][:min(len(args[0]), table.LongestName)])
	s.logUnsupported(name)
	return fault.Refusal(name, s.Commands.UnknownError(args[0]))
}

// WarnOfProxy logs that a connection is closed because it began with a header of the PROXY protocol.
func WarnOfProxy(b *broker.Broker, client, protocol string) {
	b.Hourly("PROXY before "+protocol).Warn("a connection began with a PROXY header, and is closed; switch that protocol off at the load balancer",
		"client", client, "protocol", protocol)
}

// logUnsupported logs a command of Redis that Disqo does not have, once for each name. Some programs hide the error, and lose
// the element that they have just popped.
func (s *Session) logUnsupported(name string) {
	instead := catalog.InsteadOf(name)
	if instead == "" || !s.Access.Authenticated(s.Config.Get()) {
		return
	}
	name = strings.ToUpper(name)
	if s.Commands.NoteLogged(name) {
		s.Log.Warn("a client has sent a command of Redis that Disqo does not have; docs/migrate/redis.md says which programs work",
			"command", name, "instead", instead, "client", s.Client.Addr)
	}
}
