package jobs

import (
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// DELJOB id [id ...] [UNFINISHED] [CLUSTER|LOCAL]
func DelJob(s *session.Session, args [][]byte) {
	args, named := arg.CutScope(args)
	deletion := wire.Command{Op: wire.OpDiscard}
	if last := len(args) - 1; last > 1 && arg.Is(args[last], "UNFINISHED") {
		deletion.Unfinished = true
		args = args[:last]
	}
	partOfAtomicStep := !s.MayFanOut() || s.Exec.ReplacesJobs()
	switch scope := s.Scope(named); {
	case scope == arg.ScopeLocal:
		s.Owners.DeleteJobs(deletion, distinct(args[1:]))
	case scope == arg.ScopeUnified && partOfAtomicStep: // it cannot wait for oweErasures, so no node is excused for a job that has ended
		s.Owners.Change(&session.Change{Command: deletion, IDs: distinct(args[1:]), Scope: arg.ScopeCluster})
	default:
		deleteInCluster(s, deletion, args[1:], scope)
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
			once = append(once, id)
			seen[string(id)] = true
		}
	}
	return once
}

// ForJobs returns a command that takes only ids, such as FASTACK.
func ForJobs(op wire.Op) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		s.Owners.Change(&session.Change{Op: op, IDs: args[1:]})
	}
}

// WithCluster returns the handler of a command that changes jobs and may name a scope: ENQUEUE, DEQUEUE or KICKJOB.
func WithCluster(op wire.Op) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		args, named := arg.CutScope(args)
		s.Owners.Change(&session.Change{Op: op, IDs: args[1:], Scope: s.Scope(named)})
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
		if err := showCluster(s, id, ok, len(args) > 2, scope); err != nil {
			s.Fail(err)
		}
		return
	}
	write := func(j *model.Job) { showJob(s, j, true, showPlain) }
	if len(args) > 2 {
		write = func(j *model.Job) { showFull(s, j) }
	}
	ok = ok && s.Access.HoldsOwnJob(&id)
	if ok && s.Node.Shards.Get(&id, write) {
		return
	}
	if expires, kept := s.Node.Shards.OrphanAck(&id); ok && kept {
		showJob(s, &model.Job{ID: id, State: model.Acked, Expires: expires}, false, showPlain)
		return
	}
	s.Reply.Null()
}

// LOADJOB exists only in the log files of Disque. Clients cannot use it.
func LoadJob(s *session.Session, _ [][]byte) {
	s.Reply.Error("ERR LOADJOB is a special command only processed from AOF")
}
