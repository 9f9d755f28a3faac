package jobs

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/command/inquiry"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// showCluster is SHOW id [FULL] CLUSTER. valid is false if no node can have made the id.
func showCluster(s *session.Session, id jobid.ID, valid, full bool) error {
	q, err := s.Inquire()
	if err != nil {
		return err
	}
	var replies [][]byte
	if valid {
		jobs, err := inquiry.LocateOwn(s, q, []jobid.ID{id})
		if err == nil && jobs[0].Owner != "" {
			replies, err = fetchShown(q, jobs, showing{full, store.AllStates})
		}
		if err != nil {
			return err
		}
	}
	from := len(s.Reply.B)
	switch {
	case len(replies) > 0:
		if err = inquiry.AddReplies(s, replies); err == nil {
			q.MarkIncomplete(from)
		}
	case q.Complete():
		s.Reply.Null()
	default:
		err = q.Incomplete("the nodes that answered do not know the job")
	}
	return err
}

// showing is the record that says how jobs are shown.
type showing struct {
	Full   bool
	States store.States // a job that is in none of these by now is not shown
}

// ShowJobs is the part "show-jobs showing ids". The records are the indexes of the jobs that it shows, and each text is a reply.
func ShowJobs(s *session.Session, args [][]byte) {
	how, err := inquiry.Unpack[showing](args[1], 1)
	ids, badIDs := inquiry.Unpack[jobid.ID](args[2], 0)
	if err = cmp.Or(err, badIDs); err != nil {
		s.Fail(err)
		return
	}
	var shown []uint32
	var replies [][]byte
	for i := range ids {
		reply := inquiry.Written(s, func() {
			s.Node.Searcher.Sight(&ids[i], func(j *store.Job, seen store.Sighting) {
				if j.State = seen.State; s.User().Queue(j.Queue) && how[0].States.Has(j.State) {
					showAsOwner(s, j, how[0].Full)
				}
			})
		})
		if len(reply) > 0 {
			shown, replies = append(shown, uint32(i)), append(replies, reply)
		}
	}
	inquiry.ReplyRecords(s, shown, replies...)
}

func showAsOwner(s *session.Session, j *store.Job, full bool) {
	if !full {
		showJob(s, j, true, showPlain)
		return
	}
	from := len(s.Reply.B)
	showFull(s, j)
	s.ExtendArray(from, 2)
	s.Reply.BulkString("node")
	s.Reply.BulkString(s.Node.Self.ID())
}

// fetchShown returns the replies to SHOW for jobs, in their order. Jobs that have ended or changed their state meanwhile are left out.
func fetchShown(q *session.Inquiry, jobs []inquiry.Job, how showing) ([][]byte, error) {
	replies := make([][]byte, len(jobs))
	if err := askOwnersToShow(q, jobs, how, replies); err != nil {
		return nil, err
	}
	var missed []*inquiry.Job // their owners have failed, or have handed them over
	for i := range jobs {
		if jobs[i].Owner = ""; replies[i] == nil {
			missed = append(missed, &jobs[i])
		}
	}
	if err := inquiry.ChooseOwners(q, missed); err != nil {
		return nil, err
	}
	err := askOwnersToShow(q, jobs, how, replies)
	return slices.DeleteFunc(replies, func(reply []byte) bool { return reply == nil }), err
}

// askOwnersToShow sets the replies for the jobs that their owners show.
func askOwnersToShow(q *session.Inquiry, jobs []inquiry.Job, how showing, replies [][]byte) error {
	places, args := map[string][]int{}, map[string][][]byte{}
	for i := range jobs {
		if j := &jobs[i]; j.Owner != "" {
			if args[j.Owner] == nil {
				args[j.Owner] = [][]byte{inquiry.Pack(how), nil}
			}
			places[j.Owner], args[j.Owner][1] = append(places[j.Owner], i), append(args[j.Owner][1], j.ID[:]...)
		}
	}
	answers, err := q.AskEach("show-jobs", args)
	if err != nil {
		return err
	}
	for _, a := range answers {
		shown, texts, err := inquiry.ReadRecords[uint32](a, 1, 0)
		if err != nil {
			return err
		}
		for i, index := range shown {
			if int(index) >= len(places[a.Node]) {
				return inquiry.ErrBadRecords
			}
			replies[places[a.Node][index]] = texts[i]
		}
	}
	return nil
}
