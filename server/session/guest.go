package session

import (
	"strings"
	"time"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/forward"
	"github.com/disqo/disqo/server/forward/message"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// Guest is the session at the leader of a client of another node. Its owner repeats these steps until Over is true, and
// then calls Close:
//
//  1. Work
//  2. WaitLogged
//  3. Answer, and if that returns false, wait for wake or Deadline
type Guest struct {
	s      Session
	Client broker.Client

	stream   *forward.Stream
	origin   broker.WorkerID // who the client is
	term     int64           // in which the client's node takes this one for the leader; 0: it has not said
	commands uint64          // received
	next     history         // of the next command
	args     [][]byte
	state    forward.State
	last     []byte // the last word of the stream
	drained  bool   // Work has found no further message

	sending  int    // bytes of the replies that are in the stream
	told     int    // entries of Session.sent that are
	settled  uint64 // deliveries that were removed from there
	reported uint64 // the last command that was reported as blocked
	bounced  bool
}

// closedCopiesWait is how long the commands of a client that has gone still wait for copies, in milliseconds.
const closedCopiesWait = 10_000

// NewGuest returns the session for a stream that another node has opened. wake is as in Session.Init.
func NewGuest(b *broker.Broker, commands *Commands, stream *forward.Stream, wake func()) *Guest {
	g := &Guest{stream: stream}
	g.Client.Addr, g.Client.FD = "another node", -1
	g.Client.OnWake(wake, nil)
	g.s.guest, g.s.quiet, g.s.Upcoming = g, true, g.upcoming
	g.s.Init(b, commands, &g.Client, wake)
	g.s.cachedUser = acl.Nobody
	return g
}

// resigned reports whether this node is not the leader any more that the client's node means.
func (g *Guest) resigned() bool {
	return g.term != 0 && (g.term != g.s.Node.Leader.Term() || !g.s.Node.Leader.Leads())
}

// Work executes the commands that have come, and completes those whose wait is over.
func (g *Guest) Work() {
	s := &g.s
	var signal []byte
	if g.state, signal, g.last = g.stream.Poll(); g.state == forward.Broken || g.sending > 0 || g.bounced {
		return
	}
	if f := (message.Reader{Rest: signal}); signal != nil {
		if why := f.Number(); f.Number() == g.commands {
			g.Client.Unblock.Store(int32(why))
		}
	}
	if g.state == forward.Closed {
		s.LimitCopiesWait(closedCopiesWait)
	}
	s.BeginBatch(time.Now())
	s.Settle()
	for g.drained = false; !g.drained && !s.Closing && !s.Halt() && len(s.Reply.B) < forward.Window && !g.resigned(); {
		if s.Parked() {
			s.ExecuteParked()
		} else if msg, _ := g.stream.Next(); msg == nil {
			g.drained = true
		} else if len(msg) == 0 || !g.execute(msg[0], &message.Reader{Rest: msg[1:]}) {
			s.Closing = true
		}
	}
	s.CountMemory()
}

// execute handles a message. It returns false if that makes no sense.
func (g *Guest) execute(kind byte, f *message.Reader) (ok bool) {
	s := &g.s
	switch kind {
	case message.Setup:
		return g.setUp(f)
	case message.Mark:
		g.next = history{marked: true, pushMark: readMark(f, s.Node.Clock.Now)}
		return !f.Bad
	}
	g.Client.Unblock.Store(0)
	g.settle(f.Number())
	g.commands++
	switch s.history, g.next = g.next, (history{}); kind {
	case message.Command:
		if waited := int64(f.Number()); waited > 0 {
			s.history.began = s.Node.Clock.Now() - waited
		}
		s.history.nonce, s.history.retried = f.Number(), f.Flag()
		g.args, _, ok = resp.CutCommand(f.Rest, g.args[:0])
		ok = ok && g.mayRun(g.args, false)
	case message.Exec:
		ok = g.beginTransaction(f)
		g.args = append(g.args[:0], []byte("exec"))
	}
	if ok = ok && !f.Bad && g.term != 0; ok {
		s.Execute(g.args)
	}
	if cap(g.args) > keepIDs {
		g.args = nil
	}
	return ok
}

// mayRun reports whether a follower forwards such a command.
func (g *Guest) mayRun(args [][]byte, inExec bool) bool {
	cmd := g.s.find(args[0])
	if cmd == nil { // it is newer than this node, and gets the usual error
		return !inExec
	}
	return !inExec || cmd.validArgCount(args) && runsInHold(cmd)
}

func (g *Guest) setUp(f *message.Reader) bool {
	term := int64(f.Number())
	ok := g.s.adoptSetup(f)
	origin, name := readIdentity(f)
	if len(f.Rest) > 0 { // version 0.4 does not name the connection
		g.s.tie = wire.Tie{Consumer: wire.Consumer(f.Number()), Stream: uint32(f.Number())}
	}
	if !ok || f.Bad {
		return false
	}
	g.origin = origin
	g.Client.Name.Store(&name)
	if g.term == 0 {
		g.term = max(1, term)
	}
	return true
}

// adoptSetup reads the version of RESP, the database and the rights to queues of another node's client, and makes them those of
// the session. It returns false if they make no sense.
func (s *Session) adoptSetup(f *message.Reader) bool {
	proto, database, rules := int(f.Number()), int(f.Number()), string(f.Text())
	user, err := acl.Default.With(append([]string{"resetkeys"}, strings.Fields(rules)...)...)
	badProtocol := proto != 2 && proto != 3
	if f.Bad || err != nil || badProtocol {
		return false
	}
	s.cachedUser = user
	s.SetProtocol(proto)
	s.SelectDatabase(database)
	return true
}

func (g *Guest) beginTransaction(f *message.Reader) bool {
	t := &transaction{watched: readWatches(f), n: int(f.Number()), database: g.s.database}
	t.buf = append(t.buf, f.Rest...)
	rest, ok := t.buf, true
	for i := 0; i < t.n && ok; i++ {
		if g.args, rest, ok = resp.CutCommand(rest, g.args[:0]); ok {
			t.aborted = t.aborted || !g.mayRun(g.args, true)
		}
	}
	g.s.tx = t
	return ok
}

// upcoming implements Session.Upcoming.
func (g *Guest) upcoming(yield func(args [][]byte) bool) {
	g.stream.Peek(func(msg []byte) bool {
		if len(msg) == 0 || msg[0] == message.Setup {
			return false
		}
		if msg[0] == message.Mark {
			return true
		}
		f := &message.Reader{Rest: msg[1:]}
		if f.Number(); msg[0] == message.Exec {
			readWatches(f)
		} else {
			f.Number()
			f.Number()
		}
		f.Number()
		return resp.EachCommand(f.Rest, yield)
	})
}

// settle forgets the deliveries up to a number, for which the client's node has taken responsibility.
func (g *Guest) settle(upTo uint64) {
	s, k := &g.s, int(min(upTo-min(upTo, g.settled), uint64(g.told)))
	if k == 0 {
		return
	}
	if s.sent = s.sent[:copy(s.sent, s.sent[k:])]; len(s.sent) == 0 && cap(s.sent) > keepIDs {
		s.sent = nil
	}
	g.told, g.settled = g.told-k, g.settled+uint64(k)
}

// WaitLogged is Session.WaitLogged.
func (g *Guest) WaitLogged() error { return g.s.WaitLogged() }

// Deadline is Session.Deadline.
func (g *Guest) Deadline() time.Time { return g.s.TimeOf(g.Due()) }

// Due is Session.Due.
func (g *Guest) Due() int64 {
	idle := !g.s.Halted() && !g.s.Owes()
	if idle || g.sending > 0 || g.bounced {
		return 0
	}
	return g.s.Due()
}

// replyChunk is how many bytes of replies one message has at most.
const replyChunk = forward.Window / 2

// Answer sends the replies that are ready, as fast as the client's node takes them. It reports whether Work can go on.
func (g *Guest) Answer() (more bool) {
	s := &g.s
	ready := s.Ready()
	for g.sending < len(ready) && g.state == forward.Open {
		if g.stream.Backlog() > 0 {
			return false
		}
		g.sendChunk(ready)
	}
	wasFull := len(s.Reply.B) >= forward.Window || len(ready) > replyChunk
	s.Sent(len(ready), BusyBytes)
	g.sending = 0
	switch {
	case g.bounced || g.state != forward.Open:
	case s.waiter != nil && g.reported != g.commands && !s.WaitsForCopies(): // Blocked means the first command without a reply
		g.reported = g.commands
		g.stream.End(append(g.stream.Begin(), message.Blocked))
		more = s.waiter.until != 0 && s.Node.Clock.Now() >= s.waiter.until // the gathering has used up its timeout
	case s.waiter == nil && !s.WaitsForCopies() && g.resigned():
		g.bounced = true
		g.stream.End(append(g.stream.Begin(), message.Bounce))
	}
	g.stream.Flush()
	resumes := wasFull && len(ready) > 0
	return more || resumes
}

// sendChunk sends the next part of the replies, with the deliveries that end in it.
func (g *Guest) sendChunk(ready []byte) {
	s, end := &g.s, min(len(ready), g.sending+replyChunk)
	jobs := s.sent[g.told:]
	for k := range jobs {
		if jobs[k].end > s.sentBytes+uint64(end) {
			jobs = jobs[:k]
			break
		}
	}
	b := message.AppendNumbers(append(g.stream.Begin(), message.Replies), message.NumberOf(end < len(ready)), uint64(len(jobs)))
	for i := range jobs {
		b = jobs[i].append(b)
	}
	g.stream.End(append(b, ready[g.sending:end]...))
	g.stream.Flush()
	if g.sending, g.told = end, g.told+len(jobs); planted.Is(planted.EarlyPopAck) {
		s.endPops(jobs)
	}
}

// Over reports whether the session has nothing left to do. The commands of a client that has gone still run, as in Redis,
// unless they wait for an element.
func (g *Guest) Over() bool {
	s := &g.s
	if g.state == forward.Closed {
		suspended := len(s.requests.line) > 0 && s.awaitsClientsNode(s.requests.line[0])
		finished := g.drained && !s.Busy()
		return s.waiter != nil || suspended || finished || g.resigned() || s.Closing || g.Client.Killed.Load()
	}
	return g.state == forward.Broken || s.Closing || g.Client.Killed.Load()
}

// Close ends the session. Jobs that the client's node has not got return to their queues. If that is not known, so do
// elements, whereas a consumer that got a job from GETJOB keeps its lease.
func (g *Guest) Close() {
	s, f := &g.s, message.Reader{Rest: g.last}
	g.stream.Close(nil)
	if g.state == forward.Closed {
		g.settle(f.Number())
	} else {
		doubtful, unsent := s.sent[:g.told], s.sent[g.told:]
		s.sent = nil
		for _, d := range doubtful {
			if d.popped && !d.id.AtMostOnce() && !s.Stopping() {
				s.sent = append(s.sent, d)
			}
		}
		s.sent = append(s.sent, unsent...)
	}
	if gone := f.Flag(); !gone {
		s.held = nil
	}
	s.Close(0, 0)
}
