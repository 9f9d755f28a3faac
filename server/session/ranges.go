package session

import (
	"cmp"

	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/session/route"
)

// If several pollers read a large backlog at once, the free memory may hold only some of the replies. The other commands become
// requests, wait without a lock, and run again.

// Times in milliseconds.
const (
	loanWait = 30_000 // then the client gets the refusal
	loanStep = 20     // between two checks
)

// readsRange reports whether the reply to a command may exceed output.Buffer.ReplyLimit.
func readsRange(cmd *Command) bool {
	switch cmd.ActsAs {
	case "lrange", "zrange", "zrevrange", "zrangebyscore", "zrevrangebyscore":
		return true
	}
	return false
}

// waitForLoan is called after a range was refused because other clients hold the memory. If the command has changed nothing,
// it takes the refusal back and lets the command wait. t is the transaction of an EXEC.
func (s *Session) waitForLoan(cmd *Command, args [][]byte, t *transaction) {
	q, wanted, now := &s.leader.requests, s.Out.Wanted(), s.Node.Clock.Now()
	onlyReads := readsRange(cmd) || cmd.IsExec && t != nil && s.onlyReadsLists(t)
	waits := onlyReads && !s.stopped && now < cmp.Or(s.attempt.history.began, now)+loanWait
	s.Out.EndWanted(waits)
	if !waits {
		return
	}
	if len(q.line) == 0 { // otherwise it is the first request
		s.tx = t
		s.pushRequest(route.NeedsLeader, cmd, args)
	}
	r := q.line[0]
	r.wantsLoan, r.noted, r.query, r.ahead = wanted, true, nil, false
}

func (s *Session) onlyReadsLists(t *transaction) bool {
	for cmd := range s.commandsOf(t) {
		if cmd.Lists == route.NoLists || cmd.Flags&catalog.Write != 0 {
			return false
		}
	}
	return true
}

// awaitsLoan reports whether the first request must still wait for memory.
func (s *Session) awaitsLoan(r *request) bool {
	now := s.Node.Clock.Now()
	if s.stopped || now >= r.began+loanWait || s.ClientMemory.PrepareLoan(r.wantsLoan, s.Room()) {
		r.wantsLoan = 0
		return false
	}
	s.leader.requests.until = now + loanStep
	return true
}
