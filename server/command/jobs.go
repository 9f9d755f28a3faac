package command

import (
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
)

// DELJOB id [id ...]
func delJob(s *session.Session, args [][]byte) { s.Each(args, s.Node.Delete) }

// ENQUEUE id [id ...]
func enqueue(s *session.Session, args [][]byte) { s.Each(args, s.Node.Enqueue) }

// DEQUEUE id [id ...]
func dequeue(s *session.Session, args [][]byte) { s.Each(args, s.Node.Dequeue) }

// WORKING id[:token]
func working(s *session.Session, args [][]byte) {
	id, token, ok, err := session.ParseDelivery(args[1])
	if err == nil && !ok {
		err = node.ErrNoJob
	}
	var retry uint32
	if err == nil {
		retry, err = s.Working(&id, token)
	}
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Int(int64(retry))
}

// SHOW id [FULL] [CLUSTER]
func show(s *session.Session, args [][]byte) {
	id, ok, err := node.ParseID(args[1])
	if err != nil {
		s.Fail(err)
		return
	}
	if rest, cluster := session.CutCluster(args); cluster {
		if err := showCluster(s, id, ok, len(rest) > 2); err != nil {
			s.Fail(err)
		}
		return
	}
	write := func(j *node.Job) { showJob(s, j, true, showPlain) }
	if len(args) > 2 {
		write = func(j *node.Job) { showFull(s, j) }
	}
	if ok = ok && s.HoldsOwnJob(&id); ok && s.Node.Get(&id, write) {
		return
	}
	if expires, kept := s.Node.OrphanAck(&id); ok && kept {
		showJob(s, &node.Job{ID: id, State: node.Acked, Expires: expires}, false, showPlain)
		return
	}
	s.Reply.Null()
}

// LOADJOB exists only in the log files of Disque. Clients cannot use it.
func loadJob(s *session.Session, _ [][]byte) {
	s.Reply.Error("ERR LOADJOB is a special command only processed from AOF")
}
