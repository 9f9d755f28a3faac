package jobs

import (
	"bytes"

	"github.com/disqo/disqo/server/command/newjob"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/wire"
)

// WORKING id[:token]
// WORKING id:token [PROGRESS text] [BODY text]
func Working(s *session.Session, args [][]byte) {
	renewal := &session.Change{Op: wire.OpWorking, IDs: args[1:2]}
	if len(args) == 2 {
		s.Owners.Change(renewal)
		return
	}
	for i := 2; i < len(args); i += 2 {
		switch text := append([]byte{}, args[i+1]...); { // an empty text must not be nil
		case arg.Is(args[i], "PROGRESS") && renewal.Text == nil:
			renewal.Text = text
		case arg.Is(args[i], "BODY") && renewal.Body == nil:
			renewal.Body = text
		default:
			s.Fail(arg.UsageError(fault.ErrSyntax, "WORKING", args, i))
			return
		}
	}
	tooLarge := newjob.CheckSize(renewal.Body, s.Config.Get())
	switch _, token, _, err := arg.ParseDelivery(args[1]); {
	case err != nil:
		s.Fail(err)
	case token == 0:
		s.Errorf("ERR %[1]s needs the token of the delivery: get the job with GETJOB WITHTOKEN, and send WORKING id:token %[1]s text", bytes.ToUpper(args[2]))
	case len(renewal.Text) > wire.MaxProgress:
		s.Errorf("ERR a progress text of %d bytes exceeds the limit of %d, so the lease was not renewed; send a shorter one", len(renewal.Text), wire.MaxProgress)
	case tooLarge != nil:
		s.Fail(tooLarge)
	default:
		s.Owners.Change(renewal)
	}
}
