package session

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/resp"
)

// A command for the leader that cannot run at once becomes a request. The requests of a session stand in a line. Each is
// forwarded (forwarding.go), or waits until this node can run it. If the leader changes, those without a reply begin again.

// request is a command that waits for the leader, or for its reply.
type request struct {
	cmd   *Command
	words []byte       // as the client has sent them, in RESP
	tx    *transaction // of EXEC
	route route
	history
	silent bool   // CLIENT REPLY suppresses its reply
	after  []byte // the replies to later commands that needed no leader

	// While it is forwarded.
	end    uint64  // where it ends in the stream
	split  bool    // it is a GETJOB of which the leader gets only a part; see turns.go
	places []place // of the commands of EXEC; nil: all run at the leader

	// While it waits here, or runs.
	round    *node.Round
	survey   *node.Survey
	ahead    bool // its survey began before its turn, and that of the next request may
	census   []string
	counted  bool  // census is complete
	giveUpAt int64 // on the round
	runs     bool  // it waits for an element
	noted    bool  // it is in the statistics
}

// history is what a command must know about earlier attempts to run it.
type history struct {
	began   int64  // when the client sent it, in milliseconds; 0: now
	nonce   uint64 // of a move: marks the element, so that a second attempt finds it
	retried bool   // an earlier attempt may have run
}

// requests is the line of a session.
type requests struct {
	line  []*request
	sent  int   // the first ones are forwarded
	bytes int   // their size
	until int64 // when the first one gives up, if it is not forwarded; 0: never
	spare []*request
	args  [][]byte // reused by wordsOf

	survey *node.Survey // of the request that runs; may be nil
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
	errNoLeader  Fault = "TRYAGAIN no node serves lists at the moment, so the command was not executed; CLUSTER NODES shows the state of the cluster"
	errGathering Fault = "TRYAGAIN the leader is still collecting the jobs of this list from other nodes, so the command was not executed"
)

// Owes reports whether replies are still to come for commands that were executed.
func (s *Session) Owes() bool { return s.WaitsForCopies() || len(s.requests.line) > 0 }

// requestsBlock reports whether a request must finish before the next command can be executed.
func (s *Session) requestsBlock() bool {
	q := &s.requests
	if len(q.line) == 0 {
		return false
	}
	last := q.line[len(q.line)-1]
	changesSession := last.cmd.isWatch || last.places != nil
	waitsHere := q.sent < len(q.line) && !last.ahead
	return s.parked != nil || waitsHere || changesSession || s.link.blocked || len(q.line) >= requestsMax || q.bytes >= requestBytesMax
}

// dispatch runs a command in a cluster with a leader, or makes a request of it. full are args with the full names of queues.
// It returns false if the command must be parked.
func (s *Session) dispatch(cmd *Command, args, full [][]byte) bool {
	r, waits := s.routeOf(cmd, full), len(s.requests.line) > 0
	if s.guest != nil {
		r = max(r, prefersLeader)
	}
	switch {
	case r == local && waits && cmd.Name != "multi":
		return false
	case r == local && s.mayNeedRules(cmd):
		s.pushRequest(awaitsRules, cmd, args)
	case r == local:
		s.runHere(cmd, args, full)
	case waits || !s.runIfGathered(r, cmd, args, full):
		s.pushRequest(r, cmd, args)
		s.surveyAhead()
	}
	return true
}

// runIfGathered runs a command if this node serves the lists and has all that the command needs.
func (s *Session) runIfGathered(r route, cmd *Command, args, full [][]byte) bool {
	if r == asksNodes || !s.Node.Enter() {
		return false
	}
	defer s.Broker.Node.Leave()
	if r == needsLeader {
		if w := s.needsOf(r, cmd, full, s.tx); w.census || len(w.queues)+len(w.reads) > 0 {
			return false
		}
	}
	s.runHere(cmd, args, full)
	return true
}

// runHere runs a command that may use lists. If it waits for an element, it can begin again at another leader.
func (s *Session) runHere(cmd *Command, args, full [][]byte) {
	epoch, followsLeader := uint64(0), cmd.Lists != NoLists || cmd.isExec || s.guest != nil
	if followsLeader {
		epoch = s.Node.Epoch()
		s.Node.ExpireLists()
	}
	if s.run(cmd, full); s.waiter != nil {
		w := s.waiter
		w.cmd, w.epoch, w.followsLeader, w.words = cmd, epoch, followsLeader, resp.AppendArgs(w.words[:0], cmd.Name, args[1:])
	}
}

// pushRequest puts a command at the end of the line.
func (s *Session) pushRequest(route route, cmd *Command, args [][]byte) {
	r := s.newRequest(route, cmd)
	r.words, r.history, r.silent = resp.AppendArgs(r.words, cmd.Name, args[1:]), s.history, s.replyMode >= skipping
	r.began = cmp.Or(r.began, s.Node.Now())
	if cmd.isExec {
		r.tx = s.takeTransaction()
	}
	s.requests.line = append(s.requests.line, r)
	s.requests.bytes += r.size()
}

func (s *Session) newRequest(route route, cmd *Command) (r *request) {
	q := &s.requests
	if k := len(q.spare) - 1; k >= 0 {
		r, q.spare = q.spare[k], q.spare[:k]
	} else {
		r = &request{}
	}
	r.cmd, r.route = cmd, route
	return r
}

func (r *request) size() int {
	if r.tx != nil {
		return cap(r.tx.buf)
	}
	return len(r.words)
}

// restartWait makes a request of a command that waits for an element, because it belongs at another node now. It has the claim.
func (s *Session) restartWait(w *waiter) {
	if s.endWait(); len(s.requests.line) > 0 {
		s.requests.line[0].runs = false
		return
	}
	r := s.newRequest(prefersLeader, w.cmd)
	if w.followsLeader {
		r.route = needsLeader
	}
	r.words, r.began, r.silent, r.noted = append(r.words, w.words...), w.began, w.silent, true
	s.requests.line = append(s.requests.line, r)
	s.requests.bytes += r.size()
}

// deferReplies is called after a command whose reply begins at from. If requests are before it, the reply waits for theirs.
func (s *Session) deferReplies(from int) {
	if line := s.requests.line; len(line) > 0 && from < len(s.Reply.B) {
		last := line[len(line)-1]
		last.after = append(last.after, s.Reply.B[from:]...)
		s.requests.bytes += len(s.Reply.B) - from
		s.Reply.B = s.Reply.B[:from]
	}
}

// endRequest removes the first request, whose reply is written.
func (s *Session) endRequest() {
	q := &s.requests
	r := q.line[0]
	s.Reply.B = append(s.Reply.B, r.after...)
	q.bytes -= r.size() + len(r.after)
	if q.line[0], q.sent, q.until = nil, max(0, q.sent-1), 0; len(q.line) == 1 {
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
	if !s.requests.line[0].silent {
		s.Reply.Error(text)
	}
	s.endRequest()
}

// advance forwards or runs the requests that wait, as far as that is possible now.
func (s *Session) advance() {
	q := &s.requests
	for q.sent < len(q.line) && s.waiter == nil {
		switch r := q.line[q.sent]; {
		case r.runs:
			s.endRequest()
		case r.route == awaitsRules:
			if !s.decideRoute(r) {
				return
			}
		case r.route == asksNodes && q.sent == 0 && s.Node.SurveysAsFollower():
			if !s.runWhenSurveyed(r) {
				return
			}
		case r.route == asksNodes:
			s.leaveToLeader(r)
		case s.forward(r):
			q.sent, q.until, r.round, r.survey, r.ahead = q.sent+1, 0, nil, nil, false
		case q.sent > 0, s.WaitsForCopies() && !s.mayOvertake(r.cmd, s.wordsOf(r)), !s.tryRequest(r):
			return
		}
	}
}

// tryRequest runs the first request here, or gives up on it. It returns false if the request must wait.
func (s *Session) tryRequest(r *request) bool {
	if s.Node.Enter() {
		defer s.Broker.Node.Leave()
		return s.runWhenGathered(r)
	}
	if r.round, r.survey = nil, nil; s.guest != nil {
		return false
	}
	now, sick := s.Node.Now(), s.Sickness()
	s.requests.until = cmp.Or(s.Node.LeaderlessSince(), now) + jobsGrace
	if r.route == needsLeader {
		s.requests.until += s.leaderWait() - jobsGrace
	}
	switch over := now >= s.requests.until || s.stopped; {
	case s.Node.Unled(), r.route == prefersLeader && sick == nil && (over || s.Node.LeaderIsSilent()):
		s.runRequest(r)
	case sick != nil:
		s.failRequest(sickError(sick))
	case over:
		s.failRequest(string(errNoLeader))
	default:
		return false
	}
	return true
}

// leaderWait returns for how many milliseconds a list command waits.
func (s *Session) leaderWait() int64 { return int64(s.Config.Get().ClusterNodeTimeout) + leaderGrace }

// runWhenGathered is tryRequest at the leader.
func (s *Session) runWhenGathered(r *request) bool {
	if r.route == prefersLeader {
		s.runRequest(r)
		return true
	}
	if r.survey != nil || s.gather(r) {
		return s.runWhenSurveyed(r)
	}
	now := s.Node.Now()
	if r.giveUpAt = cmp.Or(r.giveUpAt, now+s.leaderWait()); now < r.giveUpAt {
		s.requests.until = r.giveUpAt
		return false
	}
	s.failRequest(string(errGathering))
	return true
}

// gather goes on with collecting what a request needs from the followers, and reports whether that is done.
func (s *Session) gather(r *request) bool {
	for {
		round := r.round
		switch {
		case round == nil:
		case !round.Done():
			return false
		case round.Failed():
			r.round = nil
			s.wake()
			return false
		case r.counted:
			return true
		default:
			r.census, r.counted = round.Named(), true
		}
		w := s.needsOfRequest(r)
		if w.census && !r.counted {
			r.round = s.Node.Census(w.flushes, s.wake)
			continue
		}
		for i := 0; w.flushes && i < len(r.census); i++ {
			if _, own := s.InDatabase(r.census[i]); own || r.cmd.Name != "flushdb" {
				w.addQueue(s.Node, []byte(r.census[i]))
			}
		}
		if r.counted = true; len(w.queues) == 0 {
			return true
		}
		w.addUpcoming(s)
		r.round = s.Node.Gather(w.queues, s.wake)
	}
}

// wordsOf returns the words of a request. The next call overwrites the slice.
func (s *Session) wordsOf(r *request) [][]byte {
	args, _, _ := resp.CutCommand(r.words, s.requests.args[:0])
	if len(args) <= keepIDs {
		s.requests.args = args
	}
	return args
}

// runRequest runs the first request here. The client may have begun a later transaction meanwhile.
func (s *Session) runRequest(r *request) {
	tx, mode, history, quiet := s.tx, s.replyMode, s.history, s.quiet
	defer func() {
		s.tx, s.replyMode, s.history, s.quiet, s.census, s.requests.survey = tx, mode, history, quiet, nil, nil
	}()
	s.tx, s.replyMode, s.history, s.quiet, s.census = r.tx, repliesOn, r.history, quiet || r.noted, r.census
	if s.requests.survey = r.survey; r.silent {
		s.replyMode = repliesOff
	}
	from, args := s.beginReply(), slices.Clone(s.wordsOf(r))
	s.lastTick = s.Ticks() // the wait does not count for the command
	s.runHere(r.cmd, args, fullNamesIn(s.database, r.cmd, args, s.Config.Get()))
	s.endReply(from)
	if r.runs, r.noted, r.round, s.requests.until = s.waiter != nil, true, nil, 0; !r.runs {
		s.endRequest()
	}
}

// EachOtherList calls yield with the queues that have jobs only at other nodes, until yield returns false. It is for commands
// that read all lists.
func (s *Session) EachOtherList(yield func(name string) bool) {
	for _, name := range s.census {
		if s.Node.IsOnlyElsewhere([]byte(name)) && !yield(name) {
			return
		}
	}
}
