package jobs

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// The CLUSTER forms of the commands that name jobs. See package fan-out.

// deleteInCluster is DELJOB CLUSTER. It locates the jobs first, because finished ones have no owner. If some node does not answer, the
// result is incomplete only if that node should have deleted a job, or may be the only one that knows it. With
// arg.ScopeUnified, the reply waits until no node has the jobs, so it needs all answers.
func deleteInCluster(s *session.Session, words [][]byte, scope arg.Scope) {
	changed, err := locateAndDelete(s, words, scope)
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Int(int64(changed))
}

func locateAndDelete(s *session.Session, words [][]byte, scope arg.Scope) (changed int, err error) {
	var ids []jobid.ID
	named := map[jobid.ID]bool{}
	for _, word := range words {
		switch id, token, valid, err := arg.ParseDelivery(word); {
		case err != nil:
			return 0, err
		case token != 0:
			return 0, jobid.ErrBadID
		case valid && !named[id]:
			ids, named[id] = append(ids, id), true
		}
	}
	q, err := s.BeginFanOut()
	if err != nil {
		return 0, err
	}
	jobs, err := fanout.LocateOwn(s, q, ids)
	if err != nil {
		return 0, err
	}
	certain := q.Complete() || !slices.ContainsFunc(jobs, func(j fanout.Job) bool { return j.Owner == "" })
	for batch := range slices.Chunk(jobs, fanout.Batch) {
		n, answered, err := deleteBatch(q, batch)
		changed, certain = changed+n, certain && answered
		if err != nil {
			return 0, withProgress(err, changed, "changed")
		}
	}
	if scope == arg.ScopeUnified {
		q.Flush() // all holders know that the jobs have ended
		if err := freeKeysOfEnded(q, ids); err != nil {
			return 0, withProgress(err, changed, "changed")
		}
		certain = q.Complete()
	}
	if !certain {
		return 0, q.Incomplete(fmt.Sprintf("%d of %d jobs are known to be changed", changed, len(words)))
	}
	return changed, nil
}

// deleteBatch deletes some jobs. answered says that all nodes have which had to.
func deleteBatch(q *session.FanOut, jobs []fanout.Job) (changed int, answered bool, err error) {
	var owned []fanout.Job
	var finished [][]byte
	for _, j := range jobs {
		if j.State == store.Finished {
			finished = append(finished, []byte(j.ID.String()))
		} else if j.Owner != "" {
			owned = append(owned, j)
		}
	}
	if len(finished) > 0 { // they have no owner, and no holder must show them after the reply
		if _, err = q.AskAll(DiscardPart, finished...); err != nil {
			return 0, false, err
		}
	}
	allDeleted := len(finished) == 0 || q.Complete()
	changed, answered, err = runAtOwners(q, wire.OpDiscard, owned)
	return len(finished) + changed, answered && allDeleted, err
}

// runAtOwners changes jobs that are not finished; see session.FanOut.Change.
func runAtOwners(q *session.FanOut, op wire.Op, jobs []fanout.Job) (changed int, answered bool, err error) {
	ids := make([]jobid.ID, len(jobs))
	for i := range jobs {
		ids[i] = jobs[i].ID
	}
	return q.Change(op, ids)
}

// withProgress adds to an error what a command has done before it.
func withProgress(err error, jobs int, verb string) error {
	if jobs == 0 {
		return err
	}
	return fault.Reply(fmt.Sprintf("%s; at least %d jobs were %s", fault.Text(err), jobs, verb))
}

const DiscardPart = "discard-jobs"

// DiscardJobs is the part "discard-jobs id [id ...]". It is DELJOB for all holders.
func DiscardJobs(s *session.Session, args [][]byte) { ForJobs(wire.OpDiscard)(s, args) }

// FreeKeysPart is the name of the part that FreeKeys runs.
const FreeKeysPart = "free-keys"

// freeKeysOfEnded frees the unique keys that FOR keeps of jobs that had ended before the command, as DELJOB does at a single node.
func freeKeysOfEnded(q *session.FanOut, ids []jobid.ID) error {
	for batch := range slices.Chunk(ids, fanout.Batch) {
		if _, err := q.AskAll(FreeKeysPart, fanout.Pack(batch...)); err != nil {
			return err
		}
	}
	return nil
}

// FreeKeys is the part "free-keys ids".
func FreeKeys(s *session.Session, args [][]byte) {
	ids, err := fanout.Unpack[jobid.ID](args[1], 0)
	for i := 0; i < len(ids) && err == nil; i++ {
		if s.Access.HoldsOwnJob(&ids[i]) {
			err = s.Node.Queues.FreeKeptKey(&ids[i], &s.Logged)
		}
	}
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Status("OK")
}
