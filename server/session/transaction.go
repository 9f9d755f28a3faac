package session

import (
	"fmt"
	"iter"

	"github.com/tidwall/redcon"

	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/route"
)

// transaction has the commands since MULTI. EXEC executes them in order and replies with one array. Its list commands
// are atomic; see atomic.go.
type transaction struct {
	buf     []byte // the commands, each encoded as an array of bulk strings
	n       int    // number of commands
	aborted bool   // a command was refused, so EXEC executes nothing

	watched []watch // from EXEC on

	database string // Session.database after the commands so far; see followSelect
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
			if _, args, _, rest, _ = redcon.ReadNextCommand(rest, args[:0]); !yield(i, args) {
				return
			}
		}
	}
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
	if servesLists := s.Node.Peers.Standalone() || s.Node.Leader.Leads(); cmd.Lists.Adds() && servesLists && !s.Node.Queues.HasMemory(queueing.Growth{}) {
		t.abort()
		s.Fail(fault.ErrOOM)
		return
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
	t.buf = redcon.AppendArray(t.buf, len(args))
	for _, a := range args {
		t.buf = redcon.AppendBulk(t.buf, a)
	}
	s.Reply.Status("QUEUED")
}

// Multi is the command MULTI.
func Multi(s *Session, _ [][]byte) {
	if s.tx != nil {
		s.Reply.Error("ERR MULTI calls can not be nested")
		return
	}
	s.tx = &transaction{database: s.database}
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
	s.tx, t.watched = nil, append(t.watched, s.watched...)
	s.unwatch()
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
	lists := s.findListSpan(t)
	if !s.hasMemoryFor(&lists) {
		s.Reply.Error(s.unlessPushed("EXECABORT Transaction discarded because of: " + string(fault.ErrOOM)))
		return
	}
	if lists.first >= 0 && !s.User().Every() {
		s.findJobsOfExec(t)
		defer func() { s.foundInExec = nil }()
	}
	s.InExec, s.listRefused = true, false
	defer func() { s.InExec = false }()
	if s.replacement == nil && s.Node.Peers.Size() > 1 && s.replacesJobs(t) {
		s.beginReplacement()
		defer s.endReplacement()
	}
	defer s.endHold() // if a command panics
	if len(t.watched) > 0 {
		if s.beginListSpan(&lists); s.hasChanged(t.watched) {
			s.Reply.NullArray()
			return
		}
		if lists.last < 0 {
			s.endHold()
		}
	}
	s.execStart = len(s.Reply.B)
	s.Reply.Array(t.n)
	limit := len(s.Reply.B) + s.ReplyLimit()
	for i, args := range t.commands() {
		if i == lists.first && len(t.watched) == 0 {
			s.beginListSpan(&lists)
		}
		s.execOne(args, limit, &lists)
		if i == lists.last {
			s.endListSpan(&lists, limit)
		}
	}
}

// execOne executes a command of EXEC, unless the replies have reached limit.
func (s *Session) execOne(args [][]byte, limit int, lists *listSpan) {
	if len(s.Reply.B) >= limit {
		s.Reply.Error(fault.Refusal(s.find(args[0]).Name, errExecFull))
		return
	}
	cmd, full, refusal := s.admit(args) // an earlier command may have changed what the client may run
	isList := cmd != nil && cmd.Lists != route.NoLists
	switch {
	case refusal != "":
		s.Reply.Error(refusal)
	case isList && lists.err != nil:
		s.Reply.Error(fault.Refusal(cmd.Name, s.unlessPushed(fault.Text(lists.err))))
	case isList && s.listRefused:
		s.Reply.Error(fault.Refusal(cmd.Name, s.unlessPushed(errAfterRefusal)))
	case s.holds() && s.mustPostpone(lists, cmd, args):
		s.postpone(lists, cmd, full)
	case lists.first >= 0:
		s.runBesideLists(lists, cmd, full)
	default:
		s.run(cmd, full)
	}
}

// errAfterRefusal is the reply to the list commands of an EXEC after one was refused for a reason that Redis does not
// have. Programs do not expect such an error: their LTRIM would delete what their LRANGE has not shown.
const errAfterRefusal = "ERR not executed: an earlier command of this EXEC was refused"

// errExecFull is the reply to a command of EXEC that was not executed because the whole reply is already too large.
const errExecFull = "ERR not executed: the replies of this EXEC exceed client-output-buffer-limit; ask for less in one MULTI"
