package session

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/leader"
	"github.com/disqo/disqo/server/node/queuequery"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session/access"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store/wire"
)

// A command for the leader that cannot run at once becomes a request. The requests of a session stand in a line. Each is
// forwarded (forwarding.go), or waits until this node can run it. If the leader changes, those without a reply begin again.

// request is a command that waits for the leader, or for its reply.
type request struct {
	cmd   *Command
	words []byte       // as the client has sent them, in RESP
	tx    *transaction // of EXEC
	route route.Route
	history
	timeout int64  // that the client has set, in milliseconds; 0: none
	silent  bool   // CLIENT REPLY suppresses its reply
	after   []byte // the replies to later commands that needed no leader

	deferred []deferredCommand
	reach    *reach // nil until it is needed

	// While it is forwarded.
	sentAt     int64   // in milliseconds
	end        uint64  // where it ends in the stream
	split      bool    // it is a GETJOB of which the leader gets only a part; see turns.go
	places     []place // of the commands of EXEC; nil: all run at the leader
	readsRange bool    // it has a command for which readsRange is true
	blocks     bool    // later commands may depend on those that run here

	// While it waits here, or runs.
	heldBack   bool          // it was not forwarded because the leader is silent
	ungathered wire.QueueSet // the queues that it skips, so its round does not ask for them
	round      *leader.Round
	query      *queuequery.Query
	ahead      bool // its queue query began before its turn, and that of the next request may
	keyListing *keyListing
	step       gatherStep // that follows the round
	giveUpAt   int64      // on the round
	wantsLoan  int        // it waits until it can borrow so many bytes; see ranges.go
	runs       bool       // it waits for an element
	noted      bool       // it is in the statistics
}

// requests is the line of a session.
type requests struct {
	line  []*request
	sent  int   // the first ones are forwarded
	bytes int   // their size
	until int64 // when the first one gives up, if it is not forwarded; 0: never
	spare []*request
	args  [][]byte // reused by wordsOf

	repliedAt int64 // when a leader last sent replies, in milliseconds
	lateMove  lateMove

	deferredAdds []uint16 // the hash of the queue of each deferred ADDJOB, in order
}

const (
	// If this many requests wait, or they have this many bytes, the session executes no more commands.
	requestsMax     = 1024
	requestBytesMax = 1 << 20

	spareRequests = 32 // kept for reuse, if they are small
	spareBytes    = 1 << 10

	// A list command waits for a leader for cluster-node-timeout and leaderGrace. A command about jobs waits for jobsGrace,
	// and then runs here. Both are in milliseconds.
	leaderGrace = 5000
	jobsGrace   = 2000
)

const (
	errNoLeader  fault.Reply = "TRYAGAIN no node serves lists at the moment, so the command was not executed; CLUSTER NODES shows the state of the cluster"
	errGathering fault.Reply = "TRYAGAIN the leader is still collecting the jobs of this list from other nodes, so the command was not executed"
)

// requestsBlock reports whether a request must finish before the next command can be executed.
func (s *Session) requestsBlock() bool {
	q := &s.leader.requests
	if len(q.line) == 0 {
		return false
	}
	last := q.line[len(q.line)-1]
	changesSession := last.cmd.IsWatch || last.cmd.Barrier || last.blocks
	waitsHere := q.sent < len(q.line) && !last.ahead
	linkIsBusy := s.leader.link.blocked || s.leader.link.relay != nil
	return s.parked != nil || waitsHere || changesSession || linkIsBusy || len(q.line) >= requestsMax || q.bytes >= requestBytesMax
}

// dispatch runs a command in a cluster with a leader, or makes a request of it. full are args with the full names of queues.
// It returns false if the command must be parked.
func (s *Session) dispatch(cmd *Command, args, full [][]byte) bool {
	r, waits := s.routeOf(cmd, full), len(s.leader.requests.line) > 0
	if s.forwarded != nil {
		r = max(r, route.PrefersLeader)
	}
	switch {
	case len(s.leader.requests.deferredAdds) > 0 && s.awaitsDeferred(cmd, full):
		return false
	case r == route.Local && waits && cmd.Name != "multi":
		return s.deferCommand(cmd, args, full)
	case r == route.Local && s.mayNeedRules(cmd):
		s.pushRequest(route.AwaitsRules, cmd, args)
	case r == route.Local:
		s.runHere(cmd, args, full)
	case waits || s.leader.requests.mayResumeMove(cmd) || !s.runIfGathered(r, cmd, args, full):
		s.pushRequest(r, cmd, args)
		s.queryAhead()
	}
	return true
}

// runIfGathered runs a command if this node serves the lists and has all that the command needs.
func (s *Session) runIfGathered(r route.Route, cmd *Command, args, full [][]byte) bool {
	if r == route.AsksNodes || !s.enterLeader() {
		return false
	}
	defer s.leaveLeader()
	if ungathered := s.Node.Leader.Deferred(); ungathered != "" && s.usesAny(ungathered, cmd, full, s.tx) {
		return false
	}
	if r == route.NeedsLeader {
		if w := s.needsOf(r, cmd, full, s.tx); w.ListKeys || len(w.Queues)+len(w.Reads) > 0 {
			return false
		}
	}
	s.runHere(cmd, args, full)
	return true
}

// runHere runs a command that may use lists. If it waits for an element, it can begin again at another leader.
func (s *Session) runHere(cmd *Command, args, full [][]byte) {
	epoch, followsLeader := uint64(0), cmd.Lists != route.NoLists || cmd.IsExec || s.forwarded != nil
	if followsLeader {
		epoch = s.Node.Leader.Epoch()
		s.Node.Queues.ExpireLists()
	}
	t := s.tx
	if cmd.Flags&catalog.Overtakes == 0 && s.WaitsForCopies() {
		s.runAhead(cmd, full)
	} else {
		s.run(cmd, full)
	}
	if s.Out.Wanted() > 0 {
		s.waitForLoan(cmd, args, t)
	}
	if w := s.waiter(); w != nil {
		w.cmd, w.epoch, w.followsLeader, w.words = cmd, epoch, followsLeader, resp.AppendArgs(w.words[:0], cmd.Name, args[1:])
	}
}

// pushRequest puts a command at the end of the line.
func (s *Session) pushRequest(where route.Route, cmd *Command, args [][]byte) {
	r := s.leader.requests.newRequest(where, cmd)
	r.words, r.history, r.silent = resp.AppendArgs(r.words, cmd.Name, args[1:]), s.attempt.history, s.Out.Silent()
	r.began = cmp.Or(r.began, s.Node.Clock.Now())
	r.timeout = s.timeoutOf(cmd, args)
	s.leader.requests.resumeMove(r)
	if cmd.IsExec {
		r.tx = s.takeTransaction()
	}
	s.leader.requests.line = append(s.leader.requests.line, r)
	s.leader.requests.bytes += r.size()
}

func (q *requests) newRequest(where route.Route, cmd *Command) (r *request) {
	if k := len(q.spare) - 1; k >= 0 {
		r, q.spare = q.spare[k], q.spare[:k]
	} else {
		r = &request{}
	}
	r.cmd, r.route = cmd, where
	return r
}

func (r *request) size() int {
	if r.tx != nil {
		return cap(r.tx.buf)
	}
	return len(r.words)
}

// restartWait turns a command that waits for an element into a request, so that it begins again. The caller must have claimed the waiter.
func (s *Session) restartWait(w *waiter) {
	s.endWait()
	if len(s.leader.requests.line) > 0 {
		s.leader.requests.line[0].runs = false
		return
	}
	r := s.leader.requests.newRequest(route.PrefersLeader, w.cmd)
	if w.followsLeader {
		r.route = route.NeedsLeader
	}
	r.history = s.attempt.history
	if w.until != 0 && s.forwarded == nil {
		r.timeout = w.until - w.began
	}
	r.words, r.began, r.silent, r.noted = append(r.words, w.words...), w.began, w.silent, true
	s.leader.requests.line = append(s.leader.requests.line, r)
	s.leader.requests.bytes += r.size()
}

// deferReplies is called after a command whose reply begins at from. If requests are before it, the reply waits for theirs.
func (s *Session) deferReplies(from int) {
	if line := s.leader.requests.line; len(line) > 0 && from < len(s.Reply.B) {
		last := line[len(line)-1]
		last.after = append(last.after, s.Reply.B[from:]...)
		s.leader.requests.bytes += len(s.Reply.B) - from
		s.Out.Truncate(from)
	}
}

// endRequest removes the first request, whose reply is written.
func (s *Session) endRequest() {
	q := &s.leader.requests
	r := q.line[0]
	after := r.after
	if r.deferred != nil {
		after = s.runDeferred(r)
	}
	s.Out.Append(after)
	q.bytes -= r.size() + len(r.after)
	q.line[0], q.sent, q.until = nil, max(0, q.sent-1), 0
	if len(q.line) == 1 {
		q.line = q.line[:0]
	} else {
		q.line = q.line[1:]
	}
	if len(q.spare) < spareRequests && cap(r.words) <= spareBytes {
		*r = request{words: r.words[:0]}
		q.spare = append(q.spare, r)
	}
}

// failRequest answers the first request with an error.
func (s *Session) failRequest(text string) {
	r := s.leader.requests.line[0]
	if r.retried {
		s.auditForwarded(r, nil)
	}
	if r.mayHavePushed() {
		text = fault.Refusal(r.cmd.Name, fault.Unanswered)
	}
	if !r.silent {
		s.Reply.Error(text)
	}
	s.endRequest()
}

// advance forwards or runs the requests that wait, as far as that is possible now.
func (s *Session) advance() {
	q := &s.leader.requests
	for q.sent < len(q.line) && s.waiter() == nil {
		switch r := q.line[q.sent]; {
		case r.runs:
			s.endRequest()
		case r.wantsLoan > 0 && s.awaitsLoan(r):
			return
		case r.route == route.AwaitsRules:
			if !s.decideRoute(r) {
				return
			}
		case r.route == route.AsksNodes && q.sent == 0 && s.Node.Queries.AsFollower():
			if !s.runAfterQuery(r) {
				return
			}
		case r.route == route.AsksNodes:
			s.leader.requests.leaveToLeader(r)
		case s.awaitsReplies(r):
			q.until = 0
			return
		case s.forward(r):
			q.sent, q.until, r.round, r.query, r.ahead = q.sent+1, 0, nil, nil, false
		case q.sent > 0, !s.tryRequest(r):
			return
		}
	}
}

// tryRequest runs the first request here, or gives up on it. It returns false if the request must wait.
func (s *Session) tryRequest(r *request) bool {
	if s.awaitsClientsNode(r) {
		return false
	}
	leads := s.enterLeader()
	if leads {
		defer s.leaveLeader()
	}
	ungathered := s.awaitsStage(r)
	if leads && !ungathered {
		return s.runWhenGathered(r)
	}
	r.round, r.query, r.ungathered = nil, nil, ""
	if s.forwarded != nil && !leads {
		return false
	}
	now, sick := s.Node.Clock.Now(), s.Sickness()
	since, refusal := cmp.Or(s.Node.Leader.VacantSince(), now), errNoLeader
	if ungathered {
		since, refusal = s.Node.Peers.View().TookOverAt, errGathering
	}
	s.leader.requests.until = since + jobsGrace
	if r.route == route.NeedsLeader {
		s.leader.requests.until += s.leaderWait() - jobsGrace
	}
	switch over := now >= s.leader.requests.until || s.stopped; {
	case sick != nil:
		s.failRequest(s.sickError(sick))
	case s.Node.Peers.Standalone(), r.route == route.PrefersLeader && s.givesUpOnLeader(over):
		s.runRequest(r)
	case over:
		s.failRequest(string(refusal))
	case r.heldBack:
		s.leader.requests.until = now + holdBackStep
		return false
	default:
		return false
	}
	return true
}

// leaderWait returns for how many milliseconds a list command waits.
func (s *Session) leaderWait() int64 { return int64(s.Config.Get().ClusterNodeTimeout) + leaderGrace }

// runWhenGathered runs the first request at the leader once the followers have handed over its queues, or fails it if that takes
// too long. It returns false if the request must wait.
func (s *Session) runWhenGathered(r *request) bool {
	s.noteUngathered(r)
	if r.route == route.PrefersLeader {
		s.runRequest(r)
		return true
	}
	if r.query != nil || s.gather(r) {
		return s.runAfterQuery(r)
	}
	now := s.Node.Clock.Now()
	r.giveUpAt = cmp.Or(r.giveUpAt, now+s.leaderWait())
	if now < r.giveUpAt {
		s.leader.requests.until = r.giveUpAt
		return false
	}
	s.failRequest(string(errGathering))
	return true
}

// gatherStep is a question to the followers that a request may need. They are asked in this order.
type gatherStep uint8

const (
	nameFlushed  gatherStep = iota // which queues must a flush gather?
	gatherQueues                   // hand over the queues that the request changes
	nameOthers                     // which queues are left? It comes last, so that it names none that the request may empty
)

// gather goes on with collecting what a request needs from the followers, and reports whether that is done. Without a round, it
// begins anew.
func (s *Session) gather(r *request) bool {
	if r.round == nil {
		r.step, r.keyListing = nameFlushed, nil
	} else if !r.round.Done() {
		return false
	}
	for w := s.needsOfRequest(r); r.round == nil || r.round.Done(); r.step++ {
		if r.round != nil && r.round.Failed() {
			r.round = nil
			s.wake()
			return false
		}
		switch r.step {
		case nameFlushed:
			if w.Flushes {
				r.round = s.Node.Leader.ListKeysForFlush(s.wake)
			}
		case gatherQueues:
			s.beginGathering(r, w)
		case nameOthers:
			if !w.ListKeys || w.Flushes { // a flush leaves nothing at other nodes
				return true
			}
			s.beginKeyListing(r)
		default:
			r.keyListing.names = r.round.Named()
			return true
		}
	}
	return false
}

// beginGathering asks for the queues of a request, unless the leader has them all.
func (s *Session) beginGathering(r *request, w route.Needs) {
	if w.Flushes {
		for _, name := range r.round.Named() {
			if _, own := s.Access.InDatabase(name); own || r.cmd.Name != "flushdb" {
				w.AddQueue(s.Node.Leader, []byte(name))
			}
		}
	}
	if len(w.Queues) > 0 {
		s.addUpcoming(&w)
		r.round = s.Node.Leader.Gather(w.Queues, s.wake)
	}
}

// wordsOf returns the words of a request. The next call overwrites the slice.
func (s *Session) wordsOf(r *request) [][]byte {
	args, _, _ := resp.CutCommand(r.words, s.leader.requests.args[:0])
	if len(args) <= keepIDs {
		s.leader.requests.args = args
	}
	return args
}

// fullWordsOf returns the words of a request with the full names of queues. The next call may overwrite the slice.
func (s *Session) fullWordsOf(r *request) [][]byte {
	return access.FullNamesIn(s.Access.Database(), &r.cmd.Traits, s.wordsOf(r), s.Config.Get())
}

// runRequest runs the first request here. The client may have begun a later transaction meanwhile.
func (s *Session) runRequest(r *request) {
	defer s.restore(s.save())
	s.tx, s.attempt = r.tx, attempt{history: r.history, counted: s.attempt.counted || r.noted, keyListing: r.keyListing, query: r.query, ungathered: r.ungathered}
	s.Out.SetReplies(!r.silent, false)
	from, args := s.Out.BeginReply(), slices.Clone(s.wordsOf(r))
	s.lastTick = s.Ticks() // the wait does not count for the command
	s.runHere(r.cmd, args, access.FullNamesIn(s.Access.Database(), &r.cmd.Traits, args, s.Config.Get()))
	s.Out.EndReply(from)
	r.runs, r.noted, r.round, s.leader.requests.until = s.waiter() != nil, true, nil, 0
	if !r.runs && r.wantsLoan == 0 {
		s.endRequest()
	}
}

// givesUpOnLeader reports whether a request that only prefers the leader stops waiting for it.
func (s *Session) givesUpOnLeader(timeIsUp bool) bool { return timeIsUp || s.Node.Leader.IsSilent() }
