package session

import "github.com/tidwall/redcon"

// transaction has the commands since MULTI. EXEC executes them in order and replies with one array. Commands of other
// clients may be executed in between.
type transaction struct {
	buf     []byte // the commands, each encoded as an array of bulk strings
	n       int    // number of commands
	aborted bool   // a command was refused, so EXEC executes nothing

	database string // Session.database after the commands so far; see followSelect
}

// abort makes EXEC fail.
func (t *transaction) abort() {
	t.aborted = true
	t.buf, t.n = nil, 0
}

// queue stores a command for EXEC.
func (s *Session) queue(args [][]byte) {
	t, cfg := s.tx, s.Config.Get()
	if t.aborted {
		s.Reply.Status("QUEUED")
		return
	}
	size := int64(len(t.buf))
	for _, a := range args {
		size += int64(len(a)) + 16
	}
	if t.n >= cfg.MultiMaxCommands || size > cfg.MultiMaxBytes {
		t.abort()
		s.Errorf("ERR MULTI takes at most %d commands (multi-max-commands) and %d bytes (multi-max-bytes); nothing of it will be executed",
			cfg.MultiMaxCommands, cfg.MultiMaxBytes)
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
	s.tx = nil
	s.Reply.Status("OK")
}

// Exec is the command EXEC.
func Exec(s *Session, _ [][]byte) {
	t := s.tx
	if t == nil {
		s.Reply.Error("ERR EXEC without MULTI")
		return
	}
	s.tx = nil
	if t.aborted {
		s.Reply.Error("EXECABORT Transaction discarded because of previous errors.")
		return
	}
	s.InExec = true
	defer func() { s.InExec = false }()
	s.Reply.Array(t.n)
	rest, limit := t.buf, len(s.Reply.B)+s.ReplyLimit()
	var args [][]byte
	for range t.n {
		_, args, _, rest, _ = redcon.ReadNextCommand(rest, args[:0])
		if len(s.Reply.B) >= limit {
			s.Reply.Error(errExecFull)
			continue
		}
		// An earlier command may have changed what the client may run.
		cmd, full, fault := s.admit(args)
		if fault != "" {
			s.Reply.Error(fault)
			continue
		}
		s.run(cmd, full)
	}
}

// errExecFull is the reply to a command of EXEC that was not executed because the whole reply is already too large.
const errExecFull = "ERR not executed: the replies of this EXEC exceed client-output-buffer-limit; ask for less in one MULTI"
