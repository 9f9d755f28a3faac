package jobs

import (
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// ACKJOB id[:token] [id[:token] ...]
// ACKJOB id[:token] RESULT text
// ACKJOB id[:token] FAILED reason
func AckJob(s *session.Session, args [][]byte) {
	at := 1
	for at < len(args) && !arg.Is(args[at], "RESULT") && !arg.Is(args[at], "FAILED") {
		at++
	}
	switch {
	case at >= len(args):
		s.Owners.Change(&session.Change{Op: wire.OpAck, IDs: args[1:]})
	case arg.Is(args[at], "FAILED") && at == 2 && len(args) == 4:
		s.Owners.Change(&session.Change{Op: wire.OpAck, Failed: true, Text: args[3], IDs: args[1:2]})
	case arg.Is(args[at], "FAILED"):
		s.Reply.Error("ERR FAILED belongs to one job, and takes one text: ACKJOB id FAILED reason")
	case at != 2 || len(args) != 4:
		s.Reply.Error("ERR RESULT belongs to one job, and takes one text: ACKJOB id RESULT text")
	case len(args[3]) > wire.MaxResult:
		s.Errorf("ERR a result of %d bytes exceeds the limit of %d, so the job was not acknowledged; store it elsewhere, and send its location",
			len(args[3]), wire.MaxResult)
	default:
		result := args[3]
		if result == nil {
			result = []byte{}
		}
		s.Owners.Change(&session.Change{Op: wire.OpAck, Text: result, IDs: args[1:2]})
	}
}

// WAITJOB id ms-timeout [WITHRESULT]
func WaitJob(s *session.Session, args [][]byte) {
	id, ok, err := jobid.Parse(args[1])
	timeout := unit.Millis(0)
	withResult := len(args) > 3
	if err == nil {
		timeout, err = arg.ParseTimeout(args[2])
	}
	switch {
	case err != nil:
		s.Fail(err)
	case !ok: // no node can have made this id
		s.ReplyOutcome("gone", nil, withResult)
	default:
		s.WaitJob(&id, timeout, withResult)
	}
}
