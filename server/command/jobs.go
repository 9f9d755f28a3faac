package command

import (
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/wire"
)

// DELJOB id [id ...] [CLUSTER]
func delJob(s *session.Session, args [][]byte) {
	if rest, cluster := session.CutCluster(args); cluster {
		changeInCluster(s, change{op: wire.OpDiscard, ids: rest[1:], bySpeakers: s.Node.HasOutdatedPeers(), part: discardPart})
	} else {
		s.DeleteJobs(args[1:])
	}
}

// forJobs returns a command that takes only ids: FASTACK, DEQUEUE or WORKING.
func forJobs(op wire.Op) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		s.Change(&session.Change{Command: wire.Command{Op: op}, IDs: args[1:]})
	}
}

// withCluster is forJobs for a command that may have the option CLUSTER: ENQUEUE or KICKJOB. part is its name.
func withCluster(op wire.Op, part string) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		args, cluster := session.CutCluster(args)
		changeJobs(s, &session.Change{Command: wire.Command{Op: op}, IDs: args[1:], Cluster: cluster}, part, nil)
	}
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
