package command

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/wire"
)

// The CLUSTER forms of the commands that name jobs. See locate.go.

// showCluster is SHOW id [FULL] CLUSTER. valid is false if no node can have made the id.
func showCluster(s *session.Session, id node.ID, valid, full bool) error {
	q, err := s.Inquire()
	if err != nil {
		return err
	}
	var replies [][]byte
	if valid {
		jobs, err := locateOwn(s, q, []node.ID{id})
		if err == nil && jobs[0].speaker != "" {
			replies, err = fetchShown(q, jobs, showing{full, node.AllStates})
		}
		if err != nil {
			return err
		}
	}
	from := len(s.Reply.B)
	switch {
	case len(replies) > 0:
		if err = addReplies(s, replies); err == nil {
			q.MarkIncomplete(from)
		}
	case q.Complete():
		s.Reply.Null()
	default:
		err = q.Incomplete("the nodes that answered do not know the job")
	}
	return err
}

// change is a command that changes the jobs that it names.
type change struct {
	op  wire.Op
	ids [][]byte // as the client has written them

	// Only for nodes of version 0.3.
	bySpeakers bool   // one of them is linked
	part       string // it takes the ids and options, and replies with the number of jobs that it has changed
	options    [][]byte
}

// changeJobs runs a command that may have the option CLUSTER. part and options are needed only for nodes of version 0.3, which take
// part in no other way.
func changeJobs(s *session.Session, c *session.Change, part string, options [][]byte) {
	if c.Cluster && s.Node.HasOutdatedPeers() {
		changeInCluster(s, change{op: c.Op, ids: c.IDs, bySpeakers: true, part: part, options: options})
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
	var ids []node.ID
	var words [][]byte
	for _, word := range c.ids {
		switch id, token, valid, err := session.ParseDelivery(word); {
		case err != nil:
			return 0, err
		case token != 0 && c.op != wire.OpBury:
			return 0, node.ErrBadID
		case valid:
			ids, words = append(ids, id), append(words, word)
		}
	}
	q, err := s.Inquire()
	if err != nil {
		return 0, err
	}
	jobs, err := locateOwn(s, q, ids)
	if err != nil {
		return 0, err
	}
	certain := q.Complete() || !slices.ContainsFunc(jobs, func(j located) bool { return j.speaker == "" })
	for i := range jobs {
		jobs[i].word = words[i]
	}
	for batch := range slices.Chunk(jobs, locateBatch) {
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
func (c change) runBatch(q *session.Inquiry, jobs []located) (changed int, answered bool, err error) {
	var owned []located
	var finished [][]byte
	for _, j := range jobs {
		if j.State == node.Finished && c.op == wire.OpDiscard {
			finished = append(finished, j.word)
		} else if j.speaker != "" {
			owned = append(owned, j)
		}
	}
	if len(finished) > 0 { // they have no owner, and no holder must show them after the reply
		if _, err = q.AskAll(discardPart, finished...); err != nil {
			return 0, false, err
		}
	}
	allDeleted := len(finished) == 0 || q.Complete()
	changed, answered, err = c.runAtOwners(q, owned)
	return len(finished) + changed, answered && allDeleted, err
}

// runAtOwners is runBatch for jobs that are not finished.
func (c change) runAtOwners(q *session.Inquiry, jobs []located) (changed int, answered bool, err error) {
	if c.bySpeakers {
		return c.askSpeakers(q, jobs)
	}
	ids := make([]node.ID, len(jobs))
	for i := range jobs {
		ids[i] = jobs[i].id
	}
	return q.Change(c.op, ids)
}

// askSpeakers lets the speaker of each job change it. It is needed only for nodes of version 0.3, which take no part in errands.
func (c change) askSpeakers(q *session.Inquiry, jobs []located) (changed int, answered bool, err error) {
	args := map[string][][]byte{}
	for _, j := range jobs {
		if j.word == nil {
			j.word = []byte(j.id.String())
		}
		args[j.speaker] = append(args[j.speaker], j.word)
	}
	for speaker := range args {
		args[speaker] = append(args[speaker], c.options...)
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
	return session.Fault(fmt.Sprintf("%s; at least %d jobs were %s", session.ErrorText(err), jobs, verb))
}

const discardPart = "discard-jobs"

// discardJobs is the part "discard-jobs id [id ...]". It is DELJOB for all holders.
func discardJobs(s *session.Session, args [][]byte) { forJobs(wire.OpDiscard)(s, args) }
