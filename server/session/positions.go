package session

import (
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/session/route"
)

// A long transaction pauses between its steps, and an ACKJOB, a NACK or a timer may change its lists meanwhile. If it has read or watched
// such a list before, a later LTRIM could delete an element that the client has not seen. So that command is refused.

const errStalePositions fault.Reply = "ERR not executed: a job has entered or left a list during this long EXEC, so its positions have changed; read it again"

// checkPositions is called before each command in the transaction lock, if any of them is Command.ByPosition. It notes what
// the command reads, or returns why it must not run.
func (s *Session) checkPositions(cmd *Command, args [][]byte) error {
	switch lock := s.atomic.lock; {
	case cmd.ByPosition && lock.ReadsAreStale() && lock.HasRead(args[1]):
		return errStalePositions
	case cmd.Lists == route.MovesToList && lock.HasRead(args[1]): // RENAME keeps the positions
		lock.NoteRead(args[2])
	case cmd.Flags&catalog.Write == 0:
		names, _ := cmd.QueuesIn(args, s.Config.Get()) // the command itself reports an error
		for _, name := range names {
			lock.NoteRead(name)
		}
	}
	return nil
}

// noteWatched counts the watched lists of a transaction as read.
func (s *Session) noteWatched(t *transaction, span *listSpan) {
	if !span.byPosition || !s.inTxLock() {
		return
	}
	for i := range t.watched {
		s.atomic.lock.NoteRead(t.watched[i].list)
	}
}
