package admin

import (
	"strings"
	"time"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/command/connection"
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

const (
	errClientSyntax = "ERR Syntax error, try CLIENT (LIST | KILL ip:port | GETNAME | SETNAME connection-name)"
	errNoClient     = "ERR No such client"
)

// CLIENT subcommand ...
func Client(s *session.Session, args [][]byte) {
	sub := arg.Lower(args[1])
	rest := args[2:]
	switch {
	case sub == "list":
		clientList(s, args)
	case sub == "info" && len(rest) == 0:
		s.Reply.BulkString(s.Client.Line(time.Now()))
	case sub == "id" && len(rest) == 0:
		s.Reply.Int(s.Client.ID)
	case sub == "getname" && len(rest) == 0:
		if name := s.Client.CurrentName(); name != "" {
			s.Reply.BulkString(name)
		} else {
			s.Reply.Null()
		}
	case sub == "setname" && len(rest) == 1:
		if !connection.ValidName(rest[0]) {
			s.Reply.Error(connection.ErrClientName)
			return
		}
		connection.SetName(s, string(rest[0]))
		s.Reply.Status("OK")
	case sub == "setinfo" && len(rest) == 2:
		clientSetInfo(s, rest)
	case sub == "capa" && len(rest) == 1 && arg.Is(rest[0], "LEAVING"):
		s.HearsStop = true
		s.Reply.Status("OK")
	case sub == "kill" && len(rest) > 0:
		clientKill(s, args)
	case sub == "unblock" && 1 <= len(rest) && len(rest) <= 2:
		clientUnblock(s, rest)
	case sub == "pause" && len(rest) == 1:
		clientPause(s, rest[0])
	case sub == "reply" && len(rest) == 1:
		clientReply(s, rest[0])
	case sub == "no-evict" && len(rest) == 1:
		clientNoEvict(s, rest[0])
	case sub == "tracking" && len(rest) > 0:
		clientTracking(s, rest)
	case sub == "caching" && len(rest) == 1:
		clientCaching(s, rest)
	case sub == "no-touch" && len(rest) == 1:
		clientNoTouch(s, rest[0])
	default:
		begin := fault.Reply(errClientSyntax)
		if line, _ := catalog.UsageOf("CLIENT " + strings.ToUpper(sub)); line == "" {
			begin = fault.Reply("ERR unknown subcommand '" + resp.Echo(args[1]) + "'. Try CLIENT HELP.") // same as Redis; clients test for this error
		}
		reply.NoSubcommand(s, begin, "CLIENT", args)
	}
}

// clientNoTouch is CLIENT NO-TOUCH ON|OFF. Both mean the same, because no queue is evicted by the time of its last use.
func clientNoTouch(s *session.Session, mode []byte) {
	if !arg.Is(mode, "ON") && !arg.Is(mode, "OFF") {
		s.Fail(fault.ErrSyntax)
		return
	}
	s.Reply.Status("OK")
}

// clientSetInfo accepts the name and version of a client library, but does not store them.
func clientSetInfo(s *session.Session, rest [][]byte) {
	switch {
	case !arg.Is(rest[0], "LIB-NAME") && !arg.Is(rest[0], "LIB-VER"):
		s.Fail(arg.UsageError(fault.Reply("ERR Unrecognized option '"+resp.Echo(rest[0])+"'"), "CLIENT SETINFO", rest, 0))
	case !connection.ValidName(rest[1]):
		s.Errorf("ERR %s cannot contain spaces, newlines or special characters.", arg.Lower(rest[0]))
	default:
		s.Reply.Status("OK")
	}
}

func clientList(s *session.Session, args [][]byte) {
	switch {
	case len(args) == 2:
	case len(args) != 4 || !arg.Is(args[2], "TYPE"):
		s.Fail(arg.UsageError(errClientSyntax, "CLIENT LIST", args, 2))
		return
	case !arg.Is(args[3], "NORMAL"):
		s.Errorf("ERR Unknown client type '%s'", resp.Echo(args[3]))
		return
	}
	var b strings.Builder
	now := time.Now()
	for _, c := range visibleClients(s, 0, func(*broker.Client) bool { return true }) {
		b.WriteString(c.Line(now))
	}
	s.Reply.BulkString(b.String())
}

// visibleClients returns the clients that CLIENT LIST and CLIENT KILL reach. For a tenant, these are its own: others may
// work on other queues. It returns only those that match, and that have the id, unless that is 0.
func visibleClients(s *session.Session, id int64, match func(*broker.Client) bool) []*broker.Client {
	u := s.Access.User()
	wanted := func(c *broker.Client) bool {
		visible := !u.Tenant() || c.UserName() == u.Name
		return visible && match(c)
	}
	if id == 0 {
		return s.Clients.Where(wanted)
	}
	if c := s.Clients.Get(id); c != nil && wanted(c) {
		return []*broker.Client{c}
	}
	return nil
}

// clientKill is CLIENT KILL addr, and CLIENT KILL [ID n] [ADDR a] [TYPE normal] [SKIPME yes|no]. The second form
// returns the number of killed clients.
func clientKill(s *session.Session, args [][]byte) {
	if len(args) == 3 {
		if kill(s, 0, func(c *broker.Client) bool { return c.Addr == string(args[2]) }) == 0 {
			s.Reply.Error(errNoClient)
			return
		}
		s.Reply.Status("OK")
		return
	}
	id := int64(0)
	addr := ""
	byAddr := false
	skipMe := true
	for i := 2; i < len(args); i += 2 {
		if i+1 == len(args) {
			s.Fail(arg.UsageError(fault.ErrSyntax, "CLIENT KILL", args, i))
			return
		}
		word := args[i]
		value := args[i+1]
		switch {
		case arg.Is(word, "ID"):
			var ok bool
			if id, ok = arg.ParseInt(value); !ok || id <= 0 {
				s.Fail(fault.Reply("ERR client-id should be greater than 0"))
				return
			}
		case arg.Is(word, "ADDR"):
			addr = string(value)
			byAddr = true
		case arg.Is(word, "TYPE") && arg.Is(value, "NORMAL"):
		case arg.Is(word, "TYPE"):
			s.Errorf("ERR Unknown client type '%s'", resp.Echo(value))
			return
		case arg.Is(word, "SKIPME") && arg.Is(value, "YES"):
			skipMe = true
		case arg.Is(word, "SKIPME") && arg.Is(value, "NO"):
			skipMe = false
		case arg.Is(word, "SKIPME"):
			s.Fail(arg.UsageError(fault.ErrSyntax, "CLIENT KILL", args, i+1))
			return
		default:
			s.Fail(arg.UsageError(fault.ErrSyntax, "CLIENT KILL", args, i))
			return
		}
	}
	s.Reply.Int(int64(kill(s, id, func(c *broker.Client) bool {
		addrMatches := !byAddr || c.Addr == addr
		skipped := skipMe && c == s.Client
		return addrMatches && !skipped
	})))
}

// kill closes the clients that match. If this client matches, it still gets its reply first.
func kill(s *session.Session, id int64, match func(*broker.Client) bool) (killed int) {
	for _, c := range visibleClients(s, id, match) {
		killed++
		if c == s.Client {
			s.Closing = true
		} else {
			c.Kill()
		}
	}
	return killed
}

// clientUnblock is CLIENT UNBLOCK id [TIMEOUT|ERROR]. It ends the wait of a client for a job or an element.
func clientUnblock(s *session.Session, rest [][]byte) {
	how := int32(broker.UnblockTimeout)
	if len(rest) == 2 && arg.Is(rest[1], "ERROR") {
		how = broker.UnblockError
	} else if len(rest) == 2 && !arg.Is(rest[1], "TIMEOUT") {
		s.Reply.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		return
	}
	id, ok := arg.StrictInt(rest[0])
	if !ok {
		s.Fail(fault.ErrNotInteger)
		return
	}
	c := s.Clients.Get(id)
	u := s.Access.User()
	visible := c != nil && (!u.Tenant() || c.UserName() == u.Name)
	ends := visible && c.Blocked.Load() && c.Unblock.CompareAndSwap(0, how)
	reply.Bool(s, ends)
	if ends {
		c.Wake()
		awaitUnblocked(s, c)
	}
}

// unblockWait is how long CLIENT UNBLOCK waits for the leader at most.
const unblockWait = time.Second

// awaitUnblocked waits until the leader has ended the wait of a client. Otherwise a push after CLIENT UNBLOCK could still
// serve that client.
func awaitUnblocked(s *session.Session, c *broker.Client) {
	if s.Node.Peers.Standalone() || s.Node.Leader.Leads() {
		return
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(unblockWait); c.Blocked.Load() && c.Unblock.Load() != 0 && time.Now().Before(end); {
		<-tick.C
	}
}

// clientPause delays all commands of all clients for some milliseconds.
func clientPause(s *session.Session, ms []byte) {
	n, err := arg.ParseTimeout(ms)
	if err != nil {
		s.Fail(err)
		return
	}
	s.PauseClients(n)
	s.Reply.Status("OK")
}

func clientReply(s *session.Session, mode []byte) {
	on := arg.Is(mode, "ON")
	off := arg.Is(mode, "OFF")
	skip := arg.Is(mode, "SKIP")
	switch {
	case !on && !off && !skip:
		s.Fail(arg.UsageError(fault.ErrSyntax, "CLIENT REPLY", [][]byte{mode}, 0))
		return
	case !on && s.Exec.IsRunning(): // the reply of EXEC must have an element for this command
		s.Reply.Error("ERR CLIENT REPLY OFF and SKIP are not allowed in MULTI")
		return
	}
	s.Out.SetReplies(on, skip)
	if on {
		s.Reply.Status("OK")
	}
}
