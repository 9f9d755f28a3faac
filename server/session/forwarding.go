package session

import (
	"slices"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/forward"
	"github.com/disqo/disqo/server/forward/message"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/route"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// A follower forwards the requests of a client over a stream to a session at the leader (guest.go). It has checked the
// client's rights, and it acknowledges or returns the jobs in the replies, because only it knows whether they arrive.

// link is a session's stream to the leader.
type link struct {
	stream   *forward.Stream // nil: there is none
	epoch    uint64
	setup    setup  // what the leader knows of the session
	answered uint64 // requests
	late     int    // requests that have timed out here; their replies come first
	blocked  bool   // the first request waits for an element
	holds    bool   // the client may have jobs that return when the stream ends
	signaled bool   // and was told to stop

	partial  []byte     // the beginning of the next reply
	offset   uint64     // where that is among all replies
	arriving []Delivery // in those replies
	seen     uint64     // deliveries in earlier replies
}

type setup struct {
	proto    int
	database int32
	user     *acl.User
	name     *string
	worker   *broker.Worker
	consumer wire.Consumer
}

// place says where a command of a forwarded transaction runs. SELECT runs at both nodes.
type place struct{ here, there bool }

// forward sends a request to the leader. It returns false if this node has no leader to send it to.
func (s *Session) forward(r *request) bool {
	l, idle := &s.link, s.requests.sent == 0
	if !idle && s.requests.line[0].split {
		return false
	}
	if r.cmd.IsGetJob && !idle && s.namesPlainQueue(r) { // it may be split, and then it must be the only request
		return false
	}
	if r.heldBack = idle && s.avoidsLeader(r); r.heldBack || s.guest != nil || !s.openStream(idle) {
		return false
	}
	if l.late > 0 || !s.markPushes(r) { // a leader that is late gets no further work
		return false
	}
	s.asksLeader(r)
	if s.worker != nil {
		s.Consumer() // it may ask for held jobs
	}
	if now := (setup{s.Reply.Proto, s.Client.Database.Load(), s.User(), s.Client.Name.Load(), s.worker, s.tie.Consumer}); now != l.setup {
		l.setup = now
		b := message.AppendNumbers(append(l.stream.Begin(), message.Setup), uint64(s.Node.Leader.Term()), uint64(now.proto), uint64(now.database))
		b = s.appendIdentity(message.AppendText(b, []byte(now.user.ForwardedRules())))
		l.stream.End(message.AppendNumbers(b, uint64(now.consumer), uint64(s.streams)))
	}
	if r.sentAt = s.Node.Clock.Now(); r.marked {
		l.stream.End(appendMark(append(l.stream.Begin(), message.Mark), &r.pushMark, r.sentAt))
	}
	settled := l.seen - min(l.seen, uint64(len(s.sent)))
	if r.tx != nil {
		l.stream.End(s.appendExec(message.AppendNumbers(append(l.stream.Begin(), message.Exec), settled), r))
	} else {
		if r.cmd.Lists == route.MovesToList && r.nonce == 0 {
			r.nonce = s.Node.Self.Nonce()
		}
		b := message.AppendNumbers(append(l.stream.Begin(), message.Command), settled, uint64(max(0, r.sentAt-r.began)), r.nonce, message.NumberOf(r.retried))
		words := r.words
		if r.cmd.IsGetJob {
			words = s.leadersPart(r)
		}
		l.stream.End(append(b, words...))
	}
	r.end = l.stream.Written()
	s.noteForwarded(r, r.cmd, nil)
	r.noted = true
	return true
}

// openStream makes sure that the session has a stream to the present leader. idle says that no request is forwarded.
func (s *Session) openStream(idle bool) bool {
	l, epoch := &s.link, s.Node.Leader.Epoch()
	if l.stream != nil && l.epoch != epoch {
		if !idle {
			return false
		}
		s.closeStream(false)
	}
	if l.stream == nil {
		l.stream, l.epoch = s.Node.Leader.OpenStream(s.wake), epoch
		s.streams++
	}
	return l.stream != nil
}

// appendExec appends the commands of a transaction that run at the leader, and notes which they are.
func (s *Session) appendExec(b []byte, r *request) []byte {
	places, count, all := make([]place, 0, r.tx.n), uint64(0), true
	ordered, replaces := s.changesLists(r.tx), s.replacesJobs(r.tx)
	for cmd, args := range s.commandsOf(r.tx) {
		selects := cmd.Name == "select"
		withRemovals := replaces && cmd.IsAddJob // the commands that stay here run after those of the leader
		belongsThere := withRemovals || route.AtLeaderInExec(s.view(), r.route, ordered, &cmd.Traits, args)
		there := selects || belongsThere && s.mayStillRun(cmd, args)
		here := selects || !there
		if places = append(places, place{here, there}); here && !leavesNoTrace(cmd) {
			r.blocks = true
		}
		count, all = count+message.NumberOf(there), all && there && !selects
	}
	b = message.AppendNumbers(appendWatches(b, r.tx.watched), count)
	for i, args := range r.tx.commands() {
		if cmd := s.find(args[0]); places[i].there {
			if b = resp.AppendArgs(b, cmd.Name, args[1:]); !places[i].here {
				s.noteForwarded(r, cmd, args)
			}
		}
	}
	if r.places = places; all {
		r.places = nil
	}
	return b
}

// mayStillRun reports whether the user has kept the right to a command since MULTI. If not, this node refuses it.
func (s *Session) mayStillRun(cmd *Command, args [][]byte) bool {
	u := s.User()
	return u.Unlimited() || s.permits(u, cmd, args) == ""
}

// noteForwarded counts a command of a request as one of this node. args is nil for the request itself.
func (s *Session) noteForwarded(r *request, cmd *Command, args [][]byte) {
	if cmd.IsGetJob {
		s.Node.Leader.NoteFetch()
		s.link.holds = s.link.holds || slices.ContainsFunc(s.wordsOf(r), func(word []byte) bool { return arg.Is(word, "HELD") })
	}
	if r.noted {
		return
	}
	s.Client.Command.Store(&cmd.Name)
	cmd.count(s.stripe, 0, false)
	if s.Monitors.Any() {
		if args == nil {
			args = s.wordsOf(r)
		}
		s.Monitors.Send(s.Client, fullNamesIn(s.database, cmd, args, s.Config.Get()))
	}
}

// Flush sends the requests of a batch.
func (s *Session) Flush() {
	if s.link.stream != nil {
		s.link.stream.Flush()
	}
}

// receiveMax is the size of the unsent replies at which the session takes no more from the leader. So a client that reads
// slowly makes the leader wait, instead of filling the memory of this node.
const receiveMax = 1 << 20

// settleRequests takes what the leader has sent, and goes on with the requests. It reports whether there are new replies.
func (s *Session) settleRequests() bool {
	l, before := &s.link, len(s.Reply.B)
	for l.stream != nil && len(s.Reply.B) < max(receiveMax, before+1) {
		msg, state := l.stream.Next()
		if msg == nil && state == forward.Open {
			break
		}
		switch {
		case len(msg) == 0:
			s.streamLost()
		case msg[0] == message.Bounce:
			s.closeStream(false)
		case msg[0] == message.Blocked && l.late > 0:
			s.endLateWait()
		case msg[0] == message.Blocked && s.requests.sent > 0:
			s.setBlocked(true)
		case msg[0] != message.Replies || !s.receiveReplies(&message.Reader{Rest: msg[1:]}):
			s.streamLost()
		}
	}
	if l.blocked {
		s.watchBlocked()
	}
	for s.advance(); s.timeOutRequest(); {
		s.advance()
	}
	s.Flush()
	return len(s.Reply.B) > before
}

// setBlocked notes whether the first request waits for an element at the leader.
func (s *Session) setBlocked(blocked bool) {
	if l := &s.link; l.blocked != blocked {
		l.blocked, l.signaled = blocked, false
		s.Client.Unblock.Store(0)
		s.Client.Blocked.Store(blocked)
		s.Stats.Blocked.Add(2*int64(message.NumberOf(blocked)) - 1)
		if blocked && s.RightsLost() {
			s.Client.Unblock.Store(broker.UnblockForbidden)
		}
	}
}

// watchBlocked ends a wait at the leader for the reasons that end one here.
func (s *Session) watchBlocked() {
	l, why := &s.link, s.Client.Unblock.Load()
	stopsHTTP := s.stopped && s.Client.HTTP
	if s.leavingEndsWait(!s.requests.line[0].cmd.IsGetJob) || stopsHTTP {
		why = broker.UnblockLeaving
		s.SendAway()
	}
	switch {
	case s.stopped && !s.Client.HTTP: // see Stop
		s.closeStream(false)
		s.requests = requests{}
	case why != 0 && !l.signaled:
		l.signaled = true
		l.stream.Signal(message.AppendNumbers(nil, uint64(why), l.answered+1))
	}
}

// receiveReplies passes replies of the leader on to the client. It returns false if they make no sense.
func (s *Session) receiveReplies(f *message.Reader) bool {
	l, more := &s.link, f.Flag()
	if l.late == 0 || s.requests.sent > 0 {
		s.requests.repliedAt = s.Node.Clock.Now()
	}
	for n := f.Number(); n > 0 && !f.Bad; n-- {
		l.arriving = append(l.arriving, readDelivery(f))
	}
	b := f.Rest
	if more || len(l.partial) > 0 {
		l.partial = append(l.partial, b...)
		s.countForwarding()
		if b = l.partial; more {
			return !f.Bad
		}
	}
	for size := resp.ReplySize(b); size > 0; size = resp.ReplySize(b) {
		if l.late > 0 {
			s.dropLateReply(size)
			b = b[size:]
			continue
		}
		if s.requests.sent == 0 {
			return false
		}
		s.setBlocked(false)
		if l.answered++; s.takeReply(s.requests.line[0], b[:size]) {
			s.endRequest()
		} else {
			s.requests.sent = 0 // it is the only request, and is forwarded again
		}
		b = b[size:]
	}
	l.partial = append([]byte(nil), b...)
	return !f.Bad
}

// takeReply writes the reply to a request. It returns false if the request must begin again.
func (s *Session) takeReply(r *request, reply []byte) (replied bool) {
	from, replied := len(s.Reply.B), true
	switch kind, n, rest, _ := resp.CutHead(reply); {
	case r.cmd.IsWatch && kind == '$':
		s.link.offset += uint64(len(reply))
		s.addWatches(readWatches(&message.Reader{Rest: rest}))
	case r.places != nil && kind == '*' && n >= 0:
		s.link.offset += uint64(len(reply) - len(rest))
		s.mergeExec(r, rest)
	case r.split && kind != '-':
		replied = s.joinTurns(r, reply)
	default:
		s.passOn(reply)
	}
	if r.silent {
		s.dropReply(from)
	}
	return replied
}

// passOn appends bytes of the leader's replies, with their jobs.
func (s *Session) passOn(b []byte) {
	l, k := &s.link, 0
	shift := s.sentBytes + uint64(len(s.Reply.B)) - l.offset
	s.growReplies(len(b))
	s.Reply.B, l.offset = append(s.Reply.B, b...), l.offset+uint64(len(b))
	for ; k < len(l.arriving) && l.arriving[k].end <= l.offset; k++ {
		d := l.arriving[k]
		d.start, d.end = d.start+shift, d.end+shift
		s.sent, s.pops = append(s.sent, d), s.pops+int(message.NumberOf(d.popped))
		if !d.popped {
			if s.leaderDeliveries == nil {
				s.leaderDeliveries = &store.Deliveries{}
			}
			s.leaderDeliveries.Add(&d.id, d.turn)
		}
		if d.heldToken != 0 {
			s.sentAway = false // the job may have come in place of the error
			s.dropHeld()
			s.held = append(s.held, heldJob{id: d.id, token: d.heldToken, atLeader: true, remote: true})
		}
	}
	if l.seen += uint64(k); k == len(l.arriving) && cap(l.arriving) <= keepIDs {
		l.arriving = l.arriving[:0]
	} else {
		l.arriving = l.arriving[k:]
	}
}

// mergeExec runs the commands of a transaction that belong here, and puts their replies among those of the leader.
func (s *Session) mergeExec(r *request, replies []byte) {
	s.InExec, s.replyStart, s.execStart = true, len(s.Reply.B), len(s.Reply.B)
	defer func() { s.InExec = false }()
	s.Reply.Array(r.tx.n)
	limit := len(s.Reply.B) + len(replies) + s.ReplyLimit()
	for i, args := range r.tx.commands() {
		var theirs []byte
		if r.places[i].there {
			size := resp.ReplySize(replies)
			theirs, replies = replies[:size], replies[size:]
		}
		if r.places[i].here {
			s.link.offset += uint64(len(theirs))
			s.execOne(args, limit, &listSpan{first: -1, last: -1})
		} else {
			s.passOn(theirs)
		}
	}
}

// closeStream ends the stream. Its requests are not forwarded any more. gone says that the client has crashed.
func (s *Session) closeStream(gone bool) {
	l := &s.link
	if l.stream == nil {
		return
	}
	l.stream.Close(message.AppendNumbers(nil, l.seen, message.NumberOf(gone)))
	s.setBlocked(false)
	s.takeOverHeld(gone)
	if l.setup.consumer != 0 {
		s.Node.Consumers.Cut(wire.Tie{Consumer: l.setup.consumer, Stream: s.streams, Place: uint32(l.seen)})
	}
	*l, s.requests.sent, s.leaderDeliveries = link{}, 0, nil
}

// countForwarding counts the memory of requests, watched lists and the stream.
func (s *Session) countForwarding() {
	bytes := s.queuedBytes() + s.requests.bytes + s.surveyBytes() + cap(s.link.partial)
	if s.link.stream != nil {
		bytes += s.link.stream.Memory()
	} else if s.guest != nil {
		bytes += s.guest.stream.Memory()
	}
	s.Client.Memory.Set(broker.PartMulti, bytes)
}
