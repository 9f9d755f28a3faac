package queues

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/command/inquiry"
	"github.com/disqo/disqo/server/command/scan"
	"github.com/disqo/disqo/server/node/search"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// peeking is the record with the arguments of QPEEK.
type peeking struct {
	Count  int32
	Newest bool
	Bytes  int32 // a node shows no more jobs after so many
}

// peekBytes is what all nodes together send for QPEEK CLUSTER, and peekBytesOfOne the least and most for one of them.
const peekBytes = 48 << 20

var peekBytesOfOne = struct{ least, most int }{1 << 20, 16 << 20}

// peekedJob is a job in the reply of a node to QPEEK.
type peekedJob struct {
	store.Place
	reply []byte
	last  bool // the node has further jobs, but no space for them
}

// qPeekCluster is QPEEK queue count CLUSTER. Each node shows its first jobs at once, because consumers may take them any moment.
func qPeekCluster(s *session.Session, queue []byte, count int, newest bool) error {
	q, err := s.Inquire()
	if err != nil {
		return err
	}
	size := min(max(peekBytes/s.Node.Peers.Size(), peekBytesOfOne.least), peekBytesOfOne.most, s.ReplyLimit())
	jobs, err := peekAtAll(q, queue, peeking{int32(count), newest, int32(size)})
	if err != nil {
		return err
	}
	var replies [][]byte
	space, seen := s.ReplyLimit(), map[jobid.ID]bool{}
	for _, j := range jobs {
		if !seen[j.ID] { // two nodes may have it for a moment
			replies, space, seen[j.ID] = append(replies, j.reply), space-len(j.reply), true
		}
		if j.last || len(replies) == count || space <= 0 {
			break
		}
	}
	from := len(s.Reply.B)
	s.Reply.Array(len(replies))
	if err := inquiry.AddReplies(s, replies); err != nil {
		s.Reply.B = s.Reply.B[:from]
		return err
	}
	q.MarkIncomplete(from)
	return nil
}

// peekAtAll returns the jobs that the nodes show, in the order of the reply.
func peekAtAll(q *session.Inquiry, queue []byte, how peeking) (jobs []peekedJob, err error) {
	answers, err := q.AskAll("peek-jobs", queue, inquiry.Pack(how))
	if err != nil {
		return nil, err
	}
	for _, a := range answers {
		places, replies, err := inquiry.ReadRecords[store.Place](a, 1, 0)
		if err != nil {
			return nil, err
		}
		size := 0
		for i, p := range places {
			size += len(replies[i])
			jobs = append(jobs, peekedJob{p, replies[i], size >= int(how.Bytes)})
		}
	}
	slices.SortFunc(jobs, func(a, b peekedJob) int { return a.Compare(b.Place) })
	if how.Newest {
		slices.Reverse(jobs)
	}
	return jobs, nil
}

// PeekJobs is the part "peek-jobs queue peeking". The records are places, and each text is a job as QPEEK shows it.
func PeekJobs(s *session.Session, args [][]byte) {
	how, err := inquiry.Unpack[peeking](args[2], 1)
	if err != nil {
		s.Fail(err)
		return
	}
	var places []store.Place
	var replies [][]byte
	space := min(int(how[0].Bytes), peekBytesOfOne.most)
	s.Node.Shards.Peek(args[1], int(how[0].Count), how[0].Newest, func(j *store.Job) bool {
		reply := inquiry.Written(s, func() { writePeeked(s, j) })
		place := j.Place()
		if isMember(j) { // the leader has all members, so their order here is final
			if place.Priority, place.Created = 0, int64(len(places)); how[0].Newest {
				place.Created = -place.Created
			}
		}
		places, replies, space = append(places, place), append(replies, reply), space-len(reply)
		return space > 0
	})
	inquiry.ReplyRecords(s, places, replies...)
}

// queueShare is the record of a node about a queue. Its text is the full name.
type queueShare struct{ Len, Rate int64 }

// FindQueues is the part "find-queues scan.Step". After the names comes the position to go on from.
func FindQueues(s *session.Session, args [][]byte) {
	step, err := inquiry.Unpack[scan.Step](args[1], 1)
	if err != nil {
		s.Fail(err)
		return
	}
	found, next := s.Node.Searcher.FindQueueShares(step[0].From, step[0].BatchSize(), scan.VisibleTo(s))
	shares, texts := make([]queueShare, len(found)), make([][]byte, len(found))
	for i, q := range found {
		shares[i], texts[i] = queueShare{int64(q.Len), int64(q.Rate)}, []byte(q.Name)
	}
	inquiry.ReplyRecords(s, shares, append(texts, inquiry.Pack(next))...)
}

// nextQueues returns the queues of the cluster from one position to just before next, in order, with the sums of all nodes. Each node
// names about limit queues.
func nextQueues(q *session.Inquiry, from uint64, limit int) (queues []search.QueueShare, next uint64, err error) {
	answers, err := q.AskAll("find-queues", inquiry.Pack(scan.Step{From: from, Limit: uint32(limit)}))
	if err != nil {
		return nil, 0, err
	}
	next = search.EndPosition
	places := map[string]int{}
	for _, a := range answers {
		shares, texts, err := inquiry.ReadRecords[queueShare](a, 1, 1)
		if err == nil {
			next, err = scan.EarlierEnd(from, next, texts[len(shares)])
		}
		if err != nil {
			return nil, 0, err
		}
		for i, share := range shares {
			name := string(texts[i])
			if _, known := places[name]; !known {
				places[name], queues = len(queues), append(queues, search.QueueShare{Name: name, Position: store.QueuePosition(name)})
			}
			queues[places[name]].Len += int(share.Len)
			queues[places[name]].Rate += int(share.Rate)
		}
	}
	queues = slices.DeleteFunc(queues, func(q search.QueueShare) bool { return q.Position >= next })
	slices.SortFunc(queues, func(a, b search.QueueShare) int { return cmp.Compare(a.Position, b.Position) })
	return queues, next, nil
}

// qScanCluster is QSCAN ... CLUSTER.
func qScanCluster(s *session.Session, a *scan.Options, wanted func(length, rate int) bool) {
	limit := 0
	scan.Cluster(s, a, search.EndPosition, func(p *scan.Page, from uint64) (uint64, error) {
		limit = min(max(p.Missing, 4*limit), inquiry.Batch) // another step means that few queues are wanted
		queues, next, err := nextQueues(p.Inquiry, from, limit)
		for i, q := range queues {
			if i > 0 && q.Position != queues[i-1].Position && p.Full() {
				return q.Position, nil
			}
			if wanted(q.Len, q.Rate) {
				s.Reply.BulkString(s.ShownName(q.Name))
				p.Add(1)
			}
		}
		return next, err
	}, nil)
}
