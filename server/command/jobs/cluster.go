package jobs

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// The CLUSTER forms of the commands that name jobs. See package fan-out.

// deleteInCluster is DELJOB CLUSTER. It locates the jobs first, because finished ones have no owner. If some node does not answer, the
// result is incomplete only if that node should have deleted a job, or may be the only one that knows it. With
// arg.ScopeUnified, the reply waits until no node has the jobs, so it needs the answers of all nodes that are not excused.
func deleteInCluster(s *session.Session, deletion wire.Command, words [][]byte, scope arg.Scope) {
	changed, err := locateAndDelete(s, deletion, words, scope)
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Int(int64(changed))
}

func locateAndDelete(s *session.Session, deletion wire.Command, words [][]byte, scope arg.Scope) (changed int, err error) {
	var ids []jobid.ID
	named := map[jobid.ID]bool{}
	for _, word := range words {
		switch id, token, valid, err := arg.ParseDelivery(word); {
		case err != nil:
			return 0, err
		case token != 0:
			return 0, jobid.ErrBadID
		case valid && !named[id]:
			ids = append(ids, id)
			named[id] = true
		}
	}
	asking := scope
	if deletion.Unfinished { // applications cancel jobs also while a node is down
		asking = arg.ScopeUnified
	}
	q, err := s.BeginFanOutFor(asking, absence.Jobs(ids...))
	if err != nil {
		return 0, err
	}
	jobs, err := fanout.LocateOwn(s, q, ids)
	if err != nil {
		return 0, err
	}
	var unknown []jobid.ID
	for i := range jobs {
		if jobs[i].Owner == "" {
			unknown = append(unknown, jobs[i].ID)
		}
	}
	erased := ids // the jobs of which no result or key may stay, even if they have ended
	if deletion.Unfinished {
		erased = nil
		jobs = slices.DeleteFunc(jobs, func(j fanout.Job) bool { return j.State == model.Finished || j.State == model.Acked })
	}
	q.Narrow(absence.Concern{})
	if err := oweErasures(q, erased); err != nil {
		return 0, err
	}
	q.Narrow(absence.Jobs(unknown...))
	certain := q.Complete() || len(unknown) == 0
	for batch := range slices.Chunk(jobs, fanout.Batch) {
		n, answered, err := deleteBatch(q, deletion, batch)
		changed += n
		certain = certain && answered
		if err != nil {
			return 0, withProgress(err, changed, "changed")
		}
	}
	if scope == arg.ScopeUnified {
		q.Flush() // all holders know that the jobs have ended
		if err := freeKeysOfEnded(q, erased); err != nil {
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
func deleteBatch(q *session.FanOut, deletion wire.Command, jobs []fanout.Job) (changed int, answered bool, err error) {
	var owned []fanout.Job
	var finished [][]byte
	for _, j := range jobs {
		if j.State == model.Finished {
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
	changed, answered, err = runAtOwners(q, deletion, owned)
	return len(finished) + changed, answered && allDeleted, err
}

// runAtOwners changes jobs that are not finished; see session.FanOut.Change.
func runAtOwners(q *session.FanOut, c wire.Command, jobs []fanout.Job) (changed int, answered bool, err error) {
	ids := make([]jobid.ID, len(jobs))
	for i := range jobs {
		ids[i] = jobs[i].ID
	}
	return q.Change(c, ids)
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

// OweErasuresPart is the name of the part that OweErasures runs.
const OweErasuresPart = "owe-erasures"

const errTooManyErasures fault.Reply = "INCOMPLETE 0 jobs were deleted, because a node that is down has missed too many deletions of finished " +
	"jobs; start it, remove it with CLUSTER FORGET, or use QPURGE"

// oweErasures makes sure that the nodes which are down will drop the results and keys of some jobs.
func oweErasures(q *session.FanOut, ids []jobid.ID) error {
	var down []nodeset.ID
	for _, id := range q.Excused() {
		down = append(down, peers.ParseID(id))
	}
	if down == nil {
		return nil
	}
	for batch := range slices.Chunk(ids, fanout.Batch) {
		if _, err := q.AskAll(OweErasuresPart, fanout.Pack(down...), fanout.Pack(batch...)); err != nil {
			return err
		}
	}
	return nil
}

// OweErasures is the part "owe-erasures nodes ids".
func OweErasures(s *session.Session, args [][]byte) {
	down, err := fanout.Unpack[nodeset.ID](args[1], 0)
	ids, badIDs := fanout.Unpack[jobid.ID](args[2], 0)
	if err = cmp.Or(err, badIDs); err != nil {
		s.Fail(err)
		return
	}
	ids = slices.DeleteFunc(ids, func(id jobid.ID) bool { return !s.Access.HoldsOwnJob(&id) })
	if !s.Node.Absence.OweErasures(down, ids) {
		s.Fail(errTooManyErasures)
		return
	}
	s.Reply.Status("OK")
}
