package session

import (
	"fmt"
	"iter"

	"github.com/tidwall/redcon"

	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/session/route"
)

// transaction has the commands since MULTI. EXEC executes them in order and replies with one array. Its list commands
// are atomic; see atomic.go.
type transaction struct {
	buf     []byte // the commands, each encoded as an array of bulk strings
	n       int    // number of commands
	aborted bool   // a command was refused, so EXEC executes nothing
	audited bool   // a command may need a line in the audit log
	takes   bool   // forecast.Step.TakesJobs holds for a command that this node has queued

	watched []watch // from EXEC on

	database string // the prefix of the database after the commands so far
}

// abort makes EXEC fail.
func (t *transaction) abort() {
	t.aborted = true
	t.buf, t.n = nil, 0
}

// commands returns the commands with their numbers. The slice of arguments is reused.
func (t *transaction) commands() iter.Seq2[int, [][]byte] {
	return func(yield func(int, [][]byte) bool) {
		var args [][]byte
		for i, rest := 0, t.buf; i < t.n; i++ {
			_, args, _, rest, _ = redcon.ReadNextCommand(rest, args[:0])
			if !yield(i, args) {
				return
			}
		}
	}
}

// from returns the rest of the transaction from the command with a number on.
func (t *transaction) from(number int) *transaction {
	rest := &transaction{buf: t.buf, n: t.n - number}
	for range number {
		_, _, _, rest.buf, _ = redcon.ReadNextCommand(rest.buf, nil)
	}
	return rest
}

// queue stores a command for EXEC.
func (s *Session) queue(cmd *Command, args [][]byte) {
	t, cfg := s.tx, s.Config.Get()
	if err := s.checkJobsToQueue(cmd, args); err != nil {
		t.abort()
		s.Fail(err)
		return
	}
	if t.aborted {
		s.Reply.Status("QUEUED")
		return
	}
	if cmd.Lists.Adds() {
		if err := s.admitPush(t.takes); err != nil {
			t.abort()
			s.Fail(err)
			return
		}
	}
	size := int64(len(t.buf))
	for _, a := range args {
		size += int64(len(a)) + 16
	}
	if t.n >= cfg.MultiMaxCommands || size > cfg.MultiMaxBytes {
		t.abort()
		s.Reply.Error(fault.Refusal(cmd.Name, fmt.Sprintf(
			"ERR MULTI takes at most %d commands (multi-max-commands) and %d bytes (multi-max-bytes); nothing of it will be executed",
			cfg.MultiMaxCommands, cfg.MultiMaxBytes)))
		return
	}
	if err := s.growTransaction(int(size) + 16); err != nil {
		t.abort()
		s.Fail(err)
		return
	}
	t.n++
	t.audited = t.audited || cmd.audit != nil
	t.takes = t.takes || cmd.Forecast.TakesJobs()
	t.buf = redcon.AppendArray(t.buf, len(args))
	for _, a := range args {
		t.buf = redcon.AppendBulk(t.buf, a)
	}
	s.Reply.Status("QUEUED")
}

// InTransaction implements access.Session.
func (s *Session) InTransaction() bool { return s.tx != nil || s.InExec }

// Multi is the command MULTI.
func Multi(s *Session, _ [][]byte) {
	if s.tx != nil {
		s.Reply.Error("ERR MULTI calls can not be nested")
		return
	}
	s.tx = &transaction{database: s.Access.Database()}
	s.Reply.Status("OK")
}

// Discard is the command DISCARD.
func Discard(s *Session, _ [][]byte) {
	if s.tx == nil {
		s.Reply.Error("ERR DISCARD without MULTI")
		return
	}
	s.takeTransaction()
	s.Reply.Status("OK")
}

// takeTransaction ends MULTI, and returns the transaction with the lists that were watched for it.
func (s *Session) takeTransaction() *transaction {
	t := s.tx
	s.tx, t.watched = nil, append(t.watched, s.watches.lists...)
	s.watches.clear()
	return t
}

// Exec is the command EXEC.
func Exec(s *Session, _ [][]byte) {
	if s.tx == nil {
		s.Reply.Error("ERR EXEC without MULTI")
		return
	}
	t := s.takeTransaction()
	if t.aborted {
		s.Reply.Error("EXECABORT Transaction discarded because of previous errors.")
		return
	}
	defer func() { s.atomic.additions, s.atomic.found = additions{}, nil }()
	lists := s.findListSpan(t)
	s.InExec, s.atomic.listRefused = true, false
	s.atomic.interrupted = false
	defer func() { s.InExec = false }()
	if s.atomic.replacement == nil && s.Node.Peers.Size() > 1 && s.replacesJobs(t) {
		s.beginReplacement()
		defer s.endReplacement()
	}
	if a := &s.atomic.additions; a.creates && a.removes {
		s.beginExchange()
		defer s.endExchange()
	}
	s.atomic.deletions = s.planDeletions(t, &lists)
	defer func() { s.atomic.deletions = deletions{} }()
	defer s.endTxLock() // if it ends early, or a command panics
	if err := s.prepareExec(t, &lists); err != nil {
		s.Reply.Error(s.unlessPushed("EXECABORT Transaction discarded because of: " + fault.Text(err)))
		return
	}
	if s.hasLostLists() {
		s.Fail(queueing.ErrStalled)
		return
	}
	if len(t.watched) > 0 {
		if s.hasChanged(t.watched) {
			s.Reply.NullArray()
			return
		}
		if lists.last < 0 {
			s.endTxLock()
		}
	}
	var fixed commandRange
	if lists.byPosition {
		fixed = s.findFixedPositions(t)
	}
	s.Out.BeginExec(t.n)
	limit := len(s.Reply.B) + s.Out.ReplyLimit()
	for i, args := range t.commands() {
		if i == lists.first && i > 0 && lists.err == nil {
			s.beginLateSpan(t, &lists)
		}
		if s.inTxLock() {
			s.atomic.lock.ForbidPauses(fixed.has(i))
		}
		s.execOne(i, args, limit, &lists)
		if i == lists.last {
			s.endListSpan(&lists, limit)
		}
		if i == s.atomic.deletions.until {
			s.runMovedDeletions(&lists, limit)
		}
	}
}

// execOne executes a command of EXEC, unless the replies have reached limit.
func (s *Session) execOne(number int, args [][]byte, limit int, lists *listSpan) {
	if s.atomic.additions.removes {
		defer s.noteReply(s.find(args[0]), len(s.Reply.B))
	}
	if len(s.Reply.B)-s.Out.RangeBytes() >= limit {
		s.Reply.Error(fault.Refusal(s.find(args[0]).Name, errExecFull))
		return
	}
	cmd, full, refusal := s.admit(args) // an earlier command may have changed what the client may run
	isList := cmd != nil && cmd.Lists != route.NoLists
	switch {
	case refusal != "":
		s.Reply.Error(refusal)
	case isList && s.atomic.listRefused:
		s.Reply.Error(fault.Refusal(cmd.Name, s.unlessPushed(errAfterRefusal)))
	case isList && lists.err != nil:
		s.Reply.Error(fault.Refusal(cmd.Name, s.unlessPushed(fault.Text(lists.err))))
	case s.atomic.deletions.moves(number, cmd, args):
		s.moveDeletion(lists, postponed{cmd: cmd, args: full})
	case s.inTxLock() && s.mustPostpone(lists, cmd, args):
		s.postpone(&lists.postponed, postponed{cmd: cmd, args: full})
	case lists.first >= 0:
		s.runBesideLists(lists, cmd, full)
	default:
		s.runInExec(cmd, full)
	}
}

// errAfterRefusal is the reply to the list commands of an EXEC after one was refused for a reason that Redis does not
// have. Programs do not expect such an error: their LTRIM would delete what their LRANGE has not shown.
const errAfterRefusal = "ERR not executed: an earlier command of this EXEC was refused"

// errExecFull is the reply to a command of EXEC that was not executed because the whole reply is already too large.
const errExecFull = "ERR not executed: the replies of this EXEC exceed client-output-buffer-limit; ask for less in one MULTI"
