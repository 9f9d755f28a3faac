package command

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// redisVersion is the version of Redis that HELLO reports. Disqo handles connections (HELLO, CLIENT, RESP3) like this
// version, and client libraries use the number to decide which commands they may send.
const redisVersion = "7.2.0"

const (
	errNoPassword = "ERR Client sent AUTH, but no password is set"
	errWrongPass  = "WRONGPASS invalid username-password pair or user is disabled."
)

// AUTH password | AUTH user password
func auth(s *session.Session, args [][]byte) {
	if len(args) > 3 {
		s.Fail(session.ErrSyntax + ": try AUTH [user] password") // do not repeat the arguments, because they may be part of a password
		return
	}
	user := acl.DefaultName
	if len(args) == 3 {
		user = string(args[1])
	} else if needsNoPassword(s) {
		s.Reply.Error(errNoPassword) // a client that sends only a password expects that one is needed
		return
	}
	if text := authenticate(s, user, args[len(args)-1]); text != "" {
		s.Reply.Error(text)
		return
	}
	s.Reply.Status("OK")
}

// needsNoPassword reports whether new clients of this client's port are logged in at once.
func needsNoPassword(s *session.Session) bool {
	return (&broker.Login{Sentinel: s.Client.Sentinel()}).Owner(s.Config.Get()) != nil
}

// authenticate logs the client in. It returns the text of an error, or "".
func authenticate(s *session.Session, user string, password []byte) string {
	l := broker.Login{Sentinel: s.Client.Sentinel()}
	if user == acl.DefaultName && needsNoPassword(s) {
		s.SetLogin(l)
		return ""
	}
	l.Name, l.Password = user, acl.HashOf(password)
	if user == "" || l.Owner(s.Config.Get()) == nil {
		s.LogRefused(acl.ReasonAuth, user, "AUTH")
		return errWrongPass
	}
	s.SetLogin(l)
	return ""
}

// HELLO without arguments is the command of Disque, and lists the nodes of the cluster. With a version it is the
// command of Redis: HELLO 2|3 [AUTH user password] [SETNAME name].
func hello(s *session.Session, args [][]byte) {
	if len(args) == 1 {
		if !s.Authenticated(s.Config.Get()) {
			s.Reply.Error(string(session.ErrNoAuth))
			return
		}
		if s.Client.Sentinel() {
			helloRedis(s)
		} else {
			helloDisque(s)
		}
		return
	}
	version, ok := session.ParseInt(args[1])
	if !ok || len(args[1]) == 0 {
		s.Reply.Error("ERR Protocol version is not an integer or out of range")
		return
	}
	if version != 2 && version != 3 {
		s.Reply.Error("NOPROTO unsupported protocol version")
		return
	}
	name, text := helloOptions(s, args[2:])
	if text != "" {
		s.Reply.Error(text)
		return
	}
	if name != nil {
		setName(s, *name)
	}
	s.SetProtocol(int(version))
	helloRedis(s)
}

// helloOptions parses the options and executes AUTH. It returns the new client name, or nil if there is none. If text
// is not "", the whole command fails with this error.
func helloOptions(s *session.Session, words [][]byte) (name *string, text string) {
	var user, password []byte
	given := false
	for i := 0; i < len(words); i++ {
		switch left := len(words) - i - 1; {
		case session.Is(words[i], "AUTH") && left >= 2:
			user, password, given = words[i+1], words[i+2], true
			i += 2
		case session.Is(words[i], "SETNAME") && left >= 1:
			if !validName(words[i+1]) {
				return nil, errClientName
			}
			n := string(words[i+1])
			name = &n
			i++
		default:
			return nil, string(session.UsageError(session.Fault("ERR Syntax error in HELLO option '"+resp.Echo(words[i])+"'"), "HELLO", words, i))
		}
	}
	if given {
		if text := authenticate(s, string(user), password); text != "" {
			return nil, text
		}
	}
	if !s.Authenticated(s.Config.Get()) {
		return nil, "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> " +
			"AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
	}
	return name, ""
}

func helloRedis(s *session.Session) {
	r := &s.Reply
	if s.Client.Sentinel() {
		r.Map(6) // a sentinel has no role
	} else {
		r.Map(7)
	}
	r.BulkString("server")
	r.BulkString("disqo")
	r.BulkString("version")
	r.BulkString(redisVersion)
	r.BulkString("proto")
	r.Int(int64(r.Proto))
	r.BulkString("id")
	r.Int(s.Client.ID)
	r.BulkString("mode")
	r.BulkString(redisMode(s))
	if !s.Client.Sentinel() {
		r.BulkString("role")
		r.BulkString("master")
	}
	r.BulkString("modules")
	r.Array(0)
}

// Priorities of nodes in HELLO. Clients should prefer nodes with a low number.
const (
	priorityGood     = "1"
	priorityUnlinked = "5"
	prioritySuspect  = "10"
	priorityLeaving  = "100" // also for failed nodes
)

// helloDisque lists the nodes. For this node, it shows the address that the client has connected to, because the client
// can certainly reach it.
func helloDisque(s *session.Session) {
	r, members := &s.Reply, s.Cluster.Members()
	r.Array(2 + len(members))
	r.Int(1)
	r.BulkString(s.Node.ID())
	for _, m := range members {
		host, port, priority := m.Host, m.Port, priorityGood
		if s.Client.TLS {
			port = cmp.Or(m.TLSPort, port)
		}
		st := s.Node.PeerState(m.ID)
		switch {
		case m.Failed || m.Leaving:
			priority = priorityLeaving
		case m.Self:
		case st.Suspect:
			priority = prioritySuspect
		case !st.Linked:
			priority = priorityUnlinked
		}
		if m.Self {
			host = s.Client.Local
		}
		r.Array(4)
		r.BulkString(m.ID)
		r.BulkString(host)
		r.BulkString(strconv.Itoa(port))
		r.BulkString(priority)
	}
}

// PING [message]. In RESP2, the reply to a client with subscriptions has the form of a message.
func ping(s *session.Session, args [][]byte) {
	if len(args) <= 2 && s.Reply.Proto == 2 && s.Client.Subscribed() {
		s.Reply.Array(2)
		s.Reply.BulkString("pong")
		s.Reply.Bulk(bytes.Join(args[1:], nil))
		return
	}
	switch len(args) {
	case 1:
		s.Reply.Status("PONG")
	case 2:
		s.Reply.Bulk(args[1])
	default:
		s.Reply.Error("ERR wrong number of arguments for 'ping' command")
	}
}

// ECHO message
func echo(s *session.Session, args [][]byte) { s.Reply.Bulk(args[1]) }

// SELECT index
func selectDB(s *session.Session, args [][]byte) {
	n, err := s.ParseDatabase(args[1])
	if err != nil {
		s.Fail(err)
		return
	}
	s.SelectDatabase(n)
	s.Reply.Status("OK")
}

const errNoRedisCluster = "ERR This instance has cluster support disabled"

// READONLY is a command of Redis Cluster, which Disqo does not support.
func readOnly(s *session.Session, _ [][]byte) { s.Reply.Error(errNoRedisCluster) }

// RESET returns the connection to its initial state: RESP2, no name, no transaction, no MONITOR, no subscriptions, and
// not logged in.
func reset(s *session.Session, _ [][]byte) {
	s.Reset()
	s.Reply.Status("RESET")
}

// QUIT
func quit(s *session.Session, _ [][]byte) {
	s.Reply.Status("OK")
	s.Closing = true
}

// TIME
func timeCommand(s *session.Session, _ [][]byte) {
	now := time.Now()
	s.Reply.Array(2)
	s.Reply.BulkString(strconv.FormatInt(now.Unix(), 10))
	s.Reply.BulkString(strconv.Itoa(now.Nanosecond() / 1000))
}

// SHUTDOWN [REWRITE-AOF]
func shutdown(s *session.Session, args [][]byte) {
	for i, word := range args[1:] {
		if i > 0 || !session.Is(word, "REWRITE-AOF") {
			s.Fail(session.UsageError(session.ErrSyntax, "SHUTDOWN", args, i+1))
			return
		}
	}
	if len(args) == 2 {
		if err := s.RewriteAndWait(); err != nil {
			s.Log.Warn("SHUTDOWN REWRITE-AOF: rewriting the append-only file failed", "error", err)
			s.Reply.Error("ERR Errors trying to SHUTDOWN. Check logs.")
			return
		}
	}
	s.Log.Info("a client asked for SHUTDOWN", "client", s.Client.Addr)
	s.Closing = true
	s.Shutdown()
}

// COMMAND [COUNT | DOCS [name ...] | INFO [name ...] | LIST]
func command(s *session.Session, args [][]byte) {
	rows := slices.DeleteFunc(s.Commands.Offered(), func(cmd *session.Command) bool { return !works(s, cmd) })
	sub := ""
	if len(args) > 1 {
		sub = session.Lower(args[1])
	}
	switch {
	case len(args) == 1, sub == "info" && len(args) == 2:
		s.Reply.Array(len(rows))
		for i := range rows {
			describe(s, rows[i])
		}
	case sub == "count" && len(args) == 2:
		s.Reply.Int(int64(len(rows)))
	case sub == "docs":
		s.Reply.Map(0)
	case sub == "list" && len(args) == 2:
		s.Reply.Array(len(rows))
		for i := range rows {
			s.Reply.BulkString(rows[i].Name)
		}
	case sub == "info":
		s.Reply.Array(len(args) - 2)
		for _, name := range args[2:] {
			if cmd := s.Commands.Find(name); works(s, cmd) {
				describe(s, cmd)
			} else {
				s.Reply.Null()
			}
		}
	default:
		noSubcommand(s, "ERR Unknown subcommand or wrong number of arguments.", "COMMAND", args)
	}
}

// describe writes the entry of a command for COMMAND. It has six elements in RESP2, and ten in RESP3, because RESP3
// clients expect the format of Redis 7. Only the commands of Redis have positions of keys.
func describe(s *session.Session, cmd *session.Command) {
	r := &s.Reply
	if r.Proto == 3 {
		r.Array(10)
	} else {
		r.Array(6)
	}
	r.BulkString(cmd.Name)
	r.Int(int64(cmd.Arity))
	names := cmd.Flags.Names()
	r.Array(len(names))
	for _, f := range names {
		r.Status(f)
	}
	step := 0
	if cmd.Keys.First != 0 {
		step = 1
	}
	for _, n := range [...]int{cmd.Keys.First, cmd.Keys.Last, step} {
		r.Int(int64(n))
	}
	if r.Proto == 3 {
		for range 4 { // ACL categories, tips, key specifications, subcommands
			r.Array(0)
		}
	}
}
