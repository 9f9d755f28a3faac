package command

import (
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
)

// ACKJOB id[:token] [id[:token] ...]
func ackJob(s *session.Session, args [][]byte) { s.Ack(args) }

// FASTACK id [id ...]
func fastAck(s *session.Session, args [][]byte) { s.FastAck(args) }

// WAITJOB id ms-timeout
func waitJob(s *session.Session, args [][]byte) {
	id, ok, err := node.ParseID(args[1])
	timeout := int64(0)
	if err == nil {
		timeout, err = session.ParseTimeout(args[2])
	}
	switch {
	case err != nil:
		s.Fail(err)
	case !ok: // no node can have made this id
		s.Reply.BulkString("gone")
	default:
		s.WaitJob(&id, timeout)
	}
}
