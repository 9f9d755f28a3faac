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
	part    string   // it takes the ids and options, and replies with the number of jobs that it has changed
	ids     [][]byte // as the client has written them
	options [][]byte
	tokens  bool // an id may have a token
}

// changeJobs runs a command that may have the option CLUSTER. part and options are needed only for nodes of version 0.3, which take
// part in no other way.
func changeJobs(s *session.Session, c *session.Change, part string, options [][]byte) {
	if c.Cluster && s.Node.HasOutdatedPeers() {
		changeInCluster(s, change{part: part, ids: c.IDs, options: options, tokens: c.Op == wire.OpBury})
		return
	}
	s.Change(c)
}

// changeInCluster lets the speaker of each job change it, and replies with their number. If some node does not answer, the result is
// incomplete only if that node should have changed a job, or may be the only one that knows it.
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
		case token != 0 && !c.tokens:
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
	for from := 0; from < len(jobs); from += locateBatch {
		to := min(len(jobs), from+locateBatch)
		n, answered, err := c.askSpeakers(q, jobs[from:to], words[from:to])
		if changed, certain = changed+n, certain && answered; err != nil {
			return 0, withProgress(err, changed, "changed")
		}
	}
	if !certain {
		return 0, q.Incomplete(fmt.Sprintf("%d of %d jobs are known to be changed", changed, len(c.ids)))
	}
	return changed, nil
}

// askSpeakers sends the change to the speakers of jobs. words has the text of each id. answered says that all speakers have.
func (c change) askSpeakers(q *session.Inquiry, jobs []located, words [][]byte) (changed int, answered bool, err error) {
	args := map[string][][]byte{}
	var finished [][]byte
	for i := range jobs {
		if speaker := jobs[i].speaker; jobs[i].State == node.Finished && c.part == discardPart {
			finished = append(finished, words[i])
		} else if speaker != "" {
			args[speaker] = append(args[speaker], words[i])
		}
	}
	if len(finished) > 0 { // no holder must show them after the reply
		if _, err = q.AskAll(c.part, finished...); err != nil {
			return 0, false, err
		}
		changed = len(finished)
	}
	for speaker := range args {
		args[speaker] = append(args[speaker], c.options...)
	}
	answers, err := q.AskEach(c.part, args)
	for _, a := range answers {
		_, n, _, _ := resp.CutHead(a.Reply)
		changed += max(0, n)
	}
	return changed, len(answers) == len(args) && (len(finished) == 0 || q.Complete()), err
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
