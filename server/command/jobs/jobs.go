package jobs

import (
	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// DELJOB id [id ...] [CLUSTER]
func DelJob(s *session.Session, args [][]byte) {
	if rest, cluster := arg.CutCluster(args); cluster {
		deleteInCluster(s, rest[1:])
	} else {
		s.DeleteJobs(args[1:])
	}
}

// ForJobs returns a command that takes only ids: FASTACK, DEQUEUE or WORKING.
func ForJobs(op wire.Op) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		s.Change(&session.Change{Command: wire.Command{Op: op}, IDs: args[1:]})
	}
}

// WithCluster is ForJobs for a command that may have the option CLUSTER: ENQUEUE or KICKJOB.
func WithCluster(op wire.Op) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		args, cluster := arg.CutCluster(args)
		s.Change(&session.Change{Command: wire.Command{Op: op}, IDs: args[1:], Cluster: cluster})
	}
}

// SHOW id [FULL] [CLUSTER]
func Show(s *session.Session, args [][]byte) {
	id, ok, err := jobid.Parse(args[1])
	if err != nil {
		s.Fail(err)
		return
	}
	if rest, cluster := arg.CutCluster(args); cluster {
		if err := showCluster(s, id, ok, len(rest) > 2); err != nil {
			s.Fail(err)
		}
		return
	}
	write := func(j *store.Job) { showJob(s, j, true, showPlain) }
	if len(args) > 2 {
		write = func(j *store.Job) { showFull(s, j) }
	}
	if ok = ok && s.HoldsOwnJob(&id); ok && s.Node.Shards.Get(&id, write) {
		return
	}
	if expires, kept := s.Node.Shards.OrphanAck(&id); ok && kept {
		showJob(s, &store.Job{ID: id, State: store.Acked, Expires: expires}, false, showPlain)
		return
	}
	s.Reply.Null()
}

// LOADJOB exists only in the log files of Disque. Clients cannot use it.
func LoadJob(s *session.Session, _ [][]byte) {
	s.Reply.Error("ERR LOADJOB is a special command only processed from AOF")
}
