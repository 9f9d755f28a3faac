package session

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session/access"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store/model"
)

// A GETJOB at a follower may name both queues of the leader and plain ones, and takes from each in turn. So it is split. The leader
// is told how many jobs each plain queue has here, and takes only the jobs whose turn comes. Then this node takes the others, and
// puts all in their order. If there is no job here, a GETJOB that may wait goes to the leader whole, which asks all nodes for jobs.

// SharesOption is the word with which a follower tells the leader its part of a GETJOB. The next word has a number for each queue.
const SharesOption = "SHARES"

// shareOf returns how many jobs of a plain queue this node can deliver.
func (s *Session) shareOf(name []byte) int {
	if s.Node.Leader.IsList(name) || s.Node.Shards.PauseState(name)&model.PauseOut != 0 {
		return 0
	}
	return s.Node.Shards.QueueLen(name)
}

// sharesOf returns how many jobs this node can deliver for each queue of a GETJOB. If a queue is named several times, its jobs
// are divided among those places.
func (s *Session) sharesOf(queues [][]byte) []int {
	shares := make([]int, len(queues))
	for _, places := range placesOf(queues) {
		jobs := s.shareOf(queues[places[0]])
		for k, i := range places {
			shares[i] = (jobs + len(places) - 1 - k) / len(places)
		}
	}
	return shares
}

// placesOf returns where each name is in a list.
func placesOf(queues [][]byte) map[string][]int {
	places := make(map[string][]int, len(queues))
	for i, name := range queues {
		places[string(name)] = append(places[string(name)], i)
	}
	return places
}

// GetsFromLeader reports whether the turn of one of the leader's queues may come in a GETJOB.
func (s *Session) GetsFromLeader(args [][]byte) bool {
	get, _ := s.Commands.Original("getjob").Gets(args, s.Config.Get()) // the command itself reports an error
	first := slices.IndexFunc(get.Queues, s.Node.Leader.IsList)
	if first <= 0 || first < get.Count {
		return first >= 0
	}
	for _, share := range s.sharesOf(get.Queues)[:first] {
		get.Count -= min(share, 1)
	}
	return get.Count > 0
}

// getOf returns the options of a request that is a GETJOB.
func (q *requests) getOf(r *request) GetJob {
	s := q.s
	get, _ := r.cmd.Gets(access.FullNamesIn(s.Access.Database(), &r.cmd.Traits, slices.Clone(q.wordsOf(r)), s.Config.Get()), s.Config.Get())
	return get
}

func (q *requests) namesPlainQueue(r *request) bool {
	s := q.s
	return slices.ContainsFunc(q.getOf(r).Queues, func(name []byte) bool { return !s.Node.Leader.IsList(name) })
}

// leadersPart returns the words of a GETJOB for the leader, and notes whether it is split.
func (q *requests) leadersPart(r *request) []byte {
	s := q.s
	r.split = false
	if !q.namesPlainQueue(r) || route.LeaderStandsIn(s.view(), &r.cmd.Traits, q.fullWordsOf(r)) {
		return r.words
	}
	get := q.getOf(r)
	shares := s.sharesOf(get.Queues)
	r.split = get.NoHang || slices.Max(shares) > 0
	if !r.split {
		return r.words
	}
	for i, share := range shares {
		if share > 0 {
			s.Node.Shards.BeginFetch(get.Queues[i])
		}
	}
	var text []byte
	for _, n := range shares {
		text = append(strconv.AppendInt(text, int64(n), 10), ' ')
	}
	args := [][]byte{[]byte("NOHANG"), []byte(SharesOption), text}
	return resp.AppendArgs(nil, r.cmd.Name, append(args, q.wordsOf(r)[1:]...))
}

// leadersTurns reduces a GETJOB that a follower has split to the leader's queues. fetch takes the jobs whose turn comes.
// It returns the refusal of AdmitQueues.
func (q *requests) leadersTurns(get *GetJob) (refusal string) {
	s := q.s
	admitted, refusal := s.AdmitQueues(s.Node, slices.DeleteFunc(slices.Clone(get.Queues), func(name []byte) bool { return !s.Node.Leader.IsList(name) }))
	var queues [][]byte
	var shares []int
	for i, name := range get.Queues {
		switch {
		case len(admitted) > 0 && bytes.Equal(admitted[0], name):
			queues = append(queues, name)
			shares = append(shares, 0)
			admitted = admitted[1:]
		case i < len(get.Shares) && get.Shares[i] > 0:
			queues = append(queues, nil)
			shares = append(shares, get.Shares[i])
		}
	}
	get.Queues = queues
	get.Shares = shares
	return refusal
}

// joinTurns writes the reply to a GETJOB that was split. It returns false if there was no job after all, and the command must wait for one.
func (q *requests) joinTurns(r *request, theirs []byte) (replied bool) {
	s := q.s
	get := q.getOf(r)
	from := len(s.Reply.B)
	first := s.Out.Unconfirmed()
	_, count, jobs, _ := resp.CutHead(theirs)
	q.link.offset += uint64(len(theirs) - len(jobs))
	q.passOn(jobs)

	own := get
	own.Queues = slices.DeleteFunc(slices.Clone(get.Queues), s.Node.Leader.IsList)
	var err error
	own.Count -= max(0, count)
	if own.Count > 0 {
		own.Queues, _ = s.AdmitQueues(s.Node, own.Queues)
		_, err = s.fetchInScope(&own)
	}
	for _, name := range own.Queues {
		s.Node.Shards.EndFetch(name)
	}
	switch {
	case s.Out.Unconfirmed() > first:
		q.sortTurns(get.Queues, from, first)
	case err != nil:
		s.Fail(err)
	case get.NoHang:
		s.Reply.NullArray()
	default:
		return false
	}
	return true
}

// sortTurns replaces the replies from a position on by an array of their jobs, in turn by queue. first is their first delivery.
func (q *requests) sortTurns(queues [][]byte, from, first int) {
	s := q.s
	type turn struct {
		output.Delivery
		round, queue int
	}
	var turns []turn
	taken := map[int]int{}
	places := placesOf(queues)
	for _, d := range s.Out.Deliveries()[first:] {
		_, _, fields, _ := resp.CutHead(s.Out.BytesOf(&d))
		_, size, name, _ := resp.CutHead(fields)
		queue := slices.IndexFunc(queues, func(q []byte) bool { return s.Access.ShownName(string(q)) == string(name[:size]) })
		own := places[string(queues[queue])]
		n := taken[queue]
		turns = append(turns, turn{d, n / len(own), own[n%len(own)]})
		taken[queue]++
	}
	slices.SortStableFunc(turns, func(a, b turn) int { return cmp.Or(cmp.Compare(a.round, b.round), cmp.Compare(a.queue, b.queue)) })
	jobs := make([]output.Delivery, len(turns))
	for i, t := range turns {
		jobs[i] = t.Delivery
	}
	s.Out.Reorder(from, jobs)
}
