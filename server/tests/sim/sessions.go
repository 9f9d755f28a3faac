package sim

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/replication/forward"
	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/beanstalk"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command"
	"github.com/disqo/disqo/server/command/schedules"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/ask"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Clients talk to real sessions. This file replaces package conn, which runs each session on a goroutine.

// password is that of all users.
const password = "secret"

// sessionConfig returns the configuration that all sessions of the simulation share.
func (s *sim) sessionConfig() *config.Set {
	if s.config == nil {
		cfg := config.Default()
		cfg.ClusterNodeTimeout = nodeTimeout
		s.config = config.New(cfg)
	}
	return s.config
}

// applyProfile is called before the first node starts.
func (s *sim) applyProfile() {
	if !s.profile.disque {
		return
	}
	if s.rule == quorum.FromThree {
		s.rule = quorum.Never
	}
	loaded, err := config.Load([]string{"--profile", "disque", "--cluster-node-timeout", strconv.Itoa(nodeTimeout)})
	if err != nil {
		panic(err)
	}
	loaded.Get().User = s.sessionConfig().Get().User
	s.config = loaded
}

// addUser adds a user to all nodes. The rules are those of ACL SETUSER, such as "+@all" and "~mail*".
func (s *sim) addUser(name string, rules ...string) {
	cfg := s.sessionConfig().Get() // no other goroutine reads it
	u, err := acl.NewUser(name)
	if err == nil {
		u, err = u.With(append(rules, "on", ">"+password)...)
	}
	if err == nil {
		cfg.User, err = cfg.User.With(u)
	}
	if err != nil {
		panic(err)
	}
}

// serveSessions is called when a process has its node.
func (p *proc) serveSessions() {
	p.broker = broker.Around(p.node, p.s.sessionConfig(), slog.New(slog.DiscardHandler))
	p.conns = nil
	p.forwardedSessions = nil
	p.commands, _ = command.New(nil) // only a rename can fail
	p.tubes = beanstalk.New(p.commands)
}

// useBroker lets the broker take those callbacks of the node, too, that the checks use otherwise, as in a real process.
func (p *proc) useBroker(o *node.Options) {
	o.ScheduledJob = func(add [][]byte) (*model.Spec, error) { return schedules.ScheduledJob(p.broker, add) }
	o.Bus.Published = func(channel, message []byte) { p.broker.PublishHere(channel, message) }
}

// acceptQuestion answers another node's request for its part of a command.
func (p *proc) acceptQuestion(q *ask.Question) bool {
	answer := func(request []byte) []byte {
		client := &broker.Client{}
		client.OnWake(func() {}, nil)
		return session.AnswerFanOut(p.broker, p.commands, client, request)
	}
	p.in(0, func() { p.spawn(func() { q.Answer(answer) }) })
	return true
}

// wakeSessions is called when the leader has changed, or the process stops.
func (p *proc) wakeSessions() {
	for _, c := range p.conns {
		c.wake()
	}
	for _, g := range p.forwardedSessions {
		g.wake()
	}
}

// checkConnectionsEnd checks, long after the last command, that each has got its answer and each connection is closed.
func (s *sim) checkConnectionsEnd() {
	for _, p := range s.procs {
		abandoned := slices.ContainsFunc(p.conns, func(c *conn) bool { return !s.clients.waitsForJob(c) })
		if s.violates("answered", nil, abandoned) {
			s.fail("answered", nil, "node %d still has a connection whose client has gone; %s", p.num, s.describeLeaders())
		}
	}
}

// routine stands for the goroutine of a session.
type routine struct {
	p       *proc
	life    int
	work    func() // one round, which ends with whenLogged
	running bool
	woken   bool        // while it was running
	over    bool        // the session is closed
	alarm   unit.Millis // the last time for which a wake was planned, by the node's clock
}

func (r *routine) wake() {
	r.woken = r.running
	if r.running || r.over {
		return
	}
	r.running = true
	r.p.s.in(0, func() {
		r.p.on(r.life, func() {
			r.woken = false
			r.p.spawn(r.work)
		})
	})
}

// whenLogged ends a round when its replies may be sent. answer sends them, and reports whether the next round can begin at
// once. due returns when it must begin at the latest.
func (r *routine) whenLogged(wait func() error, answer func() (more bool), due func() unit.Millis) {
	end := func() {
		if wait() != nil {
			return // the process is about to end
		}
		more := answer()
		r.running = false
		if more || r.woken {
			r.wake()
		} else if at := due(); at != 0 && at != r.alarm { // it may have passed during the wait
			r.alarm = at
			r.p.in(max(0, r.p.simTime(at)-r.p.s.now)+2, r.wake)
		}
	}
	r.p.in(r.p.diskLatency(), func() { r.p.spawn(end) }) // answer may run a command whose turn has come
}

// forwardedSession runs the commands that another node forwards.
type forwardedSession struct {
	routine
	s *session.Forwarded
}

func (p *proc) acceptForwarded(stream *forward.Stream) (wake func()) {
	g := &forwardedSession{p: p, life: p.boot}
	g.s = session.NewForwarded(p.broker, p.commands, stream, g.wake)
	g.work = func() {
		g.s.Work()
		g.whenLogged(g.s.WaitLogged, g.answer, g.s.Due)
	}
	p.forwardedSessions = append(p.forwardedSessions, g)
	return g.wake
}

func (g *forwardedSession) answer() (more bool) {
	more = g.s.Answer()
	if g.s.Over() {
		g.over = true
		g.s.Close()
		g.p.forwardedSessions = slices.DeleteFunc(g.p.forwardedSessions, func(o *forwardedSession) bool { return o == g })
	}
	return more
}

// conn is the connection of a client to a node.
type conn struct {
	routine
	s      session.Session
	client broker.Client

	input         [][]string // commands that are not executed yet
	sent, arrived uint64     // bytes of replies
	deaf          bool       // no further reply arrives
	eof           bool       // the client has closed the connection

	partial []byte             // the beginning of the next reply
	replies []string           // that have arrived, as replyText writes them
	onReply func(reply string) // may be nil
	onBytes func(reply []byte) // the same for the reply in RESP, which is valid only during the call
}

// connect returns a new connection. The process must run.
func (p *proc) connect() *conn {
	c := &conn{p: p, life: p.boot}
	c.work = c.run
	c.client.OnWake(c.wake, nil)
	c.s.Init(p.broker, p.commands, &c.client, c.wake)
	p.conns = append(p.conns, c)
	return c
}

// connectAs opens a connection as a user that addUser has added.
func (p *proc) connectAs(user string) *conn {
	c := p.connect()
	c.s.Access.SetLogin(broker.Login{Name: user, Password: acl.HashOf([]byte(password))})
	return c
}

// send sends a pipeline. The words of each command are separated by spaces.
func (c *conn) send(commands ...string) {
	for _, line := range commands {
		c.sendWords(strings.Fields(line)...)
	}
}

// sendWords sends one command, whose words may have any bytes.
func (c *conn) sendWords(words ...string) {
	c.p.s.writeAll("a client sends %q to node %d", words, c.p.num)
	c.p.noteAcks(words)
	c.input = append(c.input, words)
	c.wake()
}

// execute runs a command at once, outside the rounds of the session.
func (c *conn) execute(words []string) { c.p.spawn(func() { c.s.Execute(argsOf(words)) }) }

func argsOf(words []string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

// hangUp closes the connection at the client.
func (c *conn) hangUp() {
	c.deaf = true
	c.eof = true
	c.wake()
}

// ended reports whether the node has closed the connection, or its process has ended.
func (c *conn) ended() bool { return c.over || !c.p.alive || c.p.boot != c.life }

func (c *conn) run() {
	s := &c.s
	if c.eof && s.Waits() || c.client.Killed.Load() {
		c.close()
		return
	}
	s.Settle()
	s.BeginBatch(time.Now())
	s.Out.Confirm(c.arrived)
	if s.Parked() && !s.Closing && !s.Halt() {
		s.ExecuteParked()
	}
	for len(c.input) > 0 && !s.Closing && !s.Halt() {
		args := argsOf(c.input[0])
		c.input = c.input[1:]
		s.Execute(args)
	}
	s.Requests.Flush()
	c.whenLogged(s.WaitLogged, c.answer, s.Due)
}

func (c *conn) answer() (more bool) {
	s := &c.s
	ready := s.Out.Ready()
	c.sent += uint64(len(ready))
	if !c.deaf && len(ready) > 0 {
		c.arrived = c.sent
		c.receive(ready)
		c.p.in(receiptTime, c.wake)
	}
	s.Out.Sent(len(ready), output.BusyBytes)
	if s.Settle() {
		return true
	}
	if c.eof {
		s.LimitCopiesWait(stopTimeout)
	}
	if c.p.broker.Stopping() {
		s.Stop()
	}
	if (s.Closing || c.eof && !s.MustWait()) && !s.Owes() || c.eof && s.Waits() {
		c.close()
	}
	return false
}

// receiptTime is when a node looks whether its replies have arrived, in milliseconds.
const receiptTime = 5

// receive gives bytes to the client.
func (c *conn) receive(b []byte) {
	s := c.p.s
	if len(c.partial) > 0 {
		b = append(c.partial, b...)
	}
	for resp.ReplySize(b) > 0 {
		if c.onBytes != nil {
			c.onBytes(b)
		}
		s.net.replyText, b = appendReplyText(s.net.replyText[:0], b)
		s.hash.bytes(s.net.replyText)
		text := string(s.net.replyText)
		s.writeAll("node %d replies %s", c.p.num, text)
		c.replies = append(c.replies, text)
		if c.onReply != nil {
			c.onReply(text)
		}
	}
	c.partial = slices.Clone(b)
}

func (c *conn) close() {
	c.over = true
	c.s.Close(c.sent, c.arrived)
	c.p.conns = slices.DeleteFunc(c.p.conns, func(o *conn) bool { return o == c })
}

// replyText returns the first reply in b in a short form: 3, OK, nil, [a b], or an error with its minus sign.
func replyText(b []byte) (text string, rest []byte) {
	short, rest := appendReplyText(nil, b)
	return string(short), rest
}

// appendReplyText appends the result of replyText to dst.
func appendReplyText(dst, b []byte) (text, rest []byte) {
	kind, n, rest, _ := resp.CutHead(b)
	switch line := b[:len(b)-len(rest)-2]; {
	case kind == '-':
		return append(dst, line...), rest
	case kind == '+' || kind == ':':
		return append(dst, line[1:]...), rest
	case n < 0:
		return append(dst, "nil"...), rest
	case kind == '$':
		return append(dst, rest[:n]...), rest[n+2:]
	}
	dst = append(dst, '[')
	for i := range n {
		if i > 0 {
			dst = append(dst, ' ')
		}
		dst, rest = appendReplyText(dst, rest)
	}
	return append(dst, ']'), rest
}

func arrayText(parts []string) string { return "[" + strings.Join(parts, " ") + "]" }

// wordsIn returns the strings in the text of a reply, however they are nested.
func wordsIn(reply string) []string {
	return strings.FieldsFunc(reply, func(r rune) bool { return r == ' ' || r == '[' || r == ']' })
}

func isError(reply string) bool { return strings.HasPrefix(reply, "-") && reply != "-1" }
