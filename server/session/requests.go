package session

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/leader"
	"github.com/disqo/disqo/server/node/queuequery"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session/access"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// requests has the commands of a session that cannot run at once, because they need the leader or data of other nodes. They stand in a
// line. Each is forwarded over the session's stream (forwarding.go, replies.go), or waits until this node can run it. Together they are one
// output.Pending.
//
// It guarantees:
//
//   - The commands take effect, and get their replies, in the order in which the client has sent them.
//   - If the leader changes, a request without a reply begins again only if that is harmless. Otherwise it gets an error (repeats.go).
//   - A request with a timeout is answered in time, even if the leader is silent (timeouts.go).
//
// The main race is with a leader that fails before its reply arrives:
//
//	this node                               old leader              new leader
//	LPUSH, with a mark  ----------------->  adds the element,
//	                                        copies it, and fails    gathers the element
//	the stream breaks: streamLost
//	LPUSH, with the same mark  ---------------------------------->  finds the element by its id
//	replies once  <-----------------------------------------------  adds nothing
type requests struct {
	s *Session

	line  []*request
	sent  int         // the first ones are forwarded
	bytes int         // their size
	until unit.Millis // when the first one gives up, if it is not forwarded; 0: never
	spare []*request
	args  [][]byte // reused by wordsOf

	link      link
	streams   uint32      // the number of the latest stream
	repliedAt unit.Millis // when a leader last sent replies
	lateMove  lateMove

	deferredAdds []uint16 // the hash of the queue of each deferred ADDJOB, in order
}

// request is a command that waits for the leader, or for its reply.
type request struct {
	cmd   *Command
	words []byte       // as the client has sent them, in RESP
	tx    *transaction // of EXEC
	route route.Route
	history
	timeout unit.Millis // that the client has set, in milliseconds; 0: none
	silent  bool        // CLIENT REPLY suppresses its reply
	after   []byte      // the replies to later commands that needed no leader

	deferred []deferredCommand
	reach    *reach // nil until it is needed

	// While it is forwarded.
	sentAt     unit.Millis // in milliseconds
	end        uint64      // where it ends in the stream
	split      bool        // it is a GETJOB of which the leader gets only a part; see turns.go
	places     []place     // of the commands of EXEC; nil: all run at the leader
	readsRange bool        // it has a command for which readsRange is true
	blocks     bool        // later commands may depend on those that run here

	// While it waits here, or runs.
	phase      requestPhase
	ungathered wire.QueueSet // the queues that it skips, so its round does not ask for them
	round      *leader.Round
	query      *queuequery.Query
	keyListing *keyListing
	step       gatherStep  // that follows the round
	giveUpAt   unit.Millis // on the round
	wantsLoan  int         // it waits until it can borrow so many bytes; see ranges.go
	noted      bool        // it is in the statistics
}

// requestPhase says how far a request is that is not forwarded.
type requestPhase uint8

const (
	awaitsTurn    requestPhase = iota
	queriesAhead               // its queue query began before its turn, and that of the next request may
	awaitsElement              // it has run here, and blocks
)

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

func (q *requests) isEmpty() bool { return len(q.line) == 0 }

// isForwarded reports whether the leader has a request of the session.
func (q *requests) isForwarded() bool { return q.sent > 0 }

// abandon forgets all requests without a reply, because the connection is about to be closed.
func (q *requests) abandon() {
	q.s.HearsStop = false // the client would take the announcement for the reply to a command that may have run
	*q = requests{s: q.s, link: q.link, streams: q.streams}
}

// Step implements output.Pending.
func (q *requests) Step() bool {
	owed := len(q.line)
	if owed == 0 && q.link.stream == nil {
		return false
	}
	return q.settle() || len(q.line) < owed
}

// Due implements output.Pending. No request advances while a command blocks the session.
func (q *requests) Due() unit.Millis {
	if len(q.line) == 0 || q.s.blocking != nil {
		return 0
	}
	return sooner(q.until, q.deadline())
}

// Cancel implements output.Pending. As in Redis, the commands of a client that has gone still run, so it sends those that are
// in the stream.
func (q *requests) Cancel() {
	q.Flush()
	for _, r := range q.line[:q.sent] {
		q.s.auditForwarded(r, nil)
	}
}

// blocksSession reports whether a request must finish before the next command can be executed.
func (q *requests) blocksSession() bool {
	s := q.s
	if len(q.line) == 0 {
		return false
	}
	last := q.line[len(q.line)-1]
	changesSession := last.cmd.IsWatch || last.cmd.Barrier || last.blocks
	waitsHere := q.sent < len(q.line) && last.phase != queriesAhead
	linkIsBusy := q.isBlocked() || q.link.relay != nil
	return s.parked != nil || waitsHere || changesSession || linkIsBusy || len(q.line) >= requestsMax || q.bytes >= requestBytesMax
}

// dispatch runs a command in a cluster with a leader, or makes a request of it. full are args with the full names of queues.
// It returns false if the command must be parked.
func (q *requests) dispatch(cmd *Command, args, full [][]byte) bool {
	s := q.s
	r := s.routeOf(cmd, full)
	waits := len(q.line) > 0
	if s.forwarded != nil {
		r = max(r, route.PrefersLeader)
	}
	switch {
	case len(q.deferredAdds) > 0 && q.awaitsDeferred(cmd, full):
		return false
	case r == route.Local && waits && cmd.Name != "multi":
		return q.deferCommand(cmd, args, full)
	case r == route.Local && q.mayNeedRules(cmd), !waits && q.awaitsVote(cmd):
		q.push(route.Undecided, cmd, args)
	case r == route.Local:
		s.runHere(cmd, args, full)
	case waits || q.mayResumeMove(cmd) || !q.runIfGathered(r, cmd, args, full):
		q.push(r, cmd, args)
		q.queryAhead()
	}
	return true
}

// runIfGathered runs a command if this node serves the lists and has all that the command needs.
func (q *requests) runIfGathered(r route.Route, cmd *Command, args, full [][]byte) bool {
	s := q.s
	if r == route.AsksNodes || !s.atomic.enterLeader() {
		return false
	}
	defer s.atomic.leaveLeader()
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

// push puts a command at the end of the line.
func (q *requests) push(where route.Route, cmd *Command, args [][]byte) {
	s := q.s
	r := q.newRequest(where, cmd)
	r.words = resp.AppendArgs(r.words, cmd.Name, args[1:])
	r.history = s.attempt.history
	r.silent = s.Out.Silent()
	r.began = cmp.Or(r.began, s.Node.Clock.Now())
	r.timeout = q.timeoutOf(cmd, args)
	q.resumeMove(r)
	if cmd.IsExec {
		r.tx = s.takeTransaction()
	}
	q.line = append(q.line, r)
	q.bytes += r.size()
}

func (q *requests) newRequest(where route.Route, cmd *Command) (r *request) {
	if k := len(q.spare) - 1; k >= 0 {
		r = q.spare[k]
		q.spare = q.spare[:k]
	} else {
		r = &request{}
	}
	r.cmd = cmd
	r.route = where
	return r
}

func (r *request) size() int {
	if r.tx != nil {
		return r.tx.memory()
	}
	return len(r.words)
}

// restartWait turns a command that waits for an element into a request, so that it begins again. The caller must have claimed the waiter.
func (q *requests) restartWait(w *waiter) {
	s := q.s
	s.endWait()
	if len(q.line) > 0 {
		q.line[0].phase = awaitsTurn
		return
	}
	r := q.newRequest(route.PrefersLeader, w.cmd)
	if w.followsLeader {
		r.route = route.NeedsLeader
	}
	r.history = s.attempt.history
	if w.until != 0 && s.forwarded == nil {
		r.timeout = w.until - w.began
	}
	r.words = append(r.words, w.words...)
	r.began = w.began
	r.silent = w.silent
	r.noted = true
	q.line = append(q.line, r)
	q.bytes += r.size()
}

// deferReplies is called after a command whose reply begins at from. If requests are before it, the reply waits for theirs.
func (q *requests) deferReplies(from int) {
	s := q.s
	if line := q.line; len(line) > 0 && from < len(s.Reply.B) {
		last := line[len(line)-1]
		last.after = append(last.after, s.Reply.B[from:]...)
		q.bytes += len(s.Reply.B) - from
		s.Out.Truncate(from)
	}
}

// endFirst removes the first request, whose reply is written.
func (q *requests) endFirst() {
	s := q.s
	r := q.line[0]
	after := r.after
	if r.deferred != nil {
		after = q.runDeferred(r)
	}
	s.Out.Append(after)
	q.bytes -= r.size() + len(r.after)
	q.line[0] = nil
	q.sent = max(0, q.sent-1)
	q.until = 0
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

// failFirst answers the first request with an error.
func (q *requests) failFirst(text string) {
	s := q.s
	r := q.line[0]
	if r.retried {
		s.auditForwarded(r, nil)
	}
	if r.mayHavePushed() {
		text = fault.Refusal(r.cmd.Name, fault.Unanswered)
	}
	if !r.silent {
		s.Reply.Error(text)
	}
	q.endFirst()
}

// advance forwards or runs the requests that wait, as far as that is possible now.
func (q *requests) advance() {
	s := q.s
	for q.sent < len(q.line) && s.waiter() == nil {
		switch r := q.line[q.sent]; {
		case r.phase == awaitsElement:
			q.endFirst()
		case r.wantsLoan > 0 && q.awaitsLoan(r):
			return
		case r.route == route.Undecided:
			if !q.decideRoute(r) {
				return
			}
		case r.route == route.AsksNodes && q.sent == 0 && s.Node.Queries.AsFollower():
			if !q.runAfterQuery(r) {
				return
			}
		case r.route == route.AsksNodes:
			q.leaveToLeader(r)
		case q.awaitsReplies(r):
			q.until = 0
			return
		case !q.forwardOrRun(r):
			return
		}
	}
}

// forwardOrRun sends the next request to the leader, or else tries it here if it is the first. It returns false if the request must wait.
func (q *requests) forwardOrRun(r *request) bool {
	result := q.forward(r)
	if result != wasSent {
		return q.sent == 0 && q.tryHere(r, result)
	}
	q.sent++
	q.until = 0
	r.phase = awaitsTurn
	r.round = nil
	r.query = nil
	return true
}

// tryHere runs the first request here, or gives up on it. It returns false if the request must wait.
func (q *requests) tryHere(r *request, why sending) bool {
	s := q.s
	if q.awaitsClientsNode(r) {
		return false
	}
	leads := s.atomic.enterLeader()
	if leads {
		defer s.atomic.leaveLeader()
	}
	ungathered := q.awaitsStage(r)
	if leads && !ungathered {
		return q.runWhenGathered(r)
	}
	r.round = nil
	r.query = nil
	r.ungathered = ""
	if s.forwarded != nil && !leads {
		return false
	}
	now := s.Node.Clock.Now()
	sick := s.Sickness()
	since := cmp.Or(s.Node.Leader.VacantSince(), now)
	refusal := errNoLeader
	if ungathered {
		since = s.Node.Peers.View().TookOverAt
		refusal = errGathering
	}
	q.until = since + jobsGrace
	if r.route == route.NeedsLeader {
		q.until += q.leaderWait() - jobsGrace
	}
	switch over := now >= q.until || s.stopped; {
	case sick != nil:
		q.failFirst(s.sickError(sick))
	case !s.stopped && q.waitForVote(r):
		return false
	case (r.cmd.IsAddJob || r.tx != nil) && q.awaitsVote(r.cmd): // it must not add a job here without a majority
		q.giveUpOnVote(r)
	case s.Node.Peers.Standalone(), r.route == route.PrefersLeader && q.givesUpOnLeader(over):
		q.run(r)
	case over:
		q.failFirst(string(refusal))
	case why == wasHeldBack:
		q.until = now + holdBackStep
		return false
	default:
		return false
	}
	return true
}

// leaderWait returns for how many milliseconds a list command waits.
func (q *requests) leaderWait() unit.Millis {
	s := q.s
	return unit.Millis(s.Config.Get().ClusterNodeTimeout) + leaderGrace
}

// wordsOf returns the words of a request. The next call overwrites the slice.
func (q *requests) wordsOf(r *request) [][]byte {
	args, _, _ := resp.CutCommand(r.words, q.args[:0])
	if len(args) <= keepIDs {
		q.args = args
	}
	return args
}

// fullWordsOf returns the words of a request with the full names of queues. The next call may overwrite the slice.
func (q *requests) fullWordsOf(r *request) [][]byte {
	s := q.s
	return access.FullNamesIn(s.Access.Database(), &r.cmd.Traits, q.wordsOf(r), s.Config.Get())
}

// run runs the first request here. The client may have begun a later transaction meanwhile.
func (q *requests) run(r *request) {
	s := q.s
	defer s.restore(s.save())
	s.tx = r.tx
	s.attempt = attempt{history: r.history, counted: s.attempt.counted || r.noted, keyListing: r.keyListing, query: r.query, ungathered: r.ungathered}
	s.Out.SetReplies(!r.silent, output.SkipNone)
	from := s.Out.BeginReply()
	args := slices.Clone(q.wordsOf(r))
	s.lastTick = s.Ticks() // the wait does not count for the command
	s.runHere(r.cmd, args, access.FullNamesIn(s.Access.Database(), &r.cmd.Traits, args, s.Config.Get()))
	s.Out.EndReply(from)
	r.noted = true
	r.round = nil
	q.until = 0
	if s.waiter() != nil {
		r.phase = awaitsElement
	} else if r.wantsLoan == 0 {
		q.endFirst()
	}
}

// givesUpOnLeader reports whether a request that only prefers the leader stops waiting for it.
func (q *requests) givesUpOnLeader(timeIsUp bool) bool {
	s := q.s
	return timeIsUp || s.Node.Leader.IsSilent()
}
