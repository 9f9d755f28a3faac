package command

import (
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/catalog"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

const (
	errClientName   = "ERR Client names cannot contain spaces, newlines or special characters."
	errClientSyntax = "ERR Syntax error, try CLIENT (LIST | KILL ip:port | GETNAME | SETNAME connection-name)"
	errNoClient     = "ERR No such client"
)

// CLIENT subcommand ...
func client(s *session.Session, args [][]byte) {
	sub, rest := session.Lower(args[1]), args[2:]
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
		if !validName(rest[0]) {
			s.Reply.Error(errClientName)
			return
		}
		setName(s, string(rest[0]))
		s.Reply.Status("OK")
	case sub == "setinfo" && len(rest) == 2:
		clientSetInfo(s, rest)
	case sub == "kill" && len(rest) > 0:
		clientKill(s, args)
	case sub == "unblock" && (len(rest) == 1 || len(rest) == 2):
		clientUnblock(s, rest)
	case sub == "pause" && len(rest) == 1:
		clientPause(s, rest[0])
	case sub == "reply" && len(rest) == 1:
		clientReply(s, rest[0])
	case sub == "no-evict" && len(rest) == 1:
		clientNoEvict(s, rest[0])
	case sub == "tracking" && len(rest) > 0, sub == "no-touch" && len(rest) == 1:
		// These options are about cached keys, and Disqo has no keys.
		s.Reply.Status("OK")
	default:
		begin := session.Fault(errClientSyntax)
		if line, _ := catalog.UsageOf("CLIENT " + strings.ToUpper(sub)); line == "" {
			begin = session.Fault("ERR unknown subcommand '" + resp.Echo(args[1]) + "'. Try CLIENT HELP.") // same as Redis; clients test for this error
		}
		noSubcommand(s, begin, "CLIENT", args)
	}
}

// validName reports whether a client may have this name. Spaces are not allowed, so that the name is one word in CLIENT
// LIST.
func validName(b []byte) bool {
	for _, c := range b {
		if c < '!' || c > '~' {
			return false
		}
	}
	return true
}

// setName sets the name of the client; "" removes it.
func setName(s *session.Session, name string) {
	if name == "" {
		s.Client.Name.Store(nil)
		return
	}
	s.Client.Name.Store(&name)
}

// clientSetInfo accepts the name and version of a client library, but does not store them.
func clientSetInfo(s *session.Session, rest [][]byte) {
	switch {
	case !session.Is(rest[0], "LIB-NAME") && !session.Is(rest[0], "LIB-VER"):
		s.Fail(session.UsageError(session.Fault("ERR Unrecognized option '"+resp.Echo(rest[0])+"'"), "CLIENT SETINFO", rest, 0))
	case !validName(rest[1]):
		s.Errorf("ERR %s cannot contain spaces, newlines or special characters.", session.Lower(rest[0]))
	default:
		s.Reply.Status("OK")
	}
}

func clientList(s *session.Session, args [][]byte) {
	switch {
	case len(args) == 2:
	case len(args) != 4 || !session.Is(args[2], "TYPE"):
		s.Fail(session.UsageError(errClientSyntax, "CLIENT LIST", args, 2))
		return
	case !session.Is(args[3], "NORMAL"):
		s.Errorf("ERR Unknown client type '%s'", resp.Echo(args[3]))
		return
	}
	var b strings.Builder
	now := time.Now()
	for _, c := range visibleClients(s) {
		b.WriteString(c.Line(now))
	}
	s.Reply.BulkString(b.String())
}

// visibleClients returns the clients that CLIENT LIST and CLIENT KILL reach. For a tenant, these are its own: others may
// work on other queues.
func visibleClients(s *session.Session) []*broker.Client {
	list, u := s.Clients.All(), s.User()
	if !u.Tenant() {
		return list
	}
	return slices.DeleteFunc(list, func(c *broker.Client) bool { return c.UserName() != u.Name })
}

// clientKill is CLIENT KILL addr, and CLIENT KILL [ID n] [ADDR a] [TYPE normal] [SKIPME yes|no]. The second form
// returns the number of killed clients.
func clientKill(s *session.Session, args [][]byte) {
	if len(args) == 3 {
		if kill(s, func(c *broker.Client) bool { return c.Addr == string(args[2]) }) == 0 {
			s.Reply.Error(errNoClient)
			return
		}
		s.Reply.Status("OK")
		return
	}
	id, addr, byAddr, skipMe := int64(0), "", false, true
	for i := 2; i < len(args); i += 2 {
		if i+1 == len(args) {
			s.Fail(session.UsageError(session.ErrSyntax, "CLIENT KILL", args, i))
			return
		}
		word, value := args[i], args[i+1]
		switch {
		case session.Is(word, "ID"):
			var ok bool
			if id, ok = session.ParseInt(value); !ok || id <= 0 {
				s.Fail(session.Fault("ERR client-id should be greater than 0"))
				return
			}
		case session.Is(word, "ADDR"):
			addr, byAddr = string(value), true
		case session.Is(word, "TYPE") && session.Is(value, "NORMAL"):
		case session.Is(word, "TYPE"):
			s.Errorf("ERR Unknown client type '%s'", resp.Echo(value))
			return
		case session.Is(word, "SKIPME") && session.Is(value, "YES"):
			skipMe = true
		case session.Is(word, "SKIPME") && session.Is(value, "NO"):
			skipMe = false
		case session.Is(word, "SKIPME"):
			s.Fail(session.UsageError(session.ErrSyntax, "CLIENT KILL", args, i+1))
			return
		default:
			s.Fail(session.UsageError(session.ErrSyntax, "CLIENT KILL", args, i))
			return
		}
	}
	s.Reply.Int(int64(kill(s, func(c *broker.Client) bool {
		idMatches, addrMatches, skipped := id == 0 || c.ID == id, !byAddr || c.Addr == addr, skipMe && c == s.Client
		return idMatches && addrMatches && !skipped
	})))
}

// kill closes the clients that match. If this client matches, it still gets its reply first.
func kill(s *session.Session, match func(*broker.Client) bool) (killed int) {
	for _, c := range visibleClients(s) {
		if !match(c) {
			continue
		}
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
	if len(rest) == 2 && session.Is(rest[1], "ERROR") {
		how = broker.UnblockError
	} else if len(rest) == 2 && !session.Is(rest[1], "TIMEOUT") {
		s.Reply.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		return
	}
	id, ok := session.StrictInt(rest[0])
	if !ok {
		s.Fail(session.ErrNotInteger)
		return
	}
	c, u := s.Clients.Get(id), s.User()
	ends := c != nil && (!u.Tenant() || c.UserName() == u.Name) && c.Blocked.Load() && c.Unblock.CompareAndSwap(0, how)
	if replyBool(s, ends); ends {
		c.Wake()
		awaitUnblocked(s, c)
	}
}

// unblockWait is how long CLIENT UNBLOCK waits for the leader at most.
const unblockWait = time.Second

// awaitUnblocked waits until the leader has ended the wait of a client. Otherwise a push after CLIENT UNBLOCK could still
// serve that client.
func awaitUnblocked(s *session.Session, c *broker.Client) {
	if s.Node.Unled() || s.Node.Leads() {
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
	n, err := session.ParseTimeout(ms)
	if err != nil {
		s.Fail(err)
		return
	}
	s.PauseClients(n)
	s.Reply.Status("OK")
}

func clientReply(s *session.Session, mode []byte) {
	on, off, skip := session.Is(mode, "ON"), session.Is(mode, "OFF"), session.Is(mode, "SKIP")
	switch {
	case !on && !off && !skip:
		s.Fail(session.UsageError(session.ErrSyntax, "CLIENT REPLY", [][]byte{mode}, 0))
		return
	case !on && s.InExec: // the reply of EXEC must have an element for this command
		s.Reply.Error("ERR CLIENT REPLY OFF and SKIP are not allowed in MULTI")
		return
	}
	s.SetReplies(on, skip)
	if on {
		s.Reply.Status("OK")
	}
}
