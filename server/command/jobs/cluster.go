package jobs

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/command/inquiry"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// The CLUSTER forms of the commands that name jobs. See package inquiry.

// change is a command that changes the jobs that it names.
type change struct {
	op  wire.Op
	ids [][]byte // as the client has written them

	// Only for nodes of version 0.3.
	direct  bool   // one of them is linked
	part    string // it takes the ids and options, and replies with the number of jobs that it has changed
	options [][]byte
}

// changeJobs runs a command that may have the option CLUSTER. part and options are needed only for nodes of version 0.3, which take
// part in no other way.
func changeJobs(s *session.Session, c *session.Change, part string, options [][]byte) {
	if c.Cluster && s.Node.Peers.HasOutdated() {
		changeInCluster(s, change{op: c.Op, ids: c.IDs, direct: true, part: part, options: options})
		return
	}
	s.Change(c)
}

// changeInCluster is for a change that must locate its jobs first, as DELJOB does to tell the finished ones. It replies with the number
// of jobs changed. If some node does not answer, the result is incomplete only if that node should have changed a job, or may be the
// only one that knows it.
func changeInCluster(s *session.Session, c change) {
	changed, err := c.run(s)
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Int(int64(changed))
}

func (c change) run(s *session.Session) (changed int, err error) {
	var ids []jobid.ID
	var words [][]byte
	for _, word := range c.ids {
		switch id, token, valid, err := arg.ParseDelivery(word); {
		case err != nil:
			return 0, err
		case token != 0 && c.op != wire.OpBury:
			return 0, jobid.ErrBadID
		case valid:
			ids, words = append(ids, id), append(words, word)
		}
	}
	q, err := s.Inquire()
	if err != nil {
		return 0, err
	}
	jobs, err := inquiry.LocateOwn(s, q, ids)
	if err != nil {
		return 0, err
	}
	certain := q.Complete() || !slices.ContainsFunc(jobs, func(j inquiry.Job) bool { return j.Owner == "" })
	for i := range jobs {
		jobs[i].Word = words[i]
	}
	for batch := range slices.Chunk(jobs, inquiry.Batch) {
		n, answered, err := c.runBatch(q, batch)
		if changed, certain = changed+n, certain && answered; err != nil {
			return 0, withProgress(err, changed, "changed")
		}
	}
	if !certain {
		return 0, q.Incomplete(fmt.Sprintf("%d of %d jobs are known to be changed", changed, len(c.ids)))
	}
	return changed, nil
}

// runBatch changes some jobs. answered says that all nodes have which had to.
func (c change) runBatch(q *session.Inquiry, jobs []inquiry.Job) (changed int, answered bool, err error) {
	var owned []inquiry.Job
	var finished [][]byte
	for _, j := range jobs {
		if j.State == store.Finished && c.op == wire.OpDiscard {
			finished = append(finished, j.Word)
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
	changed, answered, err = c.runAtOwners(q, owned)
	return len(finished) + changed, answered && allDeleted, err
}

// runAtOwners is runBatch for jobs that are not finished.
func (c change) runAtOwners(q *session.Inquiry, jobs []inquiry.Job) (changed int, answered bool, err error) {
	if c.direct {
		return c.askDirectly(q, jobs)
	}
	ids := make([]jobid.ID, len(jobs))
	for i := range jobs {
		ids[i] = jobs[i].ID
	}
	return q.Change(c.op, ids)
}

// askDirectly lets the owner of each job change it. It is needed only for nodes of version 0.3, which take no part in errands.
func (c change) askDirectly(q *session.Inquiry, jobs []inquiry.Job) (changed int, answered bool, err error) {
	args := map[string][][]byte{}
	for _, j := range jobs {
		if j.Word == nil {
			j.Word = []byte(j.ID.String())
		}
		args[j.Owner] = append(args[j.Owner], j.Word)
	}
	for owner := range args {
		args[owner] = append(args[owner], c.options...)
	}
	answers, err := q.AskEach(c.part, args)
	for _, a := range answers {
		_, n, _, _ := resp.CutHead(a.Reply)
		changed += max(0, n)
	}
	return changed, len(answers) == len(args), err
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
