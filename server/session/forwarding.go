package session

import (
	"bytes"
	"slices"

	"github.com/disqo/disqo/replication/forward"
	"github.com/disqo/disqo/replication/forward/message"
	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session/access"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store/wire"
)

// A follower forwards the requests of a client over a stream to a session at the leader (forwarded.go). It has checked the
// client's rights, and it acknowledges or returns the jobs in the replies, because only it knows whether they arrive.

// forwarding has the commands of a session that wait for the leader, and the stream that carries them. They are one
// output.Pending, because their replies come in order over that stream.
type forwarding struct {
	s        *Session
	requests requests
	link     link
	streams  uint32 // the number of the latest stream
}

// Step implements output.Pending.
func (f *forwarding) Step() bool {
	owed := len(f.requests.line)
	if owed == 0 && f.link.stream == nil {
		return false
	}
	return f.s.settleRequests() || len(f.requests.line) < owed
}

// Due implements output.Pending. No request advances while a command blocks the session.
func (f *forwarding) Due() int64 {
	if len(f.requests.line) == 0 || f.s.blocking != nil {
		return 0
	}
	return sooner(f.requests.until, f.requests.deadline())
}

// Cancel implements output.Pending. As in Redis, the commands of a client that has gone still run, so it sends those that are
// in the stream.
func (f *forwarding) Cancel() {
	f.s.Flush()
	for _, r := range f.requests.line[:f.requests.sent] {
		f.s.auditForwarded(r, nil)
	}
}

// link is a session's stream to the leader.
type link struct {
	stream   *forward.Stream // nil: there is none
	epoch    uint64
	setup    setup  // what the leader knows of the session
	answered uint64 // how many requests have got their reply
	late     int    // requests that have timed out here; their replies come first
	blocked  bool   // the first request waits for an element
	holds    bool   // the client may have jobs that return when the stream ends
	signaled bool   // the leader was told to end the wait of the first request

	partial  []byte            // the beginning of the next reply
	offset   uint64            // where that is among all replies
	arriving []output.Delivery // the jobs in replies that are not passed on yet
	seen     uint64            // deliveries in earlier replies

	relay      *resp.Scanner // of the reply that is being relayed, or nil; see relay.go
	needsWhole bool          // partial is large, but cannot be relayed
}

type setup struct {
	proto    int
	database int32
	user     *acl.User
	name     *string
	worker   *broker.Worker
	consumer wire.Consumer
	relays   bool
}

// place says where a command of a forwarded transaction runs. SELECT runs at both nodes.
type place struct{ here, there bool }

// forward sends a request to the leader. It returns false if this node has no leader to send it to.
func (s *Session) forward(r *request) bool {
	l, idle := &s.leader.link, s.leader.requests.sent == 0
	if !idle && s.leader.requests.line[0].split {
		return false
	}
	if r.cmd.IsGetJob && !idle && s.namesPlainQueue(r) { // it may be split, and then it must be the only request
		return false
	}
	r.heldBack = idle && s.avoidsLeader(r)
	if r.heldBack || s.forwarded != nil || !s.openStream(idle) || s.awaitsStage(r) {
		return false
	}
	if l.late > 0 || !s.markPushes(r) { // a leader that is late gets no further work
		return false
	}
	s.asksLeader(r)
	now := setup{s.Reply.Proto, s.Client.Database.Load(), s.Access.User(), s.Client.Name.Load(), s.Consumer.Worker(), s.Consumer.NameIfNeeded(), l.setup.relays}
	var commands uint64
	if r.tx != nil {
		commands = s.placeExec(r)
	} else {
		r.readsRange = readsRange(r.cmd)
	}
	if r.readsRange {
		now.relays = s.mayRelay(r)
	}
	if now != l.setup {
		l.setup = now
		b := message.AppendNumbers(append(l.stream.Begin(), message.Setup), uint64(s.Node.Leader.Term()), uint64(now.proto), uint64(now.database))
		b = s.Consumer.AppendIdentity(message.AppendText(b, []byte(now.user.ForwardedRules())))
		l.stream.End(message.AppendNumbers(b, uint64(now.consumer), uint64(s.leader.streams), message.NumberOf(now.relays)))
	}
	r.sentAt = s.Node.Clock.Now()
	if r.marked {
		l.stream.End(appendMark(append(l.stream.Begin(), message.Mark), &r.pushMark, r.sentAt))
	}
	settled := l.seen - min(l.seen, uint64(s.Out.Unconfirmed()))
	if r.tx != nil {
		l.stream.End(s.appendExec(message.AppendNumbers(append(l.stream.Begin(), message.Exec), settled), r, commands))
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
	l, epoch := &s.leader.link, s.Node.Leader.Epoch()
	if l.stream != nil && l.epoch != epoch {
		if !idle {
			return false
		}
		s.closeStream(false)
	}
	if l.stream == nil {
		l.stream, l.epoch = s.Node.Leader.OpenStream(s.wake), epoch
		s.leader.streams++
	}
	return l.stream != nil
}

// placeExec notes where the commands of a transaction run, and returns how many of them run at the leader.
func (s *Session) placeExec(r *request) uint64 {
	places, count, all := make([]place, 0, r.tx.n), uint64(0), true
	ordered, replaces := s.changesLists(r.tx), s.replacesJobs(r.tx)
	deletes := replaces && s.deletesInCluster(r.tx)
	for cmd, args := range s.commandsOf(r.tx) {
		selects := cmd.Name == "select"
		withRemovals := replaces && cmd.IsAddJob              // the commands that stay here run after those of the leader
		withAdditions := deletes && s.followsScope(cmd, args) // see deletions.go
		belongsThere := withRemovals || withAdditions || route.AtLeaderInExec(s.view(), r.route, ordered, &cmd.Traits, args)
		there := selects || belongsThere && s.mayStillRun(cmd, args)
		here := selects || !there
		places = append(places, place{here, there})
		if here && !leavesNoTrace(cmd) {
			r.blocks = true
		}
		count, all = count+message.NumberOf(there), all && there && !selects
		r.readsRange = r.readsRange || readsRange(cmd)
	}
	r.places = places
	if all {
		r.places = nil
	}
	return count
}

// appendExec appends the count commands of a transaction that run at the leader.
func (s *Session) appendExec(b []byte, r *request, count uint64) []byte {
	b = message.AppendNumbers(appendWatches(b, r.tx.watched), count)
	for i, args := range r.tx.commands() {
		if cmd := s.find(args[0]); r.places == nil || r.places[i].there {
			b = resp.AppendArgs(b, cmd.Name, args[1:])
			if r.places == nil || !r.places[i].here {
				s.noteForwarded(r, cmd, args)
			}
		}
	}
	return b
}

// mayStillRun reports whether the user has kept the right to a command since MULTI. If not, this node refuses it.
func (s *Session) mayStillRun(cmd *Command, args [][]byte) bool {
	u := s.Access.User()
	return u.Unlimited() || s.Access.Check(u, &cmd.Traits, cmd.ActsAs, args) == ""
}

// noteForwarded counts a command of a request as one of this node. args is nil for the request itself.
func (s *Session) noteForwarded(r *request, cmd *Command, args [][]byte) {
	if cmd.IsGetJob {
		s.Node.Leader.NoteFetch()
		s.leader.link.holds = s.leader.link.holds || slices.ContainsFunc(s.wordsOf(r), func(word []byte) bool { return arg.Is(word, "HELD") })
	}
	if r.noted {
		return
	}
	s.Client.Command.Store(&cmd.Name)
	cmd.Count(s.stripe, 0, false)
	if s.Monitors.Any() {
		if args == nil {
			args = s.wordsOf(r)
		}
		s.Monitors.Send(s.Client, access.FullNamesIn(s.Access.Database(), &cmd.Traits, args, s.Config.Get()))
	}
}

// Flush sends the requests of a batch.
func (s *Session) Flush() {
	if s.leader.link.stream != nil {
		s.leader.link.stream.Flush()
	}
}

// receiveMax is the size of the unsent replies at which the session takes no more from the leader. So a client that reads
// slowly makes the leader wait, instead of filling the memory of this node.
const receiveMax = 1 << 20

// settleRequests takes what the leader has sent, and goes on with the requests. It reports whether there are new replies.
func (s *Session) settleRequests() bool {
	l, before := &s.leader.link, len(s.Reply.B)
	for l.stream != nil && len(s.Reply.B) < max(receiveMax, before+1) {
		msg, state := l.stream.Next()
		if msg == nil && state == forward.Open {
			break
		}
		switch {
		case len(msg) == 0:
			s.streamBroke()
		case msg[0] == message.Bounce:
			s.closeStream(false)
		case msg[0] == message.Blocked && l.late > 0:
			s.leader.link.endLateWait()
		case msg[0] == message.Blocked && s.leader.requests.sent > 0:
			s.setBlocked(true)
		case msg[0] != message.Replies || !s.receiveReplies(&message.Reader{Rest: msg[1:]}):
			s.streamBroke()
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
	if l := &s.leader.link; l.blocked != blocked {
		l.blocked, l.signaled = blocked, false
		s.Client.Unblock.Store(0)
		s.Client.Blocked.Store(blocked)
		s.Stats.Blocked.Add(2*int64(message.NumberOf(blocked)) - 1)
		if blocked && s.Access.RightsLost() {
			s.Client.Unblock.Store(broker.UnblockForbidden)
		}
	}
}

// watchBlocked ends a wait at the leader for the reasons that end one here.
func (s *Session) watchBlocked() {
	l, why := &s.leader.link, s.Client.Unblock.Load()
	stopsHTTP := s.stopped && s.Client.HTTP
	if s.leavingEndsWait(!s.leader.requests.line[0].cmd.IsGetJob) || stopsHTTP {
		why = broker.UnblockLeaving
		s.Consumer.SendAway()
	}
	switch {
	case s.stopped && !s.Client.HTTP: // see Stop
		s.closeStream(false)
		s.leader.requests = requests{}
	case why != 0 && !l.signaled:
		l.signaled = true
		l.stream.Signal(message.AppendNumbers(nil, uint64(why), l.answered+1))
	}
}

// receiveReplies passes replies of the leader on to the client. It returns false if they make no sense.
func (s *Session) receiveReplies(f *message.Reader) bool {
	l, more := &s.leader.link, f.Flag()
	if l.late == 0 || s.leader.requests.sent > 0 {
		s.leader.requests.repliedAt = s.Node.Clock.Now()
	}
	for n := f.Number(); n > 0 && !f.Bad; n-- {
		l.arriving = append(l.arriving, output.ReadDelivery(f))
	}
	b := f.Rest
	if l.relay != nil {
		b = s.relay(b)
	}
	if more || len(l.partial) > 0 {
		l.partial = append(l.partial, b...)
		s.countForwarding()
		b = l.partial
		if more && s.collectsOn() {
			return !f.Bad
		}
	}
	for size := resp.ReplySize(b); size > 0; size = resp.ReplySize(b) {
		if l.late > 0 {
			s.dropLateReply(size)
			b = b[size:]
			continue
		}
		if s.leader.requests.sent == 0 {
			return false
		}
		s.setBlocked(false)
		l.answered++
		if s.takeReply(s.leader.requests.line[0], b[:size]) {
			s.endRequest()
		} else {
			s.leader.requests.sent = 0 // it is the only request, and is forwarded again
		}
		b = b[size:]
	}
	if !more || !s.beginRelay(b) {
		l.partial, l.needsWhole = append([]byte(nil), b...), more
	}
	return !f.Bad
}

// takeReply writes the reply to a request. It returns false if the request must begin again.
func (s *Session) takeReply(r *request, reply []byte) (replied bool) {
	s.auditForwarded(r, reply)
	from, replied := len(s.Reply.B), true
	switch kind, n, rest, _ := resp.CutHead(reply); {
	case r.cmd.IsWatch && kind == '$':
		s.leader.link.offset += uint64(len(reply))
		s.addWatches(readWatches(&message.Reader{Rest: rest}))
	case r.places != nil && kind == '*' && n >= 0:
		s.leader.link.offset += uint64(len(reply) - len(rest))
		s.mergeExec(r, rest)
	case kind == '-' && bytes.HasPrefix(reply, []byte("-OOM ")):
		s.Node.Admission.CountLeader()
		s.passOn(reply)
	case r.split && kind != '-':
		replied = s.joinTurns(r, reply)
	default:
		s.passOn(reply)
	}
	if r.silent {
		s.Out.Suppress(from)
	}
	return replied
}

// passOn appends bytes of the leader's replies, with their jobs.
func (s *Session) passOn(b []byte) {
	l := &s.leader.link
	s.Out.Grow(len(b))
	k := s.Out.AppendWithJobs(b, l.offset, l.arriving)
	for i := range k {
		s.Consumer.DeliveredByLeader(s.Node, &l.arriving[i])
	}
	l.offset, l.seen = l.offset+uint64(len(b)), l.seen+uint64(k)
	if k == len(l.arriving) && cap(l.arriving) <= keepIDs {
		l.arriving = l.arriving[:0]
	} else {
		l.arriving = l.arriving[k:]
	}
}

// mergeExec runs the commands of a transaction that belong here, and puts their replies among those of the leader.
func (s *Session) mergeExec(r *request, replies []byte) {
	s.InExec = true
	defer func() { s.InExec = false }()
	s.Out.BeginExec(r.tx.n)
	limit := len(s.Reply.B) + len(replies) + s.Out.ReplyLimit()
	for i, args := range r.tx.commands() {
		var theirs []byte
		if r.places[i].there {
			size := resp.ReplySize(replies)
			theirs, replies = replies[:size], replies[size:]
		}
		if r.places[i].here {
			s.leader.link.offset += uint64(len(theirs))
			s.execOne(i, args, limit, &listSpan{first: -1, last: -1})
		} else {
			s.passOn(theirs)
		}
	}
}

// closeStream ends the stream. Its requests are not forwarded any more. gone says that the client has crashed.
func (s *Session) closeStream(gone bool) {
	l := &s.leader.link
	if l.stream == nil {
		return
	}
	l.stream.Close(message.AppendNumbers(nil, l.seen, message.NumberOf(gone)))
	s.setBlocked(false)
	s.Consumer.StreamClosed(gone)
	if l.setup.consumer != 0 {
		s.Node.Consumers.Cut(wire.Tie{Consumer: l.setup.consumer, Stream: s.leader.streams, Place: uint32(l.seen)})
	}
	*l, s.leader.requests.sent = link{}, 0
}

// countForwarding counts the memory of requests, watched lists and the stream.
func (s *Session) countForwarding() {
	bytes := s.queuedBytes() + s.leader.requests.bytes + s.leader.requests.queryBytes() + cap(s.leader.link.partial)
	if s.leader.link.stream != nil {
		bytes += s.leader.link.stream.Memory()
	} else if s.forwarded != nil {
		bytes += s.forwarded.stream.Memory()
	}
	s.Client.Memory.Set(broker.PartMulti, bytes)
}
