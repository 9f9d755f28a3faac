package jobs

import (
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// DELJOB id [id ...] [CLUSTER|LOCAL]
func DelJob(s *session.Session, args [][]byte) {
	args, named := arg.CutScope(args)
	partOfAtomicStep := !s.MayFanOut() || s.ReplacesJobs()
	switch scope := s.Scope(named); {
	case scope == arg.ScopeLocal:
		s.DeleteJobs(distinct(args[1:]))
	case scope == arg.ScopeUnified && partOfAtomicStep:
		s.Change(&session.Change{Command: wire.Command{Op: wire.OpDiscard}, IDs: distinct(args[1:]), Cluster: true})
	default:
		deleteInCluster(s, args[1:], scope)
	}
}

// distinct returns each ID once. A second deletion would remove and count the record that the first one leaves of a job with KEEP.
func distinct(ids [][]byte) (once [][]byte) {
	if len(ids) == 1 {
		return ids
	}
	seen := make(map[string]bool, len(ids))
	for _, id := range ids {
		if !seen[string(id)] {
			once, seen[string(id)] = append(once, id), true
		}
	}
	return once
}

// ForJobs returns a command that takes only ids: FASTACK or WORKING.
func ForJobs(op wire.Op) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		s.Change(&session.Change{Command: wire.Command{Op: op}, IDs: args[1:]})
	}
}

// WithCluster returns the handler of a command that changes jobs and may name a scope: ENQUEUE, DEQUEUE or KICKJOB.
func WithCluster(op wire.Op) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		args, named := arg.CutScope(args)
		s.Change(&session.Change{Command: wire.Command{Op: op}, IDs: args[1:], Cluster: s.Scope(named) != arg.ScopeLocal})
	}
}

// SHOW id [FULL] [CLUSTER|LOCAL]
func Show(s *session.Session, args [][]byte) {
	id, ok, err := jobid.Parse(args[1])
	if err != nil {
		s.Fail(err)
		return
	}
	args, named := arg.CutScope(args)
	if scope := s.Scope(named); scope != arg.ScopeLocal {
		if err := showCluster(s, id, ok, len(args) > 2, scope == arg.ScopeUnified); err != nil {
			s.Fail(err)
		}
		return
	}
	write := func(j *store.Job) { showJob(s, j, true, showPlain) }
	if len(args) > 2 {
		write = func(j *store.Job) { showFull(s, j) }
	}
	ok = ok && s.Access.HoldsOwnJob(&id)
	if ok && s.Node.Shards.Get(&id, write) {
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
