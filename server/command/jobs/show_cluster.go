package jobs

import (
	"cmp"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// showCluster is SHOW id [FULL] for all nodes. valid is false if no node can have made the id. arg.ScopeUnified asks for the reply of a
// single node, which forgets a job when it is acknowledged.
//
// In both scopes, the reply for an unknown job is null if no missing node can have it. Without "command-scope cluster", a client has no
// other way to learn that.
func showCluster(s *session.Session, id jobid.ID, valid, full bool, scope arg.Scope) error {
	unified := scope == arg.ScopeUnified
	asking := arg.ScopeUnified
	if s.Client.HTTP { // with cluster=true, the HTTP API promises 503 for an unknown job while any node is down
		asking = scope
	}
	q, err := s.BeginFanOutFor(asking, absence.Concern{})
	if err != nil {
		return err
	}
	var replies [][]byte
	ended := false
	if valid {
		jobs, err := fanout.LocateOwn(s, q, []jobid.ID{id})
		known := err == nil && jobs[0].Owner != ""
		if !known {
			q.Narrow(absence.Jobs(id))
		}
		ended = known && unified && jobs[0].State == model.Acked
		if known && !ended {
			replies, err = fetchShown(q, jobs, showing{full, model.AllStates}, unified)
		}
		if err != nil {
			return err
		}
	}
	from := len(s.Reply.B)
	switch {
	case len(replies) > 0:
		if err := fanout.AddReplies(s, replies); err != nil {
			return err
		}
		if unified {
			q.AddIncompleteField(from)
		} else {
			nameMissing(s, q, from)
		}
	case ended, q.Complete():
		s.Reply.Null()
	default:
		err = q.Incomplete("the nodes that answered do not know the job")
	}
	return err
}

// nameMissing is q.MarkIncomplete, but it also names the nodes that are excused, as each array with CLUSTER does.
func nameMissing(s *session.Session, q *session.FanOut, from int) {
	down := slices.Sorted(slices.Values(q.Excused()))
	if len(down) == 0 {
		q.MarkIncomplete(from)
		return
	}
	s.Out.ExtendArray(from, 1)
	s.Reply.BulkString("incomplete: no answer from " + strings.Join(down, " "))
}

// showing is the record that says how jobs are shown.
type showing struct {
	Full   bool
	States model.States // a job that is in none of these by now is not shown
}

// ShowJobs is the part "show-jobs showing ids [unified]". The records are the indexes of the jobs that it shows, and each text is a reply.
func ShowJobs(s *session.Session, args [][]byte) {
	how, err := fanout.Unpack[showing](args[1], 1)
	ids, badIDs := fanout.Unpack[jobid.ID](args[2], 0)
	if err = cmp.Or(err, badIDs); err != nil {
		s.Fail(err)
		return
	}
	show := showAsOwner
	if fanout.IsSet(args, 3) {
		show = showAsSingleNode
	}
	var shown []uint32
	var replies [][]byte
	for i := range ids {
		reply := fanout.Written(s, func() {
			s.Node.Searcher.Replica(&ids[i], func(j *model.Job, seen model.ReplicaStatus) {
				j.State = seen.State
				if s.Access.User().Queue(j.Queue) && how[0].States.Has(j.State) {
					show(s, j, how[0].Full)
				}
			})
		})
		if len(reply) > 0 {
			shown = append(shown, uint32(i))
			replies = append(replies, reply)
		}
	}
	fanout.ReplyRecords(s, shown, replies...)
}

// showAsSingleNode shows a job as SHOW does without CLUSTER, which calls a delayed job active.
func showAsSingleNode(s *session.Session, j *model.Job, full bool) {
	if j.State == model.Delayed {
		j.State = model.Active
	}
	if full {
		showFull(s, j)
	} else {
		showJob(s, j, true, showPlain)
	}
}

func showAsOwner(s *session.Session, j *model.Job, full bool) {
	if !full {
		showJob(s, j, true, showPlain)
		return
	}
	from := len(s.Reply.B)
	showWithAttributes(s, j)
	s.Out.ExtendArray(from, 2)
	s.Reply.BulkString("node")
	s.Reply.BulkString(s.Node.Self.ID())
	showProgress(s, j, from)
	if s.Node.Shards.KeepsAsDead(j) {
		s.Out.ExtendArray(from, 2)
		s.Reply.BulkString("on-expire")
		s.Reply.BulkString("dead")
	}
}

// fetchShown returns the replies to SHOW for jobs, in their order. Jobs that have ended or changed their state meanwhile are left out.
func fetchShown(q *session.FanOut, jobs []fanout.Job, how showing, unified bool) ([][]byte, error) {
	replies := make([][]byte, len(jobs))
	if err := askOwnersToShow(q, jobs, how, unified, replies); err != nil {
		return nil, err
	}
	var missed []*fanout.Job // their owners have failed, or have handed them over
	for i := range jobs {
		jobs[i].Owner = ""
		if replies[i] == nil {
			missed = append(missed, &jobs[i])
		}
	}
	if err := fanout.ChooseOwners(q, missed); err != nil {
		return nil, err
	}
	err := askOwnersToShow(q, jobs, how, unified, replies)
	return slices.DeleteFunc(replies, func(reply []byte) bool { return reply == nil }), err
}

// askOwnersToShow sets the replies for the jobs that their owners show.
func askOwnersToShow(q *session.FanOut, jobs []fanout.Job, how showing, unified bool, replies [][]byte) error {
	places := map[string][]int{}
	args := map[string][][]byte{}
	for i := range jobs {
		if j := &jobs[i]; j.Owner != "" {
			if args[j.Owner] == nil {
				args[j.Owner] = [][]byte{fanout.Pack(how), nil, fanout.Pack(unified)}
			}
			places[j.Owner] = append(places[j.Owner], i)
			args[j.Owner][1] = append(args[j.Owner][1], j.ID[:]...)
		}
	}
	answers, err := q.AskEach("show-jobs", args)
	if err != nil {
		return err
	}
	for _, a := range answers {
		shown, texts, err := fanout.ReadRecords[uint32](a, 1, 0)
		if err != nil {
			return err
		}
		for i, index := range shown {
			if int(index) >= len(places[a.Node]) {
				return fanout.ErrBadRecords
			}
			replies[places[a.Node][index]] = texts[i]
		}
	}
	return nil
}
