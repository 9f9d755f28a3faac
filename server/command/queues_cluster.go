package command

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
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
	node.Place
	reply []byte
	last  bool // the node has further jobs, but no space for them
}

// qPeekCluster is QPEEK queue count CLUSTER. Each node shows its first jobs at once, because consumers may take them any moment.
func qPeekCluster(s *session.Session, queue []byte, count int, newest bool) error {
	q, err := s.Inquire()
	if err != nil {
		return err
	}
	size := min(max(peekBytes/s.Node.Size(), peekBytesOfOne.least), peekBytesOfOne.most, s.ReplyLimit())
	jobs, err := peekAtAll(q, queue, peeking{int32(count), newest, int32(size)})
	if err != nil {
		return err
	}
	var replies [][]byte
	space, seen := s.ReplyLimit(), map[node.ID]bool{}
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
	if err := addReplies(s, replies); err != nil {
		s.Reply.B = s.Reply.B[:from]
		return err
	}
	q.MarkIncomplete(from)
	return nil
}

// peekAtAll returns the jobs that the nodes show, in the order of the reply.
func peekAtAll(q *session.Inquiry, queue []byte, how peeking) (jobs []peekedJob, err error) {
	answers, err := q.AskAll("peek-jobs", queue, pack(how))
	if err != nil {
		return nil, err
	}
	for _, a := range answers {
		places, replies, err := readRecords[node.Place](a, 1, 0)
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

// peekJobs is the part "peek-jobs queue peeking". The records are places, and each text is a job as QPEEK shows it.
func peekJobs(s *session.Session, args [][]byte) {
	how, err := unpack[peeking](args[2], 1)
	if err != nil {
		s.Fail(err)
		return
	}
	var places []node.Place
	var replies [][]byte
	space := min(int(how[0].Bytes), peekBytesOfOne.most)
	s.Node.Peek(args[1], int(how[0].Count), how[0].Newest, func(j *node.Job) bool {
		reply := written(s, func() { session.WriteJob(&s.Reply, s.ShownName(j.Queue), j, session.Extras{}) })
		places, replies, space = append(places, j.Place()), append(replies, reply), space-len(reply)
		return space > 0
	})
	replyRecords(s, places, replies...)
}

// queueShare is the record of a node about a queue. Its text is the full name.
type queueShare struct{ Len, Rate int64 }

// findQueues is the part "find-queues scanStep". After the names comes the position to go on from.
func findQueues(s *session.Session, args [][]byte) {
	step, err := unpack[scanStep](args[1], 1)
	if err != nil {
		s.Fail(err)
		return
	}
	found, next := s.Node.FindQueueShares(step[0].From, step[0].limit(), visibleTo(s))
	shares, texts := make([]queueShare, len(found)), make([][]byte, len(found))
	for i, q := range found {
		shares[i], texts[i] = queueShare{int64(q.Len), int64(q.Rate)}, []byte(q.Name)
	}
	replyRecords(s, shares, append(texts, pack(next))...)
}

// nextQueues returns the queues of the cluster from one position to just before next, in order, with the sums of all nodes.
func nextQueues(q *session.Inquiry, from uint64) (queues []node.QueueShare, next uint64, err error) {
	answers, err := q.AskAll("find-queues", pack(scanStep{from, locateBatch}))
	if err != nil {
		return nil, 0, err
	}
	next = node.EndPosition
	places := map[string]int{}
	for _, a := range answers {
		shares, texts, err := readRecords[queueShare](a, 1, 1)
		if err == nil {
			next, err = earlierEnd(from, next, texts[len(shares)])
		}
		if err != nil {
			return nil, 0, err
		}
		for i, share := range shares {
			name := string(texts[i])
			if _, known := places[name]; !known {
				places[name], queues = len(queues), append(queues, node.QueueShare{Name: name, Position: node.QueuePosition(name)})
			}
			queues[places[name]].Len += int(share.Len)
			queues[places[name]].Rate += int(share.Rate)
		}
	}
	queues = slices.DeleteFunc(queues, func(q node.QueueShare) bool { return q.Position >= next })
	slices.SortFunc(queues, func(a, b node.QueueShare) int { return cmp.Compare(a.Position, b.Position) })
	return queues, next, nil
}

// qScanCluster is QSCAN ... CLUSTER.
func qScanCluster(s *session.Session, a *scanArgs, wanted func(length, rate int) bool) {
	scanCluster(s, a, func(p *page, from uint64) (uint64, error) {
		queues, next, err := nextQueues(p.inquiry, from)
		for i, q := range queues {
			if i > 0 && q.Position != queues[i-1].Position && p.full() {
				return q.Position, nil
			}
			if wanted(q.Len, q.Rate) {
				s.Reply.BulkString(s.ShownName(q.Name))
				p.add(1)
			}
		}
		return next, err
	}, nil)
}
