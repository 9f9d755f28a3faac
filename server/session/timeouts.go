package session

import (
	"bytes"
	"slices"

	"github.com/disqo/disqo/replication/forward/message"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// The leader ends a command at its timeout. If there is no leader, or its reply does not come, the client's node answers a moment
// later. It drops a reply that comes after that, and gives the jobs in it back.

// Times in milliseconds.
const (
	replyGrace   = 400  // how long after its timeout a request still waits for the leader
	timeoutLeast = 1000 // a consumer gives the leader this time, or a handover would make a list look empty
	copiesLeast  = 250  // how long an ADDJOB still waits for copies if it has spent its timeout on the wait for a leader
)

const (
	errAddUnanswered = "NOREPL Timeout reached before the leader answered, so the job may or may not have been added"
	errAddUnsent     = "NOREPL Timeout reached before a leader could take the job, so it was not added; try again"
)

// timeoutOf returns the timeout of a new request. For a forwarded session, the client's node watches the time.
func (q *requests) timeoutOf(cmd *Command, args [][]byte) unit.Millis {
	s := q.s
	if cmd.Timeout == nil || s.forwarded != nil {
		return 0
	}
	timeout, err := cmd.Timeout(args, s.Config.Get())
	if err != nil { // the command itself reports it
		return 0
	}
	return timeout
}

// deadline returns when this node answers the first request itself; 0: never. In a pipeline, the leader begins a wait only
// after its reply to the command before. A large reply that keeps arriving is not cut off.
func (q *requests) deadline() unit.Millis {
	if len(q.line) == 0 || planted.Is(planted.NoDeadline) {
		return 0
	}
	r := q.line[0]
	if r.timeout == 0 || r.phase == awaitsElement || r.route == route.Undecided {
		return 0
	}
	timeout := r.timeout
	if !r.cmd.IsAddJob {
		timeout = max(timeout, timeoutLeast)
	}
	return max(max(r.began, q.repliedAt)+timeout, r.sentAt) + replyGrace
}

// copiesDeadline returns until when the current ADDJOB waits for copies.
func (s *Session) copiesDeadline(timeout unit.Millis) unit.Millis {
	now := s.Node.Clock.Now()
	if s.attempt.history.began == 0 {
		return now + timeout
	}
	return max(s.attempt.history.began+timeout, now+min(timeout, copiesLeast))
}

// timeOutFirst ends the first request if its deadline has passed, and reports whether it has.
func (q *requests) timeOutFirst() bool {
	s := q.s
	if at := q.deadline(); at == 0 || s.Node.Clock.Now() < at {
		return false
	}
	r := q.line[0]
	forwarded := q.sent > 0
	if forwarded {
		q.link.late++
		if q.isBlocked() {
			q.link.endLateWait()
		}
		q.setBlocked(false)
	}
	switch {
	case !r.cmd.IsAddJob:
		q.endTimedOutWait(r)
	case forwarded:
		q.failFirst(errAddUnanswered)
	case r.route == route.PrefersLeader && s.Sickness() == nil && !s.Node.Peers.LacksMajority():
		q.run(r)
	default:
		q.failFirst(errAddUnsent)
	}
	return true
}

// endTimedOutWait answers a GETJOB, a pop or a move.
func (q *requests) endTimedOutWait(r *request) {
	s := q.s
	if r.nonce != 0 {
		q.lateMove = lateMove{slices.Clone(r.words), r.nonce}
	}
	switch {
	case r.silent:
	case r.cmd.IsGetJob && !s.Access.RightsLost(): // its plain queues may have jobs here
		get := q.getOf(r)
		if !get.NoHang { // its time is over, so it asks no other node
			get.Scope = arg.ScopeLocal
		}
		get.NoHang = true
		get.Shares = nil
		s.Get(&get)
	default:
		s.Reply.NullArray()
	}
	q.endFirst()
}

// lateMove is a move that has timed out here, and that the leader may have run nevertheless.
type lateMove struct {
	words []byte
	nonce uint64 // 0: there is none
}

// mayResumeMove reports whether a command must become a request, for resumeMove.
func (q *requests) mayResumeMove(cmd *Command) bool {
	return q.lateMove.nonce != 0 && cmd.Lists == route.MovesToList
}

// resumeMove makes a new request a second attempt at the late move, if it is the same command. So a worker still gets its element.
func (q *requests) resumeMove(r *request) {
	if m := &q.lateMove; bytes.Equal(m.words, r.words) {
		r.nonce = m.nonce
		r.retried = true
		*m = lateMove{}
	}
}

// endLateWait tells the leader to end the wait of a request that has timed out here.
func (l *link) endLateWait() {
	l.stream.Signal(message.AppendNumbers(nil, uint64(broker.UnblockError), l.answered+1))
}

// dropLateReply takes the leader's reply to a request that has timed out.
func (q *requests) dropLateReply(size int) {
	s := q.s
	l := &q.link
	l.late--
	l.answered++
	l.offset += uint64(size)
	for ; len(l.arriving) > 0 && l.arriving[0].EndsBy(l.offset); l.arriving = l.arriving[1:] {
		l.arriving[0].Return(s.Node)
		l.seen++
	}
}
