package command

import (
	"cmp"
	"hash/crc32"
	"math"
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
)

// A CLUSTER form that needs the true state of jobs locates them: it asks all nodes what they know about these ids, and chooses one
// holder of each job as its speaker. That is the node that has the job, or else the one that knows most. Only the speaker sends the body.
// Changes go to the owner; see node.Errand.

// locateBatch is how many jobs are located with one request.
const locateBatch = 1000

// sighting is the record of a holder about a job. Its text is the job's reason.
type sighting struct {
	Index uint32 // of the id in the request
	node.Sighting
	Foreign bool   // the job is in a queue that the user may not access; the other fields say nothing
	Fitness uint32 // decides between holders that know the same
	Size    uint32 // about that of SHOW FULL, in bytes
}

// located is a job with its speaker.
type located struct {
	id node.ID
	sighting
	speaker string // "" if no node knows the job
	reason  []byte
	word    []byte // the id as the client has written it, perhaps with a token; nil if it has not named the job
}

// shownExtra is about what SHOW FULL has besides the texts of a job, in bytes.
const shownExtra = 800

// sightJobs is the part "sight-jobs ids".
func sightJobs(s *session.Session, args [][]byte) {
	ids, err := unpack[node.ID](args[1], 0)
	if err != nil {
		s.Fail(err)
		return
	}
	var found []sighting
	var reasons [][]byte
	for i := range ids {
		fitness := fitnessFor(s, &ids[i])
		s.Node.Sight(&ids[i], func(j *node.Job, seen node.Sighting) {
			if !s.User().Queue(j.Queue) {
				found, reasons = append(found, sighting{Index: uint32(i), Foreign: true}), append(reasons, nil)
				return
			}
			size := len(j.Queue) + len(j.Body) + len(j.Reason()) + shownExtra
			if j.End != nil {
				size += len(j.End.Result)
			}
			found, reasons = append(found, sighting{uint32(i), seen, false, fitness, uint32(size)}), append(reasons, slices.Clone(j.Reason()))
		})
	}
	replyRecords(s, found, reasons...)
}

// fitnessFor ranks the holders of a job, differently for each job. Nodes that leave or are short of memory come last.
func fitnessFor(s *session.Session, id *node.ID) uint32 {
	rank := crc32.ChecksumIEEE([]byte(s.Node.ID())) * (id.Sum() | 1) >> 1
	if s.Node.Leaving() || s.Node.MemoryLevel() > 0 {
		return rank
	}
	return rank | (math.MaxInt32 + 1)
}

// locate returns the jobs with these ids, in the same order. They are at most about locateBatch.
func locate(q *session.Inquiry, ids []node.ID) ([]located, error) {
	jobs := make([]located, len(ids))
	var all, missed []*located
	for i := range ids {
		jobs[i].id = ids[i]
		all = append(all, &jobs[i])
	}
	if err := chooseSpeakers(q, all); err != nil {
		return nil, err
	}
	for _, j := range all {
		if j.speaker == "" && j.id.AtMostOnce() { // it has one holder, and may have moved between two answers
			missed = append(missed, j)
		}
	}
	return jobs, chooseSpeakers(q, missed)
}

// chooseSpeakers asks all nodes about jobs that have no speaker.
func chooseSpeakers(q *session.Inquiry, jobs []*located) error {
	if len(jobs) == 0 {
		return nil
	}
	ids := make([]node.ID, len(jobs))
	for i, j := range jobs {
		ids[i] = j.id
	}
	answers, err := q.AskAll("sight-jobs", pack(ids...))
	if err != nil {
		return err
	}
	for _, a := range answers {
		found, reasons, err := readRecords[sighting](a, 1, 0)
		if err != nil {
			return err
		}
		for i, seen := range found {
			if int(seen.Index) >= len(jobs) || seen.State > node.Delayed {
				return errBadRecords
			}
			if j := jobs[seen.Index]; j.speaker == "" || cmp.Or(seen.Compare(j.Sighting), cmp.Compare(seen.Fitness, j.Fitness)) > 0 {
				j.sighting, j.speaker, j.reason = seen, a.Node, reasons[i]
			}
		}
	}
	return nil
}

// locateOwn is locate for ids that the client has named. It returns an error if a job is in a queue that the user may not access.
func locateOwn(s *session.Session, q *session.Inquiry, ids []node.ID) (jobs []located, err error) {
	for batch := range slices.Chunk(ids, locateBatch) {
		found, err := locate(q, batch)
		if err != nil {
			return nil, err
		}
		for i := range found {
			if found[i].Foreign {
				return nil, s.RefuseJob(&found[i].id)
			}
		}
		jobs = append(jobs, found...)
	}
	return jobs, nil
}

// showing is the record that says how jobs are shown.
type showing struct {
	Full   bool
	States node.States // a job that is in none of these by now is not shown
}

// showJobs is the part "show-jobs showing ids". The records are the indexes of the jobs that it shows, and each text is a reply.
func showJobs(s *session.Session, args [][]byte) {
	how, err := unpack[showing](args[1], 1)
	ids, badIDs := unpack[node.ID](args[2], 0)
	if err = cmp.Or(err, badIDs); err != nil {
		s.Fail(err)
		return
	}
	var shown []uint32
	var replies [][]byte
	for i := range ids {
		reply := written(s, func() {
			s.Node.Sight(&ids[i], func(j *node.Job, seen node.Sighting) {
				if j.State = seen.State; s.User().Queue(j.Queue) && how[0].States.Has(j.State) {
					showAsSpeaker(s, j, how[0].Full)
				}
			})
		})
		if len(reply) > 0 {
			shown, replies = append(shown, uint32(i)), append(replies, reply)
		}
	}
	replyRecords(s, shown, replies...)
}

func showAsSpeaker(s *session.Session, j *node.Job, full bool) {
	if !full {
		showJob(s, j, true, showPlain)
		return
	}
	from := len(s.Reply.B)
	showFull(s, j)
	s.ExtendArray(from, 2)
	s.Reply.BulkString("node")
	s.Reply.BulkString(s.Node.ID())
}

// fetchShown returns the replies to SHOW for jobs, in their order. Jobs that have ended or changed their state meanwhile are left out.
func fetchShown(q *session.Inquiry, jobs []located, how showing) ([][]byte, error) {
	replies := make([][]byte, len(jobs))
	if err := askSpeakersToShow(q, jobs, how, replies); err != nil {
		return nil, err
	}
	var missed []*located // their speakers have failed, or have handed them over
	for i := range jobs {
		if jobs[i].speaker = ""; replies[i] == nil {
			missed = append(missed, &jobs[i])
		}
	}
	if err := chooseSpeakers(q, missed); err != nil {
		return nil, err
	}
	err := askSpeakersToShow(q, jobs, how, replies)
	return slices.DeleteFunc(replies, func(reply []byte) bool { return reply == nil }), err
}

// askSpeakersToShow sets the replies for the jobs that their speakers show.
func askSpeakersToShow(q *session.Inquiry, jobs []located, how showing, replies [][]byte) error {
	places, args := map[string][]int{}, map[string][][]byte{}
	for i := range jobs {
		if j := &jobs[i]; j.speaker != "" {
			if args[j.speaker] == nil {
				args[j.speaker] = [][]byte{pack(how), nil}
			}
			places[j.speaker], args[j.speaker][1] = append(places[j.speaker], i), append(args[j.speaker][1], j.id[:]...)
		}
	}
	answers, err := q.AskEach("show-jobs", args)
	if err != nil {
		return err
	}
	for _, a := range answers {
		shown, texts, err := readRecords[uint32](a, 1, 0)
		if err != nil {
			return err
		}
		for i, index := range shown {
			if int(index) >= len(places[a.Node]) {
				return errBadRecords
			}
			replies[places[a.Node][index]] = texts[i]
		}
	}
	return nil
}

// addReplies adds replies that parts have written.
func addReplies(s *session.Session, replies [][]byte) error {
	size := 0
	for _, reply := range replies {
		size += len(reply)
	}
	if err := s.ReserveReply(size + replyEnds); err != nil {
		return err
	}
	for _, reply := range replies {
		s.Reply.B = append(s.Reply.B, reply...)
	}
	return nil
}

// replyEnds is space for the head of a reply and its last element, so that these seldom make the buffer grow.
const replyEnds = 1 << 10
